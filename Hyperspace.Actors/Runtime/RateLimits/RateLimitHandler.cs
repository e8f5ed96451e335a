namespace Hyperspace.Actors.Runtime.RateLimits;

/// <summary>Sends requests through a <see cref="RateLimitQueue"/>. Their bodies must be in memory.</summary>
/// <param name="inner">The handler that sends the requests.</param>
internal sealed class RateLimitHandler(HttpMessageHandler inner) : DelegatingHandler(inner)
{
    private readonly RateLimitQueue _queue = new();

    // DELETE ends an MCP session, and closing a connection must not wait.
    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken) =>
        request.Method == HttpMethod.Delete
            ? base.SendAsync(request, cancellationToken)
            : _queue.SendAsync(request.RequestUri!, () => base.SendAsync(request, cancellationToken), cancellationToken);
}
