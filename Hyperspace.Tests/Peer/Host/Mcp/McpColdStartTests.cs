using System.IO.Pipelines;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Mcp;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Tests.Host.Mcp;

/// <summary>Runs the stdio proxy in this process, with a peer that does not finish starting until the test allows it.</summary>
public sealed class McpColdStartTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>, IAsyncLifetime
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);
    private readonly string _directory = Directory.CreateTempSubdirectory("hyperspace-cold-").FullName;
    private readonly TaskCompletionSource _mayStart = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<string> _pins = [];
    private readonly List<JsonNode> _received = [];
    private StreamWriter _input = null!;
    private StreamReader _output = null!;
    private McpForwarder _forwarder = null!;
    private Task _running = null!;
    private bool _isStateless;
    private int _id;

    public Task InitializeAsync()
    {
        var (input, output) = (new Pipe(), new Pipe(new PipeOptions(pauseWriterThreshold: 0)));
        (_input, _output) = (new StreamWriter(input.Writer.AsStream()) { AutoFlush = true }, new StreamReader(output.Reader.AsStream()));
        _forwarder = new McpForwarder(_directory, AgentRunCache.NewId(), null, _pins, StartPeerAsync);
        var proxy = new McpStdioProxy(new StreamReader(input.Reader.AsStream()), output.Writer.AsStream(), _forwarder, new FastTime());
        _running = Task.WhenAll(_forwarder.WarmUpAsync(CancellationToken.None), proxy.RunAsync(CancellationToken.None));
        return Task.CompletedTask;
    }

    public async Task DisposeAsync()
    {
        _mayStart.TrySetResult();
        await _input.DisposeAsync();
        await _running.WaitAsync(Timeout);
        _forwarder.Dispose();
        _output.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Startup_requests_are_answered_like_the_peer_and_the_first_call_waits_for_the_peer(bool isStateless)
    {
        await ConnectAsync(isStateless);
        var (tools, templates) = (await RequestAsync("tools/list"), await RequestAsync("resources/templates/list"));
        Assert.Empty((await RequestAsync("prompts/list"))["prompts"]!.AsArray());
        Assert.Empty((await RequestAsync("resources/list"))["resources"]!.AsArray());
        var call = await SendAsync("tools/call", new() { ["name"] = "status", ["arguments"] = new JsonObject() });
        await RequestAsync("ping");
        Assert.DoesNotContain(_received, message => (int?)message["id"] == call);

        _mayStart.SetResult();
        Assert.Contains("1 USDC left", (await ReceiveAsync(message => (int?)message["id"] == call)).ToJsonString(), StringComparison.Ordinal);
        await ReceiveAsync(message => (string?)message["method"] == "notifications/resources/list_changed");
        Assert.Single((await RequestAsync("resources/list"))["resources"]!.AsArray());
        var peerTools = await RequestAsync("tools/list");
        Assert.Equal(SortTools(peerTools), SortTools(tools));
        Assert.Equal(peerTools["resultType"]?.ToString(), tools["resultType"]?.ToString());
        Assert.Equal((await RequestAsync("resources/templates/list"))["resourceTemplates"]!.ToJsonString(), templates["resourceTemplates"]!.ToJsonString());
        Assert.DoesNotContain(_received, message => (string?)message["method"] == "notifications/tools/list_changed");
    }

    [Theory]
    [InlineData(false, "early")]
    [InlineData(true, "subscribed")]
    public async Task Client_is_notified_when_a_pinned_tool_appears_after_the_peer_has_started(bool isStateless, string name)
    {
        _pins.Add($"{peer.PeerId}/{name}");
        var subscription = await ConnectAsync(isStateless);
        Assert.Equal(BuiltInTools.All.Count, (await RequestAsync("tools/list"))["tools"]!.AsArray().Count);
        _mayStart.SetResult();
        await RequestAsync("tools/call", new() { ["name"] = "status", ["arguments"] = new JsonObject() });
        await RegisterAsync(name);

        var changed = await ReceiveAsync(message => (string?)message["method"] == "notifications/tools/list_changed");
        Assert.Equal(subscription, (int?)changed["params"]!["_meta"]?["io.modelcontextprotocol/subscriptionId"]);
        await Eventually.TrueAsync(async () => (await RequestAsync("tools/list"))["tools"]!.AsArray().Any(tool => (string?)tool!["name"] == name));
    }

    [Fact]
    public async Task Tool_list_waits_for_pinned_tools_if_the_client_receives_no_notifications()
    {
        _pins.Add($"{peer.PeerId}/awaited");
        await RegisterAsync("awaited");
        _isStateless = true;
        var list = await SendAsync("tools/list", []);
        await RequestAsync("prompts/list");
        _mayStart.SetResult();
        var tools = (await ReceiveAsync(message => (int?)message["id"] == list))["result"]!["tools"]!.AsArray();
        Assert.Contains(tools, tool => (string?)tool!["name"] == "awaited");
    }

    [Fact]
    public async Task Call_reports_progress_while_the_peer_is_starting()
    {
        await ConnectAsync(isStateless: false);
        await SendAsync(
            "tools/call",
            new()
            {
                ["name"] = "status",
                ["_meta"] = new JsonObject { ["progressToken"] = "token" },
            }
        );
        var progress = await ReceiveAsync(message => (string?)message["method"] == "notifications/progress");
        Assert.Equal("token", (string?)progress["params"]!["progressToken"]);
    }

    private static List<string> SortTools(JsonNode result) =>
        [.. result["tools"]!.AsArray().Select(tool => tool!.ToJsonString()).Order(StringComparer.Ordinal)];

    private async Task<bool> StartPeerAsync(string directory, CancellationToken cancellationToken)
    {
        await _mayStart.Task.WaitAsync(cancellationToken);
        foreach (var file in (string[])[PeerLocation.TokenFileName, PeerLocation.UrlFileName])
        {
            File.Copy(Path.Combine(peer.DataDirectory, file), Path.Combine(directory, "new"));
            File.Move(Path.Combine(directory, "new"), Path.Combine(directory, file), overwrite: true);
        }

        return true;
    }

    private Task<JsonNode> RegisterAsync(string name) =>
        peer.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = name,
                ["description"] = "A tool that is never called.",
                ["capabilities"] = new JsonArray(name),
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = "http://127.0.0.1:9/" },
            }
        );

    /// <summary>Connects as a client that receives list notifications. Returns the subscription ID, if the protocol revision has one.</summary>
    private async Task<int?> ConnectAsync(bool isStateless)
    {
        _isStateless = isStateless;
        var greeting = await (isStateless ? RequestAsync("server/discover") : RequestAsync("initialize", new() { ["protocolVersion"] = "2025-11-25" }));
        Assert.True((bool)greeting["capabilities"]!["tools"]!["listChanged"]!);
        if (!isStateless)
        {
            await RequestAsync("logging/setLevel", new() { ["level"] = "info" });
            return null;
        }

        var filter = new JsonObject { ["toolsListChanged"] = true, ["resourcesListChanged"] = true };
        var id = await SendAsync("subscriptions/listen", new() { ["notifications"] = filter });
        await ReceiveAsync(message => (string?)message["method"] == "notifications/subscriptions/acknowledged");
        return id;
    }

    private async Task<JsonNode> RequestAsync(string method, JsonObject? parameters = null)
    {
        var id = await SendAsync(method, parameters ?? []);
        var response = await ReceiveAsync(message => (int?)message["id"] == id);
        return response["result"] ?? throw new InvalidOperationException(response.ToJsonString());
    }

    private async Task<int> SendAsync(string method, JsonObject parameters)
    {
        if (_isStateless)
        {
            parameters["_meta"] = new JsonObject
            {
                ["io.modelcontextprotocol/protocolVersion"] = "2026-07-28",
                ["io.modelcontextprotocol/clientInfo"] = new JsonObject { ["name"] = "test", ["version"] = "1" },
                ["io.modelcontextprotocol/clientCapabilities"] = new JsonObject(),
            };
        }

        await _input.WriteLineAsync(
            new JsonObject
            {
                ["jsonrpc"] = "2.0",
                ["id"] = ++_id,
                ["method"] = method,
                ["params"] = parameters,
            }.ToJsonString()
        );
        return _id;
    }

    private async Task<JsonNode> ReceiveAsync(Predicate<JsonNode> match)
    {
        using var deadline = new CancellationTokenSource(Timeout);
        while (!_received.Exists(match))
        {
            _received.Add(JsonNode.Parse((await _output.ReadLineAsync(deadline.Token))!)!);
        }

        return _received.Find(match)!;
    }

    /// <summary>Shortens the proxy's delays. The wait for the peer's list never times out, so that a busy machine cannot change a result.</summary>
    private sealed class FastTime : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, dueTime == McpListResponder.PeerTimeout ? Timeout * 2 : dueTime / 10, period);
    }
}
