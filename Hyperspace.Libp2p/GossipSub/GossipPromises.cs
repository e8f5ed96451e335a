namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Tracks the messages that were requested with IWANT but have not arrived yet. The remote peer that advertised such a message is considered to have promised
/// to deliver it. As in go-libp2p and js-libp2p, only one random message id is tracked per IWANT request.
/// </summary>
internal sealed class GossipPromises
{
    private readonly Dictionary<MessageKey, List<(PeerId Peer, long Deadline)>> _promises = [];

    /// <summary>The number of messages that were requested with IWANT and are still awaited.</summary>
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

    /// <summary>
    /// Stops waiting for a requested message because it has arrived. This releases every peer that advertised the message from its obligation to deliver it.
    /// </summary>
    public void Fulfill(MessageKey key)
    {
        if (_promises.Count > 0)
        {
            _promises.Remove(key);
        }
    }

    /// <summary>Stops waiting for requested messages that are overdue, and reports each peer that failed to deliver one.</summary>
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
