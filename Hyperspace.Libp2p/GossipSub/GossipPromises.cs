namespace Hyperspace.Libp2p.GossipSub;

/// <summary>Tracks outstanding IWANT promises. As in go-libp2p and js-libp2p, one random message id is tracked per IWANT request.</summary>
internal sealed class GossipPromises
{
    private readonly Dictionary<MessageKey, List<(PeerId Peer, long Deadline)>> _promises = [];

    /// <summary>The number of messages with an outstanding promise.</summary>
    public int Count => _promises.Count;

    public void Add(MessageKey key, PeerId peer, long deadline)
    {
        if (!_promises.TryGetValue(key, out var peers))
        {
            _promises[key] = peers = new List<(PeerId, long)>(1);
        }

        if (!peers.Exists(d => d.Peer == peer))
        {
            peers.Add((peer, deadline));
        }
    }

    /// <summary>Clears all promises for a message after it arrives from any peer.</summary>
    public void Fulfill(MessageKey key)
    {
        if (_promises.Count > 0)
        {
            _promises.Remove(key);
        }
    }

    /// <summary>Removes overdue promises and reports each peer that broke one.</summary>
    public void CollectBroken(long now, Action<PeerId> onBroken)
    {
        foreach (var (key, peers) in _promises)
        {
            for (var i = peers.Count - 1; i >= 0; i--)
            {
                if (peers[i].Deadline <= now)
                {
                    onBroken(peers[i].Peer);
                    peers.RemoveAt(i);
                }
            }

            if (peers.Count == 0)
            {
                _promises.Remove(key);
            }
        }
    }

    public void RemovePeer(PeerId peer)
    {
        foreach (var (key, peers) in _promises)
        {
            if (peers.RemoveAll(d => d.Peer == peer) > 0 && peers.Count == 0)
            {
                _promises.Remove(key);
            }
        }
    }
}
