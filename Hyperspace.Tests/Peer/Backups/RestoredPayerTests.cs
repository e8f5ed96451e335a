using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Backups;

/// <summary>Tests a restored payer whose payee has newer state than the backup. The payer reconciles with the payee before its first payment.</summary>
[ThoroughClass]
public sealed class RestoredPayerTests(PeerProcessFixture payee) : IClassFixture<PeerProcessFixture>, IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-restored-");
    private CountingTool _tool = null!;
    private string _toolId = "";
    private PeerProcess _payer = null!;
    private ApiClient _api = null!;
    private string _session = "";

    public async Task InitializeAsync()
    {
        _tool = await CountingTool.StartAsync();
        _toolId = await RegisterAsync(0.01m);
        await StartAsync("payer");
    }

    public async Task DisposeAsync()
    {
        await StopAsync();
        await _tool.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task Channel_opened_after_the_backup_is_reused()
    {
        await BackUpAsync();
        await BuyAsync();
        await RestoreAsync();
        await BuyAsync();
        Assert.Equal(0.02m, Assert.Single(await GetConsistentChannelsAsync())["accepted"]!.GetValue<decimal>());
    }

    [Fact]
    public async Task Top_up_after_the_backup_is_recovered_before_payments_exceed_the_old_deposit()
    {
        var channel = await _api.CallAsync("micropayments.channel.open", new JsonObject { ["payee"] = payee.PeerId, ["budget"] = 0.02 });
        await BuyAsync();
        await BackUpAsync();
        await _api.CallAsync("micropayments.channel.topUp", new JsonObject { ["channelId"] = channel!["channelId"]!.GetValue<string>(), ["amount"] = 0.04 });
        await BuyAsync();
        await BuyAsync();
        await RestoreAsync();
        await BuyAsync();
        var known = Assert.Single(await GetConsistentChannelsAsync());
        Assert.Equal((0.04m, 0.06m), (known["accepted"]!.GetValue<decimal>(), known["deposit"]!.GetValue<decimal>()));
    }

    [Fact]
    public async Task Channel_closed_after_the_backup_stays_closed_and_its_successor_is_used()
    {
        await BuyAsync();
        await BackUpAsync();
        await BuyAsync();
        var channel = Assert.Single(await GetConsistentChannelsAsync())["channelId"]!.GetValue<string>();
        await _api.CallAsync("micropayments.channel.close", new JsonObject { ["channelId"] = channel });
        await BuyAsync();
        await RestoreAsync();
        await BuyAsync();
        Assert.Equal(
            ["closed 0.02", "open 0.02"],
            (await GetConsistentChannelsAsync()).Select(c => $"{c["phase"]} {c["accepted"]}").Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public async Task Calls_refunded_after_the_backup_are_not_owed()
    {
        await BuyAsync();
        await BuyAsync();
        using (var gate = _tool.Close())
        {
            // This call is in flight during the backup, so the journal records it as paid.
            var running = InvokeAsync(_toolId, fail: "status");
            await gate.Reached;
            await BackUpAsync();
            gate.Open();
            await running;
        }

        _tool.Break(true);
        await InvokeAsync(_toolId);
        _tool.Break(false);
        await RestoreAsync();
        await BuyAsync();
        var known = Assert.Single(await GetConsistentChannelsAsync());
        Assert.Equal((0.03m, 0.02m), (known["accepted"]!.GetValue<decimal>(), known["callRefunds"]!.GetValue<decimal>()));
    }

    /// <summary>
    /// Without reconciliation, the voucher for the more expensive call would equal the amount that the payee already has, and the call would count as paid.
    /// </summary>
    [Fact]
    public async Task First_call_after_a_restore_is_not_charged_without_running()
    {
        var higher = await RegisterAsync(0.02m);
        await BuyAsync();
        await BackUpAsync();
        await BuyAsync();
        await BuyAsync();
        await RestoreAsync();
        await BuyAsync(higher);
        Assert.Equal(0.05m, Assert.Single(await GetConsistentChannelsAsync())["accepted"]!.GetValue<decimal>());
    }

    private async Task<string> RegisterAsync(decimal price) =>
        (
            await payee.CallAsync(
                "tool.register",
                new JsonObject
                {
                    ["name"] = $"count-{Guid.NewGuid():N}",
                    ["description"] = "Counts how often it served.",
                    ["capabilities"] = new JsonArray("count"),
                    ["inputSchema"] = new JsonObject { ["type"] = "object" },
                    ["price"] = price,
                    ["provider"] = new JsonObject { ["type"] = "http", ["url"] = _tool.Url.ToString() },
                    ["audience"] = "public",
                }
            )
        )["result"]!["toolId"]!.GetValue<string>();

    private async Task StartAsync(string name)
    {
        var options = new PeerOptions { DataDirectory = Path.Combine(_directory.FullName, name), Bootstrap = [payee.Address] };
        _payer = await PeerProcess.StartAsync(options, apiPort: 0, CancellationToken.None);
        _api = ApiClient.ForDataDirectory(options.DataDirectory);
        _session = (await _api.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))!["id"]!.GetValue<string>();
    }

    private async Task StopAsync()
    {
        _api.Dispose();
        await _payer.DisposeAsync();
    }

    private async Task BackUpAsync()
    {
        await using var archive = File.Create(Path.Combine(_directory.FullName, "peer.zip"));
        await Backup.WriteAsync(Path.Combine(_directory.FullName, "payer"), archive, (_, _) => { }, CancellationToken.None);
    }

    private async Task RestoreAsync()
    {
        await StopAsync();
        await using (var archive = File.OpenRead(Path.Combine(_directory.FullName, "peer.zip")))
        {
            await Backup.RestoreAsync(archive, Path.Combine(_directory.FullName, "restored"), (_, _) => { }, CancellationToken.None);
        }

        await StartAsync("restored");
    }

    private async Task BuyAsync(string? tool = null)
    {
        var served = _tool.Served;
        var result = await InvokeAsync(tool ?? _toolId);
        Assert.True(result["ok"]!.GetValue<bool>(), result.ToJsonString());
        Assert.Equal(served + 1, _tool.Served);
    }

    private async Task<JsonNode> InvokeAsync(string tool, string? fail = null) =>
        (
            await _api.CallAsync(
                "tool.invoke",
                new JsonObject
                {
                    ["toolId"] = tool,
                    ["sessionId"] = _session,
                    ["params"] = new JsonObject { ["fail"] = fail },
                    ["maxPrice"] = 0.02,
                }
            )
        )!;

    /// <summary>Returns the payer's channels after asserting that the payer, the payee and the ledger agree.</summary>
    private async Task<IReadOnlyList<JsonNode>> GetConsistentChannelsAsync()
    {
        static string Describe(JsonNode channel) =>
            $"{channel["channelId"]} {channel["phase"]}: {channel["spent"] ?? channel["accepted"]} of {channel["deposit"]}, {channel["callRefunds"]} "
            + $"refunded";
        var paying = (await _api.CallAsync("micropayments.channel.list"))!.AsArray().Select(c => c!).ToList();
        var receiving = (await payee.CallAsync("micropayments.channel.list"))["result"]!
            .AsArray()
            .Where(c => c!["peerId"]!.GetValue<string>() == _payer.PeerId);
        Assert.Equal(receiving.Select(c => Describe(c!)).Order(StringComparer.Ordinal), paying.Select(Describe).Order(StringComparer.Ordinal));
        var audit = (await _api.CallAsync("ledger.audit"))!;
        Assert.True(audit["ok"]!.GetValue<bool>(), audit.ToJsonString());
        return paying;
    }
}
