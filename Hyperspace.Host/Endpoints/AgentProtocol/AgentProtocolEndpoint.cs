using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// Serves LangChain's Agent Protocol 0.1.6 at <c>/agent-protocol</c>, with token authentication. Both Agent Protocol clients and LangGraph clients are
/// supported. When these two kinds of client expect different responses, the kind is inferred from the request. LangGraph clients send an <c>assistant_id</c>
/// and accept any media type. Clients generated from the protocol's OpenAPI document accept only JSON.
/// </summary>
internal static partial class AgentProtocolEndpoint
{
    /// <summary>The base path of the Agent Protocol routes.</summary>
    public const string BasePath = "/agent-protocol";

    private const string Json = "application/json";
    private const string EventStream = "text/event-stream";

    private delegate Task<JsonNode?> RouteHandler(ProtocolCall call);

    public static IServiceCollection AddAgentProtocol(this IServiceCollection services) =>
        services
            .AddSingleton<ThreadStore>()
            .AddSingleton<Actors.Runtime.Retention.IExpiringStore, ThreadExpiry>()
            .AddSingleton<ProtocolThreads>()
            .AddSingleton<ProtocolRuns>()
            .AddSingleton<RunStarter>()
            .AddSingleton<ProtocolAgents>()
            .AddSingleton<ThreadFeed>()
            .AddSingleton<ThreadCommandHandler>()
            .AddSingleton<ProtocolItemStore>();

    public static void MapAgentProtocol(this WebApplication app)
    {
        var api = app.MapGroup(BasePath);
        var options = app.Services.GetRequiredService<PeerOptions>();
        api.MapRoute("GET", "/info", RequestFields.None, _ => Task.FromResult<JsonNode?>(new JsonObject { ["version"] = options.AgentVersion }));
        foreach (var agents in new[] { "/agents", "/assistants" })
        {
            api.MapRoute("POST", agents + "/search", ProtocolFields.SearchAgents, call => call.Get<ProtocolAgents>().SearchAsync(call.Body, call.Aborted));
            api.MapRoute("GET", agents + "/{agent}", RequestFields.None, call =>
                call.Get<ProtocolAgents>().GetAsync(call.GetPathParameter("agent")!, call.Aborted)
            );
            api.MapRoute("GET", agents + "/{agent}/schemas", RequestFields.None, call =>
                call.Get<ProtocolAgents>().GetSchemasAsync(call.GetPathParameter("agent")!, call.Aborted)
            );
        }

        MapThreads(api);
        MapRuns(api, "/runs");
        MapRuns(api, "/threads/{thread}/runs");
        api.MapRoute("POST", "/runs/search", ProtocolFields.SearchRuns, call => call.Get<ProtocolRuns>().SearchAsync(threadId: null, call.Body, call.Aborted));
        api.MapRoute("GET", "/threads/{thread}/runs", ProtocolFields.ListRuns, call =>
            call.Get<ProtocolRuns>().SearchAsync(call.ThreadId, call.Query, call.Aborted)
        );
        MapStore(api);
        api.Map("/{**path}", context =>
            WriteErrorAsync(
                context,
                AgentProtocolException.NotFound(
                    $"Unknown route: {context.Request.Method} {context.Request.Path}. See docs/guides/agent-protocol.md for the supported routes."
                )
            )
        );
    }

    private static void MapThreads(RouteGroupBuilder api)
    {
        api.MapRoute("POST", "/threads", ProtocolFields.CreateThread, call => call.Get<ProtocolThreads>().CreateAsync(call.Body, call.Aborted));
        api.MapRoute("POST", "/threads/search", ProtocolFields.SearchThreads, call => call.Get<ProtocolThreads>().SearchAsync(call.Body, call.Aborted));
        api.MapRoute("GET", "/threads/{thread}", RequestFields.None, call => call.Get<ProtocolThreads>().GetAsync(call.ThreadId!, call.Aborted));
        api.MapRoute("PATCH", "/threads/{thread}", ProtocolFields.PatchThread, call =>
            call.Get<ProtocolThreads>().PatchAsync(call.ThreadId!, call.Body, call.Aborted)
        );
        api.MapRoute("DELETE", "/threads/{thread}", RequestFields.None, call => call.Get<ProtocolThreads>().DeleteAsync(call.ThreadId!, call.Aborted));
        api.MapRoute("POST", "/threads/{thread}/copy", RequestFields.None, call => call.Get<ProtocolThreads>().CopyAsync(call.ThreadId!, call.Aborted));
        api.MapRoute("GET", "/threads/{thread}/history", ProtocolFields.GetHistory, call =>
            call.Get<ProtocolThreads>().GetHistoryAsync(call.ThreadId!, call.Query, call.Aborted)
        );
        api.MapRoute("POST", "/threads/{thread}/history", ProtocolFields.PostHistory, call =>
            call.Get<ProtocolThreads>().GetHistoryAsync(call.ThreadId!, call.Body, call.Aborted)
        );
        api.MapRoute("GET", "/threads/{thread}/state", ProtocolFields.GetState, call => GetCheckpointAsync(call, id: null));
        api.MapRoute("GET", "/threads/{thread}/state/{id}", ProtocolFields.GetState, call => GetCheckpointAsync(call, call.GetPathParameter("id")));
        api.MapRoute("POST", "/threads/{thread}/state/checkpoint", ProtocolFields.PostState, call =>
            GetCheckpointAsync(call, call.Body.FindMember("checkpoint")?.FindString("checkpoint_id"))
        );
        api.MapRoute("POST", "/threads/{thread}/commands", ProtocolFields.ThreadCommand, call =>
            call.Get<ThreadCommandHandler>().ExecuteAsync(call.ThreadId!, call.Body, call.Aborted)
        );

        // LangGraph clients use the second path, and also use GET without a WebSocket.
        foreach (var path in new[] { "/threads/{thread}/stream", "/threads/{thread}/stream/events" })
        {
            api.MapRoute("POST", path, ProtocolFields.Subscribe, StreamThreadEventsAsync);
            api.MapRoute("GET", path, ProtocolFields.StreamThread, StreamThreadRunsAsync);
        }
    }

    private static void MapRuns(RouteGroupBuilder api, string runs)
    {
        api.MapRoute("POST", runs, ProtocolFields.CreateRun, async call => ProtocolRunMapper.ToJson(await StartRunAsync(call)));
        api.MapRoute("POST", runs + "/wait", ProtocolFields.CreateRun, async call =>
        {
            var run = await StartRunAsync(call);
            return await WaitAsync(call, run, IsLangGraphClient(call), CancelsStartedRun(call));
        });
        api.MapRoute("POST", runs + "/stream", ProtocolFields.CreateRun, async call =>
        {
            var run = await StartRunAsync(call);
            await StreamAsync(call, run, call.Body.FindMember("stream_mode"), CancelsStartedRun(call));
            return null;
        });
        api.MapRoute("GET", runs + "/{run}", RequestFields.None, async call => ProtocolRunMapper.ToJson(await GetRunAsync(call)));
        api.MapRoute("GET", runs + "/{run}/wait", RequestFields.None, async call =>
            await WaitAsync(call, await GetRunAsync(call), isLangGraphClient: false, cancelOnDisconnect: false)
        );
        api.MapRoute("GET", runs + "/{run}/join", ProtocolFields.JoinRun, async call =>
            await WaitAsync(call, await GetRunAsync(call), isLangGraphClient: true, call.CancelsJoinedRun)
        );
        api.MapRoute("GET", runs + "/{run}/stream", ProtocolFields.StreamRun, async call =>
        {
            await StreamAsync(call, await GetRunAsync(call), call.Query.FindMember("stream_mode"), call.CancelsJoinedRun);
            return null;
        });
        api.MapRoute("POST", runs + "/{run}/cancel", ProtocolFields.CancelRun, async call =>
        {
            await call.Get<ProtocolRuns>().CancelAsync(await GetRunAsync(call), isRollback: call.Query.FindString("action") == "rollback", call.Aborted);
            return null;
        });
        api.MapRoute("DELETE", runs + "/{run}", RequestFields.None, async call =>
        {
            call.Get<ProtocolRuns>().Delete(await GetRunAsync(call));
            return null;
        });
    }

    private static void MapStore(RouteGroupBuilder api)
    {
        api.MapRoute("PUT", "/store/items", ProtocolFields.PutItem, call => call.Get<ProtocolItemStore>().PutAsync(call.Body, call.Aborted));
        api.MapRoute("DELETE", "/store/items", ProtocolFields.DeleteItem, call => call.Get<ProtocolItemStore>().DeleteAsync(call.Body, call.Aborted));
        api.MapRoute("GET", "/store/items", ProtocolFields.GetItem, async call =>
        {
            // A single value contains the namespace segments, separated by dots.
            var given = call.Context.Request.Query["namespace"];
            IReadOnlyList<string> space = given.Count == 1 ? given[0]!.Split('.', StringSplitOptions.RemoveEmptyEntries) : [.. given.Select(n => n!)];
            var item = await call.Get<ProtocolItemStore>().GetAsync(space, call.Query.FindString("key"), call.Aborted);
            if (item is null && call.AcceptsOnlyJson)
            {
                throw AgentProtocolException.NotFound("Item not found.");
            }

            return item ?? ProtocolCall.Null;
        });
        api.MapRoute("POST", "/store/items/search", ProtocolFields.SearchItems, call => call.Get<ProtocolItemStore>().SearchAsync(call.Body, call.Aborted));
        api.MapRoute("POST", "/store/namespaces", ProtocolFields.ListNamespaces, async call =>
        {
            var all = await call.Get<ProtocolItemStore>().ListNamespacesAsync(call.Body, call.Aborted);
            return call.AcceptsOnlyJson ? all : new JsonObject { ["namespaces"] = all };
        });
    }

    private static bool IsLangGraphClient(ProtocolCall call) => call.ThreadId is not null || call.Body.FindMember("assistant_id") is not null;

    // By default, a disconnect cancels the run of an Agent Protocol client, but not that of a LangGraph client.
    private static bool CancelsStartedRun(ProtocolCall call) => call.Body.FindString("on_disconnect") is { } mode ? mode == "cancel" : !IsLangGraphClient(call);

    // A stopping peer closes the connections itself, and continues their runs after its restart.
    private static bool HasClientLeft(ProtocolCall call) =>
        call.Aborted.IsCancellationRequested && !call.Get<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested;

    private static Task<JsonNode?> GetCheckpointAsync(ProtocolCall call, string? id) =>
        call.Get<ProtocolThreads>().GetCheckpointAsync(call.ThreadId!, id, call.Aborted);

    private static Task<TaskView> GetRunAsync(ProtocolCall call) =>
        call.Get<ProtocolRuns>().GetAsync(call.ThreadId, call.GetPathParameter("run")!, call.Aborted);

    // LangGraph clients append these header values to their configured base URL.
    private static async Task<TaskView> StartRunAsync(ProtocolCall call)
    {
        var run = await call.Get<RunStarter>().StartAsync(call.ThreadId, call.Body, call.Aborted);
        var thread = call.ThreadId is { } id ? $"/threads/{id}" : "";
        call.Context.Response.Headers.ContentLocation = $"{thread}/runs/{ProtocolRunMapper.ToRunId(run.Id)}";
        return run;
    }

    private static async Task<JsonNode?> WaitAsync(ProtocolCall call, TaskView run, bool isLangGraphClient, bool cancelOnDisconnect)
    {
        var runs = call.Get<ProtocolRuns>();
        try
        {
            // Send spaces before the response to keep the connection open.
            var ended = runs.WaitAsync(run, call.Aborted);
            await call.WaitWithKeepAliveAsync(ended, " ", Json);
            var stopped = await ended;
            return isLangGraphClient ? await runs.GetValuesAsync(stopped, call.Aborted) : await runs.GetResultAsync(stopped, call.Aborted);
        }
        catch (OperationCanceledException) when (HasClientLeft(call) && cancelOnDisconnect)
        {
            await runs.AbandonAsync(run);
            throw;
        }
    }

    private static async Task StreamAsync(ProtocolCall call, TaskView run, JsonElement? modes, bool cancelOnDisconnect)
    {
        var runs = call.Get<ProtocolRuns>();
        if (!cancelOnDisconnect && call.ThreadId is { } thread)
        {
            call.Context.Response.Headers.Location = $"/threads/{thread}/runs/{ProtocolRunMapper.ToRunId(run.Id)}/stream";
        }

        try
        {
            var events = runs.StreamAsync(run, RunRequest.ParseStreamModes(modes), endsAtInterrupt: true, call.Aborted);
            await SendAsync(call, events, e => FormatEvent(e.Event, e.Data));
        }
        catch (OperationCanceledException) when (HasClientLeft(call) && cancelOnDisconnect)
        {
            await runs.AbandonAsync(run);
            throw;
        }
    }

    private static Task<JsonNode?> StreamThreadEventsAsync(ProtocolCall call)
    {
        var thread = call.Get<ProtocolThreads>().GetRequired(call.ThreadId!);
        var filter = EventFilter.Parse(call.Body);
        return StreamUntilClosedAsync(
            call,
            ended => call.Get<ThreadFeed>().StreamEventsAsync(thread.Id, filter, ended),
            e => $"id: {e.Id}\n{FormatEvent(e.Method, e.ToJson())}"
        );
    }

    private static Task<JsonNode?> StreamThreadRunsAsync(ProtocolCall call)
    {
        if (call.Context.WebSockets.IsWebSocketRequest)
        {
            throw AgentProtocolException.Invalid(
                $"WebSocket is not supported on this route. To receive events, POST {call.Context.Request.Path} with a list of 'channels'."
            );
        }

        var thread = call.Get<ProtocolThreads>().GetRequired(call.ThreadId!);
        return StreamUntilClosedAsync(call, ended => call.Get<ThreadFeed>().StreamRunsAsync(thread.Id, ended), e => FormatEvent(e.Event, e.Data));
    }

    /// <summary>Sends an unbounded event stream until the client disconnects or the peer stops.</summary>
    private static async Task<JsonNode?> StreamUntilClosedAsync<T>(
        ProtocolCall call,
        Func<CancellationToken, IAsyncEnumerable<T>> source,
        Func<T, string> write
    )
    {
        var stopping = call.Get<IHostApplicationLifetime>().ApplicationStopping;
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(call.Aborted, stopping);
        try
        {
            // The client waits for the subscription to be confirmed before it starts a run.
            await call.WriteAsync(": listening\n\n", EventStream);
            await SendAsync(call, source(ended.Token), write);
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The client sees the end of the stream and reconnects.
        }

        return null;
    }

    private static string FormatEvent(string name, JsonNode data) => $"event: {name}\ndata: {data.ToJsonString(JsonText.Plain)}\n\n";

    private static async Task SendAsync<T>(ProtocolCall call, IAsyncEnumerable<T> source, Func<T, string> write)
    {
        await using var events = source.GetAsyncEnumerator(call.Aborted);
        while (true)
        {
            var next = events.MoveNextAsync().AsTask();
            await call.WaitWithKeepAliveAsync(next, ": still running\n\n", EventStream);
            if (!await next)
            {
                return;
            }

            await call.WriteAsync(write(events.Current), EventStream);
        }
    }

    private static void MapRoute(this RouteGroupBuilder api, string httpMethod, string path, RequestFields fields, RouteHandler handler) =>
        api.MapMethods(path, [httpMethod], (RequestDelegate)(context => ServeAsync(context, fields, handler)));

    private static async Task ServeAsync(HttpContext context, RequestFields fields, RouteHandler handler)
    {
        try
        {
            BridgeFiles.UseOrigin(context.Request);
            var call = new ProtocolCall(context, await A2aEndpoint.ReadJsonBodyAsync(context));
            var bodyFields = fields.IsQuery ? RequestFields.None : fields;
            var queryFields = fields.IsQuery ? fields : RequestFields.None;
            bodyFields.Validate(call.Body, "");
            queryFields.Validate(call.Query, "");
            var json = await handler(call);
            if (json is not null)
            {
                await call.WriteAsync(json == ProtocolCall.Null ? "null" : json.ToJsonString(JsonText.Plain), Json);
            }
            else if (!context.Response.HasStarted)
            {
                context.Response.StatusCode = (int)HttpStatusCode.NoContent;
            }
        }
        catch (OperationCanceledException) when (context.RequestAborted.IsCancellationRequested)
        {
            // The client disconnected.
        }
        catch (Exception e) when (!context.Response.HasStarted)
        {
            var error = AgentProtocolException.From(e);
            if (error is null)
            {
                LogFailed(context.RequestServices.GetRequiredService<ILogger<ProtocolCall>>(), e);
            }

            await WriteErrorAsync(
                context,
                error ?? new(HttpStatusCode.InternalServerError, ErrorCodes.Internal, "Internal error. See the peer's log for details.")
            );
        }
    }

    private static Task WriteErrorAsync(HttpContext context, AgentProtocolException error)
    {
        context.Response.StatusCode = (int)error.Status;
        context.Response.ContentType = Json;
        return context.Response.WriteAsync(error.ToJson().ToJsonString(JsonText.Plain), context.RequestAborted);
    }

    [LoggerMessage(LogLevel.Error, "Unhandled exception in an Agent Protocol call")]
    private static partial void LogFailed(ILogger logger, Exception defect);
}
