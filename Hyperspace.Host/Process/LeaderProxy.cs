using System.Net;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Cluster.Forwarding;
using Hyperspace.Host.Endpoints.Files;
using Hyperspace.Host.Endpoints.Inference;
using Hyperspace.Host.Endpoints.RemoteAgents;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Yarp.ReverseProxy.Forwarder;

namespace Hyperspace.Host.Process;

/// <summary>Forwards requests from a follower's <see cref="RemoteListener"/> to the leader's.</summary>
/// <param name="proxy">The HTTP proxy.</param>
/// <param name="connect">Opens a connection to the leader's listener.</param>
internal sealed class LeaderProxy(IHttpForwarder proxy, Func<CancellationToken, ValueTask<Stream>> connect) : IDisposable
{
    // The leader enforces each request's own timeout.
    private static readonly ForwarderRequestConfig Settings = new() { ActivityTimeout = TimeSpan.FromMinutes(15) };

    private readonly HttpMessageInvoker _leader = new(
        new SocketsHttpHandler
        {
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ConnectTimeout = ForwardingLimits.ConnectTimeout,
            ConnectCallback = (_, stop) => connect(stop),
        }
    );

    /// <summary>Answers a request that did not reach the leader.</summary>
    public static Task RejectAsync(HttpContext context)
    {
        context.Response.Headers.RetryAfter = "2";
        return ApiServer.WriteErrorAsync(context, HttpStatusCode.ServiceUnavailable, "The peer's leader did not respond. Retry in a few seconds.");
    }

    /// <summary>Forwards a request whose token only the leader can check. The leader also applies the token's limits.</summary>
    public Task ServeAsync(HttpContext context, RemoteLimiter limiter)
    {
        // Otherwise, idle connections without a token could evict this one.
        context.Response.OnStarting(() =>
        {
            var needsToken = context.Request.Path == "/rpc" || context.Request.Path.StartsWithSegments(ModelApiEndpoint.BasePath);
            if (needsToken && context.Response.StatusCode == StatusCodes.Status200OK)
            {
                var token = Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(RemoteListener.GetSecret(context.Request))));
                limiter.Move(context.Features.GetRequiredFeature<RemoteLimiter.TrackedConnection>(), token);
            }

            return Task.CompletedTask;
        });
        return ForwardAsync(context, mayUpload: true);
    }

    /// <summary>Forwards a request. The headers stay as the load balancer sent them.</summary>
    /// <param name="context">The request.</param>
    /// <param name="mayUpload">Whether a file may exceed the limits of a request's body.</param>
    public async Task ForwardAsync(HttpContext context, bool mayUpload)
    {
        if (mayUpload && FileEndpoint.Serves(context.Request))
        {
            FileEndpoint.LiftBodyLimits(context);
        }

        if (await proxy.SendAsync(context, "http://leader", _leader, Settings, HttpTransformer.Empty) == ForwarderError.None || context.Response.HasStarted)
        {
            return;
        }

        // Clients repeat any request after a 503, so only a request that never left gets that status.
        var isUnsent =
            context.GetForwarderErrorFeature()?.Exception
            is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError }
                or OperationCanceledException { InnerException: TimeoutException };
        const string Lost = "The connection to the peer's leader was lost. The request may have run, so check its outcome before you retry.";
        await (isUnsent ? RejectAsync(context) : ApiServer.WriteErrorAsync(context, HttpStatusCode.BadGateway, Lost));
    }

    public void Dispose() => _leader.Dispose();
}
