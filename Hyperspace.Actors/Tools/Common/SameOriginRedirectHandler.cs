using System.Net;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>
/// Follows 307 and 308 redirects that keep the request's scheme, host and port, such as from <c>/mcp</c> to <c>/mcp/</c>. Any other redirect is returned to the
/// caller, so a request's credentials never reach another origin.
/// </summary>
/// <param name="inner">The handler that sends the requests. Its own redirect handling must be disabled.</param>
internal sealed class SameOriginRedirectHandler(HttpMessageHandler inner) : DelegatingHandler(inner)
{
    private const int MaxRedirects = 5;

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        for (var redirects = 0; redirects < MaxRedirects && GetTarget(request.RequestUri!, response) is { } target; redirects++)
        {
            response.Dispose();
            request.RequestUri = target;
            response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        }

        return response;
    }

    private static Uri? GetTarget(Uri current, HttpResponseMessage response) =>
        response is { StatusCode: HttpStatusCode.TemporaryRedirect or HttpStatusCode.PermanentRedirect, Headers.Location: { } location }
        && Uri.TryCreate(current, location, out var target)
        && (target.Scheme, target.IdnHost, target.Port) == (current.Scheme, current.IdnHost, current.Port)
            ? target
            : null;
}
