using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Diagnostic information about an open connection.</summary>
/// <param name="Peer">The remote peer.</param>
/// <param name="RemoteAddress">The remote address, as observed by this peer.</param>
/// <param name="Inbound">Whether the remote peer dialed the connection.</param>
/// <param name="Streams">The number of open, half-open or lingering streams.</param>
/// <param name="Limited">Whether a relay limits the connection's data and duration.</param>
public sealed record ConnectionInfo(PeerId Peer, Multiaddr RemoteAddress, bool Inbound, int Streams, bool Limited);
