using System.Net;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>The score counters of one peer. <see cref="PeerScore"/> updates them and computes the score.</summary>
internal sealed class PeerScoreRecord(PeerScore owner, PeerId peer)
{
    private double _value;
    private bool _isCached;

    public PeerId Peer { get; } = peer;

    /// <summary>The peer's score. The value is cached and recomputed after a counter changes.</summary>
    public double Value
    {
        get
        {
            if (!_isCached)
            {
                _value = owner.ComputeParts(this).Sum;
                _isCached = true;
            }

            return _value;
        }
    }

    /// <summary>P7: the behavioral penalty counter.</summary>
    public double Behaviour { get; set; }

    /// <summary>P5: the latest application-specific score.</summary>
    public double AppSpecific { get; set; }

    /// <summary>The peer's counters for each topic (score components P1 to P4), or null if there are none.</summary>
    public Dictionary<string, TopicCounters>? Topics { get; set; }

    /// <summary>P6: the peer's IP addresses. They are used to penalize peers that share an address.</summary>
    public HashSet<IPAddress>? Addresses { get; set; }

    /// <summary>The time at which the peer disconnected, or null while it is connected.</summary>
    public long? DisconnectedAt { get; set; }

    /// <summary>Whether the peer has penalties that must persist if it reconnects.</summary>
    public bool HasPenalties => Behaviour > 0 || (Topics?.Values.Any(static t => t.InvalidMessages > 0 || t.MeshFailure > 0) ?? false);

    public void Invalidate() => _isCached = false;
}

/// <summary>The score counters of one peer in one topic.</summary>
internal sealed class TopicCounters(TopicScoreParameters parameters)
{
    public TopicScoreParameters Parameters { get; } = parameters;

    public bool InMesh { get; set; }

    public long GraftedAt { get; set; }

    /// <summary>P1: the peer's time in the mesh in milliseconds, updated at each score decay.</summary>
    public long TimeInMesh { get; set; }

    /// <summary>Whether the peer has been in the mesh long enough to be penalized for delivering too few messages (P3).</summary>
    public bool MeshActive { get; set; }

    /// <summary>P2: the decaying count of messages that the peer was the first to deliver.</summary>
    public double FirstDeliveries { get; set; }

    /// <summary>P3: the decaying count of messages that the peer delivered in time while it was in the mesh.</summary>
    public double MeshDeliveries { get; set; }

    /// <summary>
    /// The penalty that a peer gets for leaving the mesh after delivering too few messages (score component P3b). Each time, the penalty grows by the number of
    /// missing deliveries, squared.
    /// </summary>
    public double MeshFailure { get; set; }

    /// <summary>P4: the invalid messages counter.</summary>
    public double InvalidMessages { get; set; }

    /// <summary>
    /// P3: the number of messages by which the peer falls short of the expected deliveries, or 0 if the peer is not yet expected to deliver any.
    /// </summary>
    public double Deficit => MeshActive ? Math.Max(0, Parameters.MeshDeliveriesThreshold - MeshDeliveries) : 0;

    public bool IsEmpty => !InMesh && FirstDeliveries == 0 && MeshDeliveries == 0 && MeshFailure == 0 && InvalidMessages == 0;
}

/// <summary>The weighted components of a peer score.</summary>
internal readonly record struct PeerScoreParts(double Topics, double AppSpecific, double Colocation, double Behaviour)
{
    public double Sum => Topics + AppSpecific + Colocation + Behaviour;
}

/// <summary>One topic's contribution to a peer's score, with the underlying counters.</summary>
/// <param name="Topic">The topic.</param>
/// <param name="Score">The weighted sum of P1 to P4, multiplied by the topic weight.</param>
/// <param name="TimeInMesh">P1: the peer's time in the mesh.</param>
/// <param name="FirstDeliveries">P2: the number of messages that the peer delivered first.</param>
/// <param name="MeshDeliveries">P3: the number of messages that the peer delivered in time as a mesh peer.</param>
/// <param name="MeshDeficit">P3: the number of mesh deliveries by which the peer is below the threshold.</param>
/// <param name="MeshFailure">P3b: the sum of the squared deficits that the peer had when it left the mesh.</param>
/// <param name="InvalidMessages">P4: the number of invalid messages that the peer delivered.</param>
public sealed record TopicScoreBreakdown(
    string Topic,
    double Score,
    TimeSpan TimeInMesh,
    double FirstDeliveries,
    double MeshDeliveries,
    double MeshDeficit,
    double MeshFailure,
    double InvalidMessages
);

/// <summary>The components of a peer's score. <paramref name="Score"/> is the sum of the weighted components.</summary>
/// <param name="Peer">The peer.</param>
/// <param name="Score">The total score.</param>
/// <param name="TopicScore">The capped sum of P1 to P4 across all topics.</param>
/// <param name="AppSpecific">The weighted application-specific score (P5).</param>
/// <param name="Colocation">The weighted IP colocation penalty (P6).</param>
/// <param name="Behaviour">The weighted behavioral penalty (P7).</param>
/// <param name="Topics">The contribution of each topic.</param>
public sealed record PeerScoreBreakdown(
    PeerId Peer,
    double Score,
    double TopicScore,
    double AppSpecific,
    double Colocation,
    double Behaviour,
    IReadOnlyList<TopicScoreBreakdown> Topics
);
