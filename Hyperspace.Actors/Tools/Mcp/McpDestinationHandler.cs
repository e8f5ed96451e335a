using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// Restricts the URLs to which a remote MCP server can direct this peer, for example in its OAuth metadata. A remote URL outside the server's origin must
/// use HTTPS. This keeps tokens encrypted and protects plain HTTP services in the peer's network. A loopback URL is allowed only if the server itself is on
/// loopback.
/// </summary>
/// <param name="server">The server's URL, which the owner chose.</param>
/// <param name="inner">The handler that sends the requests.</param>
internal sealed class McpDestinationHandler(Uri server, HttpMessageHandler inner) : DelegatingHandler(inner)
{
    /// <summary>Returns whether a server may direct a request to a URL.</summary>
    public static bool IsAllowed(Uri server, Uri target)
    {
        if (target.Scheme == server.Scheme && target.IdnHost == server.IdnHost && target.Port == server.Port)
        {
            return true;
        }

        return target.IsLoopback ? server.IsLoopback : target.Scheme == Uri.UriSchemeHttps;
    }

    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var target = request.RequestUri!;
        if (IsAllowed(server, target))
        {
            return base.SendAsync(request, cancellationToken);
        }

        var error = new HttpRequestException($"The server referred to {target.GetOrigin()}. Another origin must be a remote https:// address.");
        return Task.FromException<HttpResponseMessage>(error);
    }
}
