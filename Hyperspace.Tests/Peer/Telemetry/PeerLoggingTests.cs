using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Telemetry;

/// <summary>Tests the default log output of two peer processes while one sells a tool call to the other.</summary>
[ThoroughClass]
public sealed class PeerLoggingTests : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-logs-");
    private readonly List<ChildPeer> _peers = [];

    [ThoroughFact]
    public async Task Log_records_connections_sales_and_disconnections_without_secrets()
    {
        await using var tool = await CountingTool.StartAsync();
        var seller = await StartAsync("seller", null);
        var buyer = await StartAsync("buyer", seller.Listen);
        var registered = await seller.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = "count",
                ["description"] = "Counts how often it served.",
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["price"] = 0.001m,
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = tool.Url.ToString() },
                ["audience"] = "public",
            }
        );
        var session = (await buyer.Api.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))!["id"]!.GetValue<string>();
        foreach (var fail in (string?[])[null, "500"])
        {
            await buyer.Api.CallAsync(
                "tool.invoke",
                new JsonObject
                {
                    ["toolId"] = registered!["toolId"]!.GetValue<string>(),
                    ["params"] = new JsonObject { ["fail"] = fail },
                    ["sessionId"] = session,
                    ["maxPrice"] = 0.001m,
                }
            );
        }

        await buyer.DisposeAsync();
        await Eventually.TrueAsync(() => Read(seller).Contains("disconnected", StringComparison.Ordinal));
        await seller.DisposeAsync();

        var (sold, bought) = (Lines(seller), Lines(buyer));
        AssertLogged(sold, "peer", "info", $"Peer {seller.PeerId} started");
        AssertLogged(sold, "network", "info", $"{buyer.PeerId} connected, inbound from /ip4/127.0.0.1/tcp/");
        AssertLogged(sold, "tools", "info", "Registered tool count, which costs 0.001 USDC");
        AssertLogged(sold, "payments", "info", $"Incoming channel opened by {buyer.PeerId}");
        AssertLogged(sold, "tools", "info", $"Sold count to {buyer.PeerId} for 0.001 USDC in ");
        AssertLogged(sold, "tools", "warn", $"Tool count failed for {buyer.PeerId} after ");
        AssertLogged(sold, "network", "info", $"{buyer.PeerId} disconnected: ");
        AssertLogged(sold, "peer", "info", $"Peer {seller.PeerId} stopped");
        AssertLogged(
            bought,
            "network",
            "info",
            $"{seller.PeerId} connected, outbound to {seller.Listen[..seller.Listen.IndexOf("/p2p", StringComparison.Ordinal)]}"
        );
        AssertLogged(bought, "tools", "info", $"Called {seller.PeerId}/count for 0.001 USDC in ");

        // The log must be short enough for an operator to read: no repeated lines and no output from libraries.
        Assert.InRange(sold.Count, 8, 20);
        Assert.InRange(bought.Count, 5, 20);
        foreach (var peer in _peers)
        {
            var log = Read(peer);
            Assert.DoesNotContain(peer.Token.Trim(), log, StringComparison.Ordinal);
            foreach (var key in new DirectoryInfo(Path.Combine(_directory.FullName, peer.Name)).GetFiles("*.key"))
            {
                var bytes = await File.ReadAllBytesAsync(key.FullName);
                Assert.All(Secrets(bytes), secret => Assert.DoesNotContain(secret, log, StringComparison.OrdinalIgnoreCase));
            }
        }
    }

    [Fact]
    public async Task Open_web_socket_does_not_block_shutdown_and_its_url_token_is_never_logged()
    {
        var peer = await StartAsync("watched", null, "--log", "trace");
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(
            new UriBuilder(peer.ApiUrl)
            {
                Scheme = "ws",
                Path = "/ws",
                Query = "token=" + peer.Token.Trim(),
            }.Uri,
            CancellationToken.None
        );
        await peer.DisposeAsync();
        var log = Read(peer);
        Assert.Contains($"Peer {peer.PeerId} stopped", log, StringComparison.Ordinal);
        Assert.DoesNotContain(peer.Token.Trim(), log, StringComparison.Ordinal);
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (var peer in _peers)
        {
            await peer.DisposeAsync();
        }

        _directory.Delete(recursive: true);
    }

    private async Task<ChildPeer> StartAsync(string name, string? bootstrap, params string[] arguments)
    {
        var options = new ChildPeerOptions(name, Path.Combine(_directory.FullName, name), bootstrap, Arguments: ["--log-format", "json", .. arguments]);
        _peers.Add(await ChildPeer.StartAsync(options, CancellationToken.None));
        return _peers[^1];
    }

    private static string Read(ChildPeer peer)
    {
        using var file = new FileStream(peer.LogFile, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        using var reader = new StreamReader(file);
        return reader.ReadToEnd();
    }

    private static List<JsonNode> Lines(ChildPeer peer) =>
        [.. Read(peer).Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonNode.Parse(line)!)];

    private static void AssertLogged(List<JsonNode> lines, string area, string level, string expected) =>
        Assert.True(
            lines.Exists(line =>
                line["area"]!.GetValue<string>() == area
                && line["level"]!.GetValue<string>() == level
                && line["message"]!.GetValue<string>().Contains(expected, StringComparison.Ordinal)
            ),
            $"No log line in area {area} contains '{expected}':\n{string.Join('\n', lines.Select(l => l.ToJsonString()))}"
        );

    /// <summary>Returns the forms in which a key file could leak into a log: the text after the algorithm name, and the bytes in hex and base64.</summary>
    private static IEnumerable<string> Secrets(byte[] file) =>
        [Encoding.Latin1.GetString(file).Trim().Split(':')[^1], Convert.ToHexString(file.AsSpan(^32..)), Convert.ToBase64String(file.AsSpan(^30..))];
}
