using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Transports;

/// <summary>The TCP transport. It dials <c>/ip4|ip6|dns|dns4|dns6/…/tcp/…</c> addresses, but listens only on <c>/ip4</c> and <c>/ip6</c> addresses.</summary>
/// <param name="isPublic">Returns whether an IP address is on the public internet.</param>
/// <param name="hosts">Resolves host names.</param>
internal sealed class TcpTransport(Func<IPAddress, bool> isPublic, HostResolver hosts) : ITransport
{
    // The listeners whose port outbound connections may use.
    private ImmutableList<IPEndPoint> _shared = [];

    public TcpTransport()
        : this(PublicAddress.IsPublic, new HostResolver(Dns.GetHostAddressesAsync)) { }

    /// <summary>Receives the resolved IP address before each dial or hole punch.</summary>
    public Action<IPAddress>? OnConnecting { get; init; }

    /// <inheritdoc/>
    public bool CanDial(Multiaddr address) => address.WithoutPeer().Components.Count == 2 && TcpSockets.IsHostAndPort(address);

    /// <inheritdoc/>
    public bool CanListen(Multiaddr address) => address.WithoutPeer().Components.Count == 2 && TcpSockets.IsEndpoint(address);

    /// <summary>Returns the port of the first listener of an address family that is not limited to loopback, or null if there is none.</summary>
    public int? FindListenPort(AddressFamily family) => _shared.Find(endpoint => endpoint.AddressFamily == family)?.Port;

    /// <inheritdoc/>
    public Task<RawConnection> DialAsync(Multiaddr address, CancellationToken cancellationToken) =>
        DialAsync(address, fromListenPort: false, cancellationToken);

    /// <summary>
    /// Connects to an address. If <paramref name="fromListenPort"/> is true and the address is public IPv4, the listen port is used as the source port
    /// where possible. The remote peer then sees the router's mapping for that port. Other destinations involve no NAT, so sharing the port would only risk
    /// failures.
    /// </summary>
    /// <exception cref="IOException">The connection failed.</exception>
    public async Task<RawConnection> DialAsync(Multiaddr address, bool fromListenPort, CancellationToken cancellationToken)
    {
        IPEndPoint? dialed = null;
        var socket = await TcpSockets.ConnectAsync(address, hosts, SelectPort, cancellationToken).ConfigureAwait(false);
        return ToConnection(socket, address.WithoutPeer(), dialed!);

        int? SelectPort(IPEndPoint remote)
        {
            dialed = remote;
            OnConnecting?.Invoke(remote.Address);
            return fromListenPort && remote.AddressFamily == AddressFamily.InterNetwork && isPublic(remote.Address) ? GetSourcePort(remote) : null;
        }
    }

    /// <summary>Connects from the listen port for a hole punch. Does not fall back to another port, which the remote router would not expect.</summary>
    /// <exception cref="IOException">The connection failed, or another socket already uses this pair of ports.</exception>
    public async Task<RawConnection> PunchAsync(IPEndPoint remote, CancellationToken cancellationToken)
    {
        OnConnecting?.Invoke(remote.Address);
        Socket? socket = null;
        try
        {
            socket = await TcpSockets.ConnectFromAsync(remote, GetSourcePort(remote), cancellationToken).ConfigureAwait(false);

            // The next punch needs the same pair of ports, so closing must free it immediately.
            socket.LingerState = new LingerOption(enable: true, seconds: 0);
            return new RawConnection(new NetworkStream(socket, ownsSocket: true), Multiaddr.FromTcp(remote));
        }
        catch (SocketException e)
        {
            socket?.Dispose();
            throw new IOException($"Failed to connect to {remote}: {e.Message}", e);
        }
    }

    /// <inheritdoc/>
    public Task<ITransportListener> ListenAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        var socket = TcpSockets.Listen(address);
        var endpoint = (IPEndPoint)socket.LocalEndPoint!;
        if (!IPAddress.IsLoopback(endpoint.Address) || isPublic(endpoint.Address))
        {
            TcpSockets.SharePort(socket);
            ImmutableInterlocked.Update(ref _shared, shared => shared.Add(endpoint));
        }

        return Task.FromResult<ITransportListener>(new Listener(this, socket, endpoint));
    }

    private static RawConnection ToConnection(Socket socket, Multiaddr address, IPEndPoint remote) =>
        new(new NetworkStream(socket, ownsSocket: true), address) { Endpoints = new TcpEndpoints((IPEndPoint)socket.LocalEndPoint!, remote) };

    // A socket that dials its own address and port connects to itself.
    private int? GetSourcePort(IPEndPoint remote)
    {
        var port = FindListenPort(remote.AddressFamily);
        var dialsItself = port == remote.Port && IsLocal(remote.Address);
        return dialsItself ? null : port;
    }

    private static bool IsLocal(IPAddress address) => IPAddress.IsLoopback(address) || LocalAddresses.All.Contains(address);

    private sealed class Listener(TcpTransport transport, Socket socket, IPEndPoint endpoint) : ITransportListener
    {
        public IReadOnlyList<Multiaddr> Addresses => [.. TcpSockets.ExpandWildcard(endpoint).Select(Multiaddr.FromTcp)];

        public async ValueTask<RawConnection> AcceptAsync(CancellationToken cancellationToken)
        {
            var accepted = await TcpSockets.AcceptAsync(socket, cancellationToken).ConfigureAwait(false);
            return ToConnection(accepted.Socket, Multiaddr.FromTcp(accepted.Remote), accepted.Remote);
        }

        public ValueTask DisposeAsync()
        {
            ImmutableInterlocked.Update(ref transport._shared, shared => shared.Remove(endpoint));
            socket.Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
