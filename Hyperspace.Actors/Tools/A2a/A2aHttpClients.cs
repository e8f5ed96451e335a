using System.Net;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>The HTTP clients for A2A agents. Only same-origin redirects are followed. Each call sets its own timeout.</summary>
internal sealed class A2aHttpClients : IDisposable
{
    private readonly Lazy<HttpClient> _unrestricted = new(() => CreateClient(new SocketsHttpHandler()));

    // A proxy would open the connection itself and bypass the address check.
    private readonly Lazy<HttpClient> _publicOnly = new(() =>
        CreateClient(new SocketsHttpHandler { ConnectCallback = PublicAddresses.ConnectAsync, UseProxy = false })
    );

    /// <summary>The client for addresses chosen by this peer's owner. Allows private networks.</summary>
    public HttpClient Unrestricted => _unrestricted.Value;

    /// <summary>The client for untrusted addresses. Connects only to public addresses.</summary>
    public HttpClient PublicOnly => _publicOnly.Value;

    public void Dispose()
    {
        foreach (var client in new[] { _unrestricted, _publicOnly }.Where(c => c.IsValueCreated))
        {
            client.Value.Dispose();
        }
    }

    private static HttpClient CreateClient(SocketsHttpHandler handler)
    {
        handler.AllowAutoRedirect = false;
        handler.UseCookies = false;
        handler.AutomaticDecompression = DecompressionMethods.All;
        handler.ConnectTimeout = TimeSpan.FromSeconds(10);
        handler.PooledConnectionLifetime = TimeSpan.FromMinutes(5);
        handler.MaxResponseHeadersLength = 64;
        return new HttpClient(new RateLimitHandler(new SameOriginRedirectHandler(handler))) { Timeout = Timeout.InfiniteTimeSpan };
    }
}
