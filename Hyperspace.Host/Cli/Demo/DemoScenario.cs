using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>
/// Runs the demo on three real peers, named A, B and C. A and C form a circle. Peer B, a stranger to both, sells a tool that searches the project's docs. C
/// first fails to answer some questions on its own. A then experiments with the tool, pays for the calls and records its runs, which reach C through the
/// circle. Finally, C answers both the earlier questions and new ones, with a single call each. Every step verifies its result and throws
/// <see cref="CommandException"/> on failure.
/// </summary>
internal sealed class DemoScenario(string directory, string documents, Action<DemoStep> onStep)
{
    private const decimal Price = 0.002m;
    private const string CircleName = "team";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private static readonly Question[] QuestionsOfC =
    [
        new("On which port does the local API of a peer listen when nobody says otherwise?", "7420"),
        new("How many bytes may a signed envelope have at most before its body must be fetched by hash?", "524,288"),
        new("Which protocol id do direct calls between two peers use on a libp2p stream?", "/hyperspace/rpc/1.0.0"),
    ];

    private static readonly Question[] NewQuestionsOfC =
    [
        new("What name does the EIP-712 domain of a payment channel voucher have?", "EVM Payment Channel"),
        new("Which SQLite mode keeps the journal of payments safe when the power fails?", "FULL"),
    ];

    private static readonly Question[] QuestionsOfA =
    [
        new("Which RPC notifies a follower when the capability record of a provider changes?", "capabilities.changed"),
        new("How does a peer prove that a wallet belongs to it?", "binding"),
    ];

    private readonly List<DemoStep> _steps = [];
    private readonly Dictionary<string, double> _latencies = [];

    public async Task<DemoReport> RunAsync(CancellationToken cancellationToken)
    {
        var started = RealTime.Clock.GetTimestamp();
        await using var b = await RunStepAsync("start", () => StartAsync("B", null, cancellationToken), p => $"B started as process {p.ProcessId}: {p.PeerId}");
        var joining = new[] { StartAsync("A", b.Listen, cancellationToken), StartAsync("C", b.Listen, cancellationToken) };
        await using var a = await RunStepAsync("start", () => joining[0], p => $"A started as process {p.ProcessId} and joins through B: {p.PeerId}");
        await using var c = await RunStepAsync("start", () => joining[1], p => $"C started as process {p.ProcessId} and joins through B: {p.PeerId}");
        _latencies["peer start to ready"] = new[] { a, b, c }.Average(p => p.StartUp.TotalMilliseconds);

        await RunStepAsync("circle", () => FormCircleAsync(a, c, cancellationToken), text => text);
        await RunStepAsync("offer", () => OfferAsync(b, cancellationToken), text => text);
        var toolForC = await RunStepAsync(
            "discover",
            () => DiscoverAsync(c, cancellationToken),
            t => $"C finds {GetToolName(t)} on B for {t["price"]} USDC per call"
        );
        var agentC = new DocsAgent(c);
        var before = await RunStepAsync(
            "fail alone",
            () => SolveAllAsync(agentC, QuestionsOfC, toolForC, tries: 1, cancellationToken),
            r => $"C tries {r.Count} questions with one paid call each: {r.Count(x => x.Solved)} answered"
        );
        Require(before.All(x => !x.FromExperience), "Demo failed: C had example runs before any were shared.");
        Require(DemoReport.GetSuccessRate(before) < 1, "Demo failed: C answered every question on its own, so there was nothing to learn.");

        var toolForA = await RunStepAsync("discover", () => DiscoverAsync(a, cancellationToken), t => $"A finds {GetToolName(t)} on B");
        var runsOfA = await RunStepAsync("run", () => SolveAllAsync(new DocsAgent(a), QuestionsOfA, toolForA, tries: 4, cancellationToken), DescribeRuns);
        Require(QuestionsOfA.All(q => runsOfA.Any(r => r.Question == q && r.Solved)), "Demo failed: A did not answer all its questions.");

        await WriteLessonAsync(a, runsOfA.First(r => r.Solved), cancellationToken);
        await RunStepAsync("approve", () => ApproveAsync(a, cancellationToken), text => text);
        var (context, receivedRuns) = await RunStepAsync(
            "gossip",
            () => WaitForExperienceAsync(c, a, runsOfA, cancellationToken),
            r => $"C has {r.Count} of A's runs from the circle, and the lesson that A wrote"
        );
        Require(receivedRuns > 0, "Demo failed: C received none of A's runs.");
        await RunStepAsync("shared", () => VerifySharedAsync(a, cancellationToken), text => text);
        var after = await RunStepAsync(
            "learned",
            () => SolveAllAsync(agentC, [.. QuestionsOfC, .. NewQuestionsOfC], toolForC, tries: 1, cancellationToken),
            r => $"C retries its questions and tries {NewQuestionsOfC.Length} new ones: {r.Count(x => x.Solved)} of {r.Count} answered with one call each"
        );
        Require(after.All(x => x.FromExperience), "Demo failed: C did not use the runs that it received.");
        Require(
            after.All(x => x.Solved),
            "Demo failed: C could not answer these questions after gossip: " + string.Join("; ", after.Where(x => !x.Solved).Select(x => x.Question.Text))
        );

        var all = new[] { a, b, c };
        var money = await RunStepAsync(
            "ledger",
            () =>
                VerifyBalancesAsync(
                    all,
                    new Dictionary<string, decimal> { ["A"] = runsOfA.Sum(r => r.Spent), ["C"] = before.Concat(after).Sum(r => r.Spent) },
                    cancellationToken
                ),
            DescribeBalances
        );
        var gossip = await Task.WhenAll(all.Select(p => GetGossipStatsAsync(p, cancellationToken)));
        Require(gossip.First(g => g.Peer == "C").Delivered > 0, "Demo failed: C received no gossip messages.");

        _latencies["tool.invoke, remote and paid (median)"] = Median(runsOfA.Concat(before).Concat(after).Select(r => r.InvokeMs));
        return new DemoReport(
            _steps,
            money,
            gossip,
            [.. context["bullets"]!.AsArray().Select(x => x!["text"]!.GetValue<string>())],
            before,
            after,
            _latencies,
            RealTime.Clock.GetElapsedTime(started).TotalSeconds
        );
    }

    private Task<ChildPeer> StartAsync(string name, string? bootstrap, CancellationToken cancellationToken) =>
        ChildPeer.StartAsync(new ChildPeerOptions(name, Path.Combine(directory, name), bootstrap, Arguments: ["--name", name]), cancellationToken);

    private static async Task<string> ApproveAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { DefaultRequestHeaders = { { RequestScope.UserHeader, "person" } } };
        using var user = new ApiClient(http, peer.ApiUrl, peer.Token);
        var held = await user.CallAsync(new Dto.LessonsPending(), cancellationToken);
        Require(held.Total > 0, "Demo failed: A's lesson was not held for approval.");
        await user.CallAsync(new Dto.LessonsReview([.. held.Records.Select(record => record.Id)], "approve"), cancellationToken);
        return "A's agent read a stranger's text, so its lesson stays private until A's user approves it";
    }

    private static async Task<string> FormCircleAsync(ChildPeer admin, ChildPeer guest, CancellationToken cancellationToken)
    {
        await admin.Api.CallAsync("circle.create", new JsonObject { ["name"] = CircleName }, cancellationToken);
        var invitation = await admin.Api.CallAsync("circle.invite", new JsonObject { ["name"] = CircleName }, cancellationToken);
        await guest.Api.CallAsync("circle.join", new JsonObject { ["ticket"] = invitation!["ticket"]!.GetValue<string>() }, cancellationToken);
        var members = await guest.Api.CallAsync("circle.members", new JsonObject { ["name"] = CircleName }, cancellationToken);
        var names = members!.AsArray().Select(member => member!["displayName"]!.GetValue<string>()).Order(StringComparer.Ordinal);
        return $"{string.Join(" and ", names)} form the circle '{CircleName}' with a ticket; B stays a stranger";
    }

    // Peers derive no lessons from calls to a stranger's tool, so the agent writes the lesson itself.
    private static async Task WriteLessonAsync(ChildPeer peer, Attempt solved, CancellationToken cancellationToken) =>
        await peer.Api.CallAsync(
            "learning.reflect",
            new JsonObject
            {
                ["taskType"] = DocsAgent.TaskType,
                ["outcome"] = "success",
                ["insights"] = new JsonArray($"Search the docs with {solved.Parameters.Replace(solved.Question.Text, "…", StringComparison.Ordinal)}."),
            },
            cancellationToken
        );

    private static async Task<string> VerifySharedAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        async Task<long> CountAsync(string kind, string to) =>
            (await peer.Api.CallAsync("shared.list", new JsonObject { ["kind"] = kind, ["to"] = to }, cancellationToken))!
                .AsArray()
                .Sum(item => item!["count"]!.GetValue<long>());

        var (runs, outlines) = (await CountAsync("run", CircleName), await CountAsync("outline", "public"));
        Require(runs > 0, $"Demo failed: {peer.Name} shared no runs with its circle.");
        Require(await CountAsync("run", "public") + await CountAsync("lesson", "public") == 0, $"Demo failed: {peer.Name} published text to strangers.");
        return $"{peer.Name} sent {runs} runs to its circle; the public received only {outlines} outlines, without questions or answers";
    }

    private async Task<string> OfferAsync(ChildPeer b, CancellationToken cancellationToken)
    {
        await b.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = "docs-search",
                ["description"] = "Full-text search over a folder of documents: finds the passages that answer a question.",
                ["capabilities"] = new JsonArray("search", "docs"),
                ["inputSchema"] = StrictJson.ParseNode(
                    """
                    {"type":"object","required":["query"],"additionalProperties":false,"properties":{
                      "query":{"type":"string","minLength":1,"maxLength":500,"description":"Words to look for."},
                      "mode":{"type":"string","enum":["all","any"],"default":"all",
                        "description":"Whether a passage must have all of the words or any of them."},
                      "limit":{"type":"integer","minimum":1,"maximum":20,"default":5}}}
                    """
                ),
                ["price"] = Price,
                ["provider"] = new JsonObject
                {
                    ["type"] = "builtin",
                    ["tool"] = "docs-search",
                    ["folder"] = documents,
                },
                ["audience"] = "public",
            },
            cancellationToken
        );
        var count = Directory.EnumerateFiles(documents, "*.md", SearchOption.AllDirectories).Count();
        return $"B offers docs-search over {count} documents for {Price.ToString(CultureInfo.InvariantCulture)} USDC per call";
    }

    private async Task<JsonNode> DiscoverAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        var started = RealTime.Clock.GetTimestamp();
        var found = await PollUntilAsync(
            "discover docs-search",
            async () =>
            {
                started = RealTime.Clock.GetTimestamp();
                var tools = await peer.Api.CallAsync(
                    "tool.discover",
                    new JsonObject { ["query"] = "search documents", ["capabilities"] = new JsonArray("docs") },
                    cancellationToken
                );
                return tools!.AsArray().FirstOrDefault(t => t!["provider"]!.GetValue<string>() != peer.PeerId);
            },
            cancellationToken
        );
        _latencies[$"tool.discover ({peer.Name})"] = RealTime.Clock.GetElapsedTime(started).TotalMilliseconds;
        return found;
    }

    private async Task<(JsonNode Context, int Count)> WaitForExperienceAsync(
        ChildPeer c,
        ChildPeer a,
        IReadOnlyList<Attempt> runs,
        CancellationToken cancellationToken
    )
    {
        var started = RealTime.Clock.GetTimestamp();
        var expected = runs.Select(r => r.TrajectoryId).ToHashSet();
        var received = await PollUntilAsync(
            "receive A's runs",
            async () =>
            {
                var known = await c.Api.CallAsync(
                    "selfImproving.query",
                    new JsonObject { ["taskType"] = DocsAgent.TaskType, ["limit"] = 100 },
                    cancellationToken
                );
                var fromA = known!
                    .AsArray()
                    .Where(t => t!["peerId"]!.GetValue<string>() == a.PeerId && expected.Contains(t["trajectoryId"]!.GetValue<string>()))
                    .ToList();
                return fromA.Any(t => t!["reward"]!.GetValue<double>() == 1.0) ? fromA : null;
            },
            cancellationToken
        );
        _latencies["A's run received by C, after A was done"] = RealTime.Clock.GetElapsedTime(started).TotalMilliseconds;
        var context = await PollUntilAsync(
            "receive A's lesson",
            async () =>
            {
                var known = await c.Api.CallAsync("learning.context", new JsonObject { ["taskType"] = DocsAgent.TaskType }, cancellationToken);
                return known!["bullets"]!.AsArray().Count > 0 ? known : null;
            },
            cancellationToken
        );
        return (context, received.Count);
    }

    private static async Task<IReadOnlyList<Attempt>> SolveAllAsync(
        DocsAgent agent,
        IEnumerable<Question> questions,
        JsonNode tool,
        int tries,
        CancellationToken cancellationToken
    )
    {
        var attempts = new List<Attempt>();
        foreach (var question in questions)
        {
            attempts.AddRange(await agent.SolveAsync(question, tool, tries, cancellationToken));
        }

        return attempts;
    }

    private static async Task<IReadOnlyList<DemoMoney>> VerifyBalancesAsync(
        IReadOnlyList<ChildPeer> peers,
        IReadOnlyDictionary<string, decimal> spent,
        CancellationToken cancellationToken
    )
    {
        var balances = new List<DemoMoney>();
        foreach (var peer in peers)
        {
            var channels = (await peer.Api.CallAsync("micropayments.channel.list", null, cancellationToken))!.AsArray();
            decimal Sum(string side, string field) => channels.Where(c => c!["side"]!.GetValue<string>() == side).Sum(c => c![field]!.GetValue<decimal>());
            balances.Add(new DemoMoney(peer.Name, spent.GetValueOrDefault(peer.Name), Sum("payer", "accepted"), Sum("payee", "spent")));
        }

        Require(balances.All(m => m.SpentBySessions == m.PaidOverChannels), "Demo failed: a payer's session total does not match its channel total.");
        Require(balances.Sum(m => m.PaidOverChannels) == balances.Sum(m => m.Received), "Demo failed: the total paid does not match the total received.");
        Require(balances.Sum(m => m.Received) > 0, "Demo failed: no payments were made.");
        return balances;
    }

    private static async Task<DemoGossip> GetGossipStatsAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        var gossip = (await peer.Api.CallAsync("node.info", null, cancellationToken))!["gossip"]!;
        return new DemoGossip(peer.Name, gossip["published"]!.GetValue<long>(), gossip["delivered"]!.GetValue<long>());
    }

    private static async Task<T> PollUntilAsync<T>(string expectation, Func<Task<T?>> poll, CancellationToken cancellationToken)
        where T : class
    {
        var started = RealTime.Clock.GetTimestamp();
        while (RealTime.Clock.GetElapsedTime(started) < Timeout)
        {
            if (await poll() is { } found)
            {
                return found;
            }

            await Task.Delay(PollInterval, RealTime.Clock, cancellationToken);
        }

        throw new CommandException($"Demo failed: timed out after {Timeout.TotalSeconds:0} s waiting for a peer to {expectation}.");
    }

    private static void Require(bool condition, string failureMessage)
    {
        if (!condition)
        {
            throw new CommandException(failureMessage);
        }
    }

    private static string GetToolName(JsonNode tool) => tool["name"]!.GetValue<string>();

    private static string DescribeRuns(IReadOnlyList<Attempt> runs) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"A makes {runs.Count} calls for {runs.Select(r => r.Question).Distinct().Count()} questions, pays {runs.Sum(r => r.Spent)} USDC and "
                + $"records each run; {runs.Count(r => r.Solved)} solved with {runs.First(r => r.Solved).Parameters}"
        );

    private static string DescribeBalances(IReadOnlyList<DemoMoney> balances) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"balances match: A owes {balances[0].PaidOverChannels}, C owes {balances[2].PaidOverChannels}, B is owed {balances[1].Received} USDC"
        );

    private static double Median(IEnumerable<double> values)
    {
        var sorted = values.Order().ToList();
        return sorted[sorted.Count / 2];
    }

    private async Task<T> RunStepAsync<T>(string phase, Func<Task<T>> action, Func<T, string> describe)
    {
        var started = RealTime.Clock.GetTimestamp();
        var result = await action();
        var step = new DemoStep(phase, describe(result), RealTime.Clock.GetElapsedTime(started).TotalMilliseconds);
        _steps.Add(step);
        onStep(step);
        return result;
    }
}
