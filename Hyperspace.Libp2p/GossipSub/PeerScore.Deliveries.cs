namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Tracks the peers that delivered each message, during validation and for the P3 window after acceptance. The validation result applies to every peer that
/// delivered the message, including those that delivered it during validation.
/// </summary>
internal sealed partial class PeerScore
{
    private readonly Dictionary<MessageKey, Delivery> _deliveries = [];
    private readonly Queue<(MessageKey Key, long Until)> _windows = new();

    /// <summary>Records the first delivery of a message that is about to be validated.</summary>
    public void Pending(PeerScoreRecord bringer, MessageKey key) => _deliveries[key] = new Delivery(bringer);

    /// <summary>Credits an accepted message: P2 for the first sender, and P3 for each mesh peer that delivered it.</summary>
    public void Accepted(PeerScoreRecord? bringer, string topic, MessageKey key, long now)
    {
        var weights = parameters.Of(topic);
        if (bringer is not null && weights.FirstDeliveriesWeight != 0)
        {
            var counters = CountersOf(bringer, topic);
            counters.First = Math.Min(counters.First + 1, weights.FirstDeliveriesCap);
            bringer.Changed();
        }

        _deliveries.TryGetValue(key, out var delivery);
        if (!weights.CountsMeshDeliveries)
        {
            _deliveries.Remove(key);
            return;
        }

        if (delivery is not null)
        {
            foreach (var peer in delivery.Peers)
            {
                CountMeshDelivery(peer, topic);
            }
        }
        else if (bringer is not null)
        {
            CountMeshDelivery(bringer, topic);
            _deliveries[key] = delivery = new Delivery(bringer);
        }
        else
        {
            return;
        }

        delivery.Until = now + (long)weights.MeshDeliveriesWindow.TotalMilliseconds;
        _windows.Enqueue((key, delivery.Until.Value));
    }

    /// <summary>Applies the P4 penalty to every peer that delivered a rejected message.</summary>
    public void Rejected(string topic, MessageKey key, long now)
    {
        if (!_deliveries.Remove(key, out var delivery))
        {
            return;
        }

        foreach (var peer in delivery.Peers)
        {
            // Penalize the peer even if it disconnected before validation finished, possibly to evade the penalty.
            if (!_records.TryGetValue(peer.Peer, out var record))
            {
                _records[peer.Peer] = record = peer;
                Retain(record, now);
            }

            InvalidMessage(record, topic);
        }
    }

    /// <summary>Stops tracking an ignored message without changing any score.</summary>
    public void Ignored(MessageKey key) => _deliveries.Remove(key);

    /// <summary>Records a duplicate delivery of a seen message.</summary>
    public void Duplicate(PeerScoreRecord bringer, string topic, MessageKey key, long now)
    {
        if (
            _deliveries.TryGetValue(key, out var delivery)
            && (delivery.Until is null || now <= delivery.Until)
            && delivery.Peers.Add(bringer)
            && delivery.Until is not null
        )
        {
            CountMeshDelivery(bringer, topic);
        }
    }

    /// <summary>Applies the P4 penalty for a message that has an invalid signature or was rejected earlier.</summary>
    public void InvalidMessage(PeerScoreRecord record, string topic)
    {
        CountersOf(record, topic).Invalid++;
        record.Changed();
    }

    private void CountMeshDelivery(PeerScoreRecord record, string topic)
    {
        if (record.Topics is { } topics && topics.TryGetValue(topic, out var counters) && counters.InMesh)
        {
            counters.Mesh = Math.Min(counters.Mesh + 1, counters.Parameters.MeshDeliveriesCap);
            record.Changed();
        }
    }

    /// <summary>Removes the deliveries whose P3 window has ended.</summary>
    private void ExpireDeliveries(long now)
    {
        // Window lengths vary by topic. A short window queued behind a longer one is removed when the longer one ends.
        while (_windows.TryPeek(out var oldest) && oldest.Until < now)
        {
            _windows.Dequeue();
            _deliveries.Remove(oldest.Key);
        }
    }

    private sealed class Delivery(PeerScoreRecord first)
    {
        /// <summary>The peers that delivered the message during validation or within the window.</summary>
        public HashSet<PeerScoreRecord> Peers { get; } = [first];

        /// <summary>The end of the P3 window, or null until the message is accepted.</summary>
        public long? Until { get; set; }
    }
}
