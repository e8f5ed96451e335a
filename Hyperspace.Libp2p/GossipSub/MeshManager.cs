namespace Hyperspace.Libp2p.GossipSub;

/// <summary>Decides which peers are in each topic's mesh. It sends and handles GRAFT and PRUNE, and tracks their backoffs.</summary>
internal sealed class MeshManager(
    PeerId local,
    GossipSubParameters parameters,
    GossipTopology topology,
    PeerScore score,
    ControlQueue control,
    Random random,
    Func<PeerId, byte[]?> getSignedRecord
)
{
    private readonly List<PeerState> _candidates = [];
    private int _pxConnects;

    /// <summary>Builds the mesh of a newly joined topic from its fanout peers and other known subscribers.</summary>
    public void Build(TopicState topic, long now)
    {
        foreach (var peer in topic.Fanout ?? [])
        {
            if (topic.Mesh.Count < parameters.D && CanGraft(topic, peer, now))
            {
                Graft(topic, peer, now);
            }
        }

        topic.Fanout = null;
        GraftUpTo(topic, parameters.D, now);
    }

    /// <summary>Prunes all mesh peers of a topic that this peer has left.</summary>
    public void Dissolve(TopicState topic, long now)
    {
        foreach (var peer in topic.Mesh)
        {
            score.OnPrune(peer.ScoreRecord, topic.Name);
            SendPrune(topic, peer, parameters.UnsubscribeBackoff, now, parameters.PxOnUnsubscribe);
        }

        topic.Mesh.Clear();
    }

    /// <summary>Renews the allowance for connections to suggested peers. Call this once per heartbeat.</summary>
    public void ResetPxConnects() => _pxConnects = 0;

    public void Maintain(TopicState topic, long tick, long now)
    {
        var mesh = topic.Mesh;
        for (var i = mesh.Count - 1; i >= 0; i--)
        {
            if (mesh[i].Score < 0)
            {
                PruneAt(topic, i, now, doPx: false);
            }
        }

        if (mesh.Count < parameters.Dlo)
        {
            GraftUpTo(topic, parameters.D, now);
        }
        else if (mesh.Count > parameters.Dhi)
        {
            ShrinkMesh(topic, now);
        }

        if (mesh.Count >= parameters.Dlo)
        {
            var missing = parameters.Dout - mesh.Count(static p => p.Outbound);
            if (missing > 0)
            {
                GraftUpTo(topic, mesh.Count + missing, now, static p => p.Outbound);
            }
        }

        if (tick % parameters.OpportunisticGraftTicks == 0 && mesh.Count > 1)
        {
            var scores = mesh.ConvertAll(p => p.Score);
            scores.Sort();
            var median = scores[scores.Count / 2];
            if (median < parameters.Score.OpportunisticGraftThreshold)
            {
                GraftUpTo(topic, mesh.Count + parameters.OpportunisticGraftPeers, now, p => p.Score > median);
            }
        }
    }

    public void OnGraft(PeerState peer, List<string>? topics, long now)
    {
        foreach (var name in topics ?? [])
        {
            // Ignore unknown topics, so that a spammer cannot make this peer send responses (v1.1 spam protection).
            if (!topology.Topics.TryGetValue(name, out var topic) || !topic.Joined || topic.Mesh.Contains(peer))
            {
                continue;
            }

            if (peer.Direct)
            {
                SendPrune(topic, peer, parameters.PruneBackoff, now, doPx: false);
            }
            else if (topic.Backoffs is { } backoffs && backoffs.TryGetValue(peer.Peer, out var until) && now < until)
            {
                var early = now < until - (long)(parameters.PruneBackoff - parameters.GraftFloodThreshold).TotalMilliseconds;
                score.AddPenalty(peer.ScoreRecord, early ? 2 : 1);
                SendPrune(topic, peer, parameters.PruneBackoff, now, doPx: false);
            }
            else if (peer.Score < 0)
            {
                SendPrune(topic, peer, parameters.PruneBackoff, now, doPx: false);
            }
            else if (topic.Mesh.Count >= parameters.Dhi && !peer.Outbound)
            {
                SendPrune(topic, peer, parameters.PruneBackoff, now, doPx: true);
            }
            else
            {
                JoinMesh(topic, peer, now);
            }
        }
    }

    public void OnPrune(PeerState peer, List<Prune>? prunes, long now, List<GossipEffect> effects)
    {
        foreach (var prune in prunes ?? [])
        {
            if (!topology.Topics.TryGetValue(prune.Topic, out var topic) || !topic.Joined)
            {
                continue;
            }

            // Read the score before leaving the mesh, so that the resulting score change does not affect whether PX is accepted.
            var trusted = peer.Score >= parameters.Score.AcceptPxThreshold;
            LeaveMesh(topic, peer);
            var backoff = prune.BackoffSeconds is { } seconds and > 0
                ? TimeSpan.FromSeconds(Math.Min(seconds, (ulong)parameters.MaxBackoff.TotalSeconds))
                : parameters.PruneBackoff;
            AddBackoff(topic, peer.Peer, backoff, now);
            if (trusted && prune.Peers is { } pxPeers)
            {
                ConnectPxPeers(pxPeers, effects);
            }
        }
    }

    public void LeaveMesh(TopicState topic, PeerState peer)
    {
        if (topic.Mesh.Remove(peer))
        {
            score.OnPrune(peer.ScoreRecord, topic.Name);
        }
    }

    public void SweepBackoffs(long now)
    {
        var slack = (long)parameters.HeartbeatInterval.TotalMilliseconds;
        foreach (var topic in topology.Topics.Values)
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
                topology.DropIfUnused(topic);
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
        random.KeepSubset(mesh, mesh.Count);
        var ranked = mesh.OrderByDescending(p => p.Score).ToList();
        var rest = ranked.GetRange(parameters.Dscore, ranked.Count - parameters.Dscore);
        random.KeepSubset(rest, rest.Count);
        ranked.RemoveRange(parameters.Dscore, rest.Count);
        ranked.AddRange(rest);

        var outbound = ranked.Take(parameters.D).Count(p => p.Outbound);
        for (var i = parameters.D; i < ranked.Count && outbound < parameters.Dout; i++)
        {
            if (!ranked[i].Outbound)
            {
                continue;
            }

            // The outbound peer replaces the last inbound peer that was selected to stay.
            var victim = ranked.FindLastIndex(parameters.D - 1, p => !p.Outbound);
            if (victim < 0)
            {
                break;
            }

            (ranked[i], ranked[victim]) = (ranked[victim], ranked[i]);
            outbound++;
        }

        for (var i = parameters.D; i < ranked.Count; i++)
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

        _candidates.Clear();
        foreach (var peer in topic.Subscribers)
        {
            if (CanGraft(topic, peer, now) && (filter is null || filter(peer)))
            {
                _candidates.Add(peer);
            }
        }

        random.KeepSubset(_candidates, missing);
        foreach (var peer in _candidates)
        {
            Graft(topic, peer, now);
        }
    }

    private bool CanGraft(TopicState topic, PeerState peer, long now) =>
        peer.SupportsMesh && peer.Score >= 0 && !topic.Mesh.Contains(peer) && !IsBackingOff(topic, peer, now);

    // Wait one extra heartbeat, because the remote peer's backoff started later and it could penalize the GRAFT as early.
    private bool IsBackingOff(TopicState topic, PeerState peer, long now) =>
        topic.Backoffs is { } backoffs && backoffs.TryGetValue(peer.Peer, out var until) && now < until + (long)parameters.HeartbeatInterval.TotalMilliseconds;

    private void JoinMesh(TopicState topic, PeerState peer, long now)
    {
        topic.Mesh.Add(peer);
        score.OnGraft(peer.ScoreRecord, topic.Name, now);
    }

    private void Graft(TopicState topic, PeerState peer, long now)
    {
        JoinMesh(topic, peer, now);
        var rpc = control.GetPendingRpc(peer);
        rpc.Graft ??= [];
        rpc.Graft.Add(topic.Name);
    }

    private void PruneAt(TopicState topic, int index, long now, bool doPx)
    {
        var peer = topic.Mesh[index];
        topic.Mesh.RemoveAt(index);
        score.OnPrune(peer.ScoreRecord, topic.Name);
        SendPrune(topic, peer, parameters.PruneBackoff, now, doPx);
    }

    private void SendPrune(TopicState topic, PeerState peer, TimeSpan backoff, long now, bool doPx)
    {
        AddBackoff(topic, peer.Peer, backoff, now);
        var prunes = control.GetPendingRpc(peer).Prune ??= [];
        if (peer.Version < GossipSubVersion.V11)
        {
            prunes.Add(new Prune(topic.Name, BackoffSeconds: null));
            return;
        }

        prunes.Add(new Prune(topic.Name, (ulong)backoff.TotalSeconds, doPx && parameters.DoPx ? SelectPxPeers(topic, peer) : null));
    }

    /// <summary>
    /// Selects the alternative peers to suggest in a PRUNE message (peer exchange). They are chosen at random from the topic's subscribers whose score is not
    /// negative.
    /// </summary>
    private List<PxPeer>? SelectPxPeers(TopicState topic, PeerState to)
    {
        var candidates = topic.Subscribers.Where(p => p != to && p.SupportsMesh && p.Score >= 0).ToList();
        random.KeepSubset(candidates, parameters.PxPeers);
        return candidates.Count == 0 ? null : candidates.ConvertAll(p => new PxPeer(p.Peer, getSignedRecord(p.Peer)));
    }

    /// <summary>
    /// Requests connections to a random subset of the peers suggested in a PRUNE (peer exchange). The number of such connections is limited per heartbeat.
    /// </summary>
    private void ConnectPxPeers(IReadOnlyList<PxPeer> pxPeers, List<GossipEffect> effects)
    {
        var candidates = pxPeers.Where(p => p.Peer != local && !topology.Peers.ContainsKey(p.Peer)).DistinctBy(static p => p.Peer).ToList();
        random.KeepSubset(candidates, Math.Min(parameters.PxPeers, GossipSubLimits.MaxPxConnects - _pxConnects));
        _pxConnects += candidates.Count;
        foreach (var (peer, record) in candidates)
        {
            effects.Add(new GossipEffect(GossipEffectKind.Connect, peer, null, null, record));
        }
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
