using System.Net;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p;

/// <summary>Handles an inbound stream. The stream is closed when the task completes, or reset if the task faults.</summary>
public delegate Task StreamHandler(IPeerStream stream, CancellationToken cancellationToken);

/// <summary>An entry in the peer store. It holds a peer's addresses and, after the peer has completed Identify, its protocols and agent version.</summary>
/// <param name="Peer">The peer's id.</param>
/// <param name="Addresses">The peer's known addresses, most recently seen first. May be empty.</param>
/// <param name="Protocols">The protocols reported by Identify. Empty until the peer is identified.</param>
/// <param name="AgentVersion">The Identify agentVersion, or null if unknown.</param>
public sealed record PeerRecord(PeerId Peer, IReadOnlyList<Multiaddr> Addresses, IReadOnlyList<string> Protocols, string? AgentVersion)
{
    /// <summary>
    /// The latest record that the peer signed about itself, still in its signed envelope (libp2p RFC 0002 and 0003). The envelope can be forwarded to other
    /// peers.
    /// </summary>
    public byte[]? SignedRecord { get; init; }
}

/// <summary>Receives notifications when peers connect and disconnect. Callbacks are invoked one at a time and must return quickly.</summary>
public interface ISwitchObserver
{
    /// <summary>
    /// Called when the first connection to a peer is established and the peer has reported its protocols through Identify. If Identify times out (30 s by
    /// default), this method is still called, but the peer's protocol list may be empty. If the peer completes Identify later, <see cref="PeerUpdated"/> is
    /// called.
    /// </summary>
    void PeerIdentified(PeerRecord peer);

    /// <summary>Called when an identified peer reports new protocols or addresses (Identify push).</summary>
    void PeerUpdated(PeerRecord peer) { }

    /// <summary>Called when Identify completes on another connection to a connected peer, which may have restarted without closing the first.</summary>
    void PeerReconnected(PeerRecord peer) { }

    /// <summary>
    /// Called when Identify completes with one of the <see cref="ISwitch.LimitedPeers"/>, and again after each renewal of its circuit. The other callbacks are
    /// not called for such a peer.
    /// </summary>
    void LimitedPeerIdentified(PeerRecord peer) { }

    /// <summary>Called when the last connection to a peer closes.</summary>
    void PeerDisconnected(PeerId peer);
}

/// <summary>
/// The libp2p switch (go-libp2p: swarm), which manages connections to peers and the streams over them. Higher-level protocols (GossipSub, Kademlia, RPC) depend
/// only on this interface, so they run over any implementation.
/// </summary>
public interface ISwitch
{
    /// <summary>This peer's id.</summary>
    PeerId LocalPeer { get; }

    /// <summary>
    /// The addresses that this peer advertises, without the <c>/p2p</c> suffix. The list starts with the listen addresses, which contain the ports that were
    /// actually bound. It ends with any additional addresses that the peer announces.
    /// </summary>
    IReadOnlyList<Multiaddr> ListenAddresses { get; }

    /// <summary>The peers with at least one open connection. Relayed connections with a data or time limit do not count.</summary>
    IReadOnlyCollection<PeerId> ConnectedPeers { get; }

    /// <summary>The peers that are connected only through limited circuits. Calls reach them, but gossip and bulk background transfers do not.</summary>
    IReadOnlyCollection<PeerId> LimitedPeers => [];

    /// <summary>
    /// Registers a handler for <paramref name="protocol"/>. Each peer may have up to <paramref name="maxInboundPerPeer"/> streams open at a time, and further
    /// streams are rejected.
    /// </summary>
    void Handle(string protocol, StreamHandler handler, int maxInboundPerPeer = 32);

    /// <summary>
    /// Registers a handler like <see cref="Handle(string, StreamHandler, int)"/>. If <paramref name="runOnLimited"/> is true, the protocol is also served on
    /// limited connections. Otherwise, such connections cannot use the protocol. A limited connection goes through a relay that restricts the amount of data
    /// and the duration, commonly to 128 KiB and two minutes.
    /// </summary>
    void Handle(string protocol, StreamHandler handler, int maxInboundPerPeer, bool runOnLimited) => Handle(protocol, handler, maxInboundPerPeer);

    /// <summary>Removes the handler for <paramref name="protocol"/> and notifies connected peers. Open streams run to completion.</summary>
    void Unhandle(string protocol);

    /// <summary>Dials an address (with or without <c>/p2p/…</c>) and returns the remote peer's id. Reuses an existing connection to that peer.</summary>
    /// <remarks>
    /// The address is dialed as given. Pass an address from a remote peer to <see cref="AddAddresses(PeerId, IEnumerable{Multiaddr})"/> first.
    /// </remarks>
    /// <exception cref="IOException">The connection failed, or the remote peer's id does not match the address.</exception>
    Task<PeerId> DialAsync(Multiaddr address, CancellationToken cancellationToken = default);

    /// <summary>Dials like <see cref="DialAsync"/>, but without trusting a host name that may have come from a remote peer.</summary>
    /// <exception cref="IOException">The connection failed, or the remote peer's id does not match the address.</exception>
    Task<PeerId> DialLearnedAsync(Multiaddr address, CancellationToken cancellationToken) => DialAsync(address, cancellationToken);

    /// <summary>
    /// Opens a stream and negotiates the first of <paramref name="protocols"/> that the peer supports. Dials the peer's known addresses if there is no
    /// connection.
    /// </summary>
    /// <exception cref="IOException">The peer is unreachable or supports none of the protocols.</exception>
    Task<IPeerStream> OpenStreamAsync(PeerId peer, IReadOnlyList<string> protocols, CancellationToken cancellationToken = default);

    /// <summary>
    /// Opens a stream like <see cref="OpenStreamAsync(PeerId, IReadOnlyList{string}, CancellationToken)"/>. If <paramref name="runOnLimited"/> is true, the
    /// stream may use a limited relay connection when no other connection exists. Otherwise, the call fails for a peer that is reachable only through a limited
    /// connection.
    /// </summary>
    /// <exception cref="IOException">The peer is unreachable or supports none of the protocols.</exception>
    Task<IPeerStream> OpenStreamAsync(PeerId peer, IReadOnlyList<string> protocols, bool runOnLimited, CancellationToken cancellationToken = default) =>
        OpenStreamAsync(peer, protocols, cancellationToken);

    /// <summary>Closes all connections to a peer.</summary>
    Task DisconnectAsync(PeerId peer);

    /// <summary>
    /// Stores addresses of unknown origin, such as those in a gossiped record, for later dials. The addresses are filtered as if their sender were at the
    /// distance <see cref="NetworkScope"/>.
    /// </summary>
    void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses);

    /// <summary>
    /// Stores a peer's addresses, skipping those whose scope is narrower than the sender's distance. For example, a private address from a sender on the
    /// internet is skipped. The number of addresses per peer is bounded.
    /// </summary>
    /// <param name="peer">The peer that the addresses belong to.</param>
    /// <param name="addresses">The addresses.</param>
    /// <param name="source">
    /// The sender's distance (loopback, private or public), or <see cref="AddressScope.Loopback"/> if the user supplied the addresses.
    /// </param>
    void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses, AddressScope source) => AddAddresses(peer, addresses);

    /// <summary>
    /// How far a forwarded record may travel: loopback, private or public. This is the distance of the farthest direct connection so far, or public if a
    /// connected peer has a public address. Before the first connection, it is public unless this peer listens only on loopback.
    /// </summary>
    AddressScope NetworkScope => AddressScope.Loopback;

    /// <summary>
    /// Returns a peer's distance (loopback, private or public), based on its nearest connection. Returns <see cref="AddressScope.Public"/> if the peer is
    /// relayed or not connected.
    /// </summary>
    AddressScope GetDistance(PeerId peer) => AddressScope.Loopback;

    /// <summary>
    /// Returns whether an address may be exchanged with a peer at the given distance. The address must have a supported transport and a scope at least as
    /// wide as the distance.
    /// </summary>
    bool IsUsable(Multiaddr address, AddressScope distance) => true;

    /// <summary>
    /// Returns whether at least one open connection to <paramref name="peer"/> is outbound, meaning that the local peer dialed it. GossipSub uses this to keep
    /// some peers with outbound connections in every mesh.
    /// </summary>
    bool HasDialed(PeerId peer) => false;

    /// <summary>
    /// Returns the remote IP addresses of the open connections to <paramref name="peer"/>. Relayed connections are excluded because they reveal only the
    /// relay's IP address.
    /// </summary>
    IReadOnlyList<IPAddress> GetRemoteIps(PeerId peer) => [];

    /// <summary>
    /// Sets a named score, called a tag, on a peer (go-libp2p: TagPeer). When there are too many connections, the peers whose tags have the lowest total are
    /// disconnected first. A value of 0 removes the tag.
    /// </summary>
    void Tag(PeerId peer, string tag, int value) { }

    /// <summary>
    /// Adds or removes a protection tag on a peer. When the switch closes excess connections, it never disconnects a peer that has a protection tag.
    /// </summary>
    void Protect(PeerId peer, string tag, bool isProtected) { }

    /// <summary>Returns the smoothed round-trip time of a peer's best or last connection, up to 2 s, or null if none has been measured.</summary>
    TimeSpan? GetRoundTripTime(PeerId peer) => null;

    /// <summary>
    /// Returns whether a peer is unresponsive: a dial, new stream or ping has gone unanswered for about four round trips, and no data has arrived since.
    /// Use this as a hint to try other peers first. As long as this method is called for a disconnected, unresponsive peer, that peer is redialed in the
    /// background with backoff.
    /// </summary>
    bool IsUnresponsive(PeerId peer) => false;

    /// <summary>The byte counters and the budget for background traffic, or null if the switch counts nothing.</summary>
    TrafficMeter? Traffic => null;

    /// <summary>The switch's clock. The protocols on the switch use it unless they are given another clock.</summary>
    TimeProvider TimeProvider => RealTime.Clock;

    /// <summary>Returns whether a peer's connection will probably close soon, because it is new and no service needs it.</summary>
    bool IsTransient(PeerId peer) => false;

    /// <summary>Returns whether a peer is limited to the resources that all untrusted peers share.</summary>
    bool IsStranger(PeerId peer) => false;

    /// <summary>Returns the peer store entry for a peer, or null if the peer is unknown.</summary>
    PeerRecord? Find(PeerId peer);

    /// <summary>
    /// Registers an observer and immediately notifies it of the peers that have already completed Identify. Dispose the result to unregister.
    /// </summary>
    IDisposable Observe(ISwitchObserver observer);
}
