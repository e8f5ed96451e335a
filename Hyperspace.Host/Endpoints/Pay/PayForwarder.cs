using System.Net;
using Hyperspace.Actors.Runtime.Cluster.Forwarding;
using Hyperspace.Actors.Tools.Followers;
using Hyperspace.Actors.Tools.Shop;
using Microsoft.AspNetCore.Http;
using Yarp.ReverseProxy.Forwarder;

namespace Hyperspace.Host.Endpoints.Pay;

/// <summary>Forwards the HTTP 402 requests that a follower cannot serve to the leader.</summary>
internal sealed class PayForwarder(FollowerToolSales sales, IHttpForwarder proxy) : IDisposable
{
    private static readonly ForwarderRequestConfig Settings = new() { ActivityTimeout = PayLimits.StreamTimeout };
    private readonly HttpMessageInvoker _leader = new(
        new SocketsHttpHandler
        {
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ConnectTimeout = ForwardingLimits.ConnectTimeout,
            ConnectCallback = (_, stop) => sales.ConnectToLeaderAsync(stop),
        }
    );

    /// <summary>Returns the follower's response to a tool request, or forwards the request and returns null.</summary>
    public async Task<SaleResponse?> ServeOrForwardAsync(HttpContext context, SaleRequest request, CancellationToken cancellationToken)
    {
        if (await sales.TryServeAsync(request, cancellationToken) is { } response)
        {
            return response;
        }

        context.Request.Body = new MemoryStream(request.Body.ToArray());
        await ForwardAsync(context);
        return null;
    }

    /// <summary>Forwards a request and streams the leader's response.</summary>
    public async Task ForwardAsync(HttpContext context)
    {
        var error = await proxy.SendAsync(context, "http://leader", _leader, Settings);
        if (error != ForwarderError.None && !context.Response.HasStarted)
        {
            context.Response.Headers.RetryAfter = "2";
            await PayServer.WriteProblemAsync(
                context,
                HttpStatusCode.ServiceUnavailable,
                "The peer's leader did not respond. Retry with the same payment credential."
            );
        }
    }

    public void Dispose() => _leader.Dispose();
}
