namespace Hyperspace.Libp2p.GossipSub;

internal sealed partial class GossipSubRouter
{
    private void OnIHave(PeerState peer, List<IHave>? announcements, long now)
    {
        if (announcements is null || peer.Score < _parameters.Score.GossipThreshold)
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
            if (!_topics.TryGetValue(announcement.Topic, out var topic) || !topic.Joined)
            {
                continue;
            }

            foreach (var id in announcement.Ids)
            {
                var key = MessageKey.FromId(id.Span);
                if (_seen.Contains(key))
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

        KeepRandomSubset(wanted, GossipSubLimits.MaxIHaveLength - peer.IWantIdCount);
        if (wanted.Count == 0)
        {
            return;
        }

        peer.IWantIdCount += wanted.Count;
        GetPendingRpc(peer).IWant = wanted;
        var sample = MessageKey.FromId(wanted[_random.Next(wanted.Count)].Span);
        _promises.Add(sample, peer.Peer, now + (long)_parameters.IWantFollowUp.TotalMilliseconds);
    }

    private void OnIWant(PeerState peer, List<ReadOnlyMemory<byte>>? ids, List<GossipEffect> effects)
    {
        if (ids is null || IsForwardingPaused || peer.Score < _parameters.Score.GossipThreshold)
        {
            return;
        }

        foreach (var id in ids)
        {
            var count = _cache.GetForPeer(MessageKey.FromId(id.Span), peer.Peer, out var message);
            if (message is not null && count > 0 && count <= _parameters.GossipRetransmission && !IsUnwanted(peer, message.Key))
            {
                Send(peer, message, effects);
            }
        }
    }

    private void OnIDontWant(PeerState peer, List<ReadOnlyMemory<byte>>? ids)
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
            peer.Unwanted[MessageKey.FromId(ids[i].Span)] = _ticks;
        }
    }

    private void OnGraft(PeerState peer, List<string>? topics, long now)
    {
        foreach (var name in topics ?? [])
        {
            // Ignore unknown topics, so that a spammer cannot make this peer send responses (v1.1 spam protection).
            if (!_topics.TryGetValue(name, out var topic) || !topic.Joined || topic.Mesh.Contains(peer))
            {
                continue;
            }

            if (peer.Direct)
            {
                SendPrune(topic, peer, _parameters.PruneBackoff, now, doPx: false);
            }
            else if (topic.Backoffs is { } backoffs && backoffs.TryGetValue(peer.Peer, out var until) && now < until)
            {
                var early = now < until - (long)(_parameters.PruneBackoff - _parameters.GraftFloodThreshold).TotalMilliseconds;
                _score.AddPenalty(peer.ScoreRecord, early ? 2 : 1);
                SendPrune(topic, peer, _parameters.PruneBackoff, now, doPx: false);
            }
            else if (peer.Score < 0)
            {
                SendPrune(topic, peer, _parameters.PruneBackoff, now, doPx: false);
            }
            else if (topic.Mesh.Count >= _parameters.Dhi && !peer.Outbound)
            {
                SendPrune(topic, peer, _parameters.PruneBackoff, now, doPx: true);
            }
            else
            {
                JoinMesh(topic, peer, now);
            }
        }
    }

    private void OnPrune(PeerState peer, List<Prune>? prunes, long now, List<GossipEffect> effects)
    {
        foreach (var prune in prunes ?? [])
        {
            if (!_topics.TryGetValue(prune.Topic, out var topic) || !topic.Joined)
            {
                continue;
            }

            // Read the score before leaving the mesh, so that the resulting score change does not affect whether PX is accepted.
            var trusted = peer.Score >= _parameters.Score.AcceptPxThreshold;
            LeaveMesh(topic, peer);
            var backoff = prune.BackoffSeconds is { } seconds and > 0
                ? TimeSpan.FromSeconds(Math.Min(seconds, (ulong)_parameters.MaxBackoff.TotalSeconds))
                : _parameters.PruneBackoff;
            AddBackoff(topic, peer.Peer, backoff, now);
            if (trusted && prune.Peers is { } pxPeers)
            {
                ConnectPxPeers(pxPeers, effects);
            }
        }
    }

    /// <summary>
    /// Requests connections to a random subset of the peers suggested in a PRUNE (peer exchange). The number of such connections is limited per heartbeat.
    /// </summary>
    private void ConnectPxPeers(IReadOnlyList<PxPeer> pxPeers, List<GossipEffect> effects)
    {
        var candidates = pxPeers.Where(p => p.Peer != _local && !_peers.ContainsKey(p.Peer)).DistinctBy(static p => p.Peer).ToList();
        KeepRandomSubset(candidates, Math.Min(_parameters.PxPeers, GossipSubLimits.MaxPxConnects - _pxConnects));
        _pxConnects += candidates.Count;
        foreach (var (peer, record) in candidates)
        {
            effects.Add(new GossipEffect(GossipEffectKind.Connect, peer, null, null, record));
        }
    }
}
