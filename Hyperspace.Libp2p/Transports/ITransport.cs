using System.Net;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;

namespace Hyperspace.Libp2p.Transports;

/// <summary>A transport connection to another host, before the security upgrade.</summary>
/// <param name="Stream">The byte stream. The owner of the connection must dispose it.</param>
/// <param name="RemoteAddress">The remote address, without a trailing <c>/p2p</c>.</param>
/// <param name="Limit">The data and time that a relay allows. Only protocols that opt in can run over a limited connection.</param>
internal sealed record RawConnection(Stream Stream, Multiaddr RemoteAddress, RelayLimit Limit = default)
{
    /// <summary>
    /// A function that runs the transport's own handshake, or null if the transport has none. The handshake must finish before <see cref="Stream"/> can carry
    /// data. The function returns a new stream, which takes ownership of the original stream. The handshake runs during the connection upgrade and is subject
    /// to the upgrade timeout, so a slow client does not block the listener.
    /// </summary>
    public Func<CancellationToken, Task<Stream>>? Handshake { get; init; }

    /// <summary>
    /// The socket's endpoints. Set only for a plain TCP connection on which the remote peer may report this peer's external address, and null otherwise.
    /// </summary>
    public TcpEndpoints? Endpoints { get; init; }
}

/// <summary>The local and remote endpoints of a TCP connection.</summary>
internal sealed record TcpEndpoints(IPEndPoint Local, IPEndPoint Remote);

/// <summary>Accepts inbound connections on an address.</summary>
internal interface ITransportListener : IAsyncDisposable
{
    /// <summary>
    /// The listener's current addresses, with the ports that were actually bound and without a trailing <c>/p2p</c>. Implementations call
    /// <see cref="Switch.SwitchListeners.NotifyAddressesChanged"/> when the addresses change.
    /// </summary>
    IReadOnlyList<Multiaddr> Addresses { get; }

    /// <summary>Waits for the next connection.</summary>
    /// <exception cref="IOException">Accepting failed. A retry may succeed.</exception>
    /// <exception cref="ObjectDisposedException">The listener was closed or has stopped, for example because its relay reservation expired.</exception>
    ValueTask<RawConnection> AcceptAsync(CancellationToken cancellationToken);
}

/// <summary>A libp2p transport, which creates raw connections between hosts. The switch upgrades these connections.</summary>
internal interface ITransport
{
    /// <summary>Returns whether <see cref="DialAsync"/> supports the address, with or without a trailing <c>/p2p</c>.</summary>
    bool CanDial(Multiaddr address);

    /// <summary>Returns whether <see cref="ListenAsync"/> supports the address.</summary>
    bool CanListen(Multiaddr address);

    /// <summary>Connects to an address. The caller is responsible for the timeout.</summary>
    /// <exception cref="IOException">The connection failed, or the remote endpoint does not use this transport's protocol.</exception>
    Task<RawConnection> DialAsync(Multiaddr address, CancellationToken cancellationToken);

    /// <summary>Starts listening on an address.</summary>
    /// <exception cref="IOException">The address is in use or cannot be bound on this machine.</exception>
    Task<ITransportListener> ListenAsync(Multiaddr address, CancellationToken cancellationToken);
}
