using System.Net.NetworkInformation;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Tests.Loop;

/// <summary>A payer and a payee that run as separate processes, with data directories that survive restarts. The payee offers a paid tool.</summary>
internal sealed class PaidPair : IAsyncDisposable
{
    public const decimal Price = 0.001m;
    private static int _lastPort = Random.Shared.Next(12_000);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-pair-");
    private readonly int _payeePort = FreePort();

    private readonly List<ChildPeer> _otherPayers = [];
    private readonly Func<string, IReadOnlyDictionary<string, string>>? _environment;

    private PaidPair(CountingTool tool, Func<string, IReadOnlyDictionary<string, string>>? environment, string? payeeProgram) =>
        (Tool, _environment, PayeeProgram) = (tool, environment, payeeProgram);

    public CountingTool Tool { get; }

    /// <summary>The payee's program, or null if the payee runs the current build.</summary>
    public string? PayeeProgram { get; }

    /// <summary>The payers' program, or null if the payers run the current build.</summary>
    public string? PayerProgram { get; private init; }

    public ChildPeer Payer { get; private set; } = null!;

    /// <summary>All payers: <see cref="Payer"/> and the peers added by <see cref="AddPayersAsync"/>.</summary>
    public IReadOnlyList<ChildPeer> Payers => [Payer, .. _otherPayers];

    /// <summary>The payee's leader process. Set this property after a failover.</summary>
    public ChildPeer Payee { get; set; } = null!;

    public string ToolId { get; private set; } = "";

    /// <summary>The first payee's data directory.</summary>
    public string PayeeData => Path.Combine(_directory.FullName, "payee");

    /// <summary>The payer's data directory, which CLI commands use to locate the payer.</summary>
    public string PayerData => Path.Combine(_directory.FullName, "payer");

    /// <param name="environment">Returns the environment variables for a side, <c>payer</c> or <c>payee</c>. Null sets no variables.</param>
    /// <param name="payeeProgram">The path of the payee's <c>hyperspace.dll</c>, or null to use the current build.</param>
    /// <param name="payerProgram">The path of the payers' <c>hyperspace.dll</c>, or null to use the current build.</param>
    public static async Task<PaidPair> StartAsync(
        Func<string, IReadOnlyDictionary<string, string>>? environment = null,
        string? payeeProgram = null,
        string? payerProgram = null
    )
    {
        var pair = new PaidPair(await CountingTool.StartAsync(), environment, payeeProgram) { PayerProgram = payerProgram };
        await pair.StartPayeeAsync();
        await pair.StartPayerAsync();
        await pair.TrustAsync(pair.Payer);
        pair.ToolId = await pair.OfferAsync(pair.Payee);
        await pair.FindToolAsync(pair.Payer);
        return pair;
    }

    /// <summary>Registers <see cref="Tool"/> as a paid tool on a peer and returns the tool ID.</summary>
    public async Task<string> OfferAsync(ChildPeer seller)
    {
        var registered = await seller.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = "count",
                ["description"] = "Counts how often it served.",
                ["capabilities"] = new JsonArray("count"),
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["price"] = Price,
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = Tool.Url.ToString() },
                ["audience"] = "public",
            }
        );
        return registered!["toolId"]!.GetValue<string>();
    }

    /// <summary>Starts additional payers, each of which pays over its own channel.</summary>
    public async Task AddPayersAsync(int count)
    {
        for (var i = 0; i < count; i++)
        {
            var name = $"payer-{Payers.Count + 1}";
            _otherPayers.Add(
                await ChildPeer.StartAsync(
                    new ChildPeerOptions(name, Path.Combine(_directory.FullName, name), Bootstrap: Payee.Listen)
                    {
                        Environment = EnvironmentOf("payer"),
                        Program = PayerProgram,
                    },
                    default
                )
            );
            await TrustAsync(_otherPayers[^1]);
            await FindToolAsync(_otherPayers[^1]);
        }
    }

    public async Task StartPayeeAsync() =>
        Payee = await ChildPeer.StartAsync(
            new ChildPeerOptions("payee", PayeeData, Listen: $"/ip4/127.0.0.1/tcp/{_payeePort}", IsFaultInjectionEnabled: true)
            {
                Environment = EnvironmentOf("payee"),
                Program = PayeeProgram,
            },
            CancellationToken.None
        );

    public async Task StartPayerAsync() =>
        Payer = await ChildPeer.StartAsync(
            new ChildPeerOptions("payer", PayerData, Bootstrap: Payee.Listen, IsFaultInjectionEnabled: true)
            {
                Environment = EnvironmentOf("payer"),
                Program = PayerProgram,
            },
            CancellationToken.None
        );

    public async Task<string> BeginAsync(decimal budget, ChildPeer? payer = null) =>
        (await (payer ?? Payer).Api.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = budget } }))!["id"]!.GetValue<string>();

    public Task<JsonNode?> InvokeAsync(
        string sessionId,
        int number,
        int timeoutMs = 60_000,
        string? fail = null,
        string? key = null,
        ChildPeer? payer = null
    ) =>
        (payer ?? Payer).Api.CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = ToolId,
                ["params"] = new JsonObject { ["number"] = number, ["fail"] = fail },
                ["sessionId"] = sessionId,
                ["timeoutMs"] = timeoutMs,
                ["idempotencyKey"] = key,
            }
        );

    /// <summary>
    /// Makes a paid call whose response is never delivered. The payer times out while the tool runs, and the payee is killed immediately after it journals the
    /// tool's result.
    /// </summary>
    public async Task KillPayeeBeforeResponseAsync(string sessionId, int number, string key)
    {
        using var gate = Tool.Close();

        // A process's first payment may take longer than a short deadline to reach the tool. The idempotency key ensures that retries pay only once.
        for (var timeoutMs = 1_000; !gate.IsReached; timeoutMs *= 2)
        {
            Assert.True(timeoutMs < 60_000, "The call did not reach the tool.");
            await WaitForFailureAsync(InvokeAsync(sessionId, number, timeoutMs, key: key));
        }

        Payee.CrashAt("payee.delivered");
        gate.Open();
        using var timeout = new CancellationTokenSource(HangGuard.Timeout);
        Assert.Equal(137, await Payee.WaitForExitAsync(timeout.Token));
    }

    /// <summary>Waits for a call to fail or time out.</summary>
    public static async Task WaitForFailureAsync(Task<JsonNode?> call)
    {
        try
        {
            Assert.False((await call)!["ok"]!.GetValue<bool>());
        }
        catch (CommandException)
        {
            // The outcome of the payment is not known yet.
        }
    }

    /// <summary>Retries a call with its idempotency key until there is a response, and returns the response.</summary>
    public async Task<JsonNode> RepeatAsync(string sessionId, int number, string key)
    {
        JsonNode? answer = null;
        await UntilAsync("the retried call returns a response", async () => (answer = await InvokeAsync(sessionId, number, key: key)) is not null);
        return answer!;
    }

    public async Task<JsonNode> SessionAsync(string sessionId) => (await Payer.Api.CallAsync("state.get", new JsonObject { ["sessionId"] = sessionId }))!;

    /// <summary>Returns the total accepted and spent amounts over all channels of one side, and whether any voucher is in flight.</summary>
    public static async Task<(decimal Accepted, decimal Spent, bool InFlight)> ChannelAsync(ChildPeer peer, string side)
    {
        var channels = (await peer.Api.CallAsync("micropayments.channel.list"))!.AsArray().Where(c => c!["side"]!.GetValue<string>() == side).ToList();
        return (
            channels.Sum(c => c!["accepted"]!.GetValue<decimal>()),
            channels.Sum(c => c!["spent"]?.GetValue<decimal>() ?? 0),
            channels.Any(c => c!["inFlight"]?.GetValue<bool>() ?? false)
        );
    }

    public Task UntilAsync(string what, Func<Task<bool>> holds) => ChildPeers.UntilAsync(what, holds, (nameof(Payer), Payer), (nameof(Payee), Payee));

    public async ValueTask DisposeAsync()
    {
        foreach (var payer in Payers)
        {
            await payer.DisposeAsync();
        }

        await Payee.DisposeAsync();
        await Tool.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    private Task TrustAsync(ChildPeer payer) => Task.WhenAll(TestCircles.TrustAsync(Payee.Api, payer.PeerId), TestCircles.TrustAsync(payer.Api, Payee.PeerId));

    private Task FindToolAsync(ChildPeer payer) =>
        UntilAsync("the payer finds the tool", async () =>
            (await payer.Api.CallAsync("tool.discover", new JsonObject { ["capabilities"] = new JsonArray("count") }))!.AsArray().Count > 0
        );

    private IReadOnlyDictionary<string, string> EnvironmentOf(string side) => _environment?.Invoke(side) ?? new Dictionary<string, string>();

    /// <summary>Returns a currently free loopback port, for a listener that must keep its address across restarts.</summary>
    public static int FreePort()
    {
        // Below the ephemeral range, so that the system cannot give the port to another socket before the listener binds it.
        var used = IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Select(listener => listener.Port).ToHashSet();
        return Enumerable.Range(0, 1000).Select(_ => 20_000 + (Interlocked.Increment(ref _lastPort) % 12_000)).First(port => !used.Contains(port));
    }
}
