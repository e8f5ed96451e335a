using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>Renews a follower's <see cref="SalesLease"/> periodically, and after each replicated change, which the renewal confirms to the leader.</summary>
internal sealed class SalesLeaseActor : HandlerActor, IWithTimers
{
    public SalesLeaseActor(PeerCluster cluster, Func<string[]> getAddresses)
    {
        Receive<ReplicatedMap.Applied>(_ => Renew());
        Receive<RenewalDue>(_ => Renew());
        Receive<SalesLease>(lease => cluster.Lease = lease);
        Receive<ReleaseSalesLease>(release =>
        {
            cluster.Lease = null;
            cluster.Leader.Tell(release);
            Become(() => ReceiveAny(_ => { }));
        });

        void Renew() => cluster.Leader.Tell(new RenewSalesLease(cluster.Time.GetTimestamp(), cluster.Version, getAddresses()));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        Context.System.EventStream.Subscribe(Self, typeof(ReplicatedMap.Applied));
        Timers.StartPeriodicTimer(nameof(RenewalDue), new RenewalDue(), ClusterLimits.SalesLeaseDuration / 4);
    }

    private sealed record RenewalDue;
}
