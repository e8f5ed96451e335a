using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>Holds the three middlewares to one contract, with the real frameworks and real peers.</summary>
[Collection(SdkCollection.Name)]
[Nightly]
public sealed class AgentMiddlewareTests(TypeScriptSdk sdk) : RealTimeTest(usesTcp: true)
{
    private readonly SupportModel _model = new();
    private WebApplication _server = null!;

    public static TheoryData<string> Languages => ["csharp", "typescript", "python"];

    private Uri Url => new(_server.Urls.Single());

    public override async Task InitializeAsync() =>
        _server = await LoopbackSite.StartAsync(app =>
        {
            _model.Map(app);
            TriageModel.Map(app);
        });

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        await _server.DisposeAsync();
    }

    [SkippableTheory]
    [InlineData("csharp")]
    [InlineData("typescript")]
    public async Task Agent_that_recovers_from_a_failed_call_teaches_a_teammates_agent(string language)
    {
        if (language == "typescript")
        {
            sdk.SkipIfUnavailable();
        }

        var peers = await Network.StartCircleAsync(2);
        var teacher = new FrameworkAgent(Url, peers[0].DataDirectory, "refund order 4711", "refund parcel 5822 soon") { Reflect = true };
        Assert.Equal(["Done after 2 calls.", "Done after 2 calls."], (await teacher.RunAsync(language)).Answers);

        await Network.PollAsync(
            () => peers[1].CallAsync(new AgentStep(Tools: ["refund"])),
            step => step.Instructions.Contains(SupportModel.GetLesson("refund"))
        );

        var teammate = new FrameworkAgent(Url, peers[1].DataDirectory, "refund order 9");
        Assert.Equal(["Done after 1 calls."], (await teammate.RunAsync(language)).Answers);
    }

    [ThoroughFact]
    [Partner("AI SDK, LangChain and Microsoft Agent Framework")]
    public async Task Agent_in_each_language_learns_from_the_previous_one_and_teaches_the_next()
    {
        var peers = await Network.StartCircleAsync(2);
        (string Language, string Tool)[] agents = [("csharp", "refund"), ("typescript", "credit"), ("python", "reship")];
        List<string> known = [];
        foreach (var (language, tool) in agents)
        {
            string[] tasks = [$"{tool} order 4711", $"{tool} parcel 5822 soon", .. known.Select(name => $"{name} order 9")];
            var report = await (CreateAgent(peers[known.Count % 2], tasks) with { Reflect = true, Streams = true }).RunAsync(language);
            Assert.All(report.Answers[2..], answer => Assert.Equal("Done after 1 calls.", answer));

            known.Add(tool);
            var guidance = await Network.PollAsync(
                () => peers[known.Count % 2].CallAsync(new AgentStep(Tools: known)),
                step => known.Select(SupportModel.GetLesson).All(step.Instructions.Contains)
            );
            Assert.DoesNotMatch("Quillfeather|4711", guidance.Instructions);
        }

        Assert.Equal(["Done after 1 calls."], (await CreateAgent(peers[1], "reship order 9").RunAsync("csharp")).Answers);
    }

    [ThoroughFact]
    public async Task Agent_in_each_language_teaches_the_other_two_across_peers()
    {
        var peers = await Network.StartCircleAsync(3);
        (string Language, string Tool, TestPeer Peer)[] agents =
        [
            ("csharp", "refund", peers[0]),
            ("typescript", "credit", peers[1]),
            ("python", "reship", peers[2]),
        ];
        foreach (var (language, tool, peer) in agents)
        {
            var taught = await (CreateAgent(peer, $"{tool} order 4711", $"{tool} parcel 5822 soon") with { Reflect = true }).RunAsync(language);
            Assert.Equal(["Done after 2 calls.", "Done after 2 calls."], taught.Answers);
            Assert.DoesNotContain(taught.Warnings, warning => warning.Contains("failed."));
        }

        foreach (var (language, ownTool, peer) in agents)
        {
            List<string> tools = [.. agents.Select(agent => agent.Tool).Except([ownTool])];
            await Network.PollAsync(
                () => peer.CallAsync(new AgentStep(Tools: tools)),
                step => tools.Select(SupportModel.GetLesson).All(step.Instructions.Contains)
            );
            _model.Requests.Clear();

            var learned = await (CreateAgent(peer, [.. tools.Select(tool => $"{tool} order 9")]) with { Streams = true }).RunAsync(language);

            Assert.Equal(["Done after 1 calls.", "Done after 1 calls."], learned.Answers);
            var instructions = _model.Requests.Select(request => Assert.Single(SupportModel.GetTexts(request, "system")));
            Assert.All(instructions, text => Assert.StartsWith("You are a support agent.\n\nLessons", text));
            Assert.DoesNotContain(instructions, text => text.Contains("Quillfeather") || text.Contains("4711"));
            var runs = await peer.CallAsync(new RunsList());
            Assert.Equal([$"{ownTool} order 4711"], runs.Select(run => $"{run.Input}").Where(task => task.Contains("4711")));
        }
    }

    [ThoroughTheory]
    [MemberData(nameof(Languages))]
    public async Task Concurrent_parallel_huge_and_aborted_runs_are_each_recorded_once(string language)
    {
        var peer = await Network.StartAsync("peer");
        var session = await peer.CallAsync(new StateBegin(1000));
        var agent = CreateAgent(peer, "refund 11 12 13", "credit 21", "credit 0", "reship 31 abort") with
        {
            Streams = true,
            TaskType = "support",
            Reward = 0.9,
            SessionId = session.Id,
        };

        var report = await agent.RunAsync(language);

        Assert.Equal(["Done after 6 calls.", "Done after 2 calls.", "Done after 2 calls.", "aborted"], report.Answers);
        var runs = await peer.CallAsync(new RunsList());
        Assert.Equal(
            ["credit 0: -+ 0.9", "credit 21: -+ 0.9", "refund 11 12 13: ---+++ 0.9", "reship 31 abort: -+ "],
            runs.Select(run => $"{run.Input}: {string.Concat(run.Steps.Select(call => call.Ok ? '+' : '-'))} {run.Feedback!.SingleOrDefault()?.Reward}").Order()
        );
        Assert.All(runs, run => Assert.Contains(SupportModel.Error, run.Steps[0].Error));
        Assert.Single(runs, run => $"{run.Steps[^1].Output}".Contains("[truncated"));

        // Eleven calls reported their usage, and the aborted call is estimated.
        Assert.InRange((await peer.CallAsync(new StateGet(session.Id))).Budget.Tokens!.Value, (11 * 110) + 1, (11 * 110) + 1000);
    }

    [ThoroughTheory]
    [MemberData(nameof(Languages))]
    public async Task Circle_tool_is_native_and_shares_the_budget_with_the_model(string language)
    {
        var peers = await Network.StartCircleAsync(2);
        await using var seller = new HyperspaceClient(new() { DataDirectory = peers[1].DataDirectory });
        await using var free = await seller.OfferAsync("track", "Tracks an order.", (string order, string reason) => $"Order {order} is in Oslo.");
        await using var paid = await seller.OfferAsync("insure", "Insures an order.", (string order, string reason) => "Insured.", price: 0.01m);
        await Network.PollAsync(() => peers[0].CallAsync(new AgentTools(HasBudget: true)), tools => tools.Count == 2);

        var withoutBudget = await (CreateAgent(peers[0], "track 7") with { UsesCircleTools = true }).RunAsync(language);
        Assert.Equal(["Done after 1 calls."], withoutBudget.Answers);
        Assert.Single(_model.Requests.Last()["tools"]!.AsArray());
        Assert.Equal(["Order 7 is in Oslo."], SupportModel.GetTexts(_model.Requests.Last(), "tool"));

        var withBudget = await (CreateAgent(peers[0], "insure 7") with { UsesCircleTools = true, Budget = 0.0111m }).RunAsync(language);
        Assert.Equal(["BUDGET_EXCEEDED"], withBudget.Answers);
        Assert.Equal(0.0111m, (await peers[0].CallAsync(new StateList())).Sum(session => session.Budget.Spent));
        await Network.PollAsync(() => peers[0].CallAsync(new LedgerToday()), today => today.Spent == 0.01m);
    }

    [ThoroughTheory]
    [MemberData(nameof(Languages))]
    public async Task Model_reads_a_circle_tools_error_once_and_receives_its_image(string language)
    {
        const string image = "AAECAwQFBgcICQoL";
        var peers = await Network.StartCircleAsync(2);
        await using var seller = new HyperspaceClient(new() { DataDirectory = peers[1].DataDirectory });
        await using var offer = await seller.OfferAsync("track", "Shows an order on a map.", Track);
        await Network.PollAsync(() => peers[0].CallAsync(new AgentTools()), tools => tools.Count == 1);

        var report = await (CreateAgent(peers[0], "track 7") with { UsesCircleTools = true, TaskType = "support" }).RunAsync(language);

        Assert.StartsWith("Done", Assert.Single(report.Answers));
        var results = _model.Requests.Last()["messages"]!.AsArray().Where(message => $"{message!["role"]}" == "tool").Select(message => $"{message}").ToList();
        Assert.Equal(2, results[0].Split(SupportModel.Error).Length);
        Assert.DoesNotContain("TOOL_FAILED", results[0]);
        Assert.Contains(image, results[1]);
        var run = Assert.Single(await peers[0].CallAsync(new RunsList()));
        Assert.Equal([false, true], run.Steps.Select(call => call.Ok));
        Assert.DoesNotContain(image, $"{run.Steps[1].Output}");

        static ResultFile Track(string order, string reason) =>
            reason == "late" ? throw new HyperspaceException(SupportModel.Error) : new(Convert.FromBase64String(image), "image/png", $"{order}.png");
    }

    [ThoroughTheory]
    [MemberData(nameof(Languages))]
    public async Task Agent_with_an_unresponsive_peer_warns_once_and_runs_until_its_tokens_are_spent(string language)
    {
        var peer = Network.Add("paused");
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        await File.WriteAllTextAsync(Path.Combine(peer.DataDirectory, PeerLocation.UrlFileName), $"http://{silent.LocalEndpoint}/");
        await File.WriteAllTextAsync(Path.Combine(peer.DataDirectory, PeerLocation.TokenFileName), "token");
        _model.IsVerbose = true;

        var report = await (CreateAgent(peer, "refund 1") with { MaxTokens = 6000, MaxWaitMs = 800 }).RunAsync(language);

        Assert.Equal(["BUDGET_EXCEEDED"], report.Answers);
        Assert.Equal(2, _model.Requests.Count);
        var warnings = report.Warnings.Where(warning => !warning.Contains("were lost") && !warning.Contains("budget covers only"));
        Assert.Collection(warnings, first => Assert.Contains("did not respond in time", first), second => Assert.Contains("limit of output", second));
    }

    [ThoroughTheory]
    [MemberData(nameof(Languages))]
    public async Task Concurrent_calls_with_the_longest_answers_use_the_budget_without_exceeding_it(string language)
    {
        var peer = await Network.StartAsync("peer");
        _model.IsVerbose = true;

        var report = await (CreateAgent(peer, [.. Enumerable.Range(1, 8).Select(order => $"refund {order}")]) with { Budget = 0.1m }).RunAsync(language);

        Assert.Equal(Enumerable.Repeat("BUDGET_EXCEEDED", 8), report.Answers);
        var tokens = _model.Requests.Sum(request => 10 + SupportModel.GetOutputLimit(request));
        Assert.InRange(tokens, 9500, 10_000);
        Assert.Equal(tokens * 0.00001m, Assert.Single(await peer.CallAsync(new StateList())).Budget.Spent);
    }

    [ThoroughTheory]
    [MemberData(nameof(Languages))]
    public async Task Concurrent_streams_receive_their_lesson_and_take_turns_within_a_small_budget(string language)
    {
        var peer = await Network.StartAsync("peer");
        await peer.CallAsync(new LessonsAdd(SupportModel.GetLesson("refund"), Tools: ["refund"]));

        var report = await (CreateAgent(peer, "refund 1", "refund 2", "refund 3") with { MaxTokens = 1500, Streams = true }).RunAsync(language);

        Assert.Equal(Enumerable.Repeat("Done after 1 calls.", 3), report.Answers);
        Assert.All(report.Warnings, warning => Assert.Contains("budget covers only", warning));
    }

    [ThoroughFact]
    public async Task Run_above_the_size_of_a_request_is_recorded_with_a_warning()
    {
        const string module = """
            import { Hyperspace } from '@hyperspace/sdk'
            const steps = Array(300).fill({ name: 'read', input: { id: 1n }, output: { rows: '日本語 '.repeat(2000) } })
            console.log(JSON.stringify(await new Hyperspace().selfImproving.recordTrajectory({ steps, reward: 1, output: 'x'.repeat(5e6) })))
            """;
        var peer = await Network.StartAsync("peer");
        await using var client = new HyperspaceClient(new() { DataDirectory = peer.DataDirectory });
        var output = JsonSerializer.SerializeToElement(new { rows = new string('語', 5_000_000) });

        Assert.Contains("shortened", (await client.CallAsync(new SelfImprovingRecordTrajectory("support", [new("read", Output: output)], 1))).Warning);
        Assert.Contains("shortened", $"{await sdk.RunAsync(module, peer.DataDirectory)}");
    }

    [ThoroughFact]
    public async Task Support_example_improves_from_feedback()
    {
        sdk.SkipIfUnavailable();
        var folder = Repository.PathOf("examples/support-agent");
        var output = TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(folder, null, "npm", "start", "--silent", "--", $"{Url}triage", "support"));
        var rounds = output.Split('\n').Where(line => line.StartsWith("Round", StringComparison.Ordinal)).Select(line => line.Count('#')).ToList();
        Assert.Equal(24, rounds[0]);
        Assert.InRange(rounds[^1], 32, 40);
        Assert.Matches(@"100 % with lessons|\b9\d % with lessons|No live result yet|support no figure", output);
        Assert.Contains("Answer billing.", output);
    }

    private FrameworkAgent CreateAgent(TestPeer peer, params string[] tasks)
    {
        sdk.SkipIfUnavailable();
        return new(Url, peer.DataDirectory, tasks);
    }
}
