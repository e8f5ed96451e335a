using System.Diagnostics;
using System.Globalization;
using Hyperspace.Client;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Http;
using TraceActivity = System.Diagnostics.Activity;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// Creates spans for HTTP requests, following the OpenTelemetry semantic conventions for servers. ASP.NET Core's built-in spans are not used, because they are
/// created even for requests that are not sampled. Those built-in spans add more overhead per call than all metrics combined.
/// </summary>
internal static class RequestTraces
{
    /// <summary>The name of the activity source.</summary>
    public const string Name = "Hyperspace.Http";

    private static readonly ActivitySource Activities = new(Name);
    private static readonly TraceRateLimiter PublicTraceRate = new(RealTime.Clock);

    /// <summary>
    /// Traces a request to the local API, and respects the caller's decision on whether to sample it. Health and metrics probes are not traced because they are
    /// repetitive.
    /// </summary>
    public static Task TraceLocalRequestAsync(HttpContext context, RequestDelegate next)
    {
        var parent = GetParentContext(context.Request);
        var isProbe = context.Request.Path.Value is "/healthz" or "/readyz" or MetricsEndpoint.Path or ListenerProof.Path;
        var isTraced = !isProbe && (parent != default || TraceContext.CanStartTrace(Activities));
        return isTraced ? ServeTracedAsync(context, next, parent, tags: null) : next(context);
    }

    /// <summary>
    /// Traces a request to a public port, subject to a rate limit. The limit also applies to requests that the client marked as sampled, because these clients
    /// are untrusted.
    /// </summary>
    public static Task TracePublicRequestAsync(HttpContext context, RequestDelegate next)
    {
        var parent = GetParentContext(context.Request);
        if (parent == default && !Activities.HasListeners())
        {
            return next(context);
        }

        return PublicTraceRate.TryTake() ? ServeTracedAsync(context, next, parent, TraceContext.StrangerCallTags) : next(context);
    }

    private static ActivityContext GetParentContext(HttpRequest request) =>
        ActivityContext.TryParse(request.Headers.TraceParent, null, isRemote: true, out var parent) ? parent : default;

    private static async Task ServeTracedAsync(
        HttpContext context,
        RequestDelegate next,
        ActivityContext parent,
        IEnumerable<KeyValuePair<string, object?>>? tags
    )
    {
        var request = context.Request;
        var method = request.Method is "GET" or "HEAD" or "POST" or "PUT" or "PATCH" or "DELETE" or "OPTIONS" ? request.Method : null;
        using var span = TraceContext.Start(Activities, method ?? "HTTP", ActivityKind.Server, parent, tags);

        // Omit the query string, because a WebSocket URL contains the token.
        span?.SetTag("http.request.method", method ?? "_OTHER").SetTag("url.scheme", request.Scheme).SetTag("url.path", request.Path.Value);
        var status = StatusCodes.Status500InternalServerError;
        try
        {
            await next(context);
            status = context.Response.StatusCode;
        }
        finally
        {
            var isAborted = context.RequestAborted.IsCancellationRequested && !context.Response.HasStarted;
            End(span, isAborted ? StatusCodes.Status499ClientClosedRequest : status);
        }
    }

    private static void End(TraceActivity? span, int status)
    {
        span?.SetTag("http.response.status_code", status);
        if (status >= StatusCodes.Status500InternalServerError)
        {
            span?.SetTag(Libp2pTelemetry.ErrorType, status.ToString(CultureInfo.InvariantCulture)).SetStatus(ActivityStatusCode.Error);
        }
    }
}
