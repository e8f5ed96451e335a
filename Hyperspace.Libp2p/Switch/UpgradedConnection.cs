using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Noise;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Relay.Wire;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.Switch;

/// <summary>The components of a connection after encryption and a stream multiplexer have been negotiated.</summary>
/// <param name="Transport">The transport stream, which the connection owns.</param>
/// <param name="Channel">The Noise channel over the transport.</param>
/// <param name="RemotePeer">The authenticated remote peer.</param>
/// <param name="RemoteAddress">The remote address, without <c>/p2p</c>.</param>
/// <param name="Inbound">Whether the remote peer dialed the connection.</param>
/// <param name="EarlyMuxer">Whether the muxer was negotiated in the Noise handshake.</param>
/// <param name="Limit">The data and time that a relay allows.</param>
internal sealed record UpgradedConnection(
    Stream Transport,
    SecureChannel Channel,
    PeerId RemotePeer,
    Multiaddr RemoteAddress,
    bool Inbound,
    bool EarlyMuxer,
    RelayLimit Limit
)
{
    /// <inheritdoc cref="RawConnection.Endpoints"/>
    public TcpEndpoints? Endpoints { get; init; }

    /// <summary>The duration of the Noise handshake, which is one round trip on either side.</summary>
    public TimeSpan HandshakeRoundTrip { get; init; }

    /// <inheritdoc cref="NoiseSession.AcceptsEarlyData"/>
    public bool AcceptsEarlyData { get; init; }

    /// <summary>Whether this is a circuit of a <see cref="CircuitChain"/>.</summary>
    public bool IsChained { get; init; }

    /// <summary>The frame that assigns an inbound circuit to its chain.</summary>
    public ChainFrame? FirstFrame { get; init; }
}
