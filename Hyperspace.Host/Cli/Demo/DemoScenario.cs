using System.Diagnostics;
using System.Text.Json;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Setup;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Hooks;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>
/// Runs the demo on three real peers. A and C form a circle, in which A's feedback, lessons and errors improve C's agents. B, a stranger to both, sells a
/// tool that searches a handbook. C fails with the tool until A's runs show how to use it. Every step verifies its result.
/// </summary>
internal sealed class DemoScenario(string directory, Action<DemoStep> onStep, CancellationToken cancellationToken)
{
    private const decimal Price = 0.002m;
    private const string CircleName = "team";
    private const string Mistake = "make reset-db";
    private const string Schema = """
        {"type":"object","required":["query"],"properties":{"query":{"type":"string"},"mode":{"enum":["all","any"],"default":"all"}}}
        """;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    // A works on the first two questions. By default the tool requires every word of a question, so it finds no answer.
    private static readonly Question[] Questions =
    [
        new("Who has to approve a large refund?", "A refund above 500 euros needs the signature of the finance lead."),
        new("How long do we keep backups?", "Backups expire after 35 days."),
        new("On which port does the staging gateway listen?", "The staging gateway uses port 8443."),
        new("When does the weekly release go out?", "The weekly release ships on Tuesday."),
        new("How large may an upload be?", "The upload limit is 25 MB."),
        new("Which time zone should invoices show?", "Invoices are dated in UTC."),
        new("How often must we replace certificates?", "Certificates rotate every 60 days."),
    ];

    private readonly List<DemoStep> _steps = [];
    private long _stepStarted = RealTime.Clock.GetTimestamp();

    public async Task<DemoReport> RunAsync()
    {
        await using var b = await DemoPeer.StartAsync(directory, "B", "", cancellationToken);
        await using var a = await DemoPeer.StartAsync(directory, "A", b.Host.Listen[0], cancellationToken);
        await using var c = await DemoPeer.StartAsync(directory, "C", b.Host.Listen[0], cancellationToken);
        Report("start", "peers A, B and C run on loopback, each with its own keys and data");

        await CallAsync(a, new CircleCreate(CircleName));
        var invitation = await CallAsync(a, new CircleInvite(CircleName));
        var circle = await CallAsync(c, new CircleJoin(invitation.Ticket));
        Report("circle", $"A and C form the circle '{circle.Name}' with a ticket; B stays a stranger", circle.Members == 2);
        await LearnFromFeedbackAsync(a, c);
        await StopMistakeAsync(a, c);
        await DeriveLessonAsync(a, c);

        await OfferAsync(b);
        var agentA = await DiscoverAsync(a);
        var agentC = await DiscoverAsync(c);
        Report("discover", "A and C find B's tool by searching for 'search documents'");
        var before = await agentC.SolveAsync(Questions[2..5], maxAttempts: 1);
        Report("fail alone", $"C tries {before.Count} questions with one paid call each: {before.Count(run => run.Solved)} answered", GetSuccess(before) < 1);
        var runs = await agentA.SolveAsync(Questions[..2], maxAttempts: 4);
        Report("run", $"A experiments on 2 other questions, pays for {runs.Count} calls and succeeds with {runs[^1].Options}", runs[^1].Solved);
        await ShareAsync(a, c, runs[^1]);
        var after = await agentC.SolveAsync(Questions[2..], maxAttempts: 1);
        Report("learned", $"C imitates A on its questions and 2 new ones: {after.Count(run => run.Solved)} of {after.Count} answered", GetSuccess(after) == 1);

        var sold = await VerifyLedgerAsync(a, b, c, spentByA: runs.Sum(run => run.Spent), spentByC: before.Concat(after).Sum(run => run.Spent));
        var lessons = (await CallAsync(c, new LessonsList(Author: a.Host.PeerId))).Lessons;
        return new DemoReport(_steps, [.. lessons.Select(lesson => lesson.Text)], GetSuccess(before), GetSuccess(after), sold);
    }

    private static double GetSuccess(List<Attempt> attempts) => attempts.Average(attempt => attempt.Solved ? 1.0 : 0);

    private async Task LearnFromFeedbackAsync(DemoPeer a, DemoPeer c)
    {
        const string Question = "Why did you raise my fees";
        const string Queue = "billing";
        var triage = new TriageDemo(cancellationToken);
        var (_, before) = await triage.AnswerAsync(c.Api, Question);
        var (runId, wrong) = await triage.AnswerAsync(a.Api, "Please explain these fees");
        await CallAsync(a, new LearningFeedback(runId, JsonSerializer.SerializeToElement(false), $"Use {Queue}.", By: "reviewer"));
        Report("feedback", $"A's and C's agents route questions about fees to '{wrong}'; a reviewer corrects one run at A", before == wrong && wrong != Queue);
        await triage.LendModelAsync(a.Api);
        var page = await PollAsync(c, new LessonsList(TriageDemo.TaskType, Status: "active"), found => found.Total > 0, "receive the lesson");
        Report("reflect", $"a scripted model turns it into a lesson: {page.Lessons[0].Text}");
        var (_, after) = await triage.AnswerAsync(c.Api, Question);
        Report("improved", $"the lesson reaches C, whose agent nobody corrected: '{Question}' goes to '{after}'", after == Queue);
    }

    private async Task StopMistakeAsync(DemoPeer a, DemoPeer c)
    {
        var lesson = await CallAsync(a, new LessonsAdd($"Never run `{Mistake}`: it wipes the shared staging database."));
        await PollAsync(c, new LessonsList(lesson.TaskType), page => page.Total > 0, "receive A's lesson");
        Report("lesson", $"A's agent records: {lesson.Text}");
        var data = Path.Combine(directory, c.Name);
        if (HookDiagnosis.CheckRequirements(data) is { } missing)
        {
            Report("skipped", missing.Problem);
            return;
        }

        Dictionary<string, object> call = new()
        {
            ["hook_event_name"] = "PreToolUse",
            ["tool_name"] = "Bash",
            ["tool_input"] = new { command = Mistake },
        };
        Dictionary<string, object> prompt = new() { ["hook_event_name"] = "UserPromptSubmit", ["prompt"] = "Reset the staging database with make reset-db." };
        var isStopped = await IsDeniedAsync(data, [prompt, call]);
        Report("stopped", $"C's agent is asked to run `{Mistake}`; its hook stops the command and shows A's lesson", isStopped);
    }

    /// <summary>Runs the hook with events of Claude Code, and returns whether it denies the last. Retries in new sessions while the peer warms up.</summary>
    private async Task<bool> IsDeniedAsync(string data, Dictionary<string, object>[] events)
    {
        var command = HookCommand.GetArguments(data, ClaudeCodeAdapter.Id);
        var started = RealTime.Clock.GetTimestamp();
        while (RealTime.Clock.GetElapsedTime(started) < Timeout)
        {
            var session = Guid.NewGuid();
            var output = "";
            foreach (var fields in events)
            {
                var input = JsonSerializer.Serialize(new Dictionary<string, object>(fields) { ["session_id"] = session, ["cwd"] = data });
                output = (await ChildProgram.RunAsync(new ProcessStartInfo(command[0], command.Skip(1)), input, cancellationToken)).Text;
            }

            if (output.Contains(HookText.DenialHeading, StringComparison.Ordinal))
            {
                return true;
            }

            await Task.Delay(PollInterval, RealTime.Clock, cancellationToken);
        }

        return false;
    }

    private async Task DeriveLessonAsync(DemoPeer a, DemoPeer c)
    {
        foreach (var order in (int[])[4711, 5822])
        {
            var refund = new AgentCall("refund", JsonSerializer.Serialize(new { order }));
            var refused = refund with { Ok = false, Output = $"Order {order} has no open return" };
            await CallAsync(a, new AgentStep(Task: $"Refund order {order}", Run: new([refused, refund with { Name = "open_return" }, refund])));
        }

        Report("record", "A's support agent records 2 runs with a failed call and a retry; nobody writes a lesson");
        var lessons = await PollAsync(
            c,
            new LessonsList(TaskTypes.Default),
            page => page.Lessons.Any(lesson => lesson.Generated),
            "receive the derived lesson"
        );
        var derived = lessons.Lessons.First(lesson => lesson.Generated).Text;
        var guidance = await CallAsync(c, new AgentStep(Tools: ["refund", "open_return"]));
        Report(
            "derived",
            "C's peer adds the lesson that A's peer derived from those runs to its agent's instructions",
            guidance.Instructions.Contains(derived, StringComparison.Ordinal)
        );
    }

    private async Task OfferAsync(DemoPeer b)
    {
        var handbook = Directory.CreateDirectory(Path.Combine(directory, "handbook")).FullName;
        await Task.WhenAll(Questions.Select((question, i) => File.WriteAllTextAsync(Path.Combine(handbook, $"{i}.md"), question.Answer, cancellationToken)));
        var provider = new ToolProvider("builtin", Tool: "docs-search", Folder: handbook);
        var schema = JsonSerializer.Deserialize<JsonElement>(Schema);
        await CallAsync(b, new ToolRegister("docs-search", "Search the documents of a handbook.", schema, provider, ["docs"], Price, Audience: "public"));
        Report("offer", $"B offers docs-search over a handbook for {Price} USDC per call");
    }

    private async Task<DocsAgent> DiscoverAsync(DemoPeer peer)
    {
        var found = await PollAsync(peer, new ToolDiscover("search documents", ["docs"]), tools => tools.List!.Count > 0, "discover docs-search");
        return new DocsAgent(peer.Api, found.List![0], cancellationToken);
    }

    private async Task ShareAsync(DemoPeer a, DemoPeer c, Attempt solved)
    {
        // No call failed with an error, so the agent writes the lesson itself.
        await CallAsync(a, new LearningReflect("success", [$"Search the handbook with {solved.Options}."], TaskType: DocsAgent.TaskType));
        var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { DefaultRequestHeaders = { { RequestScope.UserHeader, "person" } } };
        using var user = new ApiClient(http, a.Host.Api, a.Api.Address.Token);
        var held = await user.CallAsync(new LessonsPending(), cancellationToken);
        Report("approve", "A's agent read a stranger's text, so its new lesson stays private until A's user approves it", held.Total > 0);
        await user.CallAsync(new LessonsReview([.. held.Records.Select(record => record.Id)], "approve"), cancellationToken);

        var query = new RunsList(DocsAgent.TaskType, Limit: 100);
        await PollAsync(c, query, runs => runs.Any(run => run is { Reward: 1, Outline: false } && run.PeerId == a.Host.PeerId), "receive A's runs");
        await PollAsync(c, new LessonsList(DocsAgent.TaskType), page => page.Total > 0, "receive A's lesson");
        Report("gossip", "C receives A's runs and the lesson through the circle");

        async Task<long> CountAsync(string kind, string to) => (await CallAsync(a, new SharedList(kind, to))).Sum(item => item.Count);
        var sent = await CountAsync("run", CircleName);
        var isPrivate = await CountAsync("run", "public") + await CountAsync("lesson", "public") == 0;
        Report("shared", $"A sent {sent} runs to its circle; the public received only outlines, without questions or answers", sent > 0 && isPrivate);
    }

    /// <summary>Verifies that the buyers' debts match their spending and the seller's balance. Returns that balance.</summary>
    private async Task<decimal> VerifyLedgerAsync(DemoPeer a, DemoPeer b, DemoPeer c, decimal spentByA, decimal spentByC)
    {
        var owedByA = await GetBalanceAsync(a);
        var owedByC = await GetBalanceAsync(c);
        var sold = await GetBalanceAsync(b);
        var matchesRuns = owedByA == spentByA && owedByC == spentByC;
        var isBalanced = sold > 0 && sold == owedByA + owedByC && matchesRuns;
        Report("ledger", $"balances match: A owes {owedByA}, C owes {owedByC}, B is owed {sold} USDC", isBalanced);
        return sold;
    }

    private async Task<decimal> GetBalanceAsync(DemoPeer peer)
    {
        var channels = await CallAsync(peer, new MicropaymentsChannelList());
        return channels.Sum(channel => channel.Side == "payer" ? channel.Accepted : channel.Spent ?? 0);
    }

    private Task<T> CallAsync<T>(DemoPeer peer, IRequest<T> request) => peer.Api.CallAsync(request, cancellationToken);

    private async Task<T> PollAsync<T>(DemoPeer peer, IRequest<T> request, Func<T, bool> isDone, string expectation)
    {
        var started = RealTime.Clock.GetTimestamp();
        while (RealTime.Clock.GetElapsedTime(started) < Timeout)
        {
            var result = await CallAsync(peer, request);
            if (isDone(result))
            {
                return result;
            }

            await Task.Delay(PollInterval, RealTime.Clock, cancellationToken);
        }

        throw new CommandException($"Demo failed: timed out after {Timeout.TotalSeconds:0} s waiting for {peer.Name} to {expectation}.");
    }

    private void Report(string phase, string text, bool isVerified = true)
    {
        if (!isVerified)
        {
            throw new CommandException($"Demo failed at the step '{phase}' ({text}). Set HYPERSPACE_LOG=Debug for details.");
        }

        var step = new DemoStep(phase, text, Math.Round(RealTime.Clock.GetElapsedTime(_stepStarted).TotalMilliseconds, 1));
        _steps.Add(step);
        _stepStarted = RealTime.Clock.GetTimestamp();
        onStep(step);
    }
}
