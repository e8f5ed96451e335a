using System.Collections.Immutable;
using Akka.Actor;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Cluster.Election;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Tests.Engine;
using Xunit.Abstractions;
using Int32Value = Google.Protobuf.WellKnownTypes.Int32Value;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests the PostgreSQL journals with real actors and a real server.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class PostgresJournalTests(PostgresServer server, ITestOutputHelper output)
{
    [ThoroughFact]
    public async Task Sessions_survive_a_restart_and_are_listed()
    {
        await using var peer = await PeerAsync();
        var ids = Enumerable.Range(0, 3).Select(i => new SessionId($"ses_{i}")).ToList();
        foreach (var id in ids)
        {
            await BeginAsync(peer.Engine, id);
        }

        await peer.Engine.RestartAsync();
        foreach (var id in ids)
        {
            Assert.Equal(1_000_000UL, (await GetAsync(peer.Engine, id)).Budget.Max.MicroUnits);
        }

        Assert.Equal([ids[2], ids[1]], SessionList.GetNewest(peer.Engine.Options, _ => true, 2).Value!.Select(session => session.Id));
        Assert.All(JournalAccess.Manifest.Files, journal => Assert.Null(journal.GetWriteError(peer.Engine.Options)));
    }

    [ThoroughFact]
    public async Task Session_summaries_are_stored_and_an_older_database_gets_their_index()
    {
        await using var peer = await PeerAsync(new SessionOptions { MinEventsPerSummary = 1 });
        await using var connection = PostgresConnection.Open(peer.Engine.Options.Database!.Url);
        connection.Query("DROP INDEX hyperspace.journal_sessions", _ => true);

        await PostgresSchema.EnsureCreatedAsync(connection, default);

        Assert.Single(connection.Query("SELECT FROM pg_indexes WHERE indexname = 'journal_sessions'", _ => true));
        await State.SessionListTests.CheckSummariesAsync(peer.Engine);
    }

    [ThoroughFact]
    public async Task Commits_are_synchronous_although_the_database_turns_that_off()
    {
        await using var peer = await PeerAsync();
        var url = peer.Engine.Options.Database!.Url;
        var settings = PostgresConnection.BuildConnectionString(url, isPooled: false);
        await using var admin = await PostgresConnection.OpenAsync(settings);
        await using var alter = admin.Command($"ALTER DATABASE {url.Name} SET synchronous_commit = off");
        await alter.ExecuteNonQueryAsync();

        await using var connection = await PostgresConnection.OpenAsync(settings);
        await using var show = connection.Command("SHOW synchronous_commit");
        Assert.Equal("on", await show.ExecuteScalarAsync());
    }

    [ThoroughFact]
    public async Task Reader_does_not_miss_an_event_that_commits_out_of_order()
    {
        await using var peer = await PeerAsync();
        var database = peer.Engine.Options.Database!;
        await using var slow = await PostgresConnection.OpenAsync(PostgresConnection.BuildConnectionString(database.Url));
        await using var transaction = await slow.BeginTransactionAsync();
        await using var write = slow.Command(
            $"""
            SET LOCAL hyperspace.term = {database.Term};
            INSERT INTO hyperspace.journal (created, deleted, persistence_id, sequence_number, message) VALUES (0, false, 'slow', 1, '')
            """
        );
        await write.ExecuteNonQueryAsync();
        await BeginAsync(peer.Engine, new SessionId("quick"));

        using var journal = JournalAccess.OpenReader(peer.Engine.Options, Journals.Default);
        var reading = Task.Run(() => journal.Read(0, 10));
        await using var waiting = slow.Command("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted");
        await Eventually.TrueAsync(async () => reading.IsCompleted || (long)(await waiting.ExecuteScalarAsync())! > 0);
        await transaction.CommitAsync();
        Assert.Equal(["slow", "session-quick"], (await reading).Select(row => row.PersistenceId));
    }

    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task No_write_is_rejected_lost_or_duplicated_during_a_server_restart(bool isCrash)
    {
        await using var peer = await PeerAsync();
        var written = 0;
        using var stop = new CancellationTokenSource();
        var writers = Enumerable
            .Range(0, 16)
            .Select(async writer =>
            {
                var ids = ImmutableList<SessionId>.Empty;
                while (!stop.IsCancellationRequested)
                {
                    ids = ids.Add(new SessionId($"ses_{writer}_{ids.Count}"));
                    await BeginAsync(peer.Engine, ids[^1]);
                    Interlocked.Increment(ref written);
                }

                return ids;
            })
            .ToList();
        await Eventually.TrueAsync(() => Volatile.Read(ref written) > 100);
        await server.RestartAsync(isCrash);
        var before = Volatile.Read(ref written);
        await Eventually.TrueAsync(() => Volatile.Read(ref written) > before + 100);
        await stop.CancelAsync();
        var all = (await Task.WhenAll(writers)).SelectMany(ids => ids).ToList();

        // The unique index rejects duplicate sequence numbers, so equal counts mean that each session was written exactly once.
        Assert.Equal(all.Count, await PostgresServer.QueryAsync<long>(peer.Url, "SELECT count(*) FROM hyperspace.journal"));
        Assert.Equal(all.Count, await PostgresServer.QueryAsync<long>(peer.Url, "SELECT count(DISTINCT persistence_id) FROM hyperspace.journal"));
        output.WriteLine($"{all.Count} sessions, {before} of them created before the restart completed");
    }

    [ThoroughFact]
    public async Task Former_leader_cannot_write_and_detects_the_lost_lease()
    {
        await using var peer = await PeerAsync();
        await BeginAsync(peer.Engine, new SessionId("ses_before"));

        // Break the connection that holds the lock, and let another process acquire the lock first.
        await PostgresServer.QueryAsync<object>(
            peer.Url,
            """
            SELECT pg_terminate_backend(pid) FROM pg_locks
            WHERE locktype = 'advisory' AND granted AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
            """
        );
        await using var successor = await LeaderElectionLease.AcquireAsync(
            new DatabaseOptions(PostgresServer.Parse(peer.Url)),
            peer.Engine.Options.DataDirectory,
            TimeProvider.System,
            _ => { },
            CancellationToken.None
        );
        Assert.Equal(peer.Lease.Term + 1, successor.Term);
        var refused = await peer
            .Engine.Get<ActorKeys.Sessions>()
            .Ask<Refusal>(new SessionCommands.Begin(new SessionId("ses_after"), null, Amount.MicroUsdc(1), null), EngineFixture.Timeout);
        Assert.Equal(ErrorCodes.JournalFailed, refused.Code);
        Assert.Equal(1, await PostgresServer.QueryAsync<long>(peer.Url, "SELECT count(*) FROM hyperspace.journal"));
        await peer.Lease.Lost.WaitAsync(EngineFixture.Timeout);
    }

    [ThoroughFact]
    public async Task Replay_and_deletion_behave_as_in_the_sqlite_journal()
    {
        await using var peer = await PeerAsync();
        var system = peer.Engine.System;
        var notes = system.ActorOf(Props.Create(() => new Counter("counter")));
        for (var i = 1; i <= 1203; i++)
        {
            notes.Tell(i);
        }

        Assert.Equal((1203, 1203L), await notes.Ask<(int, long)>("state", EngineFixture.Timeout));
        await notes.GracefulStop(EngineFixture.Timeout);
        notes = system.ActorOf(Props.Create(() => new Counter("counter")));
        Assert.Equal((1203, 1203L), await notes.Ask<(int, long)>("state", EngineFixture.Timeout));
        Assert.Equal("deleted", await notes.Ask<string>("delete", EngineFixture.Timeout));
        await notes.GracefulStop(EngineFixture.Timeout);

        // The last sequence number is not reused.
        notes = system.ActorOf(Props.Create(() => new Counter("counter")));
        Assert.Equal((0, 1203L), await notes.Ask<(int, long)>("state", EngineFixture.Timeout));
        Assert.Equal(1, await PostgresServer.QueryAsync<long>(peer.Url, "SELECT count(*) FROM hyperspace.payments_journal"));
    }

    [ThoroughFact]
    public async Task Outcomes_are_committed_with_their_events_and_a_conflict_fails_only_its_own_write()
    {
        await using var peer = await PeerAsync();
        var outcomes = Enumerable
            .Range(0, 20)
            .Select(i => new PaidOutcome("buyer", $"é;,'{i}", [.. Enumerable.Repeat((byte)i, i % 10 == 0 ? OutcomeLimits.LargeThresholdBytes + 1 : i)]))
            .ToList();
        Assert.True(await WriteAsync(peer, "channel-10", outcomes[0]));
        var written = await Task.WhenAll(Enumerable.Range(1, 19).Select(i => WriteAsync(peer, $"channel-{i}", outcomes[i])));
        Assert.Equal(Enumerable.Range(1, 19).Select(i => i != 10), written);
        foreach (var (i, outcome) in outcomes.Index())
        {
            Assert.Equal(i == 10 ? null : outcome.Content, await PaidOutcomes.For(peer.Engine.System).FindAsync("buyer", outcome.RequestId));
        }

        await PaidOutcomes.For(peer.Engine.System).DeleteAsync(outcomes[19].Content[..PaidOutcomes.TagBytes], beforeMs: 0);
        Assert.Null(await PaidOutcomes.For(peer.Engine.System).FindAsync("buyer", outcomes[19].RequestId));
        Assert.Equal(1, await PostgresServer.QueryAsync<long>(peer.Url, "SELECT count(*) FROM hyperspace.large_outcomes"));
        Assert.Equal(0, await PostgresServer.QueryAsync<long>(peer.Url, "SELECT count(tags) FROM hyperspace.payments_journal"));

        // Repeat all inserts, as a retry after a lost acknowledgment does.
        const string Columns = "created, deleted, persistence_id, sequence_number, message, writer_uuid";
        var retry = $"SET hyperspace.term = 1; INSERT INTO hyperspace.payments_journal ({Columns}) SELECT {Columns} FROM hyperspace.payments_journal";
        Assert.Null(await PostgresServer.QueryAsync<object?>(peer.Url, retry + " RETURNING ordering"));
    }

    [ThoroughFact]
    public async Task Outcomes_stay_whole_in_a_multi_row_insert()
    {
        await using var peer = await PeerAsync();
        var outcomes = Enumerable.Range(1, 3).Select(i => new PaidOutcome("buyer", $"{i}", new byte[i * 100_000])).ToList();
        var events = outcomes.Select(IPersistentRepresentation (o, i) => new Persistent(new CountedNumber(1) { Outcome = o }, i + 1, @"a'b\c"));
        var journal = Akka.Persistence.Persistence.Instance.Apply(peer.Engine.System).JournalFor(Journals.Payments);
        await journal.Ask<WriteMessagesSuccessful>(to => new WriteMessages([new AtomicWrite(events.ToImmutableList())], to, 0), EngineFixture.Timeout, default);
        foreach (var outcome in outcomes)
        {
            Assert.Equal(outcome.Content, await PaidOutcomes.For(peer.Engine.System).FindAsync("buyer", outcome.RequestId));
        }
    }

    [ThoroughFact]
    public async Task Warm_up_writes_nothing()
    {
        await using var peer = await PeerAsync();
        await BeginAsync(peer.Engine, new SessionId("ses_1"));
        await JournalAccess.WarmUpAsync(PostgresServer.Parse(peer.Url), default).WaitAsync(EngineFixture.Timeout);
        const string Count = "SELECT count(*) FROM (TABLE hyperspace.journal UNION ALL TABLE hyperspace.payments_journal) AS events";
        Assert.Equal(1, await PostgresServer.QueryAsync<long>(peer.Url, Count));
    }

    private static async Task<bool> WriteAsync(Peer peer, string id, PaidOutcome outcome)
    {
        var journal = Akka.Persistence.Persistence.Instance.Apply(peer.Engine.System).JournalFor(Journals.Payments);
        var write = new AtomicWrite(new Persistent(new CountedNumber(1) { Outcome = outcome }, 1, id));
        return await journal.Ask<IJournalResponse>(replyTo => new WriteMessages([write], replyTo, 0), EngineFixture.Timeout, default)
            is WriteMessagesSuccessful;
    }

    private async Task<Peer> PeerAsync(SessionOptions? sessions = null)
    {
        var url = await server.CreateAsync();
        LeaderElectionLease? lease = null;
        var engine = await EngineFixture.StartAsync(
            builder =>
                builder
                    .WithSessions(sessions)
                    .WithJournalFormat(
                        "test-counted",
                        9002,
                        new JournalFormat().Map<CountedNumber, Int32Value>(
                            "counted:1",
                            e => new Int32Value { Value = e.Number },
                            m => new CountedNumber(m.Value)
                        )
                    ),
            options: options =>
            {
                var database = new DatabaseOptions(PostgresServer.Parse(url));
                lease = LeaderElectionLease.AcquireAsync(database, options.DataDirectory, TimeProvider.System, _ => { }, default).GetAwaiter().GetResult();
                return options with { Database = database with { Term = lease.Term } };
            }
        );
        return new Peer(url, lease!, engine);
    }

    private static async Task BeginAsync(EngineFixture engine, SessionId id)
    {
        var answer = await engine
            .Get<ActorKeys.Sessions>()
            .Ask<object>(new SessionCommands.Begin(id, null, Amount.MicroUsdc(1_000_000), null), EngineFixture.Timeout);
        Assert.IsType<SessionView>(answer);
    }

    private static Task<SessionView> GetAsync(EngineFixture engine, SessionId id) =>
        engine.Get<ActorKeys.Sessions>().Ask<SessionView>(new SessionCommands.Get(id), EngineFixture.Timeout);

    private sealed record Peer(string Url, LeaderElectionLease Lease, EngineFixture Engine) : IAsyncDisposable
    {
        public async ValueTask DisposeAsync()
        {
            await Engine.DisposeAsync();
            await Lease.DisposeAsync();
        }
    }

    private sealed record CountedNumber(int Number) : CallEnded;

    /// <summary>An actor that counts its messages in the payments journal.</summary>
    private sealed class Counter : ReceivePersistentActor
    {
        private int _count;
        private IActorRef _caller = ActorRefs.Nobody;

        public Counter(string id)
        {
            (PersistenceId, JournalPluginId, SnapshotPluginId) = (id, Journals.Payments, Journals.PaymentsSnapshots);
            Recover<CountedNumber>(_ => _count++);
            Command<int>(number => PersistAsync(new CountedNumber(number), _ => _count++));
            Command<string>(
                word => word == "state",
                _ =>
                {
                    var sender = Sender;
                    DeferAsync("state", _ => sender.Tell((_count, LastSequenceNr)));
                }
            );
            Command<string>(
                word => word == "delete",
                _ =>
                {
                    _caller = Sender;
                    DeleteMessages(LastSequenceNr);
                }
            );
            Command<DeleteMessagesSuccess>(_ => _caller.Tell("deleted"));
        }

        public override string PersistenceId { get; }
    }
}
