using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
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
/// Serves LangChain's Agent Protocol 0.1.6 at <c>/agent-protocol</c>, with token authentication, for Agent Protocol and LangGraph clients. Where the two expect
/// different responses, the client type is inferred from the request. LangGraph clients send an <c>assistant_id</c> and accept any media type. Clients
/// generated from the protocol's OpenAPI document accept only JSON.
/// </summary>
internal static partial class AgentProtocolEndpoint
{
    /// <summary>The base path of the Agent Protocol routes.</summary>
    public const string Base = "/agent-protocol";

    private const string Json = "application/json";
    private const string EventStream = "text/event-stream";

    private delegate Task<JsonNode?> Answer(ProtocolCall call);

    public static IServiceCollection AddAgentProtocol(this IServiceCollection services) =>
        services
            .AddSingleton<ThreadStore>()
            .AddSingleton<ProtocolThreads>()
            .AddSingleton<ProtocolRuns>()
            .AddSingleton<ProtocolAgents>()
            .AddSingleton<ThreadFeed>()
            .AddSingleton<ThreadCommands>()
            .AddSingleton<StoreItems>();

    public static void MapAgentProtocol(this WebApplication app)
    {
        var api = app.MapGroup(Base);
        var options = app.Services.GetRequiredService<PeerOptions>();
        api.Serve("GET", "/info", _ => Task.FromResult<JsonNode?>(new JsonObject { ["version"] = options.AgentVersion }));
        foreach (var agents in new[] { "/agents", "/assistants" })
        {
            api.Serve("POST", agents + "/search", call => call.Get<ProtocolAgents>().SearchAsync(call.Body, call.Aborted));
            api.Serve("GET", agents + "/{agent}", call => call.Get<ProtocolAgents>().GetAsync(call.Named("agent")!, call.Aborted));
            api.Serve("GET", agents + "/{agent}/schemas", call => call.Get<ProtocolAgents>().GetSchemasAsync(call.Named("agent")!, call.Aborted));
        }

        MapThreads(api);
        MapRuns(api, "/runs");
        MapRuns(api, "/threads/{thread}/runs");
        api.Serve("POST", "/runs/search", call => call.Get<ProtocolRuns>().SearchAsync(null, call.Body, call.Aborted));
        api.Serve("GET", "/threads/{thread}/runs", call => call.Get<ProtocolRuns>().SearchAsync(call.Thread, call.Query, call.Aborted));
        MapStore(api);
        api.Map("/{**path}", context =>
            WriteErrorAsync(
                context,
                ProtocolException.NotFound($"Unknown route: {context.Request.Method} {context.Request.Path}. See docs/agent-protocol.md for the supported routes.")
            )
        );
    }

    private static void MapThreads(RouteGroupBuilder api)
    {
        api.Serve("POST", "/threads", call => call.Get<ProtocolThreads>().CreateAsync(call.Body, call.Aborted));
        api.Serve("POST", "/threads/search", call => call.Get<ProtocolThreads>().SearchAsync(call.Body, call.Aborted));
        api.Serve("GET", "/threads/{thread}", call => call.Get<ProtocolThreads>().GetAsync(call.Thread!, call.Aborted));
        api.Serve("PATCH", "/threads/{thread}", call => call.Get<ProtocolThreads>().PatchAsync(call.Thread!, call.Body, call.Aborted));
        api.Serve("DELETE", "/threads/{thread}", call => call.Get<ProtocolThreads>().DeleteAsync(call.Thread!, call.Aborted));
        api.Serve("POST", "/threads/{thread}/copy", call => call.Get<ProtocolThreads>().CopyAsync(call.Thread!, call.Aborted));
        api.Serve("GET", "/threads/{thread}/history", call => call.Get<ProtocolThreads>().HistoryAsync(call.Thread!, call.Query, call.Aborted));
        api.Serve("POST", "/threads/{thread}/history", call => call.Get<ProtocolThreads>().HistoryAsync(call.Thread!, call.Body, call.Aborted));
        api.Serve("GET", "/threads/{thread}/state", call => call.Get<ProtocolThreads>().StateAsync(call.Thread!, call.Aborted));
        api.Serve("POST", "/threads/{thread}/commands", call => call.Get<ThreadCommands>().AnswerAsync(call.Thread!, call.Body, call.Aborted));

        // LangGraph clients use the second path, and also use GET without a WebSocket.
        foreach (var path in new[] { "/threads/{thread}/stream", "/threads/{thread}/stream/events" })
        {
            api.Serve("POST", path, FollowAsync);
            api.Serve("GET", path, JoinAsync);
        }
    }

    private static void MapRuns(RouteGroupBuilder api, string runs)
    {
        api.Serve("POST", runs, async call => ProtocolRun.Of(await BeginAsync(call)));
        api.Serve("POST", runs + "/wait", async call =>
        {
            var isOfLangGraph = call.Thread is not null || call.Body.Member("assistant_id") is not null;
            return await WaitAsync(call, await BeginAsync(call), isOfLangGraph, call.Body.Text("on_disconnect") ?? (isOfLangGraph ? "continue" : "cancel"));
        });
        api.Serve("POST", runs + "/stream", async call =>
        {
            var run = await BeginAsync(call);
            var isOfLangGraph = call.Thread is not null || call.Body.Member("assistant_id") is not null;
            await StreamAsync(call, run, call.Body.Member("stream_mode"), call.Body.Text("on_disconnect") ?? (isOfLangGraph ? "continue" : "cancel"));
            return null;
        });
        api.Serve("GET", runs + "/{run}", async call => ProtocolRun.Of(await RunAsync(call)));
        api.Serve("GET", runs + "/{run}/wait", async call => await WaitAsync(call, await RunAsync(call), false, "continue"));
        api.Serve("GET", runs + "/{run}/join", async call =>
            await WaitAsync(call, await RunAsync(call), true, call.Query.Text("cancel_on_disconnect") == "1" ? "cancel" : "continue")
        );
        api.Serve("GET", runs + "/{run}/stream", async call =>
        {
            var isCancelled = call.Query.Text("cancel_on_disconnect") == "1";
            await StreamAsync(call, await RunAsync(call), call.Query.Member("stream_mode"), isCancelled ? "cancel" : "continue");
            return null;
        });
        api.Serve("POST", runs + "/{run}/cancel", async call =>
        {
            await call.Get<ProtocolRuns>().CancelAsync(await RunAsync(call), call.Aborted);
            return null;
        });
        api.Serve("DELETE", runs + "/{run}", async call =>
        {
            call.Get<ProtocolRuns>().Delete(await RunAsync(call));
            return null;
        });
    }

    private static void MapStore(RouteGroupBuilder api)
    {
        api.Serve("PUT", "/store/items", call => call.Get<StoreItems>().PutAsync(call.Body, call.Aborted));
        api.Serve("DELETE", "/store/items", call => call.Get<StoreItems>().DeleteAsync(call.Body, call.Aborted));
        api.Serve("GET", "/store/items", async call =>
        {
            // A single value contains the namespace segments, separated by dots.
            var given = call.Context.Request.Query["namespace"];
            IReadOnlyList<string> space = given.Count == 1 ? given[0]!.Split('.', StringSplitOptions.RemoveEmptyEntries) : [.. given.Select(n => n!)];
            var item = await call.Get<StoreItems>().GetAsync(space, call.Query.Text("key"), call.Aborted);
            return item is null && call.TakesOnlyJson ? throw ProtocolException.NotFound("Item not found.") : item ?? ProtocolCall.Null;
        });
        api.Serve("POST", "/store/items/search", call => call.Get<StoreItems>().SearchAsync(call.Body, call.Aborted));
        api.Serve("POST", "/store/namespaces", async call =>
        {
            var all = await call.Get<StoreItems>().NamespacesAsync(call.Body, call.Aborted);
            return call.TakesOnlyJson ? all : new JsonObject { ["namespaces"] = all };
        });
    }

    private static Task<TaskView> RunAsync(ProtocolCall call) => call.Get<ProtocolRuns>().GetAsync(call.Thread, call.Named("run")!, call.Aborted);

    // LangGraph clients append these header values to their configured base URL.
    private static async Task<TaskView> BeginAsync(ProtocolCall call)
    {
        var run = await call.Get<ProtocolRuns>().BeginAsync(call.Thread, call.Body, call.Aborted);
        var thread = call.Thread is { } id ? $"/threads/{id}" : "";
        call.Context.Response.Headers.ContentLocation = $"{thread}/runs/{ProtocolRun.IdOf(run.Id)}";
        return run;
    }

    private static async Task<JsonNode?> WaitAsync(ProtocolCall call, TaskView run, bool isOfLangGraph, string onDisconnect)
    {
        var runs = call.Get<ProtocolRuns>();
        try
        {
            // Send spaces before the response to keep the connection open.
            var ended = runs.WaitAsync(run, call.Aborted);
            await call.UntilAsync(ended, " ", Json);
            return isOfLangGraph ? await runs.ValuesAsync(await ended, call.Aborted) : await runs.ResultAsync(await ended, call.Aborted);
        }
        catch (OperationCanceledException) when (call.Aborted.IsCancellationRequested && onDisconnect == "cancel")
        {
            await runs.AbandonAsync(run);
            throw;
        }
    }

    private static async Task StreamAsync(ProtocolCall call, TaskView run, JsonElement? modes, string onDisconnect)
    {
        var runs = call.Get<ProtocolRuns>();
        if (onDisconnect != "cancel" && call.Thread is { } thread)
        {
            call.Context.Response.Headers.Location = $"/threads/{thread}/runs/{ProtocolRun.IdOf(run.Id)}/stream";
        }

        try
        {
            await SendAsync(call, runs.StreamAsync(run, RunRequest.ModesOf(modes), call.Aborted), e => Event(e.Event, e.Data));
        }
        catch (OperationCanceledException) when (call.Aborted.IsCancellationRequested && onDisconnect == "cancel")
        {
            await runs.AbandonAsync(run);
            throw;
        }
    }

    private static Task<JsonNode?> FollowAsync(ProtocolCall call)
    {
        var (thread, wanted) = (call.Get<ProtocolThreads>().Find(call.Thread!), EventFilter.Read(call.Body));
        return ListenAsync(call, ended => call.Get<ThreadFeed>().EventsAsync(thread.Id, wanted, ended), e => $"id: {e.Id}\n{Event(e.Method, e.ToJson())}");
    }

    private static Task<JsonNode?> JoinAsync(ProtocolCall call)
    {
        if (call.Context.WebSockets.IsWebSocketRequest)
        {
            throw ProtocolException.Invalid($"WebSocket is not supported on this route. To receive events, POST {call.Context.Request.Path} with a list of 'channels'.");
        }

        var thread = call.Get<ProtocolThreads>().Find(call.Thread!);
        return ListenAsync(call, ended => call.Get<ThreadFeed>().NewsAsync(thread.Id, ended), e => Event(e.Event, e.Data));
    }

    /// <summary>Sends an unbounded event stream until the client disconnects or the peer stops.</summary>
    private static async Task<JsonNode?> ListenAsync<T>(ProtocolCall call, Func<CancellationToken, IAsyncEnumerable<T>> news, Func<T, string> write)
    {
        var stopping = call.Get<IHostApplicationLifetime>().ApplicationStopping;
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(call.Aborted, stopping);
        try
        {
            // The client waits for the subscription to be confirmed before it starts a run.
            await call.WriteAsync(": listening\n\n", EventStream);
            await SendAsync(call, news(ended.Token), write);
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The client sees the end of the stream and reconnects.
        }

        return null;
    }

    private static string Event(string name, JsonNode data) => $"event: {name}\ndata: {data.ToJsonString(JsonText.Plain)}\n\n";

    private static async Task SendAsync<T>(ProtocolCall call, IAsyncEnumerable<T> news, Func<T, string> write)
    {
        await using var events = news.GetAsyncEnumerator(call.Aborted);
        while (true)
        {
            var next = events.MoveNextAsync().AsTask();
            await call.UntilAsync(next, ": still running\n\n", EventStream);
            if (!await next)
            {
                return;
            }

            await call.WriteAsync(write(events.Current), EventStream);
        }
    }

    private static void Serve(this RouteGroupBuilder api, string verb, string path, Answer answer) =>
        api.MapMethods(path, [verb], (RequestDelegate)(context => ServeAsync(context, answer)));

    private static async Task ServeAsync(HttpContext context, Answer answer)
    {
        try
        {
            var call = new ProtocolCall(context, await A2aEndpoint.ReadAsync(context));
            if (await answer(call) is { } json)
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
            var refused = ProtocolException.Of(e);
            if (refused is null)
            {
                LogFailed(context.RequestServices.GetRequiredService<ILogger<ProtocolCall>>(), e);
            }

            await WriteErrorAsync(context, refused ?? new(HttpStatusCode.InternalServerError, ErrorCodes.Internal, "Internal error. See the peer's log for details."));
        }
    }

    private static Task WriteErrorAsync(HttpContext context, ProtocolException error)
    {
        context.Response.StatusCode = (int)error.Status;
        context.Response.ContentType = Json;
        return context.Response.WriteAsync(error.ToJson().ToJsonString(JsonText.Plain), context.RequestAborted);
    }

    [LoggerMessage(LogLevel.Error, "Unhandled exception in an Agent Protocol call")]
    private static partial void LogFailed(ILogger logger, Exception defect);
}
