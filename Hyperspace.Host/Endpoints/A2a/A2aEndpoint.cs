using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Net.Http.Headers;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>
/// Exposes the peer as an A2A 1.0 agent, with the same access checks as the rest of the local API. <c>/a2a</c> routes a message to the best-matching agent, and
/// <c>/a2a/PEER/NAME</c> routes it to the named agent. Both accept JSON-RPC (A2A 1.0 and 0.3) and HTTP+JSON. Agent cards can be read without the API token.
/// </summary>
internal static class A2aEndpoint
{
    private const string BasePath = "/a2a";
    private const string CardPath = "/.well-known/agent-card.json";
    private const string MediaType = "application/a2a+json";
    private const int EntityTagBytes = 16;

    // Clients close a connection that is idle for five minutes.
    private static readonly TimeSpan KeepAliveInterval = TimeSpan.FromSeconds(15);

    public static IServiceCollection AddA2aEndpoint(this IServiceCollection services) =>
        services
            .AddSingleton<TaskStateWatcher>()
            .AddSingleton<BridgeFiles>()
            .AddSingleton<WebhookNotifier>()
            .AddSingleton<A2aTaskService>()
            .AddSingleton<A2aMethodHandler>();

    public static void MapA2aEndpoint(this WebApplication app)
    {
        // Resume the webhooks that a restart interrupted.
        app.Lifetime.ApplicationStarted.Register(() => app.Services.GetRequiredService<WebhookNotifier>());
        var options = app.Services.GetRequiredService<PeerOptions>();
        app.MapGet(CardPath, context => WriteCardAsync(context, AgentCards.ForPeer(GetUrl(context, null), options.AgentVersion)));
        app.Map(BasePath + "/{**path}", context => ServeAsync(context, Get<A2aMethodHandler>(), Get<PeerActors>(), options, Get<ILogger<A2aMethodHandler>>()));

        T Get<T>()
            where T : notnull => app.Services.GetRequiredService<T>();
    }

    /// <summary>Returns whether a request is a GET for an agent card.</summary>
    public static bool IsCardRequest(HttpRequest request) =>
        HttpMethods.IsGet(request.Method)
        && (request.Path == CardPath || (request.Path.StartsWithSegments(BasePath) && request.Path.Value!.EndsWith(CardPath, StringComparison.Ordinal)));

    private static async Task ServeAsync(HttpContext context, A2aMethodHandler calls, PeerActors actors, PeerOptions options, ILogger<A2aMethodHandler> log)
    {
        var route = A2aRoute.Parse(context.Request.Method, context.Request.Path.Value![BasePath.Length..]);
        BridgeFiles.UseOrigin(context.Request);
        JsonNode? id = null;
        var isV03 = false;

        // A2A 1.0.0 specified application/json, and 1.0.1 introduced A2A's own media type. Use the newer type only if the client does.
        var usesA2aType = $"{context.Request.ContentType} {context.Request.Headers.Accept}".Contains(MediaType, StringComparison.OrdinalIgnoreCase);
        var mediaType = usesA2aType && !route.IsJsonRpc ? MediaType : "application/json";
        try
        {
            if (IsCardRequest(context.Request))
            {
                var card = route.Agent is { } agent
                    ? AgentCards.ForAgent(await GetCardAsync(actors, agent, context.RequestAborted), GetUrl(context, agent))
                    : AgentCards.ForPeer(GetUrl(context, null), options.AgentVersion);
                await WriteCardAsync(context, card);
                return;
            }

            var parameters = await ReadJsonBodyAsync(context);
            id = parameters.FindMember("id") is { } given ? JsonSerializer.SerializeToNode(given) : null;
            ValidateVersion(context.Request, route.IsJsonRpc);
            var method = route.Method;
            if (route.IsJsonRpc)
            {
                method = parameters.FindString("method")
                    ?? throw new A2aException(A2aError.InvalidRequest, "Missing 'method' in the JSON-RPC request. Specify a method such as SendMessage.");
                parameters = parameters.FindMember("params") ?? default;
                if (A2aV03Adapter.IsV03Method(method))
                {
                    isV03 = true;
                    (method, parameters) = A2aV03Adapter.ConvertRequest(method, parameters);
                }
            }
            else if (method is null)
            {
                throw new A2aException(
                    A2aError.MethodNotFound,
                    $"Unknown route: {context.Request.Method} {context.Request.Path}. Use POST {BasePath}/message:send to send a message."
                );
            }
            else
            {
                parameters = route.MergeParameters(parameters, context.Request.Query);
            }

            parameters = A2aParameters.Normalize(parameters);
            if (A2aMethodHandler.IsStreaming(method))
            {
                await StreamAsync(context, calls.StreamAsync(method, parameters, route.Agent, isV03, context.RequestAborted), Wrap);
                return;
            }

            await WriteAsync(context, Wrap(await calls.CallAsync(method, parameters, route.Agent, context.RequestAborted)), mediaType);
        }
        catch (OperationCanceledException) when (context.RequestAborted.IsCancellationRequested)
        {
            // The client disconnected. Its task keeps running.
        }
        catch (Exception e) when (!context.Response.HasStarted)
        {
            var error = e as A2aException ?? new A2aException(A2aError.Internal, "Internal error. See the peer's log for details.");
            if (e is not A2aException)
            {
                Log.Failed(log, e);
            }

            context.Response.StatusCode = route.IsJsonRpc ? (int)HttpStatusCode.OK : (int)error.Error.Status;
            await WriteAsync(context, route.IsJsonRpc ? Reply("error", error.ToJsonRpc()) : error.ToStatus(), mediaType);
        }

        JsonObject Wrap(JsonObject result)
        {
            if (!route.IsJsonRpc)
            {
                return result;
            }

            return Reply("result", isV03 ? A2aV03Adapter.ConvertResponse(result) : result);
        }

        JsonObject Reply(string name, JsonNode? value) =>
            new()
            {
                ["jsonrpc"] = "2.0",
                ["id"] = id?.DeepClone(),
                [name] = value,
            };
    }

    /// <summary>
    /// Writes server-sent events as they arrive. An error before the first event produces a normal error response. A later error ends the stream.
    /// </summary>
    private static async Task StreamAsync(HttpContext context, IAsyncEnumerable<JsonObject> events, Func<JsonObject, JsonObject> wrap)
    {
        await using var updates = events.GetAsyncEnumerator();
        while (await KeepAliveAsync(context.Response, updates.MoveNextAsync().AsTask()))
        {
            if (!context.Response.HasStarted)
            {
                context.Response.ContentType = "text/event-stream";
                context.Response.Headers.CacheControl = "no-cache";
            }

            await context.Response.WriteAsync($"data: {wrap(updates.Current).ToJsonString(JsonText.Plain)}\n\n", context.RequestAborted);
            await context.Response.Body.FlushAsync(context.RequestAborted);
        }
    }

    private static async Task<bool> KeepAliveAsync(HttpResponse response, Task<bool> next)
    {
        while (response.HasStarted && !next.IsCompleted)
        {
            await ((Task)next).WaitAsync(KeepAliveInterval, RealTime.Clock).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!next.IsCompleted)
            {
                await response.WriteAsync(": still running\n\n", CancellationToken.None);
            }
        }

        return await next;
    }

    private static async Task<JsonObject> GetCardAsync(PeerActors actors, ToolId agent, CancellationToken cancellationToken)
    {
        try
        {
            var found = await actors.AskAsync<ActorKeys.Tools, AgentCardFound>(new ToolCommands.GetAgentCard(agent), cancellationToken: cancellationToken);
            return StrictJson.ParseNode(found.Card.Json!)!.AsObject();
        }
        catch (JsonRpcException e) when (e.StableCode == ErrorCodes.NotFound)
        {
            return AgentCards.CreateForTool(agent.GetName());
        }
        catch (JsonRpcException e)
        {
            throw new A2aException(A2aError.TaskNotFound, e.Message);
        }
    }

    // The specification treats a missing version as 0.3, but a client that uses 1.0 method names means 1.0.
    private static void ValidateVersion(HttpRequest request, bool isJsonRpc)
    {
        var version = request.Headers["A2A-Version"].ToString() is { Length: > 0 } header ? header : request.Query["A2A-Version"].ToString();
        if (version.Length > 0 && A2aVersion.Parse(version)?.IsSupported(isJsonRpc) != true)
        {
            throw new A2aException(A2aError.VersionNotSupported, $"A2A version {version} is not supported. Use version 1.0, or 0.3 over JSON-RPC.");
        }
    }

    /// <summary>Parses the request body as JSON. Returns an undefined element if the body is empty.</summary>
    /// <exception cref="A2aException">The body is not valid JSON, is too large, or timed out.</exception>
    public static async Task<JsonElement> ReadJsonBodyAsync(HttpContext context)
    {
        var (body, error) = await RequestBody.ReadAsync(context.Request, ApiLimits.MaxRequestBytes, context.RequestAborted);
        if (body is null)
        {
            throw new A2aException(
                A2aError.InvalidParams,
                $"The request body exceeds {ApiLimits.MaxRequestBytes} bytes or was not received in time (HTTP {(int)error})."
            );
        }

        if (body.Length == 0)
        {
            return default;
        }

        try
        {
            using var document = StrictJson.Parse(body.GetBuffer().AsMemory(0, (int)body.Length));
            return document.RootElement.Clone();
        }
        catch (JsonException e)
        {
            throw new A2aException(A2aError.ParseError, $"The request body is not valid JSON: {e.Message}");
        }
    }

    private static string GetUrl(HttpContext context, ToolId? agent) =>
        $"{context.Request.Scheme}://{context.Request.Host}{BasePath}{(agent is { } id ? $"/{id}" : "")}";

    private static Task WriteCardAsync(HttpContext context, JsonObject card)
    {
        var bytes = JsonSerializer.SerializeToUtf8Bytes(card, JsonText.Plain);
        var tag = new EntityTagHeaderValue($"\"{Convert.ToHexStringLower(SHA256.HashData(bytes).AsSpan(0, EntityTagBytes))}\"");
        context.Response.Headers.CacheControl = "private, max-age=60";
        return Results.Bytes(bytes, "application/json", entityTag: tag).ExecuteAsync(context);
    }

    private static Task WriteAsync(HttpContext context, JsonObject json, string type)
    {
        context.Response.ContentType = type;
        return context.Response.WriteAsync(json.ToJsonString(JsonText.Plain), Encoding.UTF8, context.RequestAborted);
    }
}

/// <summary>Log messages for A2A calls.</summary>
internal static partial class Log
{
    [LoggerMessage(LogLevel.Error, "Unhandled exception in an A2A call")]
    public static partial void Failed(ILogger logger, Exception defect);
}
