using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Actor.Dsl;
using Akka.Cluster;
using Akka.Configuration;
using Akka.DistributedData;
using Akka.Event;
using Akka.Remote;
using Akka.Remote.Transport;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests two real replicas. A peer removes a follower that is cut off for five seconds, so these nodes tolerate a longer partition.</summary>
[ThoroughClass]
public sealed class SharedSalesTests
{
    private const string Settings = """
        akka { loglevel = error, stdout-loglevel = off, loggers = [] }
        akka.actor.provider = cluster
        akka.remote.dot-netty.tcp { hostname = 127.0.0.1, port = 0, applied-adapters = [trttl] }
        akka.cluster.downing-provider-class = ""
        akka.cluster.failure-detector.acceptable-heartbeat-pause = 60s
        akka.cluster.distributed-data { durable.keys = [], gossip-interval = 200ms, notify-subscribers-interval = 50ms }
        """;

    private static readonly ToolProvider Backend = new("http", """{"url":"http://backend.example/"}""");

    [Fact]
    public async Task Writes_on_both_sides_of_a_partition_merge_when_it_heals()
    {
        using var left = Create();
        using var right = CreateMisordered(left);
        var errors = new ConcurrentQueue<Error>();
        left.EventStream.Subscribe(left.ActorOf(actor => actor.Receive<Error>((error, _) => errors.Enqueue(error))), typeof(Error));
        var (a, b) = (await JoinAsync(left, left), await JoinAsync(right, left));
        var (queuesA, queuesB) = (new ToolSlots(TimeProvider.System, a), new ToolSlots(TimeProvider.System, b));
        a.AddFailure("search", 3);
        await Eventually.TrueAsync(() => b.CountFailures("search") == 1);

        await ThrottleAsync(Blackhole.Instance);
        a.AddFailure("search", 3);
        a.AddFailure("orders", 3);
        b.ClearFailures("search");
        b.AddFailure("orders", 3);
        var heldByA = await Task.WhenAll(Enumerable.Range(1, ToolLimits.SharedRunsPerServer - 1).Select(_ => EnterAsync(queuesA)));
        using var heldByB = await EnterAsync(queuesB);
        await Eventually.TrueAsync(() => Read(a) == (2, 1) && Read(b) == (0, 1));

        // The success removes only the failure that it had seen, and neither side's counts are lost.
        await ThrottleAsync(Unthrottled.Instance);
        await Eventually.TrueAsync(() => Read(a) == (1, 2) && Read(b) == (1, 2) && CountOthers(a) == 1 && CountOthers(b) == heldByA.Length);

        // The whole cluster shares the server's slots.
        var waiting = EnterAsync(queuesB);
        Assert.False(waiting.IsCompleted);
        heldByA[0]!.Dispose();
        using var freed = await waiting.WaitAsync(HangGuard.Timeout);
        await Eventually.TrueAsync(() => CountOthers(a) == 2);
        Assert.Empty(errors);
        await Cluster.Get(right).LeaveAsync();
        await Eventually.TrueAsync(() => CountOthers(a) == 0);

        static (int, int) Read(SharedSales sales) => (sales.CountFailures("search"), sales.CountFailures("orders"));
        static int CountOthers(SharedSales sales) => sales.ListOtherCalls("backend.example").Sum(calls => calls.Count);
        static Task<IDisposable?> EnterAsync(ToolSlots slots) => slots.Find("search", Backend)!.Queue.EnterAsync("buyer", isStranger: true, default).AsTask();

        async Task ThrottleAsync(ThrottleMode mode)
        {
            var transport = ((RemoteActorRefProvider)((ExtendedActorSystem)left).Provider).Transport;
            Assert.True(await transport.ManagementCommand(new SetThrottle(Cluster.Get(right).SelfAddress, ThrottleTransportAdapter.Direction.Both, mode)));
        }
    }

    private static ActorSystem Create() =>
        ActorSystem.Create("sales", ConfigurationFactory.ParseString(Settings).WithFallback(DistributedData.DefaultConfig()));

    // Looks for a UID with which a merge restores removed elements: see Hyperspace.Tests/workarounds/akka-ddata-orset-merge-restores-removed-elements.sh.
    private static ActorSystem CreateMisordered(ActorSystem other)
    {
        var earlier = VersionVector.Empty.Increment(Cluster.Get(other).SelfUniqueAddress);
        var system = Create();
        for (var i = 0; i < 8 && earlier.Increment(Cluster.Get(system).SelfUniqueAddress).IsAfter(earlier); i++)
        {
            system.Dispose();
            system = Create();
        }

        return system;
    }

    private static async Task<SharedSales> JoinAsync(ActorSystem system, ActorSystem seed)
    {
        var sales = new SharedSales();
        sales.Start(props => system.ActorOf(props));
        await Cluster.Get(system).JoinAsync(Cluster.Get(seed).SelfAddress).WaitAsync(HangGuard.Timeout);
        return sales;
    }
}
