using Akka.Actor;
using Akka.Cluster;
using Akka.Configuration;
using Akka.Event;
using Akka.Remote;

namespace Hyperspace.Actors.Runtime.Cluster.Membership;

/// <summary>
/// A failure detector that marks a process unreachable as soon as its connection is lost, or when its heartbeats time out. Fast detection speeds up
/// failover, because Akka removes a downed follower and moves its shards only after the follower is also marked unreachable.
/// </summary>
internal sealed class ConnectionFailureDetector(Config config, EventStream events) : DeadlineFailureDetector(config, events)
{
    // Akka's per-address detector receives only heartbeats, so this flag marks a heartbeat as a report of a lost connection.
    [ThreadStatic]
    private static bool _isReporting;
    private volatile bool _isBroken;

    public override bool IsAvailable => !_isBroken && base.IsAvailable;

    /// <summary>Reports that the connection to a follower was lost. The follower is unreachable until its next heartbeat.</summary>
    public static void ReportBroken(Akka.Cluster.Cluster cluster, Address follower)
    {
        _isReporting = true;
        try
        {
            cluster.FailureDetector.Heartbeat(follower);
        }
        finally
        {
            _isReporting = false;
        }
    }

    public override void HeartBeat()
    {
        _isBroken = _isReporting;
        base.HeartBeat();
    }
}
