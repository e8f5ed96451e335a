using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Transports;

/// <summary>
/// The WebSocket transport (libp2p/specs websockets). It dials <c>/ip4|ip6|dns|dns4|dns6/…/tcp/…</c> addresses followed by <c>/ws</c>, <c>/wss</c> or
/// <c>/tls/ws</c>. It listens only on IP addresses, and serves TLS with a self-signed certificate.
/// </summary>
/// <param name="hosts">Resolves host names.</param>
/// <param name="proxySettings">The proxy settings, or null for those of the environment.</param>
/// <param name="time">The time provider.</param>
internal sealed class WebSocketTransport(HostResolver hosts, IWebProxy? proxySettings, TimeProvider time) : ITransport
{
    // A network that allows only its proxy may drop DNS queries for outside names.
    private static readonly TimeSpan NameCheckTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Receives the resolved IP address before each dial that does not use the proxy.</summary>
    public Action<IPAddress>? OnConnecting { get; init; }

    /// <inheritdoc/>
    public bool CanDial(Multiaddr address) => TcpSockets.IsHostAndPort(address) && (IsPlain(address) || IsSecure(address));

    /// <inheritdoc/>
    public bool CanListen(Multiaddr address) => TcpSockets.IsEndpoint(address) && CanDial(address);

    /// <inheritdoc/>
    public async Task<RawConnection> DialAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        if (WebSocketProxy.Find(proxySettings, address) is { } proxy)
        {
            await CheckProxiedNameAsync(address, cancellationToken).ConfigureAwait(false);
            var tunnel = await WebSocketProxy.ConnectAsync(proxy, address, IsSecure(address), cancellationToken).ConfigureAwait(false);
            return new RawConnection(tunnel, address.WithoutPeer());
        }

        var host = address.Components[0].Value!;
        var socket = await TcpSockets.ConnectAsync(address, hosts, Report, cancellationToken).ConfigureAwait(false);
        Stream stream = new NetworkStream(socket, ownsSocket: true);
        try
        {
            if (IsSecure(address))
            {
                var tls = new SslStream(stream, leaveInnerStreamOpen: false);
                stream = tls;
                await tls.AuthenticateAsClientAsync(WebSocketTls.CreateClientOptions(address), cancellationToken).ConfigureAwait(false);
            }

            var name = address.Components[0].Protocol == "ip6" ? $"[{host}]" : host;
            var upgraded = await WebSocketUpgrade.ConnectAsync(stream, $"{name}:{address.Components[1].Value}", cancellationToken).ConfigureAwait(false);
            return new RawConnection(upgraded, address.WithoutPeer());
        }
        catch (Exception e)
        {
            await stream.DisposeAsync().ConfigureAwait(false);
            if (e is AuthenticationException)
            {
                throw new IOException($"TLS handshake with {address} failed: {e.Message}", e);
            }

            throw;
        }
    }

    /// <inheritdoc/>
    public Task<ITransportListener> ListenAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        var certificate = IsSecure(address) ? WebSocketTls.CreateCertificate() : null;
        var socket = TcpSockets.Listen(address);
        return Task.FromResult<ITransportListener>(new Listener(certificate, socket));
    }

    /// <summary>
    /// Combines each TLS listener's port with this peer's external IP addresses. This is needed because a cloud server's public IP address is not assigned
    /// to any of its interfaces, and only its plain TCP port is probed from outside.
    /// </summary>
    public static IEnumerable<Multiaddr> GetExternalAddresses(IEnumerable<Multiaddr> listening, IEnumerable<Multiaddr> announced) =>
        from listener in listening
        where IsSecure(listener)
        from external in announced
        where !external.IsRelayed && PublicAddress.IsPublic(external) && external.Components[0].Protocol == listener.Components[0].Protocol
        select Multiaddr.Parse($"/{external.Components[0].Protocol}/{external.Components[0].Value}/tcp/{listener.Components[1].Value}/tls/ws");

    /// <summary>Prevents a distant peer from directing the proxy to an internal host. The proxy resolves the name itself, so this check is partial.</summary>
    private async Task CheckProxiedNameAsync(Multiaddr address, CancellationToken cancellationToken)
    {
        if (hosts.GetUntrustedName(address) is not { } name)
        {
            return;
        }

        try
        {
            await hosts
                .ResolveAsync(name, AddressFamily.Unspecified, cancellationToken)
                .WaitAsync(NameCheckTimeout, time, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (Exception e) when (e is SocketException or TimeoutException)
        {
            if (!IsSecure(address) || address.Components[1].Value != "443")
            {
                throw new IOException($"The name {name} came from a distant peer and cannot be resolved, so it is dialed only with TLS on port 443.", e);
            }
        }
    }

    // Returns no source port, so that the dial uses a free one.
    private int? Report(IPEndPoint remote)
    {
        OnConnecting?.Invoke(remote.Address);
        return null;
    }

    private static bool IsPlain(Multiaddr address) => address.WithoutPeer().Components is [_, _, { Protocol: "ws" }];

    private static bool IsSecure(Multiaddr address) =>
        address.WithoutPeer().Components is [_, _, { Protocol: "wss" }] or [_, _, { Protocol: "tls" }, { Protocol: "ws" }];

    private sealed class Listener(SslStreamCertificateContext? certificate, Socket socket) : ITransportListener
    {
        private readonly IPEndPoint _endpoint = (IPEndPoint)socket.LocalEndPoint!;

        public IReadOnlyList<Multiaddr> Addresses => [.. TcpSockets.ExpandWildcard(_endpoint).Select(ToMultiaddr)];

        public async ValueTask<RawConnection> AcceptAsync(CancellationToken cancellationToken)
        {
            var accepted = await TcpSockets.AcceptAsync(socket, cancellationToken).ConfigureAwait(false);
            var stream = new NetworkStream(accepted.Socket, ownsSocket: true);
            return new RawConnection(stream, ToMultiaddr(accepted.Remote))
            {
                Handshake = token => certificate is null ? WebSocketUpgrade.AcceptAsync(stream, token) : WebSocketTls.AcceptAsync(stream, certificate, token),
            };
        }

        public ValueTask DisposeAsync()
        {
            socket.Dispose();
            return ValueTask.CompletedTask;
        }

        private Multiaddr ToMultiaddr(IPEndPoint endpoint) => Multiaddr.Parse($"{Multiaddr.FromTcp(endpoint)}{(certificate is null ? "" : "/tls")}/ws");
    }
}
