using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests the data and the actors that a task leaves behind, and the session that pays for it.</summary>
public sealed class TaskCostTests : VirtualTimeTest
{
    private const decimal Price = 0.01m;
    private const string Secret = "ghp_" + "a1B2c3D4e5F6g7H8i9J0k1L2m3N4o5P6q7R8";

    private static readonly string Filler = string.Concat(Enumerable.Range(0, 60).Select(i => $"Zoë's line {i} says \"{i * i}\" 🎈.\n"));
    private static readonly JsonElement Text = JsonSerializer.SerializeToElement($"{Filler}zeppelin {Secret} {Filler}");

    private TestPeer Caller => Network.Peers[0];

    private TestPeer Host => Network.Peers[1];

    public override async Task InitializeAsync()
    {
        await base.InitializeAsync();
        await Network.StartCircleAsync(2);
    }

    [Fact]
    public async Task Task_stores_its_text_once_and_leaves_no_session_or_actor()
    {
        await using var worker = await TaskAgent.ServeAsync(Host, "sum", (_, _) => Task.FromResult<JsonNode?>("done"), (double)Price);
        var session = (await Caller.CallAsync(new StateBegin(1))).Id;
        await Caller.CallAsync(new RecursiveRun(Text, "sum", SessionId: session));
        await Network.PassAsync(TimeSpan.FromSeconds(2));

        Assert.Empty(((ActorRefWithCell)Caller.Get<ActorRegistry>().Get<TaskActorKeys.TaskRegion>()).Children);

        // The only copy is compressed. The trace below shows that it is intact.
        Assert.DoesNotContain(ReadJournal(Caller), row => Encoding.UTF8.GetString(row.Payload).Contains($"zeppelin {Secret}", StringComparison.Ordinal));
        Assert.All(ReadJournal(Caller), row => Assert.InRange(row.Payload.Length, 0, Filler.Length));
        Assert.Equal([$"session-{session}"], ListSessions(Caller));
        Assert.Empty(ListSessions(Host));
        Assert.Equal(session, Assert.Single(await Caller.CallAsync(new StateList())).Id);
        await Network.PollAsync(() => Caller.CallAsync(new LedgerStatement($"session:{session}")), statement => statement.Lines.Count == 1);

        await Caller.RestartAsync();
        var traced = JsonSerializer.Serialize(Assert.Single((await Caller.CallAsync(new StateGet(session))).Trace));
        Assert.Contains("zeppelin", traced, StringComparison.Ordinal);
        Assert.DoesNotContain(Secret, traced, StringComparison.Ordinal);

        // A handler can name its session after it has answered, for example to record a run.
        var unused = await Host.CallAsync(new StateGet((string)worker.Tasks.Single()["sessionId"]!));
        Assert.Equal(("ended", Price), (unused.Status, unused.Budget.Max));
    }

    [ThoroughFact]
    public async Task Tasks_and_calls_share_one_budget_and_pay_once_across_a_crash()
    {
        var gate = new TaskCompletionSource<JsonNode?>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var worker = await TaskAgent.ServeAsync(Host, "sum", async (_, _) => (await gate.Task)!.DeepClone(), (double)Price, maxConcurrency: 3);
        await using var quick = await TaskAgent.ServeAsync(Host, "quick", (_, _) => Task.FromResult<JsonNode?>("done"), (double)Price);
        var sessionId = (await Caller.CallAsync(new StateBegin(7 * Price))).Id;
        var toolId = (await Caller.CallAsync(new RecursiveRun(Text, "quick", SessionId: sessionId))).Steps[0].Worker;
        var tasks = new List<string>();
        for (var i = 0; i < 6; i++)
        {
            tasks.Add((await Caller.CallAsync(new RecursiveRun(Text, "sum", SessionId: sessionId, Wait: false))).TaskId);
        }

        await Network.PollAsync(() => Task.FromResult(worker.Tasks.Count), count => count == 3);
        await Caller.CallAsync(
            "tool.invoke",
            new
            {
                toolId,
                sessionId,
                @params = new { message = "x" },
                maxPrice = Price,
            }
        );
        await Caller.KillAsync();
        await Caller.StartAsync();
        gate.SetResult("done");

        var errors = new List<string?>();
        foreach (var task in tasks)
        {
            errors.Add((await Caller.CallAsync(new RecursiveGet(task, Wait: true))).Error);
        }

        Assert.StartsWith("BUDGET_EXCEEDED", Assert.Single(errors.OfType<string>()), StringComparison.Ordinal);
        var budget = (await Caller.CallAsync(new StateGet(sessionId))).Budget;
        Assert.Equal((7 * Price, 0, 5), (budget.Spent, budget.Reserved, worker.Tasks.Count));
        Assert.All(worker.Tasks, task => Assert.Equal(Text.GetString(), (string?)task["task"]));
        await Network.PollAsync(() => Caller.CallAsync(new LedgerStatement($"session:{sessionId}")), statement => statement.Lines.Count == 7);
        await Network.PollAsync(() => Caller.CallAsync(new RecursiveList(Status: "failed")), failed => failed.Count == 1);
    }

    private static IReadOnlyList<JournalRow> ReadJournal(TestPeer peer)
    {
        using var journal = JournalAccess.OpenReader(peer.Get<PeerOptions>(), Journals.Default);
        return journal.Read(0, 10_000);
    }

    private static IEnumerable<string> ListSessions(TestPeer peer) =>
        ReadJournal(peer).Select(row => row.PersistenceId).Where(id => id.StartsWith("session-", StringComparison.Ordinal)).Distinct();
}
