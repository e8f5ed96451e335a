namespace Hyperspace.Libp2p.GossipSub;

/// <summary>A notification that a peer subscribed to or unsubscribed from a topic.</summary>
internal readonly record struct TopicSubscription(string Topic, bool Subscribe);

/// <summary>An IHAVE control message: the ids of a topic's recent messages.</summary>
internal readonly record struct IHave(string Topic, IReadOnlyList<ReadOnlyMemory<byte>> Ids);

/// <summary>A peer that is suggested in a PRUNE message (peer exchange, PX). Includes the suggested peer's signed peer record, if available.</summary>
internal readonly record struct PxPeer(PeerId Peer, byte[]? SignedRecord);

/// <summary>A PRUNE control message. It contains a backoff in seconds (null before v1.1) and suggests other peers to connect to (peer exchange).</summary>
internal readonly record struct Prune(string Topic, ulong? BackoffSeconds, IReadOnlyList<PxPeer>? Peers = null);

/// <summary>
/// A GossipSub RPC: <c>{subscriptions=1, messages=2, control=3{ihave=1, iwant=2, graft=3, prune=4, idontwant=5}}</c>. Lists are null when empty. Fields from
/// later protocol versions are skipped.
/// </summary>
internal sealed class GossipRpc
{
    public List<TopicSubscription>? Subscriptions { get; set; }

    public List<SignedMessage>? Messages { get; set; }

    public List<IHave>? IHave { get; set; }

    public List<ReadOnlyMemory<byte>>? IWant { get; set; }

    public List<string>? Graft { get; set; }

    public List<Prune>? Prune { get; set; }

    public List<ReadOnlyMemory<byte>>? IDontWant { get; set; }

    /// <summary>Whether the remote peer sent more items than the limits allow. The excess items were not read.</summary>
    public bool ExceedsLimits { get; set; }

    /// <summary>Whether the RPC contains subscriptions or control messages.</summary>
    public bool HasControl =>
        Subscriptions is not null || IHave is not null || IWant is not null || Graft is not null || Prune is not null || IDontWant is not null;
}
