using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Inference;

/// <summary>Runs real coding agents through the gateway, against a provider that refuses an effort as GPT-4.1 does, and signs calls as Gemini 3 does.</summary>
[Nightly]
public sealed class CodingAgentQuirkTests() : RealTimeTest(usesTcp: true)
{
    [ThoroughTheory]
    [InlineData(CodingAgentKind.ClaudeCode)]
    [InlineData(CodingAgentKind.Codex)]
    public async Task Tool_loop_completes_without_the_effort_and_with_the_signature(CodingAgentKind kind)
    {
        using var agent = await CodingAgent.CreateAsync(kind);
        var isClaude = kind == CodingAgentKind.ClaudeCode;
        var (tool, arguments) = isClaude ? ("Bash", """{"command":"touch done"}""") : ("exec_command", """{"cmd":"touch done"}""");
        var provider = new QuirkyProvider
        {
            Respond = request =>
                request.ContainsKey("reasoning_effort")
                    ? QuirkyProvider.Refuse(request, "reasoning_effort")
                    : QuirkyProvider.CallWithSignature(request, $"call_{Guid.NewGuid():N}", tool, arguments),
        };
        var url = new Uri((await Network.StartSiteAsync(provider.Map)).Urls.First());
        var peer = await Network.StartAsync("peer");
        var model = new SoldModel(new("gpt-4.1", default, ModelFeatures.Chat | ModelFeatures.Tools, 0), new(url, BackendKind.OpenAiCompatible, null), 4);
        await peer.AskModelsAsync(new AddModels(new(url, [], null, new(Audience.Private)), [model]));
        var (http, key) = await peer.CreateModelClientAsync();
        using var client = http;
        agent.ApiKey = key;

        var result = await agent.RunAtAsync(
            http.BaseAddress!.GetLeftPart(UriPartial.Authority),
            isClaude
                ? ["-p", "Go", "--model", "gpt-4.1", "--allowedTools", "Bash"]
                : ["--config=model=gpt-4.1", "--config=model_reasoning_effort=low", "exec", "--skip-git-repo-check", "--sandbox=danger-full-access", "Go"]
        );

        Assert.True(result.ExitCode == 0 && result.Output.Contains("Signed", StringComparison.Ordinal), result.Output);
        Assert.True(File.Exists(Path.Combine(agent.Project, "done")), result.Output);
        Assert.Single(provider.Requests, request => request.ContainsKey("reasoning_effort"));

        // GPT-4.1 refuses a higher limit.
        Assert.All(provider.Requests, request => Assert.InRange((int)request["max_tokens"]!, 1, 32_768));
    }
}
