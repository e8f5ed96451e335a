using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Akka.Actor;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Records;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.Network;

/// <summary>Tests that each component's root supervises its actors, and reports their health and that of its stores.</summary>
public sealed partial class ActorTreeTests : VirtualTimeTest
{
    private const string Secret = "a user's text";

    private static IEnumerable<DataFile> Databases => PeerStores.All.Files.Where(file => file is { IsSqlite: true, Owner: not null });

    [Fact]
    public async Task Architecture_page_shows_the_tree_of_a_running_peer()
    {
        var peer = await Network.StartAsync("alice");
        Assert.Empty(await ListUnhealthyAsync(peer));
        var roots = GetChildren(((ExtendedActorSystem)peer.Get<ActorSystem>()).Guardian);
        Assert.Equal(peer.Options.GetComponents().Select(component => component.GetName()).Order(), roots.Select(root => root.Path.Name));

        var tree = string.Concat(roots.SelectMany(Describe).Select(line => line.TrimEnd() + "\n"));
        if (Environment.GetEnvironmentVariable("HYPERSPACE_UPDATE_DOCS") is not null)
        {
            await File.WriteAllTextAsync(GetPage(), TreeBlock().Replace(await File.ReadAllTextAsync(GetPage()), tree));
        }

        Assert.Equal(tree, TreeBlock().Match(await File.ReadAllTextAsync(GetPage())).Value);
    }

    [Fact]
    public async Task Each_locked_database_is_reported_by_its_owner_and_by_doctor_until_it_is_released()
    {
        var peer = await Network.StartAsync("alice");

        // The ledger opens after the start, and would replace an empty file together with its lock.
        await peer.CallAsync(new LedgerLines());
        Assert.Empty(await ListUnhealthyAsync(peer));
        Assert.DoesNotContain(PeerStores.All.GetFiles(DataFileUses.Backup), file => file.Owner is null);
        var locks = Databases.Select(file => SqliteFile.Open(Path.Combine(peer.DataDirectory, file.Name), "BEGIN IMMEDIATE")).ToList();

        var unhealthy = await ListUnhealthyAsync(peer);
        var findings = (await peer.CallAsync(new NodeDiagnose())).Findings;
        locks.ForEach(held => held.Dispose());

        Assert.All(Databases, file => Assert.Contains(file.Name, unhealthy[file.Owner!.Value.GetName()].Reason, StringComparison.Ordinal));
        Assert.All(Databases, file => Assert.Contains(findings, finding => finding.Problem.Contains(file.Name, StringComparison.Ordinal)));
        Assert.Equal(("down", "down", "degraded"), (unhealthy["storage"].Status, unhealthy["payments"].Status, unhealthy["records"].Status));
        Assert.Empty(await ListUnhealthyAsync(peer));
    }

    [Fact]
    public async Task Every_child_is_restarted_after_a_crash_that_degrades_only_its_primitive()
    {
        var peer = await Network.StartAsync("alice");
        await peer.CallAsync(new LessonsAdd("Set TZ=UTC for jest."));
        foreach (var component in peer.Options.GetComponents())
        {
            var children = GetChildren(peer.Get<ActorSystem>().GetRoot(component));
            Assert.NotEmpty(children);
            foreach (var child in children)
            {
                child.Tell(Kill.Instance);
                var (name, health) = Assert.Single(await ListUnhealthyAsync(peer));
                Assert.Equal(component.GetName(), name);
                Assert.Equal(new PartHealth("degraded", $"{child.Path.Name}: An actor crashed with ActorKilledException in the last minute."), health);
            }

            await Network.PassAsync(RootActor.CrashReportDuration);
        }

        Assert.Empty(await ListUnhealthyAsync(peer));
        var bob = await Network.StartAsync("bob");
        await Network.CreateCircleAsync([peer, bob]);
        await bob.CallAsync(new LessonsAdd("Pin the Terraform provider."));
        await Network.PollAsync(() => peer.CallInAllCirclesAsync(new LessonsList()), page => page.Total == 2);
    }

    [Fact]
    public async Task Child_that_is_impaired_restarting_stuck_or_stopped_is_named_without_the_exceptions_text()
    {
        var peer = await Network.StartAsync("alice");
        var system = peer.Get<ActorSystem>();
        system.StartChild(Component.Tools, Stub.Create(() => new HealthProbeResult("Two servers are lost.")), "impaired");
        system.StartChild(Component.Payments, Stub.Create(() => new Refusal(ErrorCodes.JournalFailed, "The journal failed.")), "restarting");
        system.StartChild(Component.Matrix, Stub.Create(() => null), "stuck");
        system.StartChild(Component.Tasks, ActorProps.Create<Stub>(() => throw new IOException(Secret)), "stopped");
        system.StartChild(Component.Memory, Supervision.RestartAfterStop(system, Stub.Create(() => throw new IOException(Secret)), "inner", null), "outer");
        await ListUnhealthyAsync(peer);

        Assert.Equal(
            [
                "matrix down, stuck: No reply arrived within 3 s.",
                "memory down, outer: No reply arrived within 3 s. outer: An actor crashed with IOException in the last minute.",
                "payments down, restarting: The journal failed.",
                "tasks down, stopped: The actor has stopped. stopped: An actor crashed with IOException in the last minute.",
                "tools degraded, impaired: Two servers are lost.",
            ],
            (await ListUnhealthyAsync(peer)).Select(part => $"{part.Key} {part.Value.Status}, {part.Value.Reason}").Order()
        );
    }

    [Fact]
    public async Task Concurrent_requests_share_one_probe()
    {
        var peer = await Network.StartAsync("alice");
        var probes = 0;
        peer.Get<ActorSystem>().StartChild(Component.Tools, Stub.Create(() => ++probes), "counter");
        await Network.RunAsync(Task.WhenAll(Enumerable.Range(0, 100).Select(_ => peer.Get<Hyperspace.Host.Api.Health.PeerHealth>().CheckAsync())));
        Assert.Equal(1, probes);
    }

    [Fact]
    public async Task Failing_view_degrades_the_records_until_it_catches_up()
    {
        var peer = await Network.StartAsync("alice");
        var delivery = Task.FromException(new IOException(Secret));
        using var feed = peer.Get<RecordExchange>().Subscribe([EnvelopeTypes.Lesson], (_, _) => delivery);
        await peer.CallAsync(new LessonsAdd("Set TZ=UTC for jest."));
        Assert.Equal(["records"], (await ListUnhealthyAsync(peer)).Keys);

        delivery = Task.CompletedTask;
        await Network.PollAsync(() => ListUnhealthyAsync(peer), unhealthy => unhealthy.Count == 0);
    }

    [Fact]
    public async Task Failed_index_step_degrades_the_records_for_a_minute()
    {
        var peer = await Network.StartAsync("alice");
        var kind = new RecordKind(peer.Get<IEnumerable<IndexKind>>().First());
        await peer.Get<PublicNetwork>().TryOnIndexAsync("read", kind, () => throw new IOException(Secret));
        var (name, health) = Assert.Single(await ListUnhealthyAsync(peer));
        Assert.Equal(("records", "degraded"), (name, health.Status));
        Assert.DoesNotContain(Secret, health.Reason, StringComparison.Ordinal);

        await Network.PassAsync(RootActor.CrashReportDuration);
        Assert.Empty(await ListUnhealthyAsync(peer));
    }

    [Fact]
    public async Task Outcome_whose_write_failed_is_saved_once_the_store_recovers()
    {
        var peer = await Network.StartAsync("alice");
        Assert.Empty(await ListUnhealthyAsync(peer));
        var path = Path.Combine(peer.DataDirectory, RecordStore.FileName);
        SqliteFile.Open(path, "CREATE TRIGGER full_disk BEFORE INSERT ON records BEGIN SELECT RAISE(ABORT, 'The disk is full.'); END").Dispose();
        var outcome = new Outcome(OutcomeKind.Tool, "peer/tool", OutcomeResult.Succeeded, Contracts.Circles.Audience.Private);
        Assert.Equal(ErrorCodes.JournalFailed, (await Network.RunAsync(peer.Get<OutcomeLog>().SaveAsync(outcome)))?.Code);
        var slot = Assert.Single(peer.Get<OutcomeLog>().Find(outcome.Kind, outcome.Subject)).Slot;

        SqliteFile.Open(path, "DROP TRIGGER full_disk").Dispose();
        Assert.Empty(peer.Get<RecordExchange>().FindBySlot(slot));
        await Network.PassAsync(TimeSpan.FromMinutes(2));
        Assert.Single(peer.Get<RecordExchange>().FindBySlot(slot));
    }

    private async Task<Dictionary<string, PartHealth>> ListUnhealthyAsync(TestPeer peer)
    {
        // The report is cached for a second.
        await Network.PassAsync(TimeSpan.FromSeconds(2));
        return (await peer.CallAsync(new NodeHealth())).Parts!.Where(part => part.Value.Status != "ok" && part.Key != "neighbors").ToDictionary();
    }

    private static List<IActorRef> GetChildren(IActorRef actor) => [.. ((ActorRefWithCell)actor).Children.OrderBy(child => child.Path.Name)];

    private static IEnumerable<string> Describe(IActorRef root)
    {
        var stores = Databases.Where(file => file.Owner?.GetName() == root.Path.Name).Select(file => file.Name);
        return [$"/user/{root.Path.Name}".PadRight(34) + string.Join(", ", stores), .. GetChildren(root).Select(DescribeChild)];
    }

    private static string DescribeChild(IActorRef child) => $"  {child.Path.Name}".PadRight(34) + DescribeTypes(child);

    private static string DescribeTypes(IActorRef actor)
    {
        var type = ((ActorRefWithCell)actor).Underlying.Props.Type.Name;
        return GetChildren(actor) is [_, ..] children ? $"{type} > {string.Join(", ", children.Select(DescribeTypes).Distinct())}" : type;
    }

    private static string GetPage([CallerFilePath] string source = "")
    {
        var folder = new FileInfo(source).Directory!;
        while (!File.Exists(Path.Combine(folder.FullName, "Hyperspace.sln")))
        {
            folder = folder.Parent!;
        }

        return Path.Combine(folder.FullName, "docs", "concepts", "architecture.md");
    }

    [GeneratedRegex("(?<=```\n)/user/[^`]*")]
    private static partial Regex TreeBlock();

    private sealed class Stub(Func<object?> getReply) : UntypedActor
    {
        public static Props Create(Func<object?> getReply) => ActorProps.Create(() => new Stub(getReply));

        protected override void OnReceive(object message)
        {
            if (getReply() is { } reply)
            {
                Sender.Tell(reply);
            }
        }
    }
}
