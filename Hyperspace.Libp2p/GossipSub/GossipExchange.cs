namespace Hyperspace.Libp2p.GossipSub;

/// <summary>Exchanges message ids with peers: IHAVE offers a message, IWANT requests it, and IDONTWANT declines it.</summary>
internal sealed class GossipExchange(
    GossipSubParameters parameters,
    GossipTopology topology,
    MessageCache cache,
    SeenCache seen,
    GossipPromises promises,
    ControlQueue control,
    Random random
)
{
    private readonly List<PeerState> _candidates = [];

    /// <summary>Whether IWANT is ignored and heartbeats send no IHAVE.</summary>
    public bool IsPaused { get; set; }

    /// <summary>Sends IHAVE for the topic's recent messages to some of the peers outside the mesh or fanout.</summary>
    public void EmitGossip(TopicState topic, List<PeerState> excluded)
    {
        _candidates.Clear();
        foreach (var peer in topic.Subscribers)
        {
            if (peer.SupportsMesh && peer.Score >= parameters.Score.GossipThreshold && !excluded.Contains(peer))
            {
                _candidates.Add(peer);
            }
        }

        if (_candidates.Count == 0 || IsPaused)
        {
            return;
        }

        var ids = new List<ReadOnlyMemory<byte>>();
        cache.CollectIds(topic.Name, ids);
        if (ids.Count == 0)
        {
            return;
        }

        SelectGossipPeers(topic, Math.Max(parameters.Dlazy, (int)(parameters.GossipFactor * _candidates.Count)));
        random.KeepSubset(ids, ids.Count);
        foreach (var peer in _candidates)
        {
            var announced = ids;
            if (ids.Count > GossipSubLimits.MaxIHaveLength)
            {
                // Each peer receives a different random subset, so that together they cover all ids.
                announced = [.. ids];
                random.KeepSubset(announced, GossipSubLimits.MaxIHaveLength);
            }

            var rpc = control.GetPendingRpc(peer);
            rpc.IHave ??= [];
            rpc.IHave.Add(new IHave(topic.Name, announced));
        }
    }

    public void QueueCachedIds(PeerState state)
    {
        foreach (var topic in state.Topics)
        {
            var ids = new List<ReadOnlyMemory<byte>>();
            cache.CollectIds(topic.Name, ids, parameters.HistoryLength);
            if (ids.Count > 0)
            {
                random.KeepSubset(ids, GossipSubLimits.MaxIHaveLength);
                var rpc = control.GetPendingRpc(state);
                rpc.IHave ??= [];
                rpc.IHave.Add(new IHave(topic.Name, ids));
            }
        }
    }

    public void OnIHave(PeerState peer, List<IHave>? announcements, long now)
    {
        if (announcements is null || peer.IsThrottled || peer.Score < parameters.Score.GossipThreshold)
        {
            return;
        }

        peer.IHaveRpcs++;
        if (peer.IHaveRpcs > GossipSubLimits.MaxIHaveMessages)
        {
            return;
        }

        List<ReadOnlyMemory<byte>>? wanted = null;
        HashSet<MessageKey>? requested = null;
        foreach (var announcement in announcements)
        {
            if (!topology.Topics.TryGetValue(announcement.Topic, out var topic) || !topic.Joined)
            {
                continue;
            }

            foreach (var id in announcement.Ids)
            {
                var key = MessageKey.FromId(id.Span);
                if (seen.Contains(key))
                {
                    continue;
                }

                requested ??= [];
                if (requested.Add(key))
                {
                    wanted ??= [];
                    wanted.Add(id);
                }
            }
        }

        if (wanted is null)
        {
            return;
        }

        random.KeepSubset(wanted, GossipSubLimits.MaxIHaveLength - peer.IWantIdCount);
        if (wanted.Count == 0)
        {
            return;
        }

        peer.IWantIdCount += wanted.Count;
        control.GetPendingRpc(peer).IWant = wanted;
        var sample = MessageKey.FromId(wanted[random.Next(wanted.Count)].Span);
        promises.Add(sample, peer.Peer, now + (long)parameters.IWantFollowUp.TotalMilliseconds);
    }

    public void OnIWant(PeerState peer, List<ReadOnlyMemory<byte>>? ids, List<GossipEffect> effects)
    {
        if (ids is null || IsPaused || peer.Score < parameters.Score.GossipThreshold)
        {
            return;
        }

        foreach (var id in ids)
        {
            var count = cache.GetForPeer(MessageKey.FromId(id.Span), peer.Peer, out var message);
            if (message is not null && count > 0 && count <= parameters.GossipRetransmission && !peer.HasDeclined(message.Key))
            {
                effects.Add(new GossipEffect(GossipEffectKind.SendMessage, peer.Peer, message, null));
            }
        }
    }

    /// <summary>
    /// Sends IDONTWANT to the mesh peers as soon as a large message arrives, before the topic's validator runs. The signature must already be verified.
    /// Otherwise, a forged message could stop the mesh peers from sending the real one.
    /// </summary>
    public void SendIDontWant(TopicState topic, PeerState sender, SignedMessage message)
    {
        if (message.Data.Length < parameters.IDontWantMinSize)
        {
            return;
        }

        foreach (var peer in topic.Mesh)
        {
            if (peer == sender || peer.Version < GossipSubVersion.V12)
            {
                continue;
            }

            var isAuthor = peer.Peer.Bytes.Span.SequenceEqual(message.From);
            if (!isAuthor && !peer.HasDeclined(message.Key))
            {
                var rpc = control.GetPendingRpc(peer);
                rpc.IDontWant ??= [];
                rpc.IDontWant.Add(message.Id);
            }
        }
    }

    public static void OnIDontWant(PeerState peer, List<ReadOnlyMemory<byte>>? ids, long tick)
    {
        var remaining = GossipSubLimits.MaxIDontWantIds - peer.IDontWantIdCount;
        if (ids is null || remaining <= 0)
        {
            return;
        }

        var accepted = Math.Min(remaining, ids.Count);
        peer.IDontWantIdCount += accepted;
        for (var i = 0; i < accepted; i++)
        {
            peer.Unwanted ??= [];
            peer.Unwanted[MessageKey.FromId(ids[i].Span)] = tick;
        }
    }

    public void ExpireIDontWants(PeerState peer, long tick)
    {
        if (peer.Unwanted is not { } unwanted)
        {
            return;
        }

        foreach (var (key, since) in unwanted)
        {
            if (tick - since >= parameters.IDontWantHeartbeats)
            {
                unwanted.Remove(key);
            }
        }

        peer.Unwanted = unwanted.Count > 0 ? unwanted : null;
    }

    /// <summary>
    /// Randomly selects the peers that receive IHAVE in this heartbeat, preferring peers that were not selected recently. This preference matters because a
    /// message is announced for only a few heartbeats. A peer that is skipped every time would never learn of the message.
    /// </summary>
    private void SelectGossipPeers(TopicState topic, int count)
    {
        random.KeepSubset(_candidates, _candidates.Count);
        if (_candidates.Count > count)
        {
            var next = 0;
            for (var i = 0; i < _candidates.Count; i++)
            {
                if (!topic.Gossiped.Contains(_candidates[i]))
                {
                    (_candidates[next], _candidates[i]) = (_candidates[i], _candidates[next]);
                    next++;
                }
            }

            if (next <= count)
            {
                topic.Gossiped.Clear();
            }

            _candidates.RemoveRange(count, _candidates.Count - count);
        }

        topic.Gossiped.UnionWith(_candidates);
    }
}
