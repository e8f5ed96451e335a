using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Retention;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Loop;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Retention;

/// <summary>A clock that skips time. Its timers run in real time, so a skipped month does not fire a month of heartbeats.</summary>
internal sealed class SkippingTime : TimeProvider
{
    private long _skippedTicks;

    private TimeSpan Skipped => new(Interlocked.Read(ref _skippedTicks));

    public void Skip(TimeSpan time) => Interlocked.Add(ref _skippedTicks, time.Ticks);

    public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Skipped;

    public override long GetTimestamp() => base.GetTimestamp() + ((long)Skipped.TotalSeconds * TimestampFrequency);
}

/// <summary>An in-process peer on a <see cref="SkippingTime"/>.</summary>
internal sealed class AgingPeer(PeerOptions options, SkippingTime time) : IAsyncDisposable
{
    private PeerProcess? _process;
    private ApiClient _api = null!;

    public PeerProcess Process => _process!;

    public string DataDirectory => options.DataDirectory;

    public PeerOptions Options => Process.Services.GetRequiredService<PeerOptions>();

    public async Task StartAsync()
    {
        _process = await PeerProcess.StartAsync(options, 0, LogSettings.FromEnvironment(), default, configureServices: s => s.AddSingleton<TimeProvider>(time));
        _api = ApiClient.ForDataDirectory(options.DataDirectory);
    }

    public async Task<JsonNode> CallAsync(string method, object? parameters = null) =>
        (await _api.CallAsync(method, JsonSerializer.SerializeToNode(parameters)?.AsObject()))!;

    /// <summary>Closes all settlement rounds and runs two sweeps, which complete a deletion.</summary>
    public async Task SweepAsync()
    {
        var registry = Process.Services.GetRequiredService<ActorRegistry>();
        await registry.Get<ActorKeys.Ledger>().Ask<object>(new LedgerCommands.CloseRound(), HangGuard.Timeout);
        for (var done = 0; done < 2; done++)
        {
            var swept = await registry.Get<RetentionActor>().Ask<RetentionActor.Swept>(new RetentionActor.Sweep(), TimeSpan.FromMinutes(5));
            Assert.Null(swept.Error);
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _process, null) is { } process)
        {
            _api.Dispose();
            await process.DisposeAsync();
        }
    }
}

/// <summary>A buyer and a seller of a paid tool with 10 kB results, which share a <see cref="SkippingTime"/>.</summary>
internal sealed class AgingPair : IAsyncDisposable
{
    public const decimal Price = 0.000_01m;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-aging-");
    private int _number;

    private AgingPair(CountingTool tool, DatabaseOptions? buyerDatabase)
    {
        Tool = tool;
        Buyer = new(new PeerOptions { DataDirectory = Path.Combine(_directory.FullName, "buyer"), Database = buyerDatabase }, Time);
        Seller = new(new PeerOptions { DataDirectory = Path.Combine(_directory.FullName, "seller") }, Time);
    }

    public SkippingTime Time { get; } = new();

    public CountingTool Tool { get; }

    public AgingPeer Buyer { get; }

    public AgingPeer Seller { get; }

    private string ToolId => $"{Seller.Process.PeerId}/count";

    public static async Task<AgingPair> StartAsync(DatabaseOptions? buyerDatabase = null)
    {
        var pair = new AgingPair(await CountingTool.StartAsync(), buyerDatabase);
        pair.Tool.Padding = 10_000;
        await pair.StartPeersAsync();
        await pair.Seller.CallAsync("trust.set", new { peerId = pair.Buyer.Process.PeerId });
        await pair.Buyer.CallAsync("trust.set", new { peerId = pair.Seller.Process.PeerId });
        var provider = new { type = "http", url = pair.Tool.Url };
        await pair.Seller.CallAsync(
            "tool.register",
            new
            {
                name = "count",
                description = "Counts how often it served.",
                inputSchema = new { type = "object" },
                price = Price,
                provider,
                audience = "public",
            }
        );
        return pair;
    }

    public async Task StartPeersAsync()
    {
        await Task.WhenAll(Buyer.StartAsync(), Seller.StartAsync());
        await ConnectAsync();
    }

    public async Task StopPeersAsync()
    {
        await Buyer.DisposeAsync();
        await Seller.DisposeAsync();
    }

    public async Task<string> BeginAsync() => (string)(await Buyer.CallAsync("state.begin", new { budget = new { max = 1 } }))["id"]!;

    public Task<JsonNode> InvokeAsync(string sessionId, int number, string? idempotencyKey = null) =>
        Buyer.CallAsync(
            "tool.invoke",
            new
            {
                toolId = ToolId,
                @params = new { number },
                sessionId,
                idempotencyKey,
                maxPrice = Price,
            }
        );

    /// <summary>Makes paid calls in a new session, which is left open as most clients do, and returns the session's id.</summary>
    public async Task<string> CallAsync(int calls)
    {
        var session = await BeginAsync();
        for (var i = 0; i < calls; i++)
        {
            var result = await InvokeAsync(session, Interlocked.Increment(ref _number));
            Assert.True((bool)result["ok"]!, result["error"]?.ToString());
        }

        return session;
    }

    /// <summary>Runs a task with one paid call and returns its id.</summary>
    public async Task<string> RunTaskAsync()
    {
        var plan = new { steps = new[] { new { id = "a", tool = ToolId } } };
        var task = await Buyer.CallAsync(
            "recursive.run",
            new
            {
                task = new { number = Interlocked.Increment(ref _number) },
                plan,
                budget = Price,
            }
        );
        Assert.True((string?)task["status"] == "completed", task["error"]?.ToString());
        return (string)task["taskId"]!;
    }

    /// <summary>Skips time and runs retention on both peers.</summary>
    public async Task PassAsync(TimeSpan time)
    {
        Time.Skip(time);
        await Task.WhenAll(Buyer.SweepAsync(), Seller.SweepAsync());
        await ConnectAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await StopPeersAsync();
        await Tool.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    private Task<JsonNode> ConnectAsync() => Buyer.CallAsync("node.connect", new { multiaddr = Seller.Process.Listen[0] });
}
