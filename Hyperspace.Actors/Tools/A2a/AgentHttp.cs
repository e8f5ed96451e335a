using System.Net;
using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>HTTP to agents. Follows no redirects, which could take credentials elsewhere; each call has its own time limit.</summary>
internal sealed class AgentHttp : IDisposable
{
    private readonly Lazy<HttpClient> _own = new(() => Client(new SocketsHttpHandler()));

    // A proxy would connect in our stead, past the address check.
    private readonly Lazy<HttpClient> _public = new(() => Client(new SocketsHttpHandler { ConnectCallback = PublicAddresses.ConnectAsync, UseProxy = false }));

    /// <summary>For addresses that this peer's owner chose: they may be in a private network.</summary>
    public HttpClient Own => _own.Value;

    /// <summary>For addresses that others chose: connects to public ones only.</summary>
    public HttpClient Public => _public.Value;

    public void Dispose()
    {
        foreach (var client in new[] { _own, _public }.Where(c => c.IsValueCreated))
        {
            client.Value.Dispose();
        }
    }

    private static HttpClient Client(SocketsHttpHandler handler)
    {
        handler.AllowAutoRedirect = false;
        handler.UseCookies = false;
        handler.AutomaticDecompression = DecompressionMethods.All;
        handler.ConnectTimeout = TimeSpan.FromSeconds(10);
        handler.PooledConnectionLifetime = TimeSpan.FromMinutes(5);
        handler.MaxResponseHeadersLength = 64;
        return new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan };
    }
}
