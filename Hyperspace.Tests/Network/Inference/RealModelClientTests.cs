using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Cli.Practice;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using Microsoft.Extensions.AI;

namespace Hyperspace.Tests.Inference;

/// <summary>Runs the peer's own model requests against real llama-server and Ollama.</summary>
[ThoroughClass, Nightly]
public sealed class RealModelClientTests : RealTimeTest
{
    // The model has one answer, which is a plan, a reflection and its audit.
    private const string Answer = $$"""{{ContractProvider.Plan}} {"lessons":[{"when":"asked","do":"Use billing.","for":[1]},{"lesson":1,"finding":"none"}]}""";

    [SkippableTheory]
    [InlineData(BackendKind.LlamaCpp, ModelWire.OpenAI)]
    [InlineData(BackendKind.Ollama, ModelWire.OpenAI)]
    [InlineData(BackendKind.Ollama, ModelWire.Ollama)]
    public async Task Thinking_model_plans_reflects_and_practices(BackendKind kind, ModelWire wire)
    {
        using var server = await RealModelServer.StartAsync(kind, new TinyModel("m", $"<think>Let me see.</think> {Answer}") { ContextTokens = 16_384 });
        var model = CreateEndpoint(server, wire);
        var peer = await Network.StartAsync("user", options => options with { Learning = options.Learning with { Planner = model, ReflectionModel = model } });
        await using var worker = await TaskAgent.ServeAsync(peer, "shout", (_, task) => Task.FromResult(task["task"]?.DeepClone()));
        using var practice = await PracticeModel.SelectAsync(server.Url, name: null, key: null, HangGuard.Program, default);

        Assert.Equal("shout", (string?)(await peer.CallAsync("recursive.plan", new { task = "hello" }))["steps"]![0]!["taskType"]);
        Assert.True((await new PracticeSolver("", practice, null).SolveAsync(new("Go.", "{}", Answer), "", default)).Passed);
        await new TriageDesk().WorkAsync(peer, 1, topic: "fees");
        await ModelClientContractTests.AwaitLessonsAsync(peer, 1);
    }

    [SkippableTheory]
    [InlineData(BackendKind.LlamaCpp, ModelWire.OpenAI)]
    [InlineData(BackendKind.Ollama, ModelWire.Ollama)]
    public async Task Long_prompt_is_a_fault_of_size_and_a_cut_off_answer_gets_a_higher_limit(BackendKind kind, ModelWire wire)
    {
        using var server = await RealModelServer.StartAsync(kind, new TinyModel("m", "one two three four"));
        using var client = ModelClient.Create(CreateEndpoint(server, wire), TimeProvider.System);

        Assert.Equal(FaultKind.Size, (await AskAsync(new string('x', 9000), raisesLimit: true)).Fault?.Kind);
        Assert.True(await AskAsync("Count.", raisesLimit: false) is { Text: "one two", IsCutOff: true });
        Assert.True(await AskAsync("Count.", raisesLimit: true) is { Text: "one two three four", IsCutOff: false });

        Task<Completion> AskAsync(string prompt, bool raisesLimit) =>
            client.CompleteAsync(
                [new(ChatRole.User, prompt)],
                new()
                {
                    Timeout = HangGuard.Program,
                    MaxWait = HangGuard.Program,
                    MaxOutputTokens = 2,
                    RaisesLimit = raisesLimit,
                },
                default
            );
    }

    private static ModelEndpoint CreateEndpoint(RealModelServer server, ModelWire wire) =>
        new(wire, wire == ModelWire.Ollama ? server.Url : new(server.Url, "v1"), "m", null);
}
