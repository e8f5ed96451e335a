using System.Diagnostics;
using System.Runtime.Versioning;
using Akka.Actor;
using Akka.Cluster;
using Akka.Cluster.Sharding;
using Akka.Hosting;
using Akka.Persistence;
using Google.Protobuf.WellKnownTypes;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Engine;

public class EngineTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Engine_starts_and_a_persistent_entity_responds(bool hasCluster)
    {
        var clock = Stopwatch.StartNew();
        await using var engine = await EngineFixture.StartAsync(WithCounters, options: options =>
            options with
            {
                Cluster = hasCluster ? new ClusterEndpoint("127.0.0.1", 0) : null,
            }
        );
        var started = clock.Elapsed;
        Assert.Equal(1L, await engine.Get<Counters>().Ask<long>(new Add("a"), EngineFixture.Timeout));
        output.WriteLine($"started in {started.TotalMilliseconds:0} ms, first persisted response after {clock.Elapsed.TotalMilliseconds:0} ms");
        Assert.Equal(hasCluster, engine.System.Settings.HasCluster);
        if (hasCluster)
        {
            Assert.Equal(MemberStatus.Up, Cluster.Get(engine.System).SelfMember.Status);
        }

        clock.Restart();
        await engine.RestartAsync();
        output.WriteLine($"restarted in {clock.Elapsed.TotalMilliseconds:0} ms");
        Assert.Equal(2L, await engine.Get<Counters>().Ask<long>(new Add("a"), EngineFixture.Timeout));
        output.WriteLine($"responded after {clock.Elapsed.TotalMilliseconds:0} ms");
        Assert.Equal(1L, await engine.Get<Counters>().Ask<long>(new Add("b"), EngineFixture.Timeout));
    }

    [Fact]
    public async Task Messages_for_a_passivating_entity_are_delivered_to_its_next_incarnation()
    {
        await using var engine = await EngineFixture.StartAsync(WithCounters);
        var counters = engine.Get<Counters>();
        for (var i = 1L; i <= 20; i++)
        {
            counters.Tell(new RequestPassivation("a"), ActorRefs.NoSender);
            Assert.Equal(i, await counters.Ask<long>(new Add("a"), EngineFixture.Timeout));
        }
    }

    [Fact]
    public async Task Shared_resources_are_closed_after_the_actors_stop_and_before_shutdown_completes()
    {
        await using var engine = await EngineFixture.StartAsync(WithCounters);
        var system = engine.System;
        using var slow = new ManualResetEventSlim();
        var quick = new TaskCompletionSource<bool>();
        system.CloseAfterTermination(slow.Wait);
        system.CloseAfterTermination(() => quick.SetResult(system.WhenTerminated.IsCompleted));
        var stopping = engine.StopAsync();
        try
        {
            Assert.True(await quick.Task.WaitAsync(EngineFixture.Timeout));
            await Assert.ThrowsAsync<TimeoutException>(() => stopping.WaitAsync(TimeSpan.FromMilliseconds(500)));
        }
        finally
        {
            slow.Set();
            await stopping;
        }
    }

    [Fact]
    public async Task Entities_process_their_queued_messages_before_shutdown_completes()
    {
        await using var engine = await EngineFixture.StartAsync(WithCounters);
        for (var i = 0; i < 50; i++)
        {
            engine.Get<Counters>().Tell(new Add("a"), ActorRefs.NoSender);
        }

        await engine.RestartAsync();
        Assert.Equal(51L, await engine.Get<Counters>().Ask<long>(new Add("a"), EngineFixture.Timeout));
    }

    [Theory]
    [InlineData("a", "journal.db", Journals.Default, Synchronous.Normal)]
    [InlineData("money", "payments.db", Journals.Payments, Synchronous.Full)]
    public async Task Each_journal_has_its_own_wal_file_and_only_payments_sync_within_the_commit(string id, string file, string plugin, Synchronous synchronous)
    {
        await using var engine = await EngineFixture.StartAsync(WithCounters);
        Assert.Equal(1L, await engine.Get<Counters>().Ask<long>(new Add(id), EngineFixture.Timeout));

        var connection = SqliteJournals.GetStore(engine.System, plugin).Writer.Connection;
        Assert.Equal(Path.Combine(engine.Options.DataDirectory, file), connection.DataSource);
        Assert.Equal(1L, connection.Command("SELECT COUNT(*) FROM journal").ExecuteScalar());
        Assert.Equal("wal", connection.Command("PRAGMA journal_mode").ExecuteScalar());
        Assert.Equal((long)synchronous, connection.Command("PRAGMA synchronous").ExecuteScalar());
    }

    [SkippableFact]
    [UnsupportedOSPlatform("windows")]
    public async Task New_and_existing_journal_files_are_made_owner_only()
    {
        Skip.If(OperatingSystem.IsWindows(), UnixFiles.Missing);
        const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        await using var engine = await EngineFixture.StartAsync(WithCounters, options: options =>
        {
            var old = new FileInfo(Path.Combine(options.DataDirectory, "journal.db"));
            old.Create().Dispose();
            old.UnixFileMode = OwnerOnly | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

            return options;
        });
        await engine.Get<Counters>().Ask<long>(new Add("a"), EngineFixture.Timeout);
        await engine.Get<Counters>().Ask<long>(new Add("money"), EngineFixture.Timeout);

        var files = Directory.GetFiles(engine.Options.DataDirectory, "*.db*");
        Assert.Equal(6, files.Length);
        foreach (var file in files)
        {
            Assert.Equal(OwnerOnly, File.GetUnixFileMode(file));
        }
    }

    public enum Synchronous
    {
        Normal = 1,
        Full = 2,
    }

    internal sealed class Counters;

    private static void WithCounters(AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat(
                "test-counters",
                9001,
                new JournalFormat().Map<Added, Int64Value>("added:1", e => new Int64Value { Value = e.By }, m => new Added(m.Value))
            )
            .WithShardedEntities<Counters>(
                Component.Sessions,
                "counters",
                (_, _, _) => id => Props.Create(() => new Counter(id)),
                EntityExtensions.CreateIdExtractor<ICounterMessage>(m => m.Id)
            );

    private interface ICounterMessage
    {
        string Id { get; }
    }

    private sealed record Add(string Id) : ICounterMessage;

    private sealed record RequestPassivation(string Id) : ICounterMessage;

    private sealed record Added(long By);

    private sealed class Counter : ReceivePersistentActor
    {
        private long _value;

        public Counter(string id)
        {
            PersistenceId = "counter-" + id;
            JournalPluginId = id == "money" ? Journals.Payments : Journals.Default;
            SnapshotPluginId = id == "money" ? Journals.PaymentsSnapshots : Journals.DefaultSnapshots;
            Recover<Added>(e => _value += e.By);
            Command<Add>(_ => Persist(new Added(1), e =>
                {
                    _value += e.By;
                    Sender.Tell(_value);
                }));
            Command<RequestPassivation>(_ => Context.Parent.Tell(new Passivate(StopEntity.Instance)));
            Command<StopEntity>(_ => Context.Stop(Self));
        }

        public override string PersistenceId { get; }
    }
}
