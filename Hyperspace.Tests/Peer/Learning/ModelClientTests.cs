using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Tests.Inference;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.AI;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the client of the peer's own model requests, using loopback servers.</summary>
public class ModelClientTests
{
    private const string Key = "model-key-of-the-test";

    [Theory]
    [InlineData(ModelWire.OpenAI, Key, "/v1/chat/completions", "model messages")]
    [InlineData(ModelWire.OpenAI, null, "/v1/chat/completions", "model messages")]
    [InlineData(ModelWire.Ollama, Key, "/api/chat", "model messages stream truncate shift")]
    public async Task Request_has_the_least_fields_of_its_API_and_an_optional_key(ModelWire wire, string? key, string path, string fields)
    {
        await using var stub = await StubModel.StartAsync();
        using var client = CreateClient(stub.Url, wire, key);
        Assert.Equal("{}", (await AskAsync(client)).Text);

        var request = Assert.Single(stub.Requests);
        Assert.Equal((path, key is null ? "" : "Bearer " + key, "small-model"), (request.Path, request.Authorization, (string)request.Body["model"]!));
        Assert.Equal(fields.Split(' '), request.Body.AsObject().Select(field => field.Key));
    }

    [Theory]
    [InlineData(ModelWire.OpenAI)]
    [InlineData(ModelWire.Ollama)]
    public async Task Failure_is_classified_and_has_neither_the_key_nor_the_output(ModelWire wire)
    {
        var stub = await StubModel.StartAsync();
        using var client = CreateClient(stub.Url, wire, Key);
        await using (stub)
        {
            stub.Status = 401;
            Assert.Equal((FaultKind.Account, "Incorrect API key provided: Bearer ***"), await FailAsync());
            stub.Status = 200;
            stub.ResponseText = _ => new string('x', ModelTransport.MaxResponseBytes);
            Assert.Equal((FaultKind.Size, "The response exceeds 4194304 bytes."), await FailAsync());
            stub.RedirectUrl = "http://127.0.0.1:1/";
            Assert.Equal((FaultKind.Parameter, "The server returned status 307 without a reason."), await FailAsync());
            stub.Hangs = true;
            Assert.Equal(ProviderFault.TimeoutCode, (await AskAsync(client, TimeSpan.FromMilliseconds(50))).Fault!.Code);
        }

        Assert.Equal(FaultKind.Outage, (await FailAsync()).Kind);

        async Task<(FaultKind Kind, string Reason)> FailAsync() => (await AskAsync(client)).Fault is { } fault ? (fault.Kind, fault.Reason) : default;
    }

    [Fact]
    public async Task Refused_parameters_are_remembered_and_a_wait_beyond_the_deadline_fails_at_once()
    {
        var provider = new ContractProvider(TimeProvider.System)
        {
            Override = request =>
                request.Refuse("max_tokens", "Use max_completion_tokens.", "unsupported_parameter") ?? request.Refuse("reasoning_effort", "Bad request."),
        };
        await using var site = await LoopbackSite.StartAsync(provider.Map);
        using var client = CreateClient(new(site.Urls.First()), ModelWire.OpenAI, Key);

        Assert.Equal(("general", 3), ((await SendAsync()).Text, provider.Requests.Count));
        Assert.Equal(("general", 4), ((await SendAsync()).Text, provider.Requests.Count));
        Assert.Equal(100, (int)provider.Requests.Last()["max_completion_tokens"]!);

        provider.Override = _ => ContractProvider.Error(429, "Slow down.") with { RetryAfter = "7200" };
        Assert.Equal(("The model is busy for 7200 more seconds.", 5), ((await SendAsync()).Fault!.Summary, provider.Requests.Count));

        Task<Completion> SendAsync() =>
            client.CompleteAsync(
                [new(ChatRole.User, "Hello")],
                new()
                {
                    Timeout = HangGuard.Timeout,
                    MaxWait = TimeSpan.FromHours(1),
                    MaxOutputTokens = 100,
                    Effort = "low",
                },
                default
            );
    }

    [Theory]
    [InlineData(ModelWire.OpenAI)]
    [InlineData(ModelWire.Ollama)]
    public async Task Embedder_waits_for_a_busy_server_but_not_for_an_empty_account(ModelWire wire)
    {
        var errors = new Queue<string>(["rate_limit_exceeded"]);
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/{**path}", Answer));
        using var embedder = new TextEmbedder(new ModelEndpoint(wire, new(site.Urls.First()), "m", null), TimeProvider.System);

        Assert.Single(await embedder.EmbedAsync(["Hello"], Audience.Public, ProjectScope.Unrestricted));
        errors.Enqueue("insufficient_quota");
        var failure = await Assert.ThrowsAnyAsync<Exception>(() => embedder.EmbedAsync(["Hello"], Audience.Public, ProjectScope.Unrestricted));
        Assert.Contains("account", ModelHttp.DescribeFailure(failure), StringComparison.Ordinal);

        IResult Answer() =>
            errors.TryDequeue(out var code)
                ? Results.Json(new { error = new { code } }, statusCode: 429)
                : Results.Text("""{"embeddings":[[1,0]],"data":[{"index":0,"embedding":[1,0]}]}""", "application/json");
    }

    [Theory]
    [InlineData("<think>a</think>\n\nred", "red")]
    [InlineData("Easy.</think>red", "red")]
    [InlineData("<thought>a</thought><think>b</think>red", "red")]
    [InlineData("<think>red, or", "")]
    [InlineData("Write <think>a</think> first.", "Write <think>a</think> first.")]
    [InlineData("""{"input":"</think>"}""", """{"input":"</think>"}""")]
    public void Only_the_thinking_before_an_answer_is_removed(string text, string answer) => Assert.Equal(answer, AnswerText.RemoveThinking(text));

    private static Task<Completion> AskAsync(ModelClient client, TimeSpan? timeout = null) =>
        client.CompleteAsync([new(ChatRole.User, "Hello")], new() { Timeout = timeout ?? HangGuard.Timeout, MaxWait = TimeSpan.Zero }, default);

    private static ModelClient CreateClient(Uri url, ModelWire wire, string? key) =>
        ModelClient.Create(new(wire, wire == ModelWire.OpenAI ? new Uri(url, "v1") : url, "small-model", key), TimeProvider.System);
}
