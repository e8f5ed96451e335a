namespace Hyperspace.Contracts.Transport;

/// <summary>Commands for the connection actor.</summary>
public static class ConnectionCommands
{
    /// <summary>Dials a multiaddr, with or without a <c>/p2p/…</c> suffix. Replies with <see cref="Dialed"/> or a <see cref="Refusal"/>.</summary>
    public sealed record Dial(string Address);

    /// <summary>Closes all connections to a peer. Replies with <see cref="Closed"/> or a <see cref="Refusal"/>.</summary>
    public sealed record Close(string PeerId);

    /// <summary>Lists the connected peers. Replies with <see cref="Connections"/>.</summary>
    public sealed record List;

    /// <summary>
    /// Subscribes the sender to <see cref="PeerUp"/>, <see cref="PeerChanged"/> and <see cref="PeerDown"/> events until the sender stops or unsubscribes.
    /// Replies with <see cref="ConnectionsSubscribed"/>, which lists the connected peers. A new list is sent whenever the subscriber may have missed events.
    /// </summary>
    public sealed record Subscribe;

    /// <summary>Unsubscribes the sender from connection events.</summary>
    public sealed record Unsubscribe;
}

/// <summary>A connected peer that has completed the identify exchange.</summary>
/// <param name="PeerId">The peer ID.</param>
/// <param name="Addresses">The peer's known addresses.</param>
/// <param name="Protocols">The protocols that the peer supports.</param>
/// <param name="AgentVersion">The peer's program name and version, or an empty string if not reported.</param>
public sealed record ConnectedPeer(string PeerId, IReadOnlyList<string> Addresses, IReadOnlyList<string> Protocols, string AgentVersion);

/// <summary>Confirms that a connection to a peer is established.</summary>
public sealed record Dialed(string PeerId);

/// <summary>Confirms that all connections to a peer are closed.</summary>
public sealed record Closed(string PeerId);

/// <summary>The currently connected peers.</summary>
public sealed record Connections(IReadOnlyList<ConnectedPeer> Peers);

/// <summary>
/// Confirms a subscription to connection events and lists the connected peers. The subscriber should use this list in place of what it learned from earlier
/// events.
/// </summary>
public sealed record ConnectionsSubscribed(IReadOnlyList<ConnectedPeer> Peers);

/// <summary>Reports that a peer connected and completed the identify exchange.</summary>
public sealed record PeerUp(ConnectedPeer Peer);

/// <summary>Reports that a connected peer changed its protocols or addresses, or reconnected after a brief interruption.</summary>
public sealed record PeerChanged(ConnectedPeer Peer);

/// <summary>Reports that the last connection to a peer was closed.</summary>
public sealed record PeerDown(string PeerId);
