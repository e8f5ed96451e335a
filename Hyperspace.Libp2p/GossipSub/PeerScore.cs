using System.Net;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Computes peer scores as defined by gossipsub v1.1. The components are time in mesh (P1), first deliveries (P2), mesh deliveries (P3), mesh failures (P3b),
/// invalid messages (P4), application-specific score (P5), IP colocation (P6) and behavioral penalty (P7). This file handles peers and decay, and the
/// <c>.Deliveries</c> file handles messages. The router supplies the time.
/// </summary>
internal sealed partial class PeerScore(PeerScoreParameters parameters)
{
    private readonly Dictionary<PeerId, PeerScoreRecord> _records = [];
    private readonly IpColocationTracker _colocation = new(parameters.ColocationThreshold, parameters.ColocationWhitelist);

    // Disconnected peers with penalties, in order of disconnection. An entry is stale if its peer has reconnected.
    private readonly Queue<(PeerScoreRecord Record, long Since)> _disconnected = new();
    private long? _lastDecay;

    /// <summary>The number of tracked peers, including disconnected peers with retained penalties.</summary>
    public int Count => _records.Count;

    /// <summary>Registers a connected peer and returns its score record. A record retained from an earlier connection is reused.</summary>
    public PeerScoreRecord Connect(PeerId peer, IPAddress? address)
    {
        if (!_records.TryGetValue(peer, out var record))
        {
            _records[peer] = record = new PeerScoreRecord(this, peer);
        }

        record.DisconnectedAt = null;
        RefreshAppSpecificScore(record);
        if (address is not null)
        {
            _colocation.Set(record, [address]);
        }

        return record;
    }

    /// <summary>Sets the remote IP addresses of the peer's connections. They are used to penalize peers that share an address (score component P6).</summary>
    public void SetAddresses(PeerScoreRecord record, IEnumerable<IPAddress> addresses) => _colocation.Set(record, addresses);

    /// <summary>
    /// Handles a peer's disconnection. The counters that raise the peer's score are reset. If the peer has penalties, its score record is retained. Its IP
    /// address then still counts toward the penalty for shared addresses (P6).
    /// </summary>
    public void Disconnect(PeerScoreRecord record, long now)
    {
        foreach (var counters in record.Topics?.Values ?? Enumerable.Empty<TopicCounters>())
        {
            LeaveMesh(counters);
            counters.FirstDeliveries = 0;
            counters.MeshDeliveries = 0;
        }

        record.AppSpecific = 0;
        record.Invalidate();
        if (!record.HasPenalties)
        {
            Remove(record);
            return;
        }

        Retain(record, now);
    }

    /// <summary>Records that the peer joined a topic's mesh.</summary>
    public void OnGraft(PeerScoreRecord record, string topic, long now)
    {
        var counters = GetOrAddCounters(record, topic);
        counters.InMesh = true;
        counters.MeshActive = false;
        counters.GraftedAt = now;
        counters.TimeInMesh = 0;
        record.Invalidate();
    }

    /// <summary>
    /// Records that the peer left a topic's mesh. If the peer delivered fewer messages than expected, the shortfall becomes a mesh failure penalty (P3b).
    /// </summary>
    public void OnPrune(PeerScoreRecord record, string topic)
    {
        if (record.Topics is { } topics && topics.TryGetValue(topic, out var counters))
        {
            LeaveMesh(counters);
            record.Invalidate();
        }
    }

    /// <summary>
    /// Adds <paramref name="count"/> to the peer's behavioral penalty (P7). A peer is penalized for not delivering a message that it advertised, for sending a
    /// GRAFT during backoff, or for sending an oversized RPC.
    /// </summary>
    public void AddPenalty(PeerScoreRecord record, int count = 1)
    {
        record.Behaviour += count;
        record.Invalidate();
    }

    /// <summary>Adds a behavioral penalty (P7) if the peer is still tracked.</summary>
    public void AddPenalty(PeerId peer)
    {
        if (_records.TryGetValue(peer, out var record))
        {
            AddPenalty(record);
        }
    }

    /// <summary>Decays the counters if the decay interval has elapsed. Call this on each heartbeat.</summary>
    public void Decay(long now)
    {
        ExpireDeliveries(now);
        if (_lastDecay is { } last && now - last < (long)parameters.DecayInterval.TotalMilliseconds)
        {
            return;
        }

        _lastDecay = now;
        while (
            _disconnected.TryPeek(out var oldest)
            && (oldest.Record.DisconnectedAt != oldest.Since || now - oldest.Since > (long)parameters.RetainScore.TotalMilliseconds)
        )
        {
            EvictOldest();
        }

        foreach (var record in _records.Values)
        {
            // Penalties do not decay while the peer is disconnected.
            if (record.DisconnectedAt is null)
            {
                Decay(record, now);
            }
        }
    }

    /// <summary>Returns the score breakdown of each connected peer.</summary>
    public IReadOnlyList<PeerScoreBreakdown> Inspect() => [.. _records.Values.Where(static r => r.DisconnectedAt is null).Select(Inspect)];

    /// <summary>Computes the weighted components of a score, without side effects.</summary>
    internal PeerScoreParts ComputeParts(PeerScoreRecord record)
    {
        var topics = 0.0;
        foreach (var counters in record.Topics?.Values ?? Enumerable.Empty<TopicCounters>())
        {
            topics += ComputeTopicScore(counters);
        }

        if (parameters.TopicScoreCap > 0)
        {
            topics = Math.Min(topics, parameters.TopicScoreCap);
        }

        var excess = Math.Max(0, record.Behaviour - parameters.BehaviourThreshold);
        return new PeerScoreParts(
            topics,
            parameters.AppSpecificWeight * record.AppSpecific,
            record.Addresses is null ? 0 : parameters.ColocationWeight * _colocation.GetColocationFactor(record),
            parameters.BehaviourWeight * excess * excess
        );
    }

    private PeerScoreBreakdown Inspect(PeerScoreRecord record)
    {
        var parts = ComputeParts(record);
        var topics = (record.Topics ?? []).Select(static t => new TopicScoreBreakdown(
            t.Key,
            ComputeTopicScore(t.Value),
            TimeSpan.FromMilliseconds(t.Value.TimeInMesh),
            t.Value.FirstDeliveries,
            t.Value.MeshDeliveries,
            t.Value.Deficit,
            t.Value.MeshFailure,
            t.Value.InvalidMessages
        ));
        return new PeerScoreBreakdown(record.Peer, parts.Sum, parts.Topics, parts.AppSpecific, parts.Colocation, parts.Behaviour, [.. topics]);
    }

    private static double ComputeTopicScore(TopicCounters counters)
    {
        var parameters = counters.Parameters;
        var score = parameters.FirstDeliveriesWeight * counters.FirstDeliveries;
        if (counters.InMesh)
        {
            score += parameters.TimeInMeshWeight * Math.Min(counters.TimeInMesh / parameters.TimeInMeshQuantum.TotalMilliseconds, parameters.TimeInMeshCap);
            score += parameters.MeshDeliveriesWeight * counters.Deficit * counters.Deficit;
        }

        score += parameters.MeshFailureWeight * counters.MeshFailure;
        score += parameters.InvalidMessagesWeight * counters.InvalidMessages * counters.InvalidMessages;
        return parameters.TopicWeight * score;
    }

    private static void LeaveMesh(TopicCounters counters)
    {
        if (counters.InMesh)
        {
            counters.MeshFailure += counters.Deficit * counters.Deficit;
            counters.InMesh = false;
            counters.MeshActive = false;
            counters.TimeInMesh = 0;
        }
    }

    private void Decay(PeerScoreRecord record, long now)
    {
        record.Behaviour = ApplyDecay(record.Behaviour, parameters.BehaviourDecay);
        if (record.Topics is { } topics)
        {
            foreach (var (topic, counters) in topics)
            {
                var weights = counters.Parameters;
                counters.FirstDeliveries = ApplyDecay(counters.FirstDeliveries, weights.FirstDeliveriesDecay);
                counters.MeshDeliveries = ApplyDecay(counters.MeshDeliveries, weights.MeshDeliveriesDecay);
                counters.MeshFailure = ApplyDecay(counters.MeshFailure, weights.MeshFailureDecay);
                counters.InvalidMessages = ApplyDecay(counters.InvalidMessages, weights.InvalidMessagesDecay);
                if (counters.InMesh)
                {
                    counters.TimeInMesh = now - counters.GraftedAt;
                    counters.MeshActive |= weights.CountsMeshDeliveries && counters.TimeInMesh > (long)weights.MeshDeliveriesActivation.TotalMilliseconds;
                }
                else if (counters.IsEmpty)
                {
                    topics.Remove(topic);
                }
            }

            record.Topics = topics.Count > 0 ? topics : null;
        }

        RefreshAppSpecificScore(record);
    }

    private double ApplyDecay(double value, double factor) => value * factor < parameters.DecayToZero ? 0 : value * factor;

    private void RefreshAppSpecificScore(PeerScoreRecord record)
    {
        record.AppSpecific = parameters.AppSpecificScore?.Invoke(record.Peer) ?? 0;
        record.Invalidate();
    }

    private TopicCounters GetOrAddCounters(PeerScoreRecord record, string topic)
    {
        var topics = record.Topics ??= [];
        if (!topics.TryGetValue(topic, out var counters))
        {
            topics[topic] = counters = new TopicCounters(parameters.ForTopic(topic));
        }

        return counters;
    }

    private void Retain(PeerScoreRecord record, long now)
    {
        record.DisconnectedAt = now;
        _disconnected.Enqueue((record, now));
        while (_disconnected.Count > parameters.MaxRetained)
        {
            EvictOldest();
        }
    }

    private void EvictOldest()
    {
        var (record, since) = _disconnected.Dequeue();
        if (record.DisconnectedAt == since)
        {
            Remove(record);
        }
    }

    private void Remove(PeerScoreRecord record)
    {
        _records.Remove(record.Peer);
        _colocation.Set(record, []);
    }
}
