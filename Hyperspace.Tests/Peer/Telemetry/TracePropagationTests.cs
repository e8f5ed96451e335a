using System.Collections.Concurrent;
using System.Net.Http.Json;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Recursive;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Telemetry;

/// <summary>Tests that a caller's trace context reaches the server behind a remote tool, even when neither peer exports telemetry.</summary>
[ThoroughClass]
public sealed class TracePropagationTests(PeerProcessFixture caller) : IClassFixture<PeerProcessFixture>, IAsyncLifetime
{
    private const string TraceId = "0af7651916cd43dd8448eb211c80319c";
    private const string Traceparent = $"00-{TraceId}-b7ad6b7169203331-01";
    private readonly PeerProcessFixture _provider = new();
    private readonly ConcurrentQueue<string> _seen = new();
    private WebApplication _program = null!;
    private string _tool = "";

    public async Task InitializeAsync()
    {
        _program = await LoopbackSite.StartAsync(app => app.MapPost("/", (HttpRequest request) =>
            {
                _seen.Enqueue(request.Headers.TraceParent.ToString());
                return Results.Text("done");
            }));
        await _provider.InitializeAsync();
        var registered = await _provider.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = "traced",
                ["description"] = "Looks at the trace of a call.",
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = _program.Urls.First() },
                ["audience"] = "public",
            }
        );
        _tool = registered["result"]!["toolId"]!.GetValue<string>();
        await caller.CallAsync("node.connect", new JsonObject { ["multiaddr"] = _provider.Address.ToString() });
    }

    public async Task DisposeAsync()
    {
        await _provider.DisposeAsync();
        await _program.DisposeAsync();
    }

    [Fact]
    public async Task Trace_is_propagated_from_the_request_header()
    {
        var session = (await caller.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["result"]![
            "id"
        ]!.GetValue<string>();
        var call = Call("tool.invoke", new JsonObject { ["toolId"] = _tool, ["sessionId"] = session });
        await PostAsync("rpc", call, Traceparent);
        Assert.Contains(TraceId, Assert.Single(_seen), StringComparison.Ordinal);

        // A request without a trace context does not join the earlier trace.
        call["params"]!["params"] = new JsonObject { ["again"] = true };
        await PostAsync("rpc", call, null);
        Assert.DoesNotContain(TraceId, _seen.Last(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Trace_is_propagated_from_mcp_message_metadata()
    {
        var call = Call(
            "tools/call",
            new JsonObject
            {
                ["name"] = "call_tool",
                ["arguments"] = new JsonObject { ["tool"] = _tool, ["arguments"] = new JsonObject() },
                ["_meta"] = new JsonObject { ["traceparent"] = Traceparent },
            }
        );
        await PostAsync("mcp", call, null);
        Assert.Contains(TraceId, Assert.Single(_seen), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Trace_is_propagated_from_web_socket_call_metadata()
    {
        var session = (await caller.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["result"]![
            "id"
        ]!.GetValue<string>();
        var parameters = new JsonObject
        {
            ["toolId"] = _tool,
            ["sessionId"] = session,
            ["_meta"] = new JsonObject { ["traceparent"] = Traceparent },
        };
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://{caller.Api.Authority}/ws?token={caller.Token}"), default);
        await SendAsync(socket, Call("tool.invoke", parameters));
        Assert.Contains(TraceId, Assert.Single(_seen), StringComparison.Ordinal);

        // The next call on the same connection is not part of the trace.
        parameters.Remove("_meta");
        parameters["params"] = new JsonObject { ["again"] = true };
        await SendAsync(socket, Call("tool.invoke", (JsonObject)parameters.DeepClone()));
        Assert.DoesNotContain(TraceId, _seen.Last(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Trace_is_propagated_through_task_steps_and_subtasks()
    {
        var step = new JsonObject { ["id"] = "look", ["tool"] = _tool };
        var plan = new JsonObject { ["steps"] = new JsonArray(step) };
        var whole = new JsonObject { ["steps"] = new JsonArray(new JsonObject { ["id"] = "part", ["plan"] = plan }) };
        await PostAsync("rpc", Call("recursive.run", new JsonObject { ["task"] = new JsonObject(), ["plan"] = whole }), Traceparent);
        Assert.Contains(TraceId, Assert.Single(_seen), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Trace_is_propagated_to_the_agent_that_executes_a_task()
    {
        var given = new TaskCompletionSource<string>();
        await using var agent = await TaskAgent.ServeAsync(_provider.Api, _provider.Token, "look", (_, task) =>
        {
            given.TrySetResult($"{task["traceparent"]}");
            return Task.FromResult<JsonNode?>("done");
        });

        await caller.CallAsync("trust.set", new JsonObject { ["peerId"] = _tool.Split('/')[0] });

        // Retry, because no worker is found until the peers have exchanged gossip.
        await Eventually.TrueAsync(async () =>
        {
            await PostAsync("rpc", Call("recursive.run", new JsonObject { ["task"] = "Look.", ["taskType"] = "look" }), Traceparent);
            return given.Task.IsCompleted;
        });
        Assert.Contains(TraceId, await given.Task, StringComparison.Ordinal);
    }

    private static async Task SendAsync(ClientWebSocket socket, JsonObject call)
    {
        await socket.SendAsync(JsonSerializer.SerializeToUtf8Bytes(call), WebSocketMessageType.Text, endOfMessage: true, default);
        var buffer = new byte[64 * 1024];
        var response = await socket.ReceiveAsync(buffer, default);
        Assert.Contains("\"ok\":true", Encoding.UTF8.GetString(buffer, 0, response.Count), StringComparison.Ordinal);
    }

    private static JsonObject Call(string method, JsonObject parameters) =>
        new()
        {
            ["jsonrpc"] = "2.0",
            ["id"] = 1,
            ["method"] = method,
            ["params"] = parameters,
        };

    private async Task PostAsync(string path, JsonObject call, string? traceparent)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(path, UriKind.Relative)) { Content = JsonContent.Create(call) };
        request.Headers.Accept.ParseAdd("application/json, text/event-stream");
        if (traceparent is not null)
        {
            request.Headers.Add("traceparent", traceparent);
        }

        using var response = await caller.Http.SendAsync(request);
        Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync());
    }
}
