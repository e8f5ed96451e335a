namespace Hyperspace.Libp2p.GossipSub;

internal sealed partial class GossipSubRouter
{
    private void MaintainMesh(TopicState topic, long now)
    {
        var mesh = topic.Mesh;
        for (var i = mesh.Count - 1; i >= 0; i--)
        {
            if (mesh[i].Score < 0)
            {
                PruneAt(topic, i, now, doPx: false);
            }
        }

        if (mesh.Count < _parameters.Dlo)
        {
            GraftUpTo(topic, _parameters.D, now);
        }
        else if (mesh.Count > _parameters.Dhi)
        {
            ShrinkMesh(topic, now);
        }

        if (mesh.Count >= _parameters.Dlo)
        {
            var missing = _parameters.Dout - mesh.Count(static p => p.Outbound);
            if (missing > 0)
            {
                GraftUpTo(topic, mesh.Count + missing, now, static p => p.Outbound);
            }
        }

        if (_ticks % _parameters.OpportunisticGraftTicks == 0 && mesh.Count > 1)
        {
            var scores = mesh.ConvertAll(p => p.Score);
            scores.Sort();
            var median = scores[scores.Count / 2];
            if (median < _parameters.Score.OpportunisticGraftThreshold)
            {
                GraftUpTo(topic, mesh.Count + _parameters.OpportunisticGraftPeers, now, p => p.Score > median);
            }
        }
    }

    /// <summary>
    /// Prunes the mesh to <c>D</c> peers. The <c>Dscore</c> highest-scoring peers are kept, and the remaining places are filled at random. The selection is
    /// then adjusted to include <c>Dout</c> outbound peers, if that many are available.
    /// </summary>
    private void ShrinkMesh(TopicState topic, long now)
    {
        var mesh = topic.Mesh;
        KeepRandomSubset(mesh, mesh.Count);
        var ranked = mesh.OrderByDescending(p => p.Score).ToList();
        var rest = ranked.GetRange(_parameters.Dscore, ranked.Count - _parameters.Dscore);
        KeepRandomSubset(rest, rest.Count);
        ranked.RemoveRange(_parameters.Dscore, rest.Count);
        ranked.AddRange(rest);

        var outbound = ranked.Take(_parameters.D).Count(p => p.Outbound);
        for (var i = _parameters.D; i < ranked.Count && outbound < _parameters.Dout; i++)
        {
            if (!ranked[i].Outbound)
            {
                continue;
            }

            // The outbound peer replaces the last inbound peer that was selected to stay.
            var victim = ranked.FindLastIndex(_parameters.D - 1, p => !p.Outbound);
            if (victim < 0)
            {
                break;
            }

            (ranked[i], ranked[victim]) = (ranked[victim], ranked[i]);
            outbound++;
        }

        for (var i = _parameters.D; i < ranked.Count; i++)
        {
            PruneAt(topic, mesh.IndexOf(ranked[i]), now, doPx: true);
        }
    }

    private void GraftUpTo(TopicState topic, int size, long now, Func<PeerState, bool>? filter = null)
    {
        var missing = size - topic.Mesh.Count;
        if (missing <= 0)
        {
            return;
        }

        _scratch.Clear();
        foreach (var peer in topic.Subscribers)
        {
            if (CanGraft(topic, peer, now) && (filter is null || filter(peer)))
            {
                _scratch.Add(peer);
            }
        }

        KeepRandomSubset(_scratch, missing);
        foreach (var peer in _scratch)
        {
            Graft(topic, peer, now);
        }
    }

    private bool CanGraft(TopicState topic, PeerState peer, long now) =>
        peer.SupportsMesh
        && peer.Score >= 0
        && !topic.Mesh.Contains(peer)
        // Wait one extra heartbeat, because the remote peer's backoff started later and it could penalize the GRAFT as early.
        && (
            topic.Backoffs is null
            || !topic.Backoffs.TryGetValue(peer.Peer, out var until)
            || now >= until + (long)_parameters.HeartbeatInterval.TotalMilliseconds
        );

    private void JoinMesh(TopicState topic, PeerState peer, long now)
    {
        topic.Mesh.Add(peer);
        _score.OnGraft(peer.ScoreRecord, topic.Name, now);
    }

    private void LeaveMesh(TopicState topic, PeerState peer)
    {
        if (topic.Mesh.Remove(peer))
        {
            _score.OnPrune(peer.ScoreRecord, topic.Name);
        }
    }

    private void Graft(TopicState topic, PeerState peer, long now)
    {
        JoinMesh(topic, peer, now);
        (GetPendingRpc(peer).Graft ??= []).Add(topic.Name);
    }

    private void PruneAt(TopicState topic, int index, long now, bool doPx)
    {
        var peer = topic.Mesh[index];
        topic.Mesh.RemoveAt(index);
        _score.OnPrune(peer.ScoreRecord, topic.Name);
        SendPrune(topic, peer, _parameters.PruneBackoff, now, doPx);
    }

    private void SendPrune(TopicState topic, PeerState peer, TimeSpan backoff, long now, bool doPx)
    {
        AddBackoff(topic, peer.Peer, backoff, now);
        var prunes = GetPendingRpc(peer).Prune ??= [];
        if (peer.Version < GossipSubVersion.V11)
        {
            prunes.Add(new Prune(topic.Name, null));
            return;
        }

        prunes.Add(new Prune(topic.Name, (ulong)backoff.TotalSeconds, doPx && _parameters.DoPx ? SelectPxPeers(topic, peer) : null));
    }

    /// <summary>
    /// Selects the alternative peers to suggest in a PRUNE message (peer exchange). They are chosen at random from the topic's subscribers whose score is not
    /// negative.
    /// </summary>
    private List<PxPeer>? SelectPxPeers(TopicState topic, PeerState to)
    {
        var candidates = topic.Subscribers.Where(p => p != to && p.SupportsMesh && p.Score >= 0).ToList();
        KeepRandomSubset(candidates, _parameters.PxPeers);
        return candidates.Count == 0 ? null : candidates.ConvertAll(p => new PxPeer(p.Peer, _getSignedRecord(p.Peer)));
    }

    private static void AddBackoff(TopicState topic, PeerId peer, TimeSpan backoff, long now)
    {
        var backoffs = topic.Backoffs ??= [];
        var until = now + (long)backoff.TotalMilliseconds;
        if (!backoffs.TryGetValue(peer, out var earlier) || earlier < until)
        {
            backoffs[peer] = until;
        }
    }
}
