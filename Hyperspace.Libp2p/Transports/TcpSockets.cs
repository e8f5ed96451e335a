using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Transports;

/// <summary>Creates TCP sockets from the host and port in the first two components of a multiaddr.</summary>
internal static class TcpSockets
{
    private const int Backlog = 512;
    private const int LinuxNotSentLowWatermark = 25;
    private const int MacNotSentLowWatermark = 0x201;
    private const int UnsentBytes = 16 * 1024;

    /// <summary>Returns whether the address begins with <c>/ip4|ip6|dns|dns4|dns6/…/tcp/…</c>.</summary>
    public static bool IsHostAndPort(Multiaddr address) =>
        address.Components is [{ Protocol: "ip4" or "ip6" or "dns" or "dns4" or "dns6" }, { Protocol: "tcp" }, ..];

    /// <summary>Returns whether the address begins with <c>/ip4|ip6/…/tcp/…</c>.</summary>
    public static bool IsEndpoint(Multiaddr address) => address.Components is [{ Protocol: "ip4" or "ip6" }, { Protocol: "tcp" }, ..];

    /// <summary>Returns the endpoint of a plain <c>/ip4|ip6/…/tcp/…</c> address with a port other than 0, or null for any other address.</summary>
    public static IPEndPoint? ToEndpoint(Multiaddr address)
    {
        if (address.WithoutPeer().Components is not [_, { Protocol: "tcp", Value: { } port and not "0" }])
        {
            return null;
        }

        return IpGroup.GetIpAddress(address) is { } ip ? new IPEndPoint(ip, int.Parse(port, CultureInfo.InvariantCulture)) : null;
    }

    /// <summary>
    /// Resolves the host and opens a TCP connection. Uses the source port that <paramref name="getSourcePort"/> returns, if that port is available.
    /// </summary>
    /// <exception cref="IOException">The connection failed, or the host name could not be resolved.</exception>
    public static async Task<Socket> ConnectAsync(
        Multiaddr address,
        HostResolver hosts,
        Func<IPEndPoint, int?>? getSourcePort,
        CancellationToken cancellationToken
    )
    {
        if (!IsHostAndPort(address))
        {
            throw new IOException($"Invalid address '{address}': expected a host followed by a TCP port.");
        }

        var host = address.Components[0].Value!;
        var port = int.Parse(address.Components[1].Value!, CultureInfo.InvariantCulture);
        var family = address.Components[0].Protocol switch
        {
            "ip4" or "dns4" => AddressFamily.InterNetwork,
            "ip6" or "dns6" => AddressFamily.InterNetworkV6,
            _ => AddressFamily.Unspecified,
        };
        try
        {
            var addresses = IPAddress.TryParse(host, out var literal)
                ? [literal]
                : await hosts.ResolveAsync(host, family, cancellationToken).ConfigureAwait(false);
            SocketException? failure = null;
            foreach (var ip in addresses)
            {
                try
                {
                    var remote = new IPEndPoint(ip, port);
                    return await ConnectPreferringPortAsync(remote, getSourcePort?.Invoke(remote), cancellationToken).ConfigureAwait(false);
                }
                catch (SocketException e)
                {
                    failure = e;
                }
            }

            throw failure ?? new SocketException((int)SocketError.HostNotFound);
        }
        catch (SocketException e)
        {
            throw new IOException($"Failed to connect to {address}: {e.Message}", e);
        }
    }

    /// <summary>Opens a TCP connection from a port that a listener shares, or from a free port if <paramref name="sourcePort"/> is null.</summary>
    /// <exception cref="SocketException">The connection failed, or another connection already uses this pair of ports.</exception>
    public static async Task<Socket> ConnectFromAsync(IPEndPoint remote, int? sourcePort, CancellationToken cancellationToken)
    {
        var socket = new Socket(remote.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            ReduceLatency(socket, remote);
            if (sourcePort is { } port)
            {
                // The wildcard lets the routing table choose the interface.
                SharePort(socket);
                socket.Bind(new IPEndPoint(remote.AddressFamily == AddressFamily.InterNetwork ? IPAddress.Any : IPAddress.IPv6Any, port));
            }

            await socket.ConnectAsync(remote, cancellationToken).ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Lets other sockets that call this method bind the same port. For a listener, call this after binding, so that the bind still fails if the port is in
    /// use.
    /// </summary>
    public static void SharePort(Socket socket) => socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);

    /// <summary>Binds a socket to the address and starts listening.</summary>
    /// <exception cref="IOException">The address is in use, is not local, or does not begin with an IP address and a TCP port.</exception>
    public static Socket Listen(Multiaddr address)
    {
        if (!IsEndpoint(address))
        {
            throw new IOException($"Invalid listen address '{address}': expected an IP address followed by a TCP port.");
        }

        var ip = IPAddress.Parse(address.Components[0].Value!);
        var port = int.Parse(address.Components[1].Value!, CultureInfo.InvariantCulture);
        var endpoint = new IPEndPoint(ip, port);
        var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (endpoint.AddressFamily == AddressFamily.InterNetworkV6)
            {
                socket.DualMode = false;
            }

            socket.Bind(endpoint);
            socket.Listen(Backlog);
            return socket;
        }
        catch (SocketException e)
        {
            socket.Dispose();
            var needsPrivilege = e.SocketErrorCode == SocketError.AccessDenied && port < 1024;
            var remedy = needsPrivilege ? ". Ports below 1024 need CAP_NET_BIND_SERVICE on Linux" : "";
            throw new IOException($"Cannot listen on {address}: {e.Message}{remedy}", e);
        }
    }

    /// <summary>Accepts the next connection, skipping connections that have already closed.</summary>
    /// <exception cref="IOException">Accepting failed, for example because the process ran out of file handles.</exception>
    /// <exception cref="ObjectDisposedException">The listener was closed.</exception>
    public static async ValueTask<(Socket Socket, IPEndPoint Remote)> AcceptAsync(Socket listener, CancellationToken cancellationToken)
    {
        while (true)
        {
            Socket accepted;
            try
            {
                accepted = await listener.AcceptAsync(cancellationToken).ConfigureAwait(false);
            }
            catch (SocketException e)
            {
                ObjectDisposedException.ThrowIf(listener.SafeHandle.IsClosed, listener);
                throw new IOException($"Failed to accept a connection: {e.Message}", e);
            }

            try
            {
                ReduceLatency(accepted, (IPEndPoint)accepted.RemoteEndPoint!);
                return (accepted, (IPEndPoint)accepted.RemoteEndPoint!);
            }
            catch (SocketException)
            {
                // The connection closed before it was accepted. The listener is unaffected.
                accepted.Dispose();
            }
        }
    }

    /// <summary>Returns the endpoints at which a listening socket is reachable. A wildcard address expands to the address of each interface.</summary>
    public static IEnumerable<IPEndPoint> ExpandWildcard(IPEndPoint endpoint)
    {
        if (!endpoint.Address.Equals(IPAddress.Any) && !endpoint.Address.Equals(IPAddress.IPv6Any))
        {
            return [endpoint];
        }

        var usable = LocalAddresses.All.Where(ip => ip.AddressFamily == endpoint.AddressFamily && !ip.IsIPv6LinkLocal);
        return usable.Select(ip => new IPEndPoint(ip, endpoint.Port));
    }

    // Without TCP_NOTSENT_LOWAT, the kernel queues megabytes of a large transfer ahead of a small call.
    private static void ReduceLatency(Socket socket, IPEndPoint remote)
    {
        socket.NoDelay = true;
        try
        {
            if (!IPAddress.IsLoopback(remote.Address) && (OperatingSystem.IsLinux() || OperatingSystem.IsMacOS()))
            {
                var option = OperatingSystem.IsLinux() ? LinuxNotSentLowWatermark : MacNotSentLowWatermark;
                socket.SetRawSocketOption((int)ProtocolType.Tcp, option, BitConverter.GetBytes(UnsentBytes));
            }
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.ProtocolOption or SocketError.OperationNotSupported or SocketError.InvalidArgument)
        {
            // Emulated kernels lack the option, and the connection works without it.
        }
    }

    private static async Task<Socket> ConnectPreferringPortAsync(IPEndPoint remote, int? sourcePort, CancellationToken cancellationToken)
    {
        try
        {
            return await ConnectFromAsync(remote, sourcePort, cancellationToken).ConfigureAwait(false);
        }
        catch (SocketException e)
            when (sourcePort is not null && e.SocketErrorCode is SocketError.AddressAlreadyInUse or SocketError.AddressNotAvailable or SocketError.AccessDenied)
        {
            return await ConnectFromAsync(remote, null, cancellationToken).ConfigureAwait(false);
        }
    }
}
