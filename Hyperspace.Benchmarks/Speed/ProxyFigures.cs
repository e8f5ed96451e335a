using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Host.Endpoints.Mcp;
using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>Compares calls to a stdio server's tool through peers with the same calls through an MCP proxy, and breaks down their latency.</summary>
internal static class ProxyFigures
{
    private const string BaselineName = "MCP proxy";

    public static async Task<IReadOnlyList<Figure>> MeasureAsync(CancellationToken cancellationToken)
    {
        await using var pair = await PeerPair.StartAsync(cancellationToken);
        var local = await pair.RegisterEchoAsync(pair.Caller, cancellationToken);
        var remote = await pair.RegisterEchoAsync(pair.Provider, cancellationToken);
        await using var proxy = await ServerProcess.StartAsync(McpProxy.Name, [], cancellationToken);
        await using var throughProxy = await ConnectAsync(new Uri(proxy.Address), [], cancellationToken);
        await using var throughPeer = await ConnectAsync(
            new Uri(pair.Caller.ApiUrl, "mcp"),
            new Dictionary<string, string> { ["Authorization"] = $"Bearer {pair.Caller.Token}", [McpEndpoint.RunHeader] = "speed" },
            cancellationToken
        );
        await using var bare = await EchoServer.ConnectAsync(cancellationToken);

        async Task InvokeAsync(string tool, int number, bool hasKey = false) =>
            EchoServer.Verify(number, await pair.CallAsync(tool, new JsonObject { ["text"] = EchoServer.GetText(number) }, cancellationToken, hasKey));

        var latencies = await InterleavedRunner.MeasureAsync(
            [
                number => InvokeAsync(local, number),
                number => InvokeAsync(remote, number),
                number => EchoServer.CallAsync(throughProxy, number, cancellationToken),
                number => CallToolAsync(throughPeer, local, number, cancellationToken),
                number => EchoServer.CallAsync(bare, number, cancellationToken),
                _ => pair.CheckReadyAsync(cancellationToken),
                _ => pair.CheckGuardAsync(cancellationToken),
                number => InvokeAsync(local, number, hasKey: true),
            ],
            cancellationToken
        );
        double P50(int kind) => latencies[kind].Percentile(0.5);
        double P99(int kind) => latencies[kind].Percentile(0.99);
        return
        [
            new Figure("tool.invoke, local, free, stdio server, p50", P50(0), "ms", P50(2), BaselineName),
            new Figure("tool.invoke, local, free, stdio server, p99", P99(0), "ms", P99(2), BaselineName),
            new Figure("tool.invoke, remote, free, stdio server, p50", P50(1), "ms", P50(2), BaselineName),
            new Figure("tool.invoke, remote, free, stdio server, p99", P99(1), "ms", P99(2), BaselineName),
            new Figure("tool.invoke, local, with an idempotency key (as sent by the SDKs), p50", P50(7), "ms", P50(2), BaselineName),
            new Figure("call_tool on the peer's /mcp, local, same client as for the proxy, p50", P50(3), "ms", P50(2), BaselineName),
            new Figure("breakdown of all calls: stdio server only, p50", P50(4), "ms", P50(2), BaselineName),
            new Figure("breakdown of tool.invoke: HTTP only (/readyz), p50", P50(5), "ms", P50(2), BaselineName),
            new Figure("breakdown of tool.invoke: HTTP, JSON-RPC and a session request (guard.check), p50", P50(6), "ms", P50(2), BaselineName),
        ];
    }

    private static async Task CallToolAsync(McpClient peer, string tool, int number, CancellationToken cancellationToken)
    {
        var call = new Dictionary<string, object?> { ["tool"] = tool, ["arguments"] = new { text = EchoServer.GetText(number) } };
        var response = await peer.CallToolAsync("call_tool", call, cancellationToken: cancellationToken);
        EchoServer.Verify(number, response.Content.OfType<TextContentBlock>().FirstOrDefault()?.Text);
    }

    private static Task<McpClient> ConnectAsync(Uri endpoint, Dictionary<string, string> headers, CancellationToken cancellationToken) =>
        McpClient.CreateAsync(
            new HttpClientTransport(new HttpClientTransportOptions { Endpoint = endpoint, AdditionalHeaders = headers }),
            cancellationToken: cancellationToken
        );
}
