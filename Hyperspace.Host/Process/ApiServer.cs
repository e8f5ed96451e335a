using System.Diagnostics;
using System.Net;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Telemetry;
using Hyperspace.Host.Endpoints.Files;
using Hyperspace.Host.Endpoints.Inference;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using TraceActivity = System.Diagnostics.Activity;

namespace Hyperspace.Host.Process;

/// <summary>
/// The local API's HTTP endpoints: POST <c>/rpc</c>, WebSocket <c>/ws</c>, <c>/files</c>, GET <c>/metrics</c>, <c>/healthz</c> and <c>/readyz</c>, and the
/// model API under <c>/v1</c>. They are served on loopback only.
/// </summary>
internal static class ApiServer
{
    private static readonly string[] ReadMethods = [HttpMethods.Get, HttpMethods.Head];

    /// <summary>Maps the API's endpoints and adds the access checks, which also apply to endpoints that are mapped later.</summary>
    /// <param name="app">The web application.</param>
    /// <param name="token">The owner's token.</param>
    /// <param name="startupTimeout">
    /// The maximum time that a call waits for the peer to finish starting before it is rejected. Zero rejects such calls immediately.
    /// </param>
    public static void MapApi(this WebApplication app, ApiToken token, TimeSpan startupTimeout)
    {
        app.Use(RequestTraces.TraceLocalRequestAsync);
        app.UseWebSockets(new WebSocketOptions { KeepAliveInterval = TimeSpan.FromSeconds(30) });

        // Resolve from the root provider, because accessing a request's services creates a scope.
        var peer = ResolveLazily<PeerHealth>(app);
        var dispatcher = ResolveLazily<JsonRpcDispatcher>(app);
        var stopping = app.Lifetime.ApplicationStopping;
        app.Use((context, next) => ApiAuthentication.AuthorizeAsync(context, next, token, peer.Value, startupTimeout));
        var exposures = ResolveLazily<ExposureLog>(app);
        app.Use((context, next) => ServeInScopeAsync(context, next, exposures));

        // Handlers take only the context, because routing would compile a binder for other parameters during the first request.
        app.MapMethods("/healthz", ReadMethods, async context =>
        {
            var report = await peer.Value.CheckAsync();
            await WriteStatusAsync(context, report, PeerHealth.IsUp(report));
        });
        app.MapMethods("/readyz", ReadMethods, context => ServeReadinessAsync(context, peer.Value));

        // Resolve on demand, so that the metrics code is not loaded before the first request.
        app.MapGet(MetricsEndpoint.Path, context => context.RequestServices.GetRequiredService<MetricsEndpoint>().ServeAsync(context));
        var tokens = ResolveLazily<ScopedTokens>(app);
        app.MapGet(ListenerProof.Path, context => ApiAuthentication.ProveAsync(context, token, tokens.Value));
        app.MapPost("/rpc", context => ServePostAsync(context, dispatcher.Value, stopping));
        app.Map("/ws", context => ServeSocketAsync(context, dispatcher.Value, app.Lifetime));
        var files = ResolveLazily<FileEndpoint>(app);
        app.Map($"{FileEndpoint.BasePath}/{{**path}}", context => files.Value.ServeAsync(context));
        var models = ResolveLazily<ModelApiEndpoint>(app);
        app.Map($"{ModelApiEndpoint.BasePath}/{{**path}}", context => models.Value.ServeAsync(context));
    }

    private static async Task ServeInScopeAsync(HttpContext context, RequestDelegate next, Lazy<ExposureLog> exposures)
    {
        var caller = RequestScope.Caller.Identify(context.Request);
        if (caller.IsCodingAgent)
        {
            exposures.Value.MarkActive(caller.Reader);
            caller = caller with { Checkouts = exposures.Value.GetCheckouts(caller.Reader) };
        }

        RequestScope.Begin(caller);
        try
        {
            await next(context);
        }
        catch (JsonRpcException e) when (!context.Response.HasStarted)
        {
            await WriteErrorAsync(context, HttpStatusCode.Forbidden, e.Message);
        }
    }

    private static Lazy<T> ResolveLazily<T>(WebApplication app)
        where T : notnull => new(app.Services.GetRequiredService<T>, LazyThreadSafetyMode.PublicationOnly);

    private static async Task ServeReadinessAsync(HttpContext context, PeerHealth health)
    {
        if (health.HasStarted && !context.Request.Query.ContainsKey("started") && await health.FindUnreadinessAsync() is { } reason)
        {
            await WriteStatusAsync(context, new { Status = "down", Reason = reason }, false);
            return;
        }

        var hasStarted = health.HasStarted;
        await WriteStatusAsync(context, new { Status = hasStarted ? "ready" : "starting" }, hasStarted);
    }

    private static Task WriteStatusAsync(HttpContext context, object status, bool isHealthy)
    {
        context.Response.StatusCode = (int)(isHealthy ? HttpStatusCode.OK : HttpStatusCode.ServiceUnavailable);
        return context.Response.WriteAsJsonAsync(status, ApiJson.Options, "application/json");
    }

    /// <summary>Serves a JSON-RPC request of the current caller.</summary>
    private static Task ServePostAsync(HttpContext context, JsonRpcDispatcher dispatcher, CancellationToken stopping) =>
        ReadCallAsync(context, call => DispatchAsync(context, dispatcher, call, stopping));

    /// <summary>Reads a JSON-RPC request and passes it on, or responds with an error.</summary>
    public static async Task ReadCallAsync(HttpContext context, Func<ReadOnlyMemory<byte>, Task> serve)
    {
        var (body, errorStatus) = await RequestBody.ReadAsync(context.Request, ApiLimits.MaxRequestBytes, context.RequestAborted);
        if (body is null)
        {
            await WriteErrorAsync(context, errorStatus, $"The request body exceeds {ApiLimits.MaxRequestBytes} bytes or was not received in time.");
            return;
        }

        await serve(body.GetBuffer().AsMemory(0, (int)body.Length));
    }

    /// <summary>Handles a JSON-RPC request, and writes its response.</summary>
    public static async Task DispatchAsync(HttpContext context, JsonRpcDispatcher dispatcher, ReadOnlyMemory<byte> call, CancellationToken stopping)
    {
        // The server's stop waits for open requests, which would delay the restart after which the client repeats them.
        using var ending = CallScanner.OnlyWaits(call.Span) ? stopping.Register(context.Abort) : default;
        if (NdjsonResponse.IsRequested(context.Request))
        {
            await new NdjsonResponse(context, stopping).RunAsync(dispatcher, call);
            return;
        }

        using var buffer = new PooledBuffer();
        var reply = await Heartbeats.SendUntilAsync(context.Response, dispatcher.DispatchAsync(call, null, buffer, context.RequestAborted));
        if (reply.IsEmpty && !context.Response.HasStarted)
        {
            context.Response.StatusCode = (int)HttpStatusCode.NoContent;
            return;
        }

        await Heartbeats.CompleteAsync(context.Response, reply);
    }

    private static async Task ServeSocketAsync(HttpContext context, JsonRpcDispatcher dispatcher, IHostApplicationLifetime lifetime)
    {
        if (!context.WebSockets.IsWebSocketRequest)
        {
            await WriteErrorAsync(context, HttpStatusCode.UpgradeRequired, "/ws requires a WebSocket connection. Send HTTP POST requests to /rpc.");
            return;
        }

        // On shutdown the server waits for open requests, and a WebSocket request never ends by itself.
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, lifetime.ApplicationStopping);
        using var socket = await context.WebSockets.AcceptWebSocketAsync();

        // Each call starts its own trace instead of joining the trace of a request that can last for days.
        TraceActivity.Current = null;
        var log = context.RequestServices.GetRequiredService<ILogger<JsonRpcSocketConnection>>();
        using var client = new JsonRpcSocketConnection(socket, log, ended.Token);
        await client.RunAsync(dispatcher);
    }

    /// <summary>Writes a JSON error response, in the model API's format if the request is for that API.</summary>
    public static Task WriteErrorAsync(HttpContext context, HttpStatusCode status, string message)
    {
        if (context.Request.Path.StartsWithSegments(ModelApiEndpoint.BasePath))
        {
            var code = status switch
            {
                HttpStatusCode.Unauthorized => "invalid_api_key",
                HttpStatusCode.Forbidden => "operation_denied",
                HttpStatusCode.TooManyRequests => "rate_limited",
                _ => "unavailable",
            };
            return ModelApiEndpoint.SendErrorAsync(context, new ModelError((int)status, code, message));
        }

        context.Response.StatusCode = (int)status;
        return context.Response.WriteAsJsonAsync(new JsonObject { ["error"] = message });
    }
}
