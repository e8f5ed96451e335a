using Hyperspace.Client;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>
/// Extends the announcement's first sample with an input and an output, and reads the example at a teammate. <c>test_real_peers.py</c> does so in Python.
/// </summary>
[Collection(SdkCollection.Name)]
public sealed class TeammateExampleTests(TypeScriptSdk sdk, AnnouncedNetwork network)
{
    private const string Question = "What are the trends of the AI market?";
    private const string Answer = "In 2026, agents buy from agents.";

    [ThoroughTheory]
    [InlineData("own-answer", $"'{Answer}'", Answer)]
    [InlineData("whole-result", "result", "<result of step 1>")]
    [Nightly]
    public async Task TypeScript_sample_gives_a_teammate_an_example(string taskType, string output, string shown)
    {
        var sample = Announcement
            .Sample("import { Hyperspace }", "await hyperspace.state.end(session.id)")
            .Replace("taskType: 'web-research',", $"taskType: '{taskType}', input: '{Question}', output: {output},", StringComparison.Ordinal);

        await sdk.RunAsync($"{sample}\nconsole.log('{{}}')\n", network.Data);

        await AssertExampleAsync(taskType, shown);
    }

    [ThoroughFact]
    public async Task CSharp_sample_gives_a_teammate_an_example()
    {
        using var hyperspace = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = network.Data });
        var tool = (await hyperspace.CallAsync(new ToolDiscover("web-research", MinReputation: 0.8))).List![0];
        var session = await hyperspace.CallAsync(new StateBegin(new BudgetTerms(5)));
        await hyperspace.CallAsync(new ToolInvoke(tool.Id, session.Id, new { Query = "AI market trends 2026" }));
        session = await hyperspace.CallAsync(new StateEnd(session.Id));
        await hyperspace.CallAsync(new SelfImprovingRecordTrajectory("csharp", session.Trace, 0.95, Question, Answer));

        await AssertExampleAsync("csharp", Answer);
    }

    private async Task AssertExampleAsync(string taskType, string answer)
    {
        using var teammate = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = Path.Combine(network.WorkingDirectory, "provider") });
        var request = new LearningContext(taskType, "Which trends does the AI market have?");
        var example = (await Eventually.PollAsync(() => teammate.CallAsync(request), context => context.Exemplars.Count > 0)).Exemplars[0];

        var step = Assert.Single(example.Steps);
        Assert.Equal((Question, answer), ($"{example.Input}", $"{example.Output}"));
        Assert.Equal(("AI market trends 2026", null), (step.Input!.Value.GetProperty("query").GetString(), step.Output));
    }
}
