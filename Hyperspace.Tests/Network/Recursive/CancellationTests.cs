using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that canceling stops all work that a session caused. Peer 1 has a handler that delegates, and peer 2 does the slow, paid work.</summary>
public sealed class CancellationTests : MarketTest
{
    private readonly ConcurrentQueue<string> _handlerSessions = new();

    [Theory]
    [InlineData(0, "state")]
    [InlineData(1, "state")]
    [InlineData(0, "task")]
    [InlineData(1, "task")]
    public async Task Subtasks_with_their_own_budgets_stop_with_their_handler(int handlerPeer, string canceled)
    {
        await StartTeamAsync();
        await using var slow = await ServeAsync(2, (_, _) => WorkAsync(15), slots: 2);
        await using var handler = await ServeHandlerAsync(handlerPeer);
        var parent = await StartParentAsync(Session);
        var subtasks = await Task.WhenAll(Enumerable.Range(0, 10).Select(item => DelegateAsync(handlerPeer, _handlerSessions.Single(), $"{item}")));
        await Network.UntilAsync(() => slow.Tasks.Count == 2);

        await (canceled == "state" ? Caller.CallAsync(new StateCancel(Session)) : (Task)Caller.CallAsync(new RecursiveCancel(parent.TaskId)));
        await Network.PassAsync(60 * Second);

        // A handler can ignore its cancellation.
        var late = await DelegateAsync(handlerPeer, _handlerSessions.Single(), "late");
        await Network.PassAsync(60 * Second);
        foreach (var subtask in subtasks.Append(late))
        {
            Assert.Equal("canceled", await GetStatusAsync(handlerPeer, subtask));
        }

        Assert.Equal((2, -2 * Price), (slow.Tasks.Count, await Network.Peers[handlerPeer].GetBalanceAsync("peer:")));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Shared_subtask_stops_only_with_its_last_handler_also_after_a_restart(int handlerPeer)
    {
        await StartTeamAsync();
        await using var handler = await ServeHandlerAsync(handlerPeer);
        var other = (await Caller.CallAsync(new StateBegin(1))).Id;
        await StartParentAsync(Session);
        await StartParentAsync(other);
        var shared = await DelegateAsync(handlerPeer, _handlerSessions.First(), "shared");
        await DelegateAsync(handlerPeer, _handlerSessions.Last(), "shared");
        var programs = await DelegateAsync(handlerPeer, _handlerSessions.First(), "also for a program");
        await DelegateAsync(handlerPeer, handlerSession: null, "also for a program");

        await Caller.CallAsync(new StateCancel(Session));
        await Network.PassAsync(5 * Second);
        await Network.Peers[handlerPeer].KillAsync();
        await Network.Peers[handlerPeer].StartAsync();
        await using var again = await ServeHandlerAsync(handlerPeer);
        await Network.PassAsync(40 * Second);
        Assert.Equal("working", await GetStatusAsync(handlerPeer, shared));

        await Caller.CallAsync(new StateCancel(other));
        await Network.PassAsync(5 * Second);
        Assert.Equal(("canceled", "working"), (await GetStatusAsync(handlerPeer, shared), await GetStatusAsync(handlerPeer, programs)));
    }

    [Fact]
    public async Task Subtask_outlives_a_graceful_restart_and_can_be_resumed_after_its_cancellation()
    {
        await StartTeamAsync();
        await using var handler = await ServeHandlerAsync(1);
        var parent = await StartParentAsync(Session);
        var subtask = await DelegateAsync(1, _handlerSessions.Single(), "item");

        await Network.Peers[1].RestartAsync();
        await using var again = await ServeHandlerAsync(1);
        await Network.PassAsync(40 * Second);
        Assert.Equal("working", await GetStatusAsync(1, subtask));

        await DelegateAsync(1, _handlerSessions.Last(), "item");
        await Caller.CallAsync(new RecursiveCancel(parent.TaskId));
        await Network.UntilAsync(async () => await GetStatusAsync(1, subtask) == "canceled");
        await using var worker = await ServeAsync(2);
        Assert.Equal("completed", (await Network.Peers[1].CallAsync(new RecursiveResume(subtask.TaskId))).Status);
    }

    [Theory]
    [InlineData("kill")]
    [InlineData("stop")]
    [InlineData("ask")]
    public async Task Cancellation_reaches_the_subtasks_of_a_call_that_no_longer_runs(string ending)
    {
        await StartTeamAsync();
        var peer = Network.Peers[1];
        await using var handler = await ServeHandlerAsync(1);
        await StartParentAsync(Session);
        var subtask = await DelegateAsync(1, _handlerSessions.Single(), "item");
        var workId = $"{handler.Tasks.Single()["taskId"]}";
        var question = new
        {
            state = "input-required",
            taskId = workId,
            question = "Go on?",
        };
        await (
            ending switch
            {
                "kill" => peer.KillAsync(),
                "stop" => peer.StopAsync(),
                _ => peer.CallAsync(new RecursiveComplete(workId, ApiJson.From(question))),
            }
        );
        await Network.PassAsync(5 * Second);

        await Caller.CallAsync(new StateCancel(Session));
        await Network.PassAsync(300 * Second);
        await (peer.IsRunning ? Task.CompletedTask : peer.StartAsync());
        await Network.PassAsync(45 * Second);

        Assert.Equal("canceled", await GetStatusAsync(1, subtask));
    }

    [Fact]
    public async Task Cancellation_reaches_a_handler_whose_unused_session_was_lost_in_a_crash()
    {
        await StartTeamAsync();
        var peer = Network.Peers[1];
        await using var tool = await OfferSlowToolAsync(seconds: 600);
        await using var handler = await ServeHandlerAsync(1);
        await StartParentAsync(Session);
        var lent = _handlerSessions.Single();
        Network.GetLink(Caller, peer).Cut();
        await peer.KillAsync();
        await peer.StartAsync();
        await peer.DiscoverAsync($"{Network.Peers[2].Id}/slow");
        var subtask = await DelegateAsync(1, lent, "item");
        var call = peer.CallAsync(CreateCall((await peer.CallAsync(new StateBegin(1))).Id) with { HandlerSessionId = lent });
        await Network.UntilAsync(() => tool.Tasks.Count == 1);

        await Caller.CallAsync(new StateCancel(Session));
        Network.Heal();
        await Network.PassAsync(60 * Second);
        var late = await DelegateAsync(1, lent, "late");
        await Network.PassAsync(Second);

        Assert.Equal(("canceled", "canceled"), (await GetStatusAsync(1, subtask), await GetStatusAsync(1, late)));
        Assert.Equal(Price, (await call).Refunded);
    }

    [Fact]
    public async Task Call_that_is_repeated_after_a_crash_is_stopped_too()
    {
        await StartTeamAsync();
        await using var tool = await OfferSlowToolAsync(seconds: 600);
        var lost = Caller.CallAsync(CreateCall(Session, "key"));
        await Network.UntilAsync(() => tool.Tasks.Count == 1);
        await Caller.KillAsync();
        await ((Task)lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await Caller.StartAsync();
        var repeated = Caller.CallAsync(CreateCall(Session, "key"));
        await Network.PassAsync(10 * Second);

        await Caller.CallAsync(new StateCancel(Session));

        Assert.Equal(Price, (await repeated).Refunded);
        Assert.Equal(0, (await Network.Peers[2].CallAsync(new ToolList())).Single(offered => offered.Name == "slow").Load!.Busy);
        await AssertSpentAsync(0);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("sdk-auto-")]
    [InlineData("own-")]
    public async Task Running_tool_calls_are_stopped_and_refunded(string? keyPrefix)
    {
        await StartTeamAsync();
        await using var tool = await OfferSlowToolAsync();
        var calls = Enumerable.Range(0, 20).Select(item => Caller.CallAsync(CreateCall(Session, keyPrefix is null ? null : keyPrefix + item))).ToList();
        await Network.UntilAsync(() => tool.Tasks.Count == 20);

        var canceled = await Caller.CallAsync(new StateCancel(Session));

        Assert.Equal((0, 0, 0), (canceled.RunningCalls, canceled.Budget.Spent, canceled.Budget.Reserved));
        Assert.All(await Task.WhenAll(calls), call => Assert.Equal((false, Price), (call.Ok, call.Refunded)));
        await AssertSpentAsync(0);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Handlers_tool_calls_stop_in_any_session_unless_another_caller_shares_them(int handlerPeer)
    {
        await StartTeamAsync();
        var peer = Network.Peers[handlerPeer];
        await using var tool = await OfferSlowToolAsync();
        await using var handler = await ServeHandlerAsync(handlerPeer, Price);
        var parent = await StartParentAsync(Session);
        var lent = _handlerSessions.Single();
        var own = (await peer.CallAsync(new StateBegin(1))).Id;
        var stopped = new[] { lent, own }.Select(session => peer.CallAsync(CreateCall(session) with { HandlerSessionId = lent })).ToList();
        _ = peer.CallAsync(CreateCall(own, "shared") with { HandlerSessionId = lent });
        await Network.UntilAsync(() => tool.Tasks.Count == 3);
        var shared = peer.CallAsync(CreateCall(own, "shared"));
        await Network.PassAsync(Second);

        await Caller.CallAsync(new RecursiveCancel(parent.TaskId));

        Assert.All(await Task.WhenAll(stopped), call => Assert.Equal((false, Price), (call.Ok, call.Refunded)));
        Assert.True((await shared).Ok);
        Assert.Equal(ErrorCodes.SessionEnded, await peer.CallAsync(CreateCall(own) with { HandlerSessionId = lent }).ErrorCodeAsync());
    }

    private async Task StartTeamAsync()
    {
        await Network.StartCircleAsync(3);
        Session = (await Caller.CallAsync(new StateBegin(1))).Id;
    }

    // The test acts for the handler, which never returns.
    private Task<TaskAgent> ServeHandlerAsync(int peer, decimal price = 0) =>
        TaskAgent.ServeAsync(
            Network.Peers[peer],
            "parent",
            (_, task) =>
            {
                _handlerSessions.Enqueue($"{task["sessionId"]}");
                return Task.FromResult<JsonNode?>(null);
            },
            (double)price,
            maxConcurrency: 4
        );

    private async Task<TaskResult> StartParentAsync(string session)
    {
        var started = _handlerSessions.Count;
        var parent = await Caller.CallAsync(new RecursiveRun("job", "parent", SessionId: session, Wait: false));
        await Network.UntilAsync(() => _handlerSessions.Count > started);
        return parent;
    }

    private Task<TaskResult> DelegateAsync(int peer, string? handlerSession, string item) =>
        Network.Peers[peer].CallAsync(new RecursiveRun(item, "work", Budget: Price, Wait: false, IdempotencyKey: item, HandlerSessionId: handlerSession));

    private async Task<string> GetStatusAsync(int peer, TaskResult task) => (await Network.Peers[peer].CallAsync(new RecursiveGet(task.TaskId))).Status;

    private async Task<TaskAgent> OfferSlowToolAsync(int seconds = 15)
    {
        var tool = await TaskAgent.OfferAsync(Network.Peers[2], "slow", (_, _) => WorkAsync(seconds), Price, maxConcurrency: 100);
        await Caller.DiscoverAsync($"{Network.Peers[2].Id}/slow");
        await Network.Peers[1].DiscoverAsync($"{Network.Peers[2].Id}/slow");
        return tool;
    }

    private ToolInvoke CreateCall(string session, string? key = null) => new($"{Network.Peers[2].Id}/slow", session, MaxPrice: Price, IdempotencyKey: key);
}
