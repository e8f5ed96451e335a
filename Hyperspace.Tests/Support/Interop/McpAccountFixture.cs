using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Tests.Host;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Interop;

/// <summary>A stateful MCP server with OAuth, a seller and a buyer. The buyer trusts the seller, but is a stranger to it.</summary>
public sealed class McpAccountFixture : IAsyncLifetime
{
    private readonly ConcurrentQueue<string> _sellerLog = new();
    private McpServersFixture.HttpServer? _server;

    public McpAccountFixture() =>
        Seller = new()
        {
            ConfigureServices = services => services.AddLogging(log => log.AddProvider(new LogCapture(_sellerLog)).AddFilter<LogCapture>(null, LogLevel.Debug)),
        };

    /// <summary>Everything that the seller has logged, including debug messages.</summary>
    public string SellerLog => string.Join('\n', _sellerLog);

    public McpServersFixture Partner { get; } = new();

    public PeerProcessFixture Seller { get; }

    public PeerProcessFixture Buyer { get; } = new();

    public async Task InitializeAsync()
    {
        await Task.WhenAll(Partner.InitializeAsync(), Seller.InitializeAsync(), Buyer.InitializeAsync());
        _server = await Partner.StartAccountAsync();
        await CallAsync(Buyer, "node.connect", new { multiaddr = Seller.Address.ToString() });
        await CallAsync(Buyer, "trust.set", new { peerId = Seller.PeerId });
    }

    internal static async Task<JsonNode> CallAsync(PeerProcessFixture peer, string method, object parameters)
    {
        var response = await TryCallAsync(peer, method, parameters);
        return response["result"] ?? throw new InvalidOperationException(response.ToJsonString());
    }

    internal static Task<JsonNode> TryCallAsync(PeerProcessFixture peer, string method, object parameters) =>
        peer.CallAsync(method, JsonSerializer.SerializeToNode(parameters)!.AsObject());

    internal static async Task<string> BeginAsync(PeerProcessFixture peer) =>
        $"{(await CallAsync(peer, "state.begin", new { budget = new { max = 1 } }))["id"]}";

    /// <summary>Returns the spec for one of the HTTP server's paths.</summary>
    internal McpServerSpec At(string path)
    {
        Skip.If(_server is null, "Node.js or the npm packages are missing.");
        return _server.Spec with { Url = $"http://127.0.0.1:{_server.Port}/{path}" };
    }

    /// <summary>Calls one of the seller's tools, and returns its text or its error.</summary>
    internal async Task<string> InvokeAsync(PeerProcessFixture caller, string name, string? session = null)
    {
        var call = new
        {
            toolId = $"{Seller.PeerId}/{name}",
            sessionId = session ?? await BeginAsync(caller),
            maxPrice = 0.001m,
            timeoutMs = HangGuard.Milliseconds,
        };
        var response = await TryCallAsync(caller, "tool.invoke", call);
        return response["error"] is { } error
            ? $"{error["data"]!["code"]}: {error["message"]}"
            : $"{response["result"]!["error"] ?? response["result"]!["content"]}";
    }

    public async Task DisposeAsync()
    {
        await Task.WhenAll(Seller.DisposeAsync(), Buyer.DisposeAsync());
        await (_server?.DisposeAsync() ?? default);
    }

    private sealed class LogCapture(ConcurrentQueue<string> lines) : ILoggerProvider, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            lines.Enqueue($"{formatter(state, exception)} {exception}");

        public void Dispose() { }
    }
}
