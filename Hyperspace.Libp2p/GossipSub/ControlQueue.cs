namespace Hyperspace.Libp2p.GossipSub;

/// <summary>Collects the control messages that one router event causes, so that each peer receives a single RPC.</summary>
internal sealed class ControlQueue
{
    private readonly List<PeerState> _pending = [];

    /// <summary>Returns the pending control RPC for a peer, creating it if needed. The RPC is sent after the current event has been processed.</summary>
    public GossipRpc GetPendingRpc(PeerState peer)
    {
        if (peer.Pending is null)
        {
            peer.Pending = new GossipRpc();
            _pending.Add(peer);
        }

        return peer.Pending;
    }

    public void QueueSubscription(PeerState peer, string topic, bool subscribe)
    {
        var rpc = GetPendingRpc(peer);
        rpc.Subscriptions ??= [];
        rpc.Subscriptions.Add(new TopicSubscription(topic, subscribe));
    }

    public void Flush(List<GossipEffect> effects)
    {
        foreach (var peer in _pending)
        {
            effects.Add(new GossipEffect(GossipEffectKind.SendControl, peer.Peer, null, peer.Pending));
            peer.Pending = null;
        }

        _pending.Clear();
    }
}
