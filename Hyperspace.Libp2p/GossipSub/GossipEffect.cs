namespace Hyperspace.Libp2p.GossipSub;

/// <summary>The kinds of action that the router can request.</summary>
internal enum GossipEffectKind : byte
{
    /// <summary>Send <see cref="GossipEffect.Message"/> to <see cref="GossipEffect.Peer"/>.</summary>
    SendMessage,

    /// <summary>Send <see cref="GossipEffect.Control"/> to <see cref="GossipEffect.Peer"/>, ahead of any queued messages.</summary>
    SendControl,

    /// <summary>Deliver <see cref="GossipEffect.Message"/>, received from <see cref="GossipEffect.Peer"/>, to the local subscribers.</summary>
    Deliver,

    /// <summary>
    /// Validate <see cref="GossipEffect.Message"/>, received from <see cref="GossipEffect.Peer"/>, and report the result to
    /// <see cref="GossipSubRouter.OnValidated"/>.
    /// </summary>
    Validate,

    /// <summary>
    /// Connect to <see cref="GossipEffect.Peer"/>. The peer is either a configured direct peer or one suggested in a PRUNE message (peer exchange). The record
    /// in <see cref="GossipEffect.SignedRecord"/> has not been verified yet.
    /// </summary>
    Connect,
}

/// <summary>
/// An action that the GossipSub router asks its caller to perform. Effects are structs stored in a reused list, so forwarding a message does not allocate.
/// </summary>
internal readonly record struct GossipEffect(GossipEffectKind Kind, PeerId Peer, SignedMessage? Message, GossipRpc? Control, byte[]? SignedRecord = null);

/// <summary>The pubsub protocol version that a peer uses.</summary>
internal enum GossipSubVersion : byte
{
    /// <summary><c>/floodsub/1.0.0</c>: the peer receives every message of its topics and never joins a mesh.</summary>
    Floodsub,

    /// <summary><c>/meshsub/1.0.0</c>: PRUNE without backoff.</summary>
    V10,

    /// <summary><c>/meshsub/1.1.0</c>.</summary>
    V11,

    /// <summary><c>/meshsub/1.2.0</c>: adds IDONTWANT.</summary>
    V12,
}

/// <summary>The pubsub protocol ids, in order of preference.</summary>
internal static class GossipSubProtocol
{
    public static readonly IReadOnlyList<string> Ids = ["/meshsub/1.2.0", "/meshsub/1.1.0", "/meshsub/1.0.0", "/floodsub/1.0.0"];

    /// <summary>Returns the version for a protocol id, or null if the id is not a pubsub protocol.</summary>
    public static GossipSubVersion? GetVersion(string protocol) =>
        protocol switch
        {
            "/meshsub/1.2.0" => GossipSubVersion.V12,
            "/meshsub/1.1.0" => GossipSubVersion.V11,
            "/meshsub/1.0.0" => GossipSubVersion.V10,
            "/floodsub/1.0.0" => GossipSubVersion.Floodsub,
            _ => null,
        };
}
