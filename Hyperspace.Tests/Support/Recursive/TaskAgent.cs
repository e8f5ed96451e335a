using System.Collections.Concurrent;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Recursive;

/// <summary>An agent that connects to a peer's WebSocket API and executes tasks, as a user's program would.</summary>
internal sealed class TaskAgent : IAsyncDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(120);
    private readonly ClientWebSocket _socket = new();
    private readonly SemaphoreSlim _writing = new(1);
    private readonly ConcurrentDictionary<int, TaskCompletionSource<JsonNode>> _calls = new();
    private readonly CancellationTokenSource _closed = new();
    private readonly Func<TaskAgent, JsonNode, Task<JsonNode?>> _work;
    private readonly JsonObject _terms;
    private Task _reading = Task.CompletedTask;
    private int _lastId;

    private TaskAgent(Func<TaskAgent, JsonNode, Task<JsonNode?>> work, JsonObject terms) => (_work, _terms) = (work, terms);

    /// <summary>The tasks assigned to this agent.</summary>
    public ConcurrentQueue<JsonNode> Tasks { get; } = new();

    /// <summary>The progress notifications for tasks that this agent started and is waiting for.</summary>
    public ConcurrentQueue<JsonNode> Progress { get; } = new();

    /// <summary>The ids of the canceled tasks.</summary>
    public ConcurrentQueue<string> Cancelled { get; } = new();

    /// <summary>Connects to a peer and serves a task type.</summary>
    /// <param name="api">The URL of the peer's API.</param>
    /// <param name="token">The API token.</param>
    /// <param name="taskType">The task type to serve.</param>
    /// <param name="work">
    /// The handler that maps the parameters of recursive.task to an output. An exception fails the task with its message. A null output sends no response.
    /// </param>
    /// <param name="price">The price per task.</param>
    /// <param name="maxConcurrency">The maximum number of concurrent tasks.</param>
    /// <param name="name">The name that the test uses for the peer.</param>
    /// <param name="http">The client that connects to the peer, or null to use a socket.</param>
    public static async Task<TaskAgent> ServeAsync(
        Uri api,
        string token,
        string taskType,
        Func<TaskAgent, JsonNode, Task<JsonNode?>> work,
        double price = 0,
        int maxConcurrency = 1,
        string name = "",
        HttpClient? http = null
    )
    {
        var terms = new JsonObject
        {
            ["taskType"] = taskType,
            ["description"] = $"Does {taskType}.",
            ["price"] = price,
            ["atOnce"] = maxConcurrency,
            ["audience"] = "public",
        };
        return await ConnectAsync(api, token, terms, work, name, http);
    }

    /// <summary>Connects to a peer of a test network and serves a task type.</summary>
    public static Task<TaskAgent> ServeAsync(
        TestPeer peer,
        string taskType,
        Func<TaskAgent, JsonNode, Task<JsonNode?>> work,
        double price = 0,
        int maxConcurrency = 1
    ) =>
        peer.Network.RunAsync(
            ServeAsync(peer.Api.Address.Url, peer.Api.Address.Token, taskType, work, price, maxConcurrency, peer.Name, peer.CreateHttpClient())
        );

    /// <summary>Connects to a peer of a test network and serves a tool. <see cref="Tasks"/> lists its calls.</summary>
    public static Task<TaskAgent> OfferAsync(TestPeer peer, string name, Func<TaskAgent, JsonNode, Task<JsonNode?>> work, decimal price, int maxConcurrency)
    {
        var terms = new JsonObject
        {
            ["name"] = name,
            ["description"] = $"Does {name}.",
            ["inputSchema"] = new JsonObject { ["type"] = "object" },
            ["price"] = price,
            ["atOnce"] = maxConcurrency,
        };
        return peer.Network.RunAsync(ConnectAsync(peer.Api.Address.Url, peer.Api.Address.Token, terms, work, peer.Name, peer.CreateHttpClient()));
    }

    /// <summary>The name that the test uses for the agent's peer.</summary>
    public string Name { get; private init; } = "";

    /// <summary>Connects to a restarted peer and serves the same task type again.</summary>
    public async Task<TaskAgent> ReconnectAsync(Uri api, string token)
    {
        await DisposeAsync();
        return await ConnectAsync(api, token, _terms, _work, Name);
    }

    private static async Task<TaskAgent> ConnectAsync(
        Uri api,
        string token,
        JsonObject terms,
        Func<TaskAgent, JsonNode, Task<JsonNode?>> work,
        string name,
        HttpClient? http = null
    )
    {
        var agent = new TaskAgent(work, terms) { Name = name };
        agent._socket.Options.SetRequestHeader("Authorization", "Bearer " + token);
        await agent._socket.ConnectAsync(new UriBuilder(api) { Scheme = "ws", Path = "/ws" }.Uri, http, CancellationToken.None);
        agent._reading = agent.ReadAsync();
        await agent.CallAsync(terms.ContainsKey("name") ? "tool.serve" : "recursive.serve", (JsonObject)terms.DeepClone());
        return agent;
    }

    /// <summary>Calls an API method over the agent's connection.</summary>
    public async Task<JsonNode?> CallAsync(string method, JsonObject parameters)
    {
        var (id, response) = (Interlocked.Increment(ref _lastId), new TaskCompletionSource<JsonNode>(TaskCreationOptions.RunContinuationsAsynchronously));
        _calls[id] = response;
        var call = new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["id"] = id,
            ["method"] = method,
            ["params"] = parameters,
        };
        await _writing.WaitAsync();
        try
        {
            await _socket.SendAsync(Encoding.UTF8.GetBytes(call.ToJsonString()), WebSocketMessageType.Text, endOfMessage: true, _closed.Token);
        }
        finally
        {
            _writing.Release();
        }

        var reply = await response.Task.WaitAsync(Timeout);
        return reply["error"] is { } error ? throw new InvalidOperationException(error["message"]!.GetValue<string>()) : reply["result"];
    }

    public async ValueTask DisposeAsync()
    {
        await _closed.CancelAsync();
        _socket.Abort();
        await _reading;
        _socket.Dispose();
    }

    private async Task ReadAsync()
    {
        var buffer = new byte[64 * 1024];
        while (true)
        {
            using var message = new MemoryStream();
            ValueWebSocketReceiveResult part;
            do
            {
                try
                {
                    part = await _socket.ReceiveAsync(buffer.AsMemory(), _closed.Token);
                }
                catch (Exception e) when (e is OperationCanceledException or WebSocketException or ObjectDisposedException)
                {
                    return;
                }

                message.Write(buffer, 0, part.Count);
            } while (!part.EndOfMessage && part.MessageType != WebSocketMessageType.Close);

            if (part.MessageType == WebSocketMessageType.Close)
            {
                return;
            }

            var node = JsonNode.Parse(message.ToArray())!;
            if (node["id"] is { } id)
            {
                _calls[id.GetValue<int>()].SetResult(node);
            }
            else if (node["method"]!.GetValue<string>() is "recursive.task" or "tool.request")
            {
                Tasks.Enqueue(node["params"]!);
                _ = ExecuteAsync(node["params"]!);
            }
            else if (node["method"]!.GetValue<string>() == "recursive.progress")
            {
                Progress.Enqueue(node["params"]!);
            }
            else if (node["method"]!.GetValue<string>() == "recursive.cancelled")
            {
                Cancelled.Enqueue(node["params"]!["taskId"]!.GetValue<string>());
            }
        }
    }

    private async Task ExecuteAsync(JsonNode task)
    {
        if (task["callId"] is { } call)
        {
            await CallAsync("tool.respond", new JsonObject { ["callId"] = call.DeepClone(), ["output"] = await _work(this, task) });
            return;
        }

        var id = task["taskId"]!.GetValue<string>();
        try
        {
            if (await _work(this, task) is { } output)
            {
                await CallAsync("recursive.complete", new JsonObject { ["taskId"] = id, ["output"] = output.DeepClone() });
            }
        }
        catch (Exception e) when (e is not (OperationCanceledException or WebSocketException))
        {
            await CallAsync("recursive.fail", new JsonObject { ["taskId"] = id, ["error"] = e.Message });
        }
    }
}
