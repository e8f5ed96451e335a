using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Host.Mcp;

/// <summary>Runs <c>hyperspace mcp</c> as an MCP client would, on a data directory with no running peer.</summary>
public sealed class McpStdioProxyTests : IAsyncLifetime
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-front-");
    private HyperspaceClient _api = null!;
    private Process _proxy = null!;
    private int _id;

    public Task InitializeAsync()
    {
        var environment = new Dictionary<string, string> { ["HYPERSPACE_LOG"] = "Debug", ["HYPERSPACE_LISTEN"] = "/ip4/127.0.0.1/tcp/0" };
        _proxy = Cli.Start(environment, "mcp", "--data", _directory.FullName);
        _api = new HyperspaceClient(new HyperspaceClientOptions { DataDirectory = _directory.FullName });
        return Task.CompletedTask;
    }

    public async Task DisposeAsync()
    {
        _proxy.StandardInput.Close();
        await _proxy.WaitForExitAsync();
        _proxy.Dispose();
        using var peer = Process.GetProcessById((await _api.CallAsync(new NodeInfo())).ProcessId);
        await _api.CallAsync(new NodeStop());
        await peer.WaitForExitAsync();
        _api.Dispose();
        _directory.Delete(recursive: true);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Proxy_initializes_immediately_starts_a_peer_and_restarts_it_after_a_kill()
    {
        Assert.Equal("2025-11-25", (await SendRequestAsync("initialize", new() { ["protocolVersion"] = "2025-11-25" }))["protocolVersion"]!.ToString());
        Assert.False(File.Exists(Path.Combine(_directory.FullName, PeerLocation.UrlFileName)), "The initialize response waited for the peer to start.");
        Assert.Contains("1 USDC left", await StatusAsync(), StringComparison.Ordinal);

        // The cancellation of a call that was already answered reaches the peer before the repeat does.
        await CallAsync("remember", new() { ["note"] = "Quokkas smile." });
        await _proxy.StandardInput.WriteLineAsync($$$"""{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":{{{_id}}}}}""");
        var repeat = await SendRequestAsync(
            "tools/call",
            new()
            {
                ["name"] = "remember",
                ["arguments"] = new JsonObject { ["note"] = "Quokkas smile." },
            }
        );
        Assert.Contains("Nothing was run or paid again", repeat.ToJsonString(), StringComparison.Ordinal);

        var before = await _api.CallAsync(new NodeInfo());
        await KillPeerAsync();

        Assert.Contains("1 USDC left", await StatusAsync(), StringComparison.Ordinal);
        var after = await _api.CallAsync(new NodeInfo());
        Assert.Equal(before.PeerId, after.PeerId);
        Assert.NotEqual(before.ProcessId, after.ProcessId);

        // A line that is not JSON gets a parse error and does not close the connection.
        await _proxy.StandardInput.WriteLineAsync("nonsense");
        Assert.Equal(-32700, (await ReadAsync())["error"]!["code"]!.GetValue<int>());
        Assert.Empty((await SendRequestAsync("ping", [])).AsObject());
    }

    [ThoroughFact]
    public async Task Paid_call_returns_its_result_when_the_peer_is_killed_during_the_call()
    {
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var (seller, tool) = (await network.StartAsync("seller"), await CountingTool.StartAsync(network));
        await seller.OfferAsync(tool.Url, "slow", 0.01m);
        await SendRequestAsync("initialize", new() { ["protocolVersion"] = "2025-11-25" });
        await StatusAsync();
        await _api.CallAsync(new NodeConnect(seller.Address));
        await _api.CallAsync(new TrustSet(seller.Id));

        // The seller announces its tools shortly after the connection is established.
        await Eventually.TrueAsync(async () => (await CallAsync("find_tools", new() { ["task"] = "slow" })).Contains("slow (0.01", StringComparison.Ordinal));
        using var gate = tool.Close();
        var served = tool.Served;
        var call = CallAsync("call_tool", new() { ["tool"] = $"{seller.Id}/slow", ["arguments"] = new JsonObject() });
        await gate.Reached;
        await KillPeerAsync();
        gate.Open();
        Assert.Equal($"served {served + 1}", await call);
        Assert.Equal(served + 1, tool.Served);
        Assert.StartsWith("0.99 USDC left", await StatusAsync(), StringComparison.Ordinal);
    }

    private async Task KillPeerAsync()
    {
        using var peer = Process.GetProcessById((await _api.CallAsync(new NodeInfo())).ProcessId);
        peer.Kill();
        await peer.WaitForExitAsync();
    }

    private Task<string> StatusAsync() => CallAsync("status", []);

    private async Task<string> CallAsync(string tool, JsonObject arguments)
    {
        var answer = await SendRequestAsync("tools/call", new() { ["name"] = tool, ["arguments"] = arguments });
        return answer["content"]![0]!["text"]!.ToString();
    }

    private async Task<JsonNode> SendRequestAsync(string method, JsonObject parameters)
    {
        var request = new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["id"] = ++_id,
            ["method"] = method,
            ["params"] = parameters,
        };
        await _proxy.StandardInput.WriteLineAsync(request.ToJsonString());
        var answer = await ReadAsync();
        Assert.Equal(_id, answer["id"]!.GetValue<int>());
        return answer["result"] ?? throw new InvalidOperationException(answer.ToJsonString());
    }

    /// <summary>Reads the next line of standard output, which must be a JSON message at any log level.</summary>
    private async Task<JsonNode> ReadAsync()
    {
        using var deadline = new CancellationTokenSource(Timeout);
        return JsonNode.Parse((await _proxy.StandardOutput.ReadLineAsync(deadline.Token))!)!;
    }
}
