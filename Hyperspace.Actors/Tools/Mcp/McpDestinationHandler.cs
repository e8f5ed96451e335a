using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// Restricts the URLs that a remote MCP server chooses, such as those in its OAuth metadata. Another origin must use HTTPS, which keeps tokens encrypted and
/// keeps requests away from plain HTTP services in the peer's network. Only a server on this machine can name another origin on this machine.
/// </summary>
/// <param name="server">The server's URL, which the owner chose.</param>
/// <param name="inner">The handler that sends the requests.</param>
internal sealed class McpDestinationHandler(Uri server, HttpMessageHandler inner) : DelegatingHandler(inner)
{
    /// <summary>Returns whether a server may direct a request to a URL.</summary>
    public static bool IsAllowed(Uri server, Uri target) =>
        (target.Scheme, target.IdnHost, target.Port) == (server.Scheme, server.IdnHost, server.Port)
        || (target.IsLoopback ? server.IsLoopback : target.Scheme == Uri.UriSchemeHttps);

    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken) =>
        IsAllowed(server, request.RequestUri!)
            ? base.SendAsync(request, cancellationToken)
            : Task.FromException<HttpResponseMessage>(
                new HttpRequestException($"The server referred to {request.RequestUri!.GetOrigin()}. Another origin must be a remote https:// address.")
            );
}
