namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Tracks which peers delivered each message. Tracking begins when the message's validation starts. If the message is accepted, tracking continues for a short
/// time, during which peers still earn score for delivering duplicates (score component P3). The validation result affects the score of every peer that
/// delivered the message, including peers whose copy arrived during validation.
/// </summary>
internal sealed partial class PeerScore
{
    private readonly Dictionary<MessageKey, Delivery> _deliveries = [];
    private readonly Queue<(MessageKey Key, long Until)> _windows = new();

    /// <summary>Records the first delivery of a message that is about to be validated.</summary>
    public void OnValidationStarted(PeerScoreRecord sender, MessageKey key) => _deliveries[key] = new Delivery(sender);

    /// <summary>
    /// Rewards the peers that delivered an accepted message. The first sender is credited with a first delivery (P2), and each mesh peer that sent the message
    /// is credited with a mesh delivery (P3).
    /// </summary>
    public void OnAccepted(PeerScoreRecord? sender, string topic, MessageKey key, long now)
    {
        var weights = parameters.ForTopic(topic);
        if (sender is not null && weights.FirstDeliveriesWeight != 0)
        {
            var counters = GetOrAddCounters(sender, topic);
            counters.FirstDeliveries = Math.Min(counters.FirstDeliveries + 1, weights.FirstDeliveriesCap);
            sender.Invalidate();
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
        else if (sender is not null)
        {
            CountMeshDelivery(sender, topic);
            _deliveries[key] = delivery = new Delivery(sender);
        }
        else
        {
            return;
        }

        delivery.Until = now + (long)weights.MeshDeliveriesWindow.TotalMilliseconds;
        _windows.Enqueue((key, delivery.Until.Value));
    }

    /// <summary>Applies the invalid message penalty (P4) to every peer that delivered a rejected message.</summary>
    public void OnRejected(string topic, MessageKey key, long now)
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

            OnInvalidMessage(record, topic);
        }
    }

    /// <summary>Stops tracking an ignored message without changing any score.</summary>
    public void OnIgnored(MessageKey key) => _deliveries.Remove(key);

    /// <summary>Records a duplicate delivery of a seen message.</summary>
    public void OnDuplicate(PeerScoreRecord sender, string topic, MessageKey key, long now)
    {
        if (
            _deliveries.TryGetValue(key, out var delivery)
            && (delivery.Until is null || now <= delivery.Until)
            && delivery.Peers.Add(sender)
            && delivery.Until is not null
        )
        {
            CountMeshDelivery(sender, topic);
        }
    }

    /// <summary>Penalizes a peer for sending a message that has an invalid signature or was rejected earlier (score component P4).</summary>
    public void OnInvalidMessage(PeerScoreRecord record, string topic)
    {
        GetOrAddCounters(record, topic).InvalidMessages++;
        record.Invalidate();
    }

    private void CountMeshDelivery(PeerScoreRecord record, string topic)
    {
        if (record.Topics is { } topics && topics.TryGetValue(topic, out var counters) && counters.InMesh)
        {
            counters.MeshDeliveries = Math.Min(counters.MeshDeliveries + 1, counters.Parameters.MeshDeliveriesCap);
            record.Invalidate();
        }
    }

    /// <summary>
    /// Stops tracking old messages. A message is old once a peer that sends a duplicate of it no longer earns credit for a mesh delivery (score component P3).
    /// </summary>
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
        /// <summary>The peers that delivered the message, either during its validation or soon enough afterward to count as a mesh delivery.</summary>
        public HashSet<PeerScoreRecord> Peers { get; } = [first];

        /// <summary>
        /// The deadline for a duplicate of the message to earn its sender credit for a mesh delivery (P3). Null until the message is accepted.
        /// </summary>
        public long? Until { get; set; }
    }
}
