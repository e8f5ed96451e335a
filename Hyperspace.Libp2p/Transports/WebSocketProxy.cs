using System.Net;
using System.Net.WebSockets;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Transports;

/// <summary>
/// Opens WebSockets through an HTTP proxy. The .NET HTTP stack sends CONNECT and answers the proxy's authentication challenge. The proxy resolves the host
/// name.
/// </summary>
internal static class WebSocketProxy
{
    /// <summary>
    /// Returns the proxy for a WebSocket address, or for a relayed address whose relay uses WebSocket. Returns null if the address is dialed directly. The
    /// result's URL has no credentials, because error messages quote it.
    /// </summary>
    /// <param name="settings">The proxy settings, or null for those of the environment.</param>
    /// <param name="address">The address.</param>
    public static WebProxy? Find(IWebProxy? settings, Multiaddr address)
    {
        if (
            !address.Components.Any(c => c.Protocol is "ws" or "wss")
            || address.GetScope() == AddressScope.Loopback
            || GetUrl(Uri.UriSchemeHttps, address) is not { } target
        )
        {
            return null;
        }

        settings ??= HttpClient.DefaultProxy;
        if (settings.IsBypassed(target) || settings.GetProxy(target) is not { } proxy || proxy == target)
        {
            return null;
        }

        return new WebProxy(proxy.GetComponents(UriComponents.SchemeAndServer, UriFormat.UriEscaped))
        {
            Credentials = settings.Credentials ?? CredentialCache.DefaultCredentials,
        };
    }

    /// <summary>Opens a WebSocket to an address through the proxy that <see cref="Find"/> returned for it.</summary>
    /// <exception cref="IOException">The proxy is unreachable or refused the tunnel, or a handshake failed.</exception>
    public static async Task<Stream> ConnectAsync(WebProxy proxy, Multiaddr address, bool isSecure, CancellationToken cancellationToken)
    {
        using var handler = new SocketsHttpHandler
        {
            Proxy = proxy,
            SslOptions = WebSocketTls.CreateClientOptions(address),
            AllowAutoRedirect = false,
            UseCookies = false,
            ActivityHeadersPropagator = null,
        };
        using var invoker = new HttpMessageInvoker(handler, disposeHandler: false);
        var socket = new ClientWebSocket();
        try
        {
            // Yamux keeps the connection alive.
            socket.Options.KeepAliveInterval = TimeSpan.Zero;
            await socket.ConnectAsync(GetUrl(isSecure ? Uri.UriSchemeWss : Uri.UriSchemeWs, address)!, invoker, cancellationToken).ConfigureAwait(false);
            return new WebSocketStream(socket);
        }
        catch (Exception e)
        {
            socket.Dispose();
            if (e is WebSocketException)
            {
                throw new IOException($"Failed to connect to {address.WithoutPeer()} through the proxy {proxy.Address!.Authority}: {Explain(e)}", e);
            }

            throw;
        }
    }

    private static string Explain(Exception failure) =>
        failure.InnerException switch
        {
            HttpRequestException { StatusCode: HttpStatusCode.ProxyAuthenticationRequired or HttpStatusCode.Unauthorized } =>
                "the proxy requires valid credentials. Set HTTPS_PROXY to http://USER:PASSWORD@HOST:PORT.",
            HttpRequestException { StatusCode: { } status } =>
                $"the proxy refused the tunnel with status {(int)status}. Check that the peer is running and that the proxy allows its port.",
            _ => failure.GetBaseException().Message,
        };

    private static Uri? GetUrl(string scheme, Multiaddr address)
    {
        if (!TcpSockets.IsHostAndPort(address) || address.Components is not [{ Value: var host }, { Value: var port }, ..])
        {
            return null;
        }

        var kind = Uri.CheckHostName(host);
        if (kind == UriHostNameType.Unknown)
        {
            return null;
        }

        var urlHost = kind == UriHostNameType.IPv6 ? $"[{host}]" : host;
        return Uri.TryCreate($"{scheme}://{urlHost}:{port}/", UriKind.Absolute, out var url) ? url : null;
    }
}
