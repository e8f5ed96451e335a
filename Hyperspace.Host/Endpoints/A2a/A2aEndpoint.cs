using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>
/// Exposes the peer as an A2A 1.0 agent, with the same access checks as the rest of the local API. <c>/a2a</c> routes a message to the best-matching agent, and
/// <c>/a2a/PEER/NAME</c> routes it to the named agent. Both accept JSON-RPC (A2A 1.0 and 0.3) and HTTP+JSON. Agent cards do not require the token.
/// </summary>
internal static class A2aEndpoint
{
    private const string Base = "/a2a";
    private const string Card = "/.well-known/agent-card.json";
    private const string MediaType = "application/a2a+json";

    public static IServiceCollection AddA2aEndpoint(this IServiceCollection services) =>
        services.AddSingleton<TaskWatch>().AddSingleton<Webhooks>().AddSingleton<AgentTasks>().AddSingleton<A2aCalls>();

    public static void MapA2aEndpoint(this WebApplication app)
    {
        // Resume the webhooks that a restart interrupted.
        app.Lifetime.ApplicationStarted.Register(() => app.Services.GetRequiredService<Webhooks>());
        app.MapGet(Card, (HttpContext context, PeerOptions options) => WriteAsync(context, AgentCards.OfPeer(UrlOf(context, null), options.AgentVersion)));
        app.Map(Base + "/{**path}", ServeAsync);
    }

    /// <summary>Returns whether a request is a GET for an agent card.</summary>
    public static bool IsCard(HttpRequest request) =>
        HttpMethods.IsGet(request.Method)
        && (request.Path == Card || (request.Path.StartsWithSegments(Base) && request.Path.Value!.EndsWith(Card, StringComparison.Ordinal)));

    private static async Task ServeAsync(HttpContext context, A2aCalls calls, PeerActors actors, PeerOptions options, ILogger<A2aCalls> log)
    {
        var route = A2aRoute.Of(context.Request.Method, context.Request.Path.Value![Base.Length..]);
        JsonNode? id = null;
        var isOlder = false;
        try
        {
            if (IsCard(context.Request))
            {
                await WriteAsync(
                    context,
                    route.Agent is { } agent
                        ? AgentCards.OfAgent(await CardOfAsync(actors, agent, context.RequestAborted), UrlOf(context, agent))
                        : AgentCards.OfPeer(UrlOf(context, null), options.AgentVersion)
                );
                return;
            }

            CheckVersion(context.Request, route.IsJsonRpc);
            var parameters = await ReadAsync(context);
            var method = route.Method;
            if (route.IsJsonRpc)
            {
                id = parameters.Member("id") is { } given ? JsonSerializer.SerializeToNode(given) : null;
                method = parameters.Text("method") ?? throw new A2aException(A2aError.InvalidParams, "Missing 'method' in the JSON-RPC request. Specify a method such as SendMessage.");
                parameters = parameters.Member("params") ?? default;
                if (OlderA2a.Has(method))
                {
                    isOlder = true;
                    (method, parameters) = OlderA2a.Read(method, parameters);
                }
            }
            else if (method is null)
            {
                throw new A2aException(
                    A2aError.NoMethod,
                    $"Unknown route: {context.Request.Method} {context.Request.Path}. Use POST {Base}/message:send to send a message."
                );
            }
            else
            {
                parameters = route.Complete(parameters, context.Request.Query);
            }

            if (A2aCalls.Streams(method))
            {
                await StreamAsync(context, calls.StreamAsync(method, parameters, route.Agent, context.RequestAborted), Wrap);
                return;
            }

            await WriteAsync(
                context,
                Wrap(await calls.CallAsync(method, parameters, route.Agent, context.RequestAborted)),
                route.IsJsonRpc ? "application/json" : MediaType
            );
        }
        catch (OperationCanceledException) when (context.RequestAborted.IsCancellationRequested)
        {
            // The client disconnected. Its task keeps running.
        }
        catch (Exception e) when (!context.Response.HasStarted)
        {
            var refused = e as A2aException ?? new A2aException(A2aError.Internal, "Internal error. See the peer's log for details.");
            if (e is not A2aException)
            {
                Log.Failed(log, e);
            }

            context.Response.StatusCode = route.IsJsonRpc ? (int)HttpStatusCode.OK : (int)refused.Error.Status;
            await WriteAsync(
                context,
                route.IsJsonRpc ? Reply("error", refused.ToJsonRpc()) : refused.ToStatus(),
                route.IsJsonRpc ? "application/json" : MediaType
            );
        }

        JsonObject Wrap(JsonObject result) => route.IsJsonRpc ? Reply("result", isOlder ? OlderA2a.Write(result) : result) : result;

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
        await foreach (var news in events)
        {
            if (!context.Response.HasStarted)
            {
                context.Response.ContentType = "text/event-stream";
                context.Response.Headers.CacheControl = "no-cache";
            }

            await context.Response.WriteAsync($"data: {wrap(news).ToJsonString(JsonText.Plain)}\n\n", context.RequestAborted);
            await context.Response.Body.FlushAsync(context.RequestAborted);
        }
    }

    private static async Task<JsonObject> CardOfAsync(PeerActors actors, ToolId agent, CancellationToken cancellationToken)
    {
        try
        {
            var found = await actors.AskAsync<ActorKeys.Tools, AgentCardFound>(new ToolCommands.GetAgentCard(agent), cancellationToken: cancellationToken);
            return StrictJson.ParseNode(found.Card.Json!)!.AsObject();
        }
        catch (JsonRpcException e)
        {
            throw new A2aException(A2aError.TaskNotFound, e.Message);
        }
    }

    // The specification treats a missing version as 0.3, but a client that uses 1.0 method names means 1.0.
    private static void CheckVersion(HttpRequest request, bool isJsonRpc)
    {
        var version = request.Headers["A2A-Version"].ToString() is { Length: > 0 } header ? header : request.Query["A2A-Version"].ToString();
        if (
            version.Length > 0
            && version != "1"
            && !version.StartsWith("1.", StringComparison.Ordinal)
            && !(isJsonRpc && version.StartsWith("0.3", StringComparison.Ordinal))
        )
        {
            throw new A2aException(A2aError.VersionNotSupported, $"A2A version {version} is not supported. Use version 1.0, or 0.3 over JSON-RPC.");
        }
    }

    /// <summary>Parses the request body as JSON. Returns an undefined element if the body is empty.</summary>
    /// <exception cref="A2aException">The body is not valid JSON, is too large, or timed out.</exception>
    public static async Task<JsonElement> ReadAsync(HttpContext context)
    {
        var (body, refused) = await RequestBody.ReadAsync(context.Request, ApiLimits.RequestBytes, context.RequestAborted);
        if (body is null)
        {
            throw new A2aException(
                A2aError.InvalidParams,
                $"The request body exceeds {ApiLimits.RequestBytes} bytes or timed out (HTTP {(int)refused})."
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
            throw new A2aException(A2aError.Unreadable, $"The request body is not valid JSON: {e.Message}");
        }
    }

    private static string UrlOf(HttpContext context, ToolId? agent) =>
        $"{context.Request.Scheme}://{context.Request.Host}{Base}{(agent is { } id ? $"/{id}" : "")}";

    private static Task WriteAsync(HttpContext context, JsonObject json, string type = "application/json")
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
