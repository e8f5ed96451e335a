using System.Diagnostics;
using System.Net.Http.Headers;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>A tool and the peer that offers it.</summary>
internal sealed record OfferedTool(LinkPeer Seller, CatalogTool Tool)
{
    public string Id => $"{Seller.PeerId}/{Tool.Name}";
}

/// <summary>A peer process on a <see cref="LinkHost"/>, and the agent that uses its API. Every operation verifies its result.</summary>
internal sealed class LinkPeer : IAsyncDisposable
{
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan DiscoveryTimeout = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private readonly ChildPeer _process;
    private readonly HttpClient _http;
    private readonly CancellationToken _cancellationToken;
    private readonly List<ClientWebSocket> _workers = [];
    private ToolServer? _server;
    private string? _session;
    private int _calls;

    public LinkPeer(LinkHost host, ChildPeer process, CancellationToken cancellationToken)
    {
        (Host, _process, _cancellationToken) = (host, process, cancellationToken);
        _http = new HttpClient(host.CreateHttpHandler()) { BaseAddress = process.ApiUrl, Timeout = RequestTimeout };
        _http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", process.Token);
    }

    public LinkHost Host { get; }

    public string PeerId => _process.PeerId;

    public string Listen => _process.Listen;

    /// <summary>The tools that this peer sells.</summary>
    public IReadOnlyList<OfferedTool> Tools { get; private set; } = [];

    /// <summary>Returns this peer's first tool of a kind.</summary>
    public OfferedTool this[CatalogToolKind kind] => Tools.First(offered => offered.Tool.Kind == kind);

    /// <exception cref="InvalidOperationException">The peer returned an error.</exception>
    public async Task<JsonNode> CallAsync(string method, JsonObject? parameters = null)
    {
        using var response = await PostAsync("rpc", method, parameters ?? [], "application/json");
        return GetResult(method, await response.Content.ReadAsStringAsync(_cancellationToken));
    }

    /// <summary>Returns whether the peer's build has circles and audiences. An older build shares everything with every peer.</summary>
    public async Task<bool> HasCirclesAsync()
    {
        using var response = await PostAsync("rpc", "circle.list", [], "application/json");
        return StrictJson.ParseNode(await response.Content.ReadAsStringAsync(_cancellationToken))!["result"] is not null;
    }

    /// <summary>Offers the ten tools of a seller in <see cref="ToolCatalog"/> to the public.</summary>
    public async Task SellAsync(int seller)
    {
        _server = await ToolServer.StartAsync(Host, null, _cancellationToken);
        Tools = [.. ToolCatalog.GetTools(seller).Select(tool => new OfferedTool(this, tool))];
        foreach (var offered in Tools)
        {
            await CallAsync("tool.register", offered.Tool.ToRegistration(_server.Url));
        }
    }

    /// <summary>Returns the IDs of the tools that <c>tool.discover</c> finds.</summary>
    public async Task<IReadOnlyList<string>> DiscoverAsync(string query) =>
        [.. (await CallAsync("tool.discover", new JsonObject { ["query"] = query })).AsArray().Select(tool => tool!["id"]!.GetValue<string>())];

    /// <summary>Searches once for a tool that must be found.</summary>
    public async Task FindAsync(OfferedTool offered, string query) =>
        Require((await DiscoverAsync(query)).Contains(offered.Id), $"The search for '{query}' did not find {offered.Tool.Name}.");

    /// <summary>Searches once with a query that must match no tool.</summary>
    public async Task FindNothingAsync(string query) => Require((await DiscoverAsync(query)).Count == 0, $"The search for '{query}' found a tool.");

    /// <summary>Searches once through the MCP tool <c>find_tools</c> for a tool that must be found.</summary>
    public async Task FindWithMcpAsync(OfferedTool offered, string task)
    {
        var call = new JsonObject
        {
            ["name"] = "find_tools",
            ["arguments"] = new JsonObject { ["task"] = task },
        };
        using var response = await PostAsync("mcp", "tools/call", call, "application/json, text/event-stream");
        var text = await response.Content.ReadAsStringAsync(_cancellationToken);
        Require(text.Contains(offered.Tool.Name, StringComparison.Ordinal), $"find_tools did not find {offered.Tool.Name}: {text}");
    }

    /// <summary>Repeats a search until it finds the tool.</summary>
    public async Task WaitForToolAsync(OfferedTool offered)
    {
        var clock = Stopwatch.StartNew();
        while (!(await DiscoverAsync(offered.Tool.Query)).Contains(offered.Id))
        {
            Require(clock.Elapsed < DiscoveryTimeout, $"{Host.Name} did not find {offered.Tool.Name} within {DiscoveryTimeout.TotalSeconds} s.");
            await Task.Delay(PollInterval, _cancellationToken);
        }
    }

    /// <summary>Returns whether this peer has a connection to another peer. This pings all connected peers.</summary>
    public async Task<bool> IsConnectedAsync(LinkPeer other) =>
        (await CallAsync("node.peers")).AsArray().Any(peer => peer!["peerId"]!.GetValue<string>() == other.PeerId);

    /// <summary>Calls a tool, and pays on credit if the tool has a price.</summary>
    public async Task InvokeAsync(OfferedTool offered)
    {
        var call = await CreateCallAsync(offered);
        call["timeoutMs"] = 60_000;
        var result = await CallAsync("tool.invoke", call);
        Require(result["ok"]!.GetValue<bool>(), $"{offered.Tool.Name} failed: {result["error"]}");
        Require(
            offered.Tool.Kind == CatalogToolKind.Free || offered.Seller == this || result["receipt"] is not null,
            $"{offered.Tool.Name} returned no receipt."
        );
        Require(
            offered.Tool.Kind != CatalogToolKind.Large || result["content"]!.GetValue<string>().Length == ToolServer.LargeBytes,
            $"The result of {offered.Tool.Name} is truncated."
        );
    }

    /// <summary>Calls a streaming tool, reads the whole stream and returns the time until the first token.</summary>
    public async Task<TimeSpan> StreamAsync(OfferedTool offered)
    {
        var call = await CreateCallAsync(offered);
        (call["maxCost"], call["perTokens"]) = (0.01m, 100);
        var clock = Stopwatch.StartNew();
        using var response = await PostAsync("rpc", "tool.stream", call, "application/x-ndjson");
        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync(_cancellationToken));
        var first = await lines.ReadLineAsync(_cancellationToken);
        var elapsed = clock.Elapsed;
        Require(first?.Contains("tool.tokens", StringComparison.Ordinal) == true, $"The stream did not start with a token: {first}");
        await lines.ReadToEndAsync(_cancellationToken);
        return elapsed;
    }

    /// <summary>Serves a paid task type for the public until this peer is disposed.</summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="onTask">Called when a task arrives, before the task is completed.</param>
    /// <returns>The tool ID of the worker.</returns>
    public async Task<string> ServeAsync(string taskType, Action onTask)
    {
        var socket = new ClientWebSocket();
        _workers.Add(socket);
        socket.Options.SetRequestHeader("Authorization", "Bearer " + _process.Token);
        await socket.ConnectAsync(new UriBuilder(_process.ApiUrl) { Scheme = "ws", Path = "/ws" }.Uri, _http, _cancellationToken);
        await SendAsync(
            "recursive.serve",
            new JsonObject
            {
                ["taskType"] = taskType,
                ["price"] = ToolCatalog.Price,
                ["audience"] = "public",
            }
        );
        var buffer = new byte[64 * 1024];
        var served = GetResult("recursive.serve", await ReceiveAsync());

        // The loop ends with an exception when the socket is disposed. Any earlier failure appears as a failed task.
        _ = Task.Run(
            async () =>
            {
                while (StrictJson.ParseNode(await ReceiveAsync()) is { } message)
                {
                    if (message["method"]?.GetValue<string>() == "recursive.task")
                    {
                        onTask();
                        await SendAsync("recursive.complete", new JsonObject { ["taskId"] = message["params"]!["taskId"]!.DeepClone(), ["output"] = "Done." });
                    }
                }
            },
            _cancellationToken
        );
        return served["toolId"]!.GetValue<string>();

        Task SendAsync(string method, JsonObject parameters) =>
            socket.SendAsync(Encoding.UTF8.GetBytes(FormatRequest(method, parameters)), WebSocketMessageType.Text, endOfMessage: true, _cancellationToken);

        async Task<string> ReceiveAsync()
        {
            var length = 0;
            ValueWebSocketReceiveResult part;
            do
            {
                part = await socket.ReceiveAsync(buffer.AsMemory(length), _cancellationToken);
                length += part.Count;
            } while (!part.EndOfMessage);
            return Encoding.UTF8.GetString(buffer, 0, length);
        }
    }

    /// <summary>Returns the ID of this peer's session, which begins on first use.</summary>
    public async Task<string> GetSessionAsync() =>
        _session ??= (await CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["id"]!.GetValue<string>();

    /// <exception cref="InvalidOperationException">The condition is false.</exception>
    public static void Require(bool condition, string failure)
    {
        if (!condition)
        {
            throw new InvalidOperationException(failure);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _workers.ForEach(socket => socket.Dispose());
        _http.Dispose();

        // A graceful stop would wait for round trips and for lost peers.
        _process.Kill();
        await _process.DisposeAsync();
        if (_server is not null)
        {
            await _server.DisposeAsync();
        }
    }

    private static string FormatRequest(string method, JsonObject parameters) =>
        new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["id"] = 1,
            ["method"] = method,
            ["params"] = parameters,
        }.ToJsonString();

    private static JsonNode GetResult(string method, string response)
    {
        var reply = StrictJson.ParseNode(response)!;
        return reply["result"] ?? throw new InvalidOperationException($"{method} failed: {reply["error"]?["message"]}");
    }

    private async Task<JsonObject> CreateCallAsync(OfferedTool offered) =>
        new()
        {
            ["toolId"] = offered.Id,
            ["sessionId"] = await GetSessionAsync(),
            ["params"] = new JsonObject { ["query"] = $"entry {++_calls}" },
            ["maxPrice"] = ToolCatalog.Price,
        };

    private async Task<HttpResponseMessage> PostAsync(string path, string method, JsonObject parameters, string accept)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, path);
        request.Content = new StringContent(FormatRequest(method, parameters), new MediaTypeHeaderValue("application/json"));
        request.Headers.Accept.ParseAdd(accept);
        return await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, _cancellationToken);
    }
}
