using Akka.Actor;
using Akka.Cluster;
using Akka.Configuration;
using Akka.Event;
using Akka.Remote;

namespace Hyperspace.Actors.Cluster.Membership;

/// <summary>
/// Takes a process for unreachable when its heartbeats stay out, and at once when its connection broke. Akka removes a member that is down only when it is
/// unreachable, too, and until then nobody gets its shards.
/// </summary>
internal sealed class ConnectionFailureDetector(Config config, EventStream events) : DeadlineFailureDetector(config, events)
{
    // Akka tells the detector of an address nothing but heartbeats.
    [ThreadStatic]
    private static bool _isReporting;
    private volatile bool _isBroken;

    public override bool IsAvailable => !_isBroken && base.IsAvailable;

    /// <summary>The connection to a member broke; it counts until the member's next heartbeat.</summary>
    public static void ReportBroken(Akka.Cluster.Cluster cluster, Address member)
    {
        _isReporting = true;
        try
        {
            cluster.FailureDetector.Heartbeat(member);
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
