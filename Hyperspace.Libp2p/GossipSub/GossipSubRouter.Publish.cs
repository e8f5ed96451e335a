namespace Hyperspace.Libp2p.GossipSub;

internal sealed partial class GossipSubRouter
{
    /// <summary>
    /// Publishes a signed local message and caches it so that peers can request it with IWANT. For each recipient, adds an effect that tells the caller to send
    /// the message.
    /// </summary>
    public void Publish(SignedMessage message, long now, List<GossipEffect> effects)
    {
        _seen.Add(message.Key);
        _cache.Put(message);
        Published++;
        var topic = GetOrAddTopic(message.Topic);
        if (_parameters.FloodPublish)
        {
            foreach (var peer in topic.Subscribers)
            {
                if (peer.Score >= _parameters.Score.PublishThreshold)
                {
                    Send(peer, message, effects);
                }
            }

            DropIfUnused(topic);
            return;
        }

        foreach (var peer in GetPublishTargets(topic, now))
        {
            Send(peer, message, effects);
        }

        SendToFloodPeers(topic, message, null, effects);
    }

    /// <summary>
    /// Returns the recipients of a locally published message. For a subscribed topic, the recipients are the mesh peers. If the mesh has fewer than D peers,
    /// other subscribers are added. For any other topic, the recipients are the fanout peers.
    /// </summary>
    private List<PeerState> GetPublishTargets(TopicState topic, long now)
    {
        if (!topic.Joined)
        {
            topic.LastPublish = now;
            AddRandomSubscribers(topic, topic.Fanout ??= [], _parameters.D);
            return topic.Fanout;
        }

        if (topic.Mesh.Count >= _parameters.D)
        {
            return topic.Mesh;
        }

        _scratch.Clear();
        _scratch.AddRange(topic.Mesh);
        AddRandomSubscribers(topic, _scratch, _parameters.D);
        return _scratch;
    }

    private static void Send(PeerState peer, SignedMessage message, List<GossipEffect> effects) =>
        effects.Add(new GossipEffect(GossipEffectKind.SendMessage, peer.Peer, message, null));

    /// <summary>
    /// Returns whether a message should be forwarded to a peer. Returns false if the peer is the message's author or has sent IDONTWANT for the message.
    /// </summary>
    private bool ShouldForwardTo(PeerState peer, SignedMessage message)
    {
        if (peer.Peer.Bytes.Span.SequenceEqual(message.From))
        {
            return false;
        }

        var isUnwanted = IsUnwanted(peer, message.Key);
        Suppressed += isUnwanted ? 1 : 0;
        return !isUnwanted;
    }

    private static bool IsUnwanted(PeerState peer, MessageKey key) => peer.Unwanted is { } unwanted && unwanted.ContainsKey(key);

    private void SendToFloodPeers(TopicState topic, SignedMessage message, PeerState? except, List<GossipEffect> effects)
    {
        foreach (var peer in topic.FloodPeers ?? [])
        {
            if (peer != except && peer.Score >= _parameters.Score.PublishThreshold && ShouldForwardTo(peer, message))
            {
                Send(peer, message, effects);
            }
        }
    }

    /// <summary>
    /// Adds random subscribers to the list until it has <paramref name="count"/> peers. Only subscribers whose score meets the publish threshold are added.
    /// </summary>
    private void AddRandomSubscribers(TopicState topic, List<PeerState> targets, int count)
    {
        if (targets.Count >= count)
        {
            return;
        }

        var candidates = new List<PeerState>();
        foreach (var peer in topic.Subscribers)
        {
            if (peer.SupportsMesh && peer.Score >= _parameters.Score.PublishThreshold && !targets.Contains(peer))
            {
                candidates.Add(peer);
            }
        }

        KeepRandomSubset(candidates, count - targets.Count);
        targets.AddRange(candidates);
    }
}
