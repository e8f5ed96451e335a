using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>
/// Kills the buyer or the seller, as <c>kill -9</c> would, at the steps of a funded channel. Each test covers several crash points in one history, because
/// a child process is expensive. A peer runs in this process unless it is about to crash at a fault point.
/// </summary>
[Nightly]
public sealed class DepositFaultTests() : RealTimeTest(usesTcp: true)
{
    private const ulong FundsMicro = 1_000_000;
    private const ulong DepositMicro = 1_500;
    private TestPeer _seller = null!;
    private TestPeer _buyer = null!;

    [ThoroughTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Deposit_returns_without_a_command_despite_crashes_and_a_seller_killed_for_good(bool isBatch)
    {
        await using var chain = await (isBatch ? LocalChain.StartBaseAsync() : LocalChain.StartAsync(808080));
        await FundAsync(chain, isBatch);
        await Task.WhenAll(_seller.StartAsync(), _buyer.StartProcessAsync());
        var (tool, wallet) = (await _seller.SellCountAsync(), _buyer.GetWallet().Address);
        _buyer.Set("--bootstrap", _seller.Address);

        // The two escrows share one state machine, so they divide the crash points before and after each transaction between them.
        await CrashAsync(isBatch ? ChannelFaults.PayerFunded : "payer.proposed", () => AssertFailsAsync(InvokeAsync()));
        await _buyer.StartProcessAsync();
        await PayAsync();
        await CrashAsync(isBatch ? "payer.top-up-begun" : ChannelFaults.PayerTopUpAnswered, () => AssertFailsAsync(InvokeAsync()));
        await _buyer.StartAsync();
        await PayAsync();
        Assert.Equal(FundsMicro - DepositMicro - 1_000, await chain.TokensOfAsync(wallet));

        await Task.WhenAll(_seller.KillAsync(), _buyer.KillAsync());
        await chain.CallRpcAsync("anvil_setBalance", Hex.Encode(wallet.Span), "0x0");
        await _buyer.Set("--deposit-idle", "1s").StartProcessAsync();

        // The log is read first, because an API call would start the channel's actor.
        await Network.UntilAsync(async () => AsksForGas(await File.ReadAllTextAsync(_buyer.Child!.LogFile)));
        foreach (var method in (string[])["wallet.get", "node.diagnose"])
        {
            await Network.UntilAsync(async () => AsksForGas((await _buyer.Api.CallAsync(method))!.ToJsonString()));
        }

        await CrashAsync(ChannelFaults.PayerWithdrawalStarted, () => chain.FundAsync(wallet, 0));
        await _buyer.StartProcessAsync();
        await CrashAsync(ChannelFaults.PayerWithdrawalFinished, () => chain.AdvanceAsync(TimeSpan.FromDays(7)));
        await _buyer.StartAsync();

        // The seller never claimed its two calls.
        Assert.Equal((2, FundsMicro), (tool.Served, (ulong)await chain.TokensOfAsync(wallet)));
        await Network.UntilAsync(IsClosedAsync);
        Assert.Empty((await _buyer.AuditAsync()).Skipped);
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
        await FundAsync(chain, isBatch);
        await Task.WhenAll(_seller.StartProcessAsync(), _buyer.StartProcessAsync());
        var (tool, wallet) = (await _seller.SellCountAsync(), _buyer.GetWallet().Address);

        await CrashSellerAsync("payee.opened", _seller.StartProcessAsync);
        await PayAsync();
        await CrashSellerAsync("payee.voucher-taken", _seller.StartAsync);
        await PayAsync();

        // A closed channel can no longer refund the call that the crash interrupted.
        await Network.UntilAsync(async () => (await GetChannelAsync()).Accepted == tool.Served * 0.001m);
        await CrashAsync(isBatch ? "payer.closing-begun" : ChannelFaults.PayerCloseAnswered, () => AssertFailsAsync(CloseAsync()));
        await _buyer.Set("--deposit-idle", "1s").Set("--bootstrap", _seller.Address).StartAsync();
        await Network.UntilAsync(IsClosedAsync);

        var earnedMicro = (ulong)tool.Served * 1_000;
        await Network.UntilAsync(async () => await chain.TokensOfAsync(_seller.GetWallet().Address) >= earnedMicro);
        Assert.Equal(
            (FundsMicro - earnedMicro, earnedMicro),
            ((ulong)await chain.TokensOfAsync(wallet), (ulong)await chain.TokensOfAsync(_seller.GetWallet().Address))
        );

        async Task CloseAsync() => await _buyer.CallAsync(new MicropaymentsChannelClose((await GetChannelAsync()).ChannelId!));
    }

    private async Task FundAsync(LocalChain chain, bool isBatch)
    {
        var chains = isBatch ? chain.BaseChainsFile() : GetNativeChainsFile(chain);
        _seller = Network.Add("seller").SetChains(chains).Set("--stranger-credit", "0");
        _buyer = Network.Add("buyer").SetChains(chains).Set("--deposit-per-seller", "0.0015");
        await chain.FundAsync(_buyer.GetWallet().Address, FundsMicro);
        await chain.FundAsync(_seller.GetWallet().Address, 0);
    }

    private async Task CrashSellerAsync(string point, Func<Task> restart)
    {
        _seller.Child!.CrashAt(point);
        var call = InvokeAsync().ErrorCodeAsync();
        await _seller.WaitForCrashAsync();
        await restart();
        await _buyer.ReconnectAsync(_seller);
        await call;
    }

    private async Task<Channel> GetChannelAsync() => (await _buyer.ListChannelsAsync()).Single();

    private async Task<bool> IsClosedAsync() => (await GetChannelAsync()).Phase == "closed";

    private static async Task AssertFailsAsync(Task call) => Assert.NotNull(await call.ErrorCodeAsync());

    private static bool AsksForGas(string text) =>
        text.Contains("has not returned a deposit", StringComparison.Ordinal) && text.Contains("Send a little ETH", StringComparison.Ordinal);

    private static string GetNativeChainsFile(LocalChain chain)
    {
        var file = JsonNode.Parse(chain.ChainsFile)!;
        file["chains"]![0]!["escrow"] = Hex.Encode(chain.Options.Escrow!.Value.Span);
        return file.ToJsonString();
    }

    private async Task CrashAsync(string point, Func<Task> trigger)
    {
        _buyer.Child!.CrashAt(point);
        await trigger();
        await _buyer.WaitForCrashAsync();
    }

    private Task PayAsync() => Network.PollAsync(() => InvokeAsync().ErrorCodeAsync(), error => error is null);

    private async Task<ToolResult> InvokeAsync()
    {
        await _buyer.ConnectAsync(_seller);
        return await (await _buyer.BeginAsync(_seller)).InvokeAsync();
    }
}
