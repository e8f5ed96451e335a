using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Transports;

/// <summary>Creates TCP sockets from the host and port in the first two components of a multiaddr.</summary>
internal static class TcpSockets
{
    private const int Backlog = 512;

    /// <summary>Returns whether the address begins with <c>/ip4|ip6|dns|dns4|dns6/…/tcp/…</c>.</summary>
    public static bool IsHostAndPort(Multiaddr address) =>
        address.Components is [{ Protocol: "ip4" or "ip6" or "dns" or "dns4" or "dns6" }, { Protocol: "tcp" }, ..];

    /// <summary>Returns whether the address begins with <c>/ip4|ip6/…/tcp/…</c>.</summary>
    public static bool IsEndpoint(Multiaddr address) => address.Components is [{ Protocol: "ip4" or "ip6" }, { Protocol: "tcp" }, ..];

    /// <summary>Resolves the host and opens a TCP connection.</summary>
    /// <exception cref="IOException">The connection failed, or the host name could not be resolved.</exception>
    public static async Task<Socket> ConnectAsync(Multiaddr address, CancellationToken cancellationToken)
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
        Socket? socket = null;
        try
        {
            var addresses = IPAddress.TryParse(host, out var ip)
                ? [ip]
                : await Dns.GetHostAddressesAsync(host, family, cancellationToken).ConfigureAwait(false);
            socket = new Socket(
                addresses is [{ AddressFamily: var only }] ? only
                    : family is AddressFamily.Unspecified ? AddressFamily.InterNetworkV6
                    : family,
                SocketType.Stream,
                ProtocolType.Tcp
            )
            {
                NoDelay = true,
            };
            if (addresses.Length > 1 && family is AddressFamily.Unspecified)
            {
                socket.DualMode = true;
            }

            await socket.ConnectAsync(addresses, port, cancellationToken).ConfigureAwait(false);
            return socket;
        }
        catch (Exception e)
        {
            socket?.Dispose();
            if (e is SocketException)
            {
                throw new IOException($"Failed to connect to {address}: {e.Message}", e);
            }

            throw;
        }
    }

    /// <summary>Binds a socket to the address and starts listening.</summary>
    /// <exception cref="IOException">The address is in use, is not local, or does not begin with an IP address and a TCP port.</exception>
    public static Socket Listen(Multiaddr address)
    {
        if (!IsEndpoint(address))
        {
            throw new IOException($"Invalid listen address '{address}': expected an IP address followed by a TCP port.");
        }

        var endpoint = new IPEndPoint(IPAddress.Parse(address.Components[0].Value!), int.Parse(address.Components[1].Value!, CultureInfo.InvariantCulture));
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
            throw new IOException($"Cannot listen on {address}: {e.Message}", e);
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
                accepted.NoDelay = true;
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
    public static IEnumerable<IPEndPoint> ExpandWildcard(IPEndPoint endpoint) =>
        endpoint.Address.Equals(IPAddress.Any) || endpoint.Address.Equals(IPAddress.IPv6Any)
            ? LocalAddresses.All.Where(a => a.AddressFamily == endpoint.AddressFamily && !a.IsIPv6LinkLocal).Select(a => new IPEndPoint(a, endpoint.Port))
            : [endpoint];
}
