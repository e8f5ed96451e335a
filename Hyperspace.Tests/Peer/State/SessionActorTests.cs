using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Tests.Engine;
using static Hyperspace.Tests.State.Sessions;

namespace Hyperspace.Tests.State;

public class SessionActorTests
{
    [Fact]
    public async Task Session_budget_trace_and_context_survive_a_restart()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions());
        var begun = await Ask<SessionView>(engine, new SessionCommands.Begin(Id, "agent", Micro(100), "{\"goal\":1}"));
        Assert.Equal((SessionStatus.Active, Micro(100)), (begun.Status, begun.Budget.Remaining));
        Assert.Equal(Micro(70), (await Ask<Reserved>(engine, Reserve("r", 30))).Remaining);
        var committed = await Ask<SessionView>(engine, new SessionCommands.Commit(Id, "r", Micro(20), Work()));
        Assert.Equal(Work() with { Cost = Micro(20) }, Assert.Single(committed.Trace));
        var before = await Ask<SessionView>(engine, new SessionCommands.Get(Id));

        await engine.RestartAsync();
        var after = await Ask<SessionView>(engine, new SessionCommands.Get(Id));
        Assert.Equal(before.Trace, after.Trace);
        Assert.Equivalent(before, after, strict: true);
        Assert.Equal(new BudgetView(Micro(100), Micro(20), Micro(0), Micro(80)), after.Budget);
        Assert.Equal(Work() with { Cost = Micro(20) }, Assert.Single(after.Trace));

        Assert.Equal("done", (await Ask<SessionView>(engine, new SessionCommands.End(Id, "done"))).Result);
        await engine.RestartAsync();
        Assert.Equal(ErrorCodes.SessionEnded, (await Ask<Refusal>(engine, Reserve("late", 1))).Code);
        Assert.Equal(SessionStatus.Ended, (await Ask<SessionView>(engine, new SessionCommands.Get(Id))).Status);
    }

    [Fact]
    public async Task Nested_task_sessions_from_before_accounts_stay_within_their_parents_budget()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions());
        var (outer, inner) = (new SessionId("ses_task_1"), new SessionId("ses_task_2"));
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        await Ask<Reserved>(engine, Reserve("task_1", 0) with { ChannelKey = "task:task_1" });
        await Ask<SessionView>(engine, new SessionCommands.Begin(outer, null, Micro(100), null) { Parent = Id });
        await Ask<Reserved>(engine, Reserve("task_2", 0) with { SessionId = outer, ChannelKey = "task:task_2" });
        await Ask<SessionView>(engine, new SessionCommands.Begin(inner, null, Micro(100), null) { Parent = outer });
        await Ask<Reserved>(engine, Reserve("r", 30) with { SessionId = inner });
        await Ask<SessionView>(engine, new SessionCommands.Commit(inner, "r", Micro(10), Work()));

        await engine.RestartAsync();
        Assert.Equal(Micro(10), (await Ask<Reserved>(engine, Reserve("call", 80))).Remaining);
        Assert.Equal(ErrorCodes.BudgetExceeded, (await Ask<Refusal>(engine, Reserve("s", 11) with { SessionId = inner })).Code);
    }

    [Fact]
    public async Task Unknown_session_returns_session_not_found()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions());
        Assert.Equal(ErrorCodes.SessionNotFound, (await Ask<Refusal>(engine, new SessionCommands.Get(new SessionId("nobody/../knows %00 it")))).Code);
    }

    [Fact]
    public async Task Concurrent_reservations_never_exceed_the_budget()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions());
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        var views = new ConcurrentBag<SessionView>();
        var responses = await Task.WhenAll(
            Enumerable
                .Range(0, 1000)
                .Select(async i =>
                {
                    var response = await Ask<object>(engine, Reserve($"r{i}", 1));
                    if (i % 10 == 0)
                        views.Add(await Ask<SessionView>(engine, new SessionCommands.Get(Id)));
                    return response;
                })
        );
        Assert.Equal(100, responses.OfType<Reserved>().Count());
        Assert.Equal(900, responses.OfType<Refusal>().Count(refusal => refusal.Code == ErrorCodes.BudgetExceeded));
        Assert.All(views, view => Assert.True(view.Budget.Spent + view.Budget.Reserved <= view.Budget.Max));
        Assert.All(responses.OfType<Reserved>(), reserved => Assert.InRange(reserved.Remaining.MicroUnits, 0UL, 99UL));
        Assert.Equal(Micro(100), (await Ask<SessionView>(engine, new SessionCommands.Get(Id))).Budget.Reserved);
    }

    [Fact]
    public async Task Long_session_is_recovered_from_its_snapshot()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions(new SessionOptions { MinEventsPerSnapshot = 10 }));
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        for (var i = 0; i < 12; i++)
        {
            await Ask<Reserved>(engine, Reserve($"r{i}", 5));
            await Ask<SessionView>(engine, new SessionCommands.Commit(Id, $"r{i}", Micro((ulong)i % 3), Work()));
        }

        await Eventually.TrueAsync(() => Count(engine, "SELECT COUNT(*) FROM snapshot") >= 1, what: "a snapshot is written");
        var before = await Ask<SessionView>(engine, new SessionCommands.Get(Id));
        await engine.RestartAsync();
        var after = await Ask<SessionView>(engine, new SessionCommands.Get(Id));
        Assert.Equal(before.Trace, after.Trace);
        Assert.Equal(before.Budget, after.Budget);
    }

    [Fact]
    public async Task Snapshot_interval_grows_with_the_session_length()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions(new SessionOptions { MinEventsPerSnapshot = 7 }));
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        for (var i = 0; i < 40; i++)
        {
            await Ask<Reserved>(engine, Reserve($"r{i}", 0));
            await Ask<SessionView>(engine, new SessionCommands.Commit(Id, $"r{i}", Micro(0), Work()));
        }

        // The session has 81 events. Snapshots are taken at 7, 15, 29 and 57, each once the events since the last snapshot match the number of steps. With a
        // fixed interval, the last would be at 79.
        await Eventually.TrueAsync(() => Count(engine, "SELECT COALESCE(MAX(sequence_number), 0) FROM snapshot") == 57, what: "the last snapshot is written");
        var before = await Ask<SessionView>(engine, new SessionCommands.Get(Id));
        await engine.RestartAsync();
        Assert.Equal(before.Trace, (await Ask<SessionView>(engine, new SessionCommands.Get(Id))).Trace);
    }

    [Fact]
    public async Task Free_operation_is_persisted_when_it_ends_or_before_a_snapshot()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions(new SessionOptions { MinEventsPerSnapshot = 6 }));
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        await Ask<Reserved>(engine, Reserve("open", 0));
        await Ask<Reserved>(engine, Reserve("r", 0));
        Assert.Equal(1, Count(engine, "SELECT MAX(sequence_number) FROM journal"));
        await Ask<SessionView>(engine, new SessionCommands.Commit(Id, "r", Micro(0), Work()));
        Assert.Equal(3, Count(engine, "SELECT MAX(sequence_number) FROM journal"));

        // The snapshot is due at the seventh event, and "open" is the eighth.
        await Ask<Reserved>(engine, Reserve("s", 0));
        await Ask<SessionView>(engine, new SessionCommands.Commit(Id, "s", Micro(0), Work()));
        await Ask<Reserved>(engine, Reserve("t", 0));
        await Ask<SessionView>(engine, new SessionCommands.Release(Id, "t", Work()));
        await Eventually.TrueAsync(() => Count(engine, "SELECT COALESCE(MAX(sequence_number), 0) FROM snapshot") == 8, what: "the snapshot is written");
        await engine.RestartAsync();
        var view = await Ask<SessionView>(engine, new SessionCommands.Get(Id));
        Assert.Equal(4, view.Trace.Count);
        Assert.Contains("the peer stopped during the call", view.Trace[3].Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Open_reservations_are_settled_from_the_payer_channel_after_a_crash()
    {
        var channels = new ConcurrentDictionary<string, PaymentStatus>();
        var queries = new ConcurrentQueue<string>();
        await using var engine = await EngineFixture.StartAsync(builder =>
            builder
                .WithSessions(new SessionOptions { InitialResolveDelay = TimeSpan.FromMilliseconds(50), MaxResolveDelay = TimeSpan.FromMilliseconds(100) })
                .WithActors(
                    (system, registry) =>
                        registry.Register<ActorKeys.PayerChannels>(system.ActorOf(Props.Create(() => new StubPayerChannels(channels, queries))))
                )
        );
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        foreach (var (reservation, channel) in new[] { ("paid", "c"), ("refused", "c"), ("pending", "c"), ("free", null) })
            await Ask<Reserved>(engine, new SessionCommands.Reserve(Id, reservation, Micro(10), "peer/tool", channel));
        Assert.Equal(Micro(40), (await Ask<SessionView>(engine, new SessionCommands.Get(Id))).Budget.Reserved);

        channels["paid"] = new PaymentStatus("paid", PaymentOutcome.Accepted, Micro(7));
        channels["refused"] = new PaymentStatus("refused", PaymentOutcome.Refused, Micro(0));
        channels["pending"] = new PaymentStatus("pending", PaymentOutcome.Unknown, Micro(0));
        await engine.RestartAsync();

        var view = await EventuallyView(engine, v => v.Trace.Count == 3);
        Assert.Equal(new BudgetView(Micro(100), Micro(7), Micro(10), Micro(83)), view.Budget);
        Assert.All(view.Trace, step => Assert.Contains("the peer stopped during the call", step.Error, StringComparison.Ordinal));
        await Eventually.TrueAsync(() => queries.Count(id => id == "pending") >= 3, what: "the pending payment is queried again");
        Assert.DoesNotContain("free", queries);

        channels["pending"] = new PaymentStatus("pending", PaymentOutcome.Accepted, Micro(10));
        view = await EventuallyView(engine, v => v.Trace.Count == 4);
        Assert.Equal(new BudgetView(Micro(100), Micro(17), Micro(0), Micro(83)), view.Budget);

        // The interrupted invocation may still report its outcome, which must not be counted twice.
        Assert.Equal(view.Budget, (await Ask<SessionView>(engine, new SessionCommands.Commit(Id, "paid", Micro(10), Work()))).Budget);
        Assert.Equal(view.Budget, (await Ask<SessionView>(engine, new SessionCommands.Release(Id, "pending", Work()))).Budget);
    }

    [Fact]
    public async Task Manual_payment_whose_cluster_process_exited_is_settled_from_its_channel()
    {
        var channels = new ConcurrentDictionary<string, PaymentStatus> { ["r"] = new("r", PaymentOutcome.Accepted, Micro(10)) };
        var queries = new ConcurrentQueue<string>();
        await using var engine = await EngineFixture.StartAsync(
            builder =>
                builder
                    .WithSessions(new SessionOptions { PaymentTimeout = TimeSpan.FromMilliseconds(50) })
                    .WithActors(
                        (system, registry) =>
                            registry.Register<ActorKeys.PayerChannels>(system.ActorOf(Props.Create(() => new StubPayerChannels(channels, queries))))
                    ),
            options: options => options with { Cluster = new ClusterEndpoint("127.0.0.1", 0) }
        );
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        await Ask<Reserved>(engine, new SessionCommands.Reserve(Id, "call", Micro(5), "peer/tool", "c"));
        await Ask<Reserved>(engine, new SessionCommands.Reserve(Id, "r", Micro(10), $"{StepKinds.Payment}:peer", "c"));
        Assert.Equal(Micro(5), (await EventuallyView(engine, v => v.Budget.Spent == Micro(10))).Budget.Reserved);
        Assert.DoesNotContain("call", queries);
    }

    [Fact]
    public async Task Pending_refund_is_polled_until_it_is_resolved_even_after_a_restart()
    {
        var channels = new ConcurrentDictionary<string, PaymentStatus> { ["r"] = new("r", PaymentOutcome.Accepted, Micro(10)) { MayBeRefunded = true } };
        var queries = new ConcurrentQueue<string>();
        await using var engine = await EngineFixture.StartAsync(builder =>
            builder
                .WithSessions(new SessionOptions { InitialResolveDelay = TimeSpan.FromMilliseconds(20), MaxResolveDelay = TimeSpan.FromMilliseconds(40) })
                .WithActors(
                    (system, registry) =>
                        registry.Register<ActorKeys.PayerChannels>(system.ActorOf(Props.Create(() => new StubPayerChannels(channels, queries))))
                )
        );
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        await Ask<Reserved>(engine, new SessionCommands.Reserve(Id, "r", Micro(10), "peer/tool", "c"));
        var committed = await Ask<SessionView>(engine, new SessionCommands.Commit(Id, "r", Micro(10), Work(ok: false)) { MayBeRefunded = true });
        Assert.Equal((Micro(10), Micro(0)), (committed.Budget.Spent, committed.Budget.Reserved));
        await Eventually.TrueAsync(() => queries.Count >= 3, what: "the channel is polled repeatedly");

        await engine.RestartAsync();
        Assert.Equal(Micro(10), (await Ask<SessionView>(engine, new SessionCommands.Get(Id))).Budget.Spent);
        channels["r"] = new PaymentStatus("r", PaymentOutcome.Accepted, Micro(0)) { Refunded = Micro(10) };
        Assert.Equal(Micro(100), (await EventuallyView(engine, v => v.Budget.Spent.IsZero)).Budget.Remaining);
    }

    [Fact]
    public async Task Refund_notification_queries_the_channel_immediately_unless_the_call_is_running()
    {
        var channels = new ConcurrentDictionary<string, PaymentStatus>
        {
            ["done"] = new("done", PaymentOutcome.Accepted, Micro(10)) { MayBeRefunded = true },
            ["running"] = new("running", PaymentOutcome.Accepted, Micro(0)) { Refunded = Micro(10) },
        };
        var queries = new ConcurrentQueue<string>();
        await using var engine = await EngineFixture.StartAsync(builder =>
            builder
                .WithSessions(new SessionOptions { InitialResolveDelay = TimeSpan.FromHours(1), MaxResolveDelay = TimeSpan.FromHours(1) })
                .WithActors(
                    (system, registry) =>
                        registry.Register<ActorKeys.PayerChannels>(system.ActorOf(Props.Create(() => new StubPayerChannels(channels, queries))))
                )
        );
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        await Ask<Reserved>(engine, new SessionCommands.Reserve(Id, "done", Micro(10), "peer/tool", "c"));
        await Ask<SessionView>(engine, new SessionCommands.Commit(Id, "done", Micro(10), Work(ok: false)) { MayBeRefunded = true });
        await Ask<Reserved>(engine, new SessionCommands.Reserve(Id, "running", Micro(10), "peer/tool", "c"));
        await Eventually.TrueAsync(() => !queries.IsEmpty, what: "the channel is queried once");

        channels["done"] = new PaymentStatus("done", PaymentOutcome.Accepted, Micro(0)) { Refunded = Micro(10) };
        var sessions = engine.Get<ActorKeys.Sessions>();
        sessions.Tell(new SessionCommands.CheckRefund(Id, "running"), ActorRefs.Nobody);
        sessions.Tell(new SessionCommands.CheckRefund(Id, "done"), ActorRefs.Nobody);
        Assert.Equal(Micro(10), (await EventuallyView(engine, v => v.Budget.Spent.IsZero)).Budget.Reserved);
        Assert.DoesNotContain("running", queries);
    }

    [Fact]
    public async Task Channel_reporting_more_than_the_reserved_amount_changes_nothing()
    {
        var channels = new ConcurrentDictionary<string, PaymentStatus> { ["r"] = new("r", PaymentOutcome.Accepted, Micro(11)) };
        var queries = new ConcurrentQueue<string>();
        await using var engine = await EngineFixture.StartAsync(builder =>
            builder
                .WithSessions()
                .WithActors(
                    (system, registry) =>
                        registry.Register<ActorKeys.PayerChannels>(system.ActorOf(Props.Create(() => new StubPayerChannels(channels, queries))))
                )
        );
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        await Ask<Reserved>(engine, new SessionCommands.Reserve(Id, "r", Micro(10), "peer/tool", "c"));
        await engine.RestartAsync();
        await Ask<SessionView>(engine, new SessionCommands.Get(Id));
        await Eventually.TrueAsync(() => !queries.IsEmpty, what: "the channel is queried");
        Assert.Equal(Micro(10), (await Ask<SessionView>(engine, new SessionCommands.Get(Id))).Budget.Reserved);
    }

    [Fact]
    public async Task Idle_session_is_passivated_only_when_it_has_no_open_reservation()
    {
        await using var engine = await EngineFixture.StartAsync(builder =>
            builder.WithSessions(new SessionOptions { IdleTimeout = TimeSpan.FromMilliseconds(150) })
        );
        foreach (var id in new[] { "idle", "busy" })
        {
            await Ask<SessionView>(engine, new SessionCommands.Begin(new SessionId(id), null, Micro(100), null));
            await Ask<Reserved>(engine, new SessionCommands.Reserve(new SessionId(id), "r", Micro(10), "a", null));
        }

        var busy = await Find(engine, "busy");
        var idle = await Find(engine, "idle");
        var stopped = new TaskCompletionSource();
        engine.System.ActorOf(Props.Create(() => new Watcher(idle, stopped)));
        await Ask<SessionView>(engine, new SessionCommands.Release(new SessionId("idle"), "r", Work()));
        await stopped.Task.WaitAsync(EngineFixture.Timeout);

        // The busy session has been idle for just as long. Its reservation is neither lost nor treated as left over from a crash.
        Assert.Equal(busy, await Find(engine, "busy"));
        Assert.Equal(Micro(10), (await Ask<SessionView>(engine, new SessionCommands.Get(new SessionId("busy")))).Budget.Reserved);
        Assert.Equal(Micro(100), (await Ask<SessionView>(engine, new SessionCommands.Get(new SessionId("idle")))).Budget.Remaining);
    }

    [Fact]
    public async Task Ended_session_is_passivated_immediately_unless_a_call_is_in_flight()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions());
        var (done, busy) = (new SessionId("done"), new SessionId("busy"));
        foreach (var id in new[] { done, busy })
            await Ask<SessionView>(engine, new SessionCommands.Begin(id, null, Micro(100), null));
        await Ask<Reserved>(engine, new SessionCommands.Reserve(busy, "r", Micro(10), "a", null));
        var stopped = (await Find(engine, done.Value)).WatchAsync();
        foreach (var id in new[] { busy, done })
            await Ask<SessionView>(engine, new SessionCommands.End(id, "result"));
        await stopped.WaitAsync(EngineFixture.Timeout);

        Assert.Equal("result", (await Ask<SessionView>(engine, new SessionCommands.Get(done))).Result);
        Assert.Equal(Micro(10), (await Ask<SessionView>(engine, new SessionCommands.Commit(busy, "r", Micro(10), Work()))).Budget.Spent);
    }

    [Fact]
    public async Task Journal_write_failure_is_reported_and_leaves_the_budget_unchanged()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions());
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        engine.SetDiskFull("journal.db", true);
        Assert.Equal(ErrorCodes.JournalFailed, (await Ask<Refusal>(engine, Reserve("r", 10))).Code);
        engine.SetDiskFull("journal.db", false);

        // Callers get the same error until the shard detects that the session actor has stopped.
        var view = await Eventually.PollAsync(
            () => engine.Get<ActorKeys.Sessions>().Ask<object>(new SessionCommands.Get(Id), EngineFixture.Timeout),
            response => response is SessionView
        );
        Assert.Equal(Micro(100), ((SessionView)view).Budget.Remaining);
        Assert.Equal(Micro(90), (await Ask<Reserved>(engine, Reserve("r", 10))).Remaining);
    }

    [Fact]
    public async Task Failed_write_refuses_every_command_that_saw_its_events()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions());
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        await Ask<Reserved>(engine, new SessionCommands.Reserve(Id, "running", Micro(1), "tool", null, "hash") { IdempotencyKey = "key" });
        var retry = Ask<Refusal>(engine, new SessionCommands.LookUpIdempotencyKey(Id, "key", "tool", "hash"));
        engine.SetDiskFull("journal.db", true);

        // A repeated reservation has no event of its own, and must not be confirmed from unwritten state.
        var refusals = await Task.WhenAll(Enumerable.Range(0, 40).Select(i => Ask<Refusal>(engine, Reserve($"r{i / 2}", 10))).Append(retry));
        Assert.All(refusals, refusal => Assert.Equal(ErrorCodes.JournalFailed, refusal.Code));
    }

    [Fact]
    public async Task Concurrent_free_and_paid_operations_are_recovered_across_snapshots()
    {
        await using var engine = await EngineFixture.StartAsync(builder => builder.WithSessions(new SessionOptions { MinEventsPerSnapshot = 5 }));
        await Ask<SessionView>(engine, new SessionCommands.Begin(Id, null, Micro(100), null));
        await Parallel.ForAsync(0UL, 100UL, new ParallelOptions { MaxDegreeOfParallelism = 16 }, async (i, _) =>
        {
            await Ask<Reserved>(engine, Reserve($"r{i}", i % 2));
            var view = await Ask<SessionView>(engine, new SessionCommands.Commit(Id, $"r{i}", Micro(i % 2), Work() with { Output = $"{i}" }));
            Assert.Equal($"{i}", Assert.Single(view.Trace).Output);
        });
        var before = await Ask<SessionView>(engine, new SessionCommands.Get(Id));

        await engine.RestartAsync();
        var after = await Ask<SessionView>(engine, new SessionCommands.Get(Id));
        Assert.Equal(before.Trace, after.Trace);
        Assert.Equal(new BudgetView(Micro(100), Micro(50), Micro(0), Micro(50)), after.Budget);
    }

    private static async Task<T> Ask<T>(EngineFixture engine, ISessionMessage command)
    {
        var response = await engine.Get<ActorKeys.Sessions>().Ask<object>(command, EngineFixture.Timeout);
        return response is T expected ? expected : throw new InvalidOperationException($"Unexpected response to {command}: {response}.");
    }

    private static Task<IActorRef> Find(EngineFixture engine, string session) =>
        engine.System.ActorSelection($"/user/sessions/entities-sessions/{session}").ResolveOne(EngineFixture.Timeout);

    private static Task<SessionView> EventuallyView(EngineFixture engine, Func<SessionView, bool> condition) =>
        Eventually.PollAsync(() => Ask<SessionView>(engine, new SessionCommands.Get(Id)), condition, what: "the session is settled");

    private static long Count(EngineFixture engine, string sql) => engine.RunSql("journal.db", sql, command => (long)command.ExecuteScalar()!);

    private sealed class StubPayerChannels : ReceiveActor
    {
        public StubPayerChannels(ConcurrentDictionary<string, PaymentStatus> outcomes, ConcurrentQueue<string> queries) =>
            Receive<PayerChannelCommands.Resolve>(resolve =>
            {
                queries.Enqueue(resolve.RequestId);
                Sender.Tell(outcomes[resolve.RequestId]);
            });
    }

    private sealed class Watcher : ReceiveActor
    {
        public Watcher(IActorRef watched, TaskCompletionSource stopped)
        {
            Context.Watch(watched);
            Receive<Terminated>(_ => stopped.SetResult());
        }
    }
}
