namespace Hyperspace.Libp2p.GossipSub;

internal sealed partial class GossipSubRouter
{
    private const int BackoffSweepTicks = 15;

    /// <summary>Whether no cached message, promise, backoff or direct peer is waiting for a heartbeat.</summary>
    public bool IsIdle => _cache.Count == 0 && _promises.Count == 0 && _parameters.DirectPeers.Count == 0 && _joined.TrueForAll(t => t.Backoffs is null);

    /// <summary>Ages the scores and the seen messages. Call this for each heartbeat that was skipped while the router was idle.</summary>
    public void Age(long now)
    {
        _score.Decay(now);
        _seen.Advance(now);
        _rejected.Advance(now);
    }

    /// <summary>
    /// Maintains the meshes, emits IHAVE gossip, and ages the caches and scores. Call this once per <see cref="GossipSubParameters.HeartbeatInterval"/>.
    /// </summary>
    public void Heartbeat(long now, List<GossipEffect> effects)
    {
        _ticks++;
        foreach (var peer in _peers.Values)
        {
            peer.IHaveRpcs = 0;
            peer.IWantIdCount = 0;
            peer.IDontWantIdCount = 0;
            ExpireIDontWants(peer);
        }

        _pxConnects = 0;

        _promises.CollectBroken(now, _score.AddPenalty);
        Age(now);
        if (_ticks % BackoffSweepTicks == 0)
        {
            SweepBackoffs(now);
        }

        foreach (var topic in _joined)
        {
            MaintainMesh(topic, now);
            EmitGossip(topic, topic.Mesh);
        }

        MaintainFanout(now);
        ConnectDirectPeers(effects);
        _cache.Shift();
        Flush(effects);
    }

    private void ExpireIDontWants(PeerState peer)
    {
        if (peer.Unwanted is not { } unwanted)
        {
            return;
        }

        foreach (var (key, since) in unwanted)
        {
            if (_ticks - since >= _parameters.IDontWantHeartbeats)
            {
                unwanted.Remove(key);
            }
        }

        peer.Unwanted = unwanted.Count > 0 ? unwanted : null;
    }

    private void ConnectDirectPeers(List<GossipEffect> effects)
    {
        if ((_ticks - 1) % _parameters.DirectConnectTicks != 0)
        {
            return;
        }

        foreach (var peer in _parameters.DirectPeers)
        {
            if (!_peers.ContainsKey(peer) && peer != _local)
            {
                effects.Add(new GossipEffect(GossipEffectKind.Connect, peer, null, null));
            }
        }
    }

    private void SweepBackoffs(long now)
    {
        var slack = (long)_parameters.HeartbeatInterval.TotalMilliseconds;
        foreach (var topic in _topics.Values)
        {
            if (topic.Backoffs is not { } backoffs)
            {
                continue;
            }

            foreach (var (peer, until) in backoffs)
            {
                if (until + slack <= now)
                {
                    backoffs.Remove(peer);
                }
            }

            if (backoffs.Count == 0)
            {
                topic.Backoffs = null;
                DropIfUnused(topic);
            }
        }
    }

    private void MaintainFanout(long now)
    {
        foreach (var topic in _topics.Values)
        {
            if (topic.Fanout is not { } fanout)
            {
                continue;
            }

            if (now - topic.LastPublish > (long)_parameters.FanoutTtl.TotalMilliseconds)
            {
                topic.Fanout = null;
                DropIfUnused(topic);
                continue;
            }

            fanout.RemoveAll(p => p.Score < _parameters.Score.PublishThreshold);
            AddRandomSubscribers(topic, fanout, _parameters.D);
            EmitGossip(topic, fanout);
        }
    }

    /// <summary>Sends IHAVE for the topic's recent messages to some of the peers outside the mesh or fanout.</summary>
    private void EmitGossip(TopicState topic, List<PeerState> excluded)
    {
        _scratch.Clear();
        foreach (var peer in topic.Subscribers)
        {
            if (peer.SupportsMesh && peer.Score >= _parameters.Score.GossipThreshold && !excluded.Contains(peer))
            {
                _scratch.Add(peer);
            }
        }

        if (_scratch.Count == 0 || IsForwardingPaused)
        {
            return;
        }

        var ids = new List<ReadOnlyMemory<byte>>();
        _cache.CollectIds(topic.Name, ids);
        if (ids.Count == 0)
        {
            return;
        }

        SelectGossipPeers(topic, Math.Max(_parameters.Dlazy, (int)(_parameters.GossipFactor * _scratch.Count)));
        KeepRandomSubset(ids, ids.Count);
        foreach (var peer in _scratch)
        {
            var announced = ids;
            if (ids.Count > GossipSubLimits.MaxIHaveLength)
            {
                // Each peer receives a different random subset, so that together they cover all ids.
                announced = [.. ids];
                KeepRandomSubset(announced, GossipSubLimits.MaxIHaveLength);
            }

            var rpc = GetPendingRpc(peer);
            rpc.IHave ??= [];
            rpc.IHave.Add(new IHave(topic.Name, announced));
        }
    }

    /// <summary>
    /// Randomly selects the peers that receive IHAVE in this heartbeat, preferring peers that were not selected recently. This preference matters because a
    /// message is announced for only a few heartbeats. A peer that is skipped every time would never learn of the message.
    /// </summary>
    private void SelectGossipPeers(TopicState topic, int count)
    {
        KeepRandomSubset(_scratch, _scratch.Count);
        if (_scratch.Count > count)
        {
            var next = 0;
            for (var i = 0; i < _scratch.Count; i++)
            {
                if (!topic.Gossiped.Contains(_scratch[i]))
                {
                    (_scratch[next], _scratch[i]) = (_scratch[i], _scratch[next]);
                    next++;
                }
            }

            if (next <= count)
            {
                topic.Gossiped.Clear();
            }

            _scratch.RemoveRange(count, _scratch.Count - count);
        }

        topic.Gossiped.UnionWith(_scratch);
    }
}
