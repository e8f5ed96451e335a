using System.Text.Json.Nodes;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Interop;

/// <summary>
/// Kills the buyer or the seller, as <c>kill -9</c> would, at the steps of a funded channel. Each test covers several crash points in one history, because
/// each restart is expensive.
/// </summary>
public sealed class DepositFaultTests : IAsyncLifetime
{
    private const ulong FundsMicro = 1_000_000;
    private const ulong DepositMicro = 1_500;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-deposit-");
    private readonly List<ChildPeer> _peers = [];
    private ChildPeer _seller = null!;
    private ChildPeer _buyer = null!;

    private string ChainsFile => Path.Combine(_directory.FullName, "chains.json");

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        foreach (var peer in _peers)
        {
            await peer.DisposeAsync();
        }

        _directory.Delete(recursive: true);
    }

    [ThoroughTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Deposit_returns_without_a_command_despite_crashes_and_a_seller_killed_for_good(bool isBatch)
    {
        await using var chain = await (isBatch ? LocalChain.StartBaseAsync() : LocalChain.StartAsync(808080));
        await using var tool = await CountingTool.StartAsync();
        var wallet = await StartFundedPairAsync(chain, tool, isBatch);

        // The two escrows share one state machine, so they divide the crash points before and after each transaction between them.
        await CrashAsync(isBatch ? ChannelFaults.PayerFunded : "payer.proposed", () => PaidPair.WaitForFailureAsync(InvokeAsync()), "1h");
        await PayAsync();
        await CrashAsync(isBatch ? "payer.top-up-begun" : ChannelFaults.PayerTopUpAnswered, () => PaidPair.WaitForFailureAsync(InvokeAsync()), "1h");
        await PayAsync();
        Assert.Equal(FundsMicro - DepositMicro - 1_000, await chain.TokensOfAsync(wallet));

        _seller.Kill();
        _buyer.Kill();
        await _buyer.DisposeAsync();
        await chain.CallRpcAsync("anvil_setBalance", Hex.Encode(wallet.Span), "0x0");
        await StartBuyerAsync("1s");

        // The log is read first, because an API call would start the channel's actor.
        await UntilAsync("the buyer logs that it needs gas", async () => AsksForGas(await File.ReadAllTextAsync(_buyer.LogFile)));
        foreach (var method in (string[])["wallet.get", "node.diagnose"])
        {
            await UntilAsync($"{method} asks for gas", async () => AsksForGas((await _buyer.Api.CallAsync(method))!.ToJsonString()));
        }

        await CrashAsync(ChannelFaults.PayerWithdrawalStarted, () => chain.FundAsync(wallet, 0), "1s");
        await CrashAsync(ChannelFaults.PayerWithdrawalFinished, () => chain.AdvanceAsync(TimeSpan.FromDays(7)), "1s");

        // The seller never claimed its two calls.
        Assert.Equal((2, FundsMicro), (tool.Served, (ulong)await chain.TokensOfAsync(wallet)));
        await UntilAsync("the channel is closed", IsClosedAsync);
        var audit = (await _buyer.Api.CallAsync("ledger.audit"))!;
        Assert.True(audit["ok"]!.GetValue<bool>() && audit["skipped"] is JsonArray { Count: 0 }, audit.ToJsonString());
        var account = $"wallet:{chain.Options.ChainId}:{Hex.Encode(chain.Options.Token.Address.Span)}";
        var lines = (await _buyer.Api.CallAsync("ledger.statement", new JsonObject { ["account"] = account }))!["lines"]!.AsArray();
        Assert.Equal([-0.0015m, -0.001m, 0.0025m], lines.Select(line => line!["amount"]!.GetValue<decimal>()));
    }

    [ThoroughTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Seller_gets_exactly_its_served_calls_despite_crashes_while_opening_paying_and_closing(bool isBatch)
    {
        await using var chain = await (isBatch ? LocalChain.StartBaseAsync() : LocalChain.StartAsync(808080));
        await using var tool = await CountingTool.StartAsync();
        var wallet = await StartFundedPairAsync(chain, tool, isBatch);

        await CrashSellerAsync("payee.opened");
        await PayAsync();
        await CrashSellerAsync("payee.voucher-taken");
        await PayAsync();

        // A closed channel can no longer refund the call that the crash interrupted.
        await UntilAsync("only served calls are charged", async () => (await GetChannelAsync())["accepted"]!.GetValue<decimal>() == tool.Served * 0.001m);
        await CrashAsync(isBatch ? "payer.closing-begun" : ChannelFaults.PayerCloseAnswered, () => PaidPair.WaitForFailureAsync(CloseAsync()), "1s");
        await UntilAsync("the channel is closed", IsClosedAsync);

        var earnedMicro = (ulong)tool.Served * 1_000;
        await UntilAsync($"the seller has {earnedMicro}", async () => await chain.TokensOfAsync(GetWallet("seller")) >= earnedMicro);
        Assert.Equal(
            (FundsMicro - earnedMicro, earnedMicro),
            ((ulong)await chain.TokensOfAsync(wallet), (ulong)await chain.TokensOfAsync(GetWallet("seller")))
        );

        async Task<JsonNode?> CloseAsync()
        {
            var channel = await GetChannelAsync();
            return await _buyer.Api.CallAsync("micropayments.channel.close", new JsonObject { ["channelId"] = channel["channelId"]!.DeepClone() });
        }
    }

    private async Task<ReadOnlyMemory<byte>> StartFundedPairAsync(LocalChain chain, CountingTool tool, bool isBatch)
    {
        await File.WriteAllTextAsync(ChainsFile, isBatch ? chain.BaseChainsFile() : GetNativeChainsFile(chain));
        await StartSellerAsync();
        await _seller.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = "count",
                ["description"] = "Counts its calls.",
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["price"] = 0.001m,
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = tool.Url.ToString() },
                ["audience"] = "public",
            }
        );
        await StartBuyerAsync("1h");
        await chain.FundAsync(GetWallet("buyer"), FundsMicro);
        await chain.FundAsync(GetWallet("seller"), 0);
        return GetWallet("buyer");
    }

    private async Task CrashSellerAsync(string point)
    {
        _seller.CrashAt(point);
        var call = Record.ExceptionAsync(InvokeAsync);
        await UntilAsync($"the seller reaches {point}", () => Task.FromResult(!_seller.IsRunning));
        Assert.Equal(137, await _seller.WaitForExitAsync(default));
        await _seller.DisposeAsync();
        await StartSellerAsync();
        await _buyer.Api.CallAsync("node.connect", new JsonObject { ["multiaddr"] = _seller.Listen });
        await call;
    }

    private async Task StartSellerAsync() => _seller = await StartAsync("seller", null, "--stranger-credit", "0");

    private async Task<JsonNode> GetChannelAsync() => (await _buyer.Api.CallAsync("micropayments.channel.list"))!.AsArray().Single()!;

    private async Task<bool> IsClosedAsync() => (await GetChannelAsync())["phase"]!.GetValue<string>() == "closed";

    private static bool AsksForGas(string text) =>
        text.Contains("has not returned a deposit", StringComparison.Ordinal) && text.Contains("Send a little ETH", StringComparison.Ordinal);

    private static string GetNativeChainsFile(LocalChain chain)
    {
        var file = JsonNode.Parse(chain.ChainsFile)!;
        file["chains"]![0]!["escrow"] = Hex.Encode(chain.Options.Escrow!.Value.Span);
        return file.ToJsonString();
    }

    private async Task CrashAsync(string point, Func<Task> trigger, string idle)
    {
        _buyer.CrashAt(point);
        await trigger();
        await UntilAsync($"the buyer reaches {point}", () => Task.FromResult(!_buyer.IsRunning));
        Assert.Equal(137, await _buyer.WaitForExitAsync(default));
        await _buyer.DisposeAsync();
        await StartBuyerAsync(idle);
    }

    private Task PayAsync() => UntilAsync("a call is paid", async () => (await InvokeAsync())!["ok"]!.GetValue<bool>());

    private async Task<JsonNode?> InvokeAsync()
    {
        await _buyer.Api.CallAsync("node.connect", new JsonObject { ["multiaddr"] = _seller.Listen });
        var session = (await _buyer.Api.CallAsync("state.begin", new JsonObject { ["budget"] = 1 }))!["id"]!.GetValue<string>();
        return await _buyer.Api.CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = $"{_seller.PeerId}/count",
                ["params"] = new JsonObject(),
                ["sessionId"] = session,
                ["maxPrice"] = 1,
                ["timeoutMs"] = HangGuard.Milliseconds,
            }
        );
    }

    private async Task StartBuyerAsync(string idle) =>
        _buyer = await StartAsync("buyer", _seller.Listen, "--deposit-per-seller", "0.0015", "--deposit-idle", idle);

    private async Task<ChildPeer> StartAsync(string name, string? bootstrap, params string[] arguments)
    {
        var options = new ChildPeerOptions(
            name,
            Path.Combine(_directory.FullName, name),
            bootstrap,
            IsFaultInjectionEnabled: true,
            Arguments: ["--chains", ChainsFile, .. arguments]
        );
        _peers.Add(await ChildPeer.StartAsync(options, default));
        return _peers[^1];
    }

    private ReadOnlyMemory<byte> GetWallet(string name) =>
        IdentityStore.LoadOrCreate(Path.Combine(_directory.FullName, name), TimeProvider.System).Wallet.Address;

    private Task UntilAsync(string what, Func<Task<bool>> condition) => ChildPeers.UntilAsync(what, condition, ("buyer", _buyer), ("seller", _seller));
}
