using System.Diagnostics;
using System.Globalization;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Http;
using TraceActivity = System.Diagnostics.Activity;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// The spans of HTTP requests, by the semantic conventions for servers. ASP.NET Core's own are made for every request, recorded or not, and cost a call
/// more than all its metrics (ADR-0047).
/// </summary>
internal static class RequestTraces
{
    /// <summary>The name of the activity source.</summary>
    public const string Name = "Hyperspace.Http";

    private static readonly ActivitySource Activities = new(Name);
    private static readonly TraceRate OfStrangers = new(TimeProvider.System);

    /// <summary>Middleware of the local API, whose callers decide whether their traces are recorded. Probes come again and again, and are no news.</summary>
    public static Task OfAgentsAsync(HttpContext context, RequestDelegate next)
    {
        var parent = ParentOf(context.Request);
        var isProbe = context.Request.Path.Value is "/healthz" or "/readyz" or MetricsEndpoint.Path;
        return !isProbe && (parent != default || TraceContext.MayBegin(Activities)) ? ServeTracedAsync(context, next, parent, tags: null) : next(context);
    }

    /// <summary>Middleware of a public port: whatever strangers mark as recorded, so many of their requests are traced, and no more.</summary>
    public static Task OfStrangersAsync(HttpContext context, RequestDelegate next)
    {
        var parent = ParentOf(context.Request);
        return (parent != default || Activities.HasListeners()) && OfStrangers.TryTake()
            ? ServeTracedAsync(context, next, parent, TraceContext.OfStranger)
            : next(context);
    }

    private static ActivityContext ParentOf(HttpRequest request) =>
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

        // Not the query: that of a WebSocket has the token.
        span?.SetTag("http.request.method", method ?? "_OTHER").SetTag("url.scheme", request.Scheme).SetTag("url.path", request.Path.Value);
        var status = StatusCodes.Status500InternalServerError;
        try
        {
            await next(context);
            status = context.Response.StatusCode;
        }
        finally
        {
            End(span, context.RequestAborted.IsCancellationRequested && !context.Response.HasStarted ? StatusCodes.Status499ClientClosedRequest : status);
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
