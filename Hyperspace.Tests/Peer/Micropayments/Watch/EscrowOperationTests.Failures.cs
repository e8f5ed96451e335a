using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Api.Health;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using static Hyperspace.Tests.Micropayments.Watch.EscrowPeer;

namespace Hyperspace.Tests.Micropayments.Watch;

/// <content>Failures of the node, the facilitator and the chain.</content>
public sealed partial class EscrowOperationTests
{
    private static readonly HttpClient Http = new();

    [SkippableFact]
    public async Task Wrong_chain_id_sends_nothing_until_the_url_is_corrected()
    {
        var chain = await fixture.ChainAsync();
        await using var node = await StartNodeAsync((method, result) => method == "eth_chainId" ? "0x1" : result);
        await using var peer = await StartAsync(chain, hasGas: true);
        var channel = peer.Propose(peer);
        peer.Configure(c => c with { RpcUrl = UrlOf(node) });

        AssertPending("serves chain 1 instead. Correct the RPC URL.", await peer.DepositAsync(channel));
        Assert.Equal(0, await peer.CountTransactionsAsync());

        peer.Configure(c => c);
        await CompleteAsync(() => peer.DepositAsync(channel));
    }

    [SkippableFact]
    public async Task Wrong_domain_prevents_new_deposits_but_not_claims()
    {
        var chain = await fixture.ChainAsync();
        var (name, other) = (Convert.ToHexStringLower("x402 Batch"u8), Convert.ToHexStringLower("x403 Batch"u8));
        await using var node = await StartNodeAsync(
            (method, result) => method == "eth_call" ? ((string)result!).Replace(name, other, StringComparison.Ordinal) : result
        );
        await using var peer = await StartAsync(chain, hasGas: true);
        var earlier = await peer.BuyAsync(peer, 20_000);

        peer.Configure(c => c with { RpcUrl = UrlOf(node) });
        await AssertRefusedAsync("does not report the EIP-712 domain 'x402 Batch Settlement'");
        peer.Configure(c => c with { Token = c.Token with { Version = "3" } });
        await AssertRefusedAsync("does not have the EIP-712 domain 'USD Coin', version 3");

        await CompleteAsync(() => peer.DepositAsync(earlier));
        await peer.AskAsync<VoucherAccepted>(peer.Pay(earlier, 60_000, 40_000));
        await peer.UntilAsync(earlier, e => e.UnclaimedMicro == 0);
        Assert.Equal((100_000, 60_000), (await peer.GetSpentAsync(), await peer.GetPaidAsync()));

        async Task AssertRefusedAsync(string expected)
        {
            var result = await peer.DepositAsync(peer.Propose(peer));
            Assert.True(result.IsFailed);
            Assert.Matches($"{expected}.*Nothing was deposited", result.Refusal!.Message);
        }
    }

    [SkippableFact]
    public async Task Lagging_node_stops_sales_before_it_can_hide_a_withdrawal()
    {
        var (chain, time) = (await fixture.ChainAsync(), new ShiftedTime());
        var old = RpcValue.Format((ulong)DateTimeOffset.UtcNow.AddHours(-1).ToUnixTimeSeconds());
        await using var node = await StartNodeAsync((method, result) => method == "eth_getBlockByNumber" ? With(result!, "timestamp", old) : result);
        await using var peer = await StartAsync(chain, hasGas: true, time: time);
        var channel = await peer.BuyAsync(peer, 20_000);

        peer.Configure(c => c with { RpcUrl = UrlOf(node), Confirmations = 1 });
        time.Offset = TimeSpan.FromDays(2);

        Assert.Matches("Nothing was charged.*is behind", (await peer.AskAsync<VoucherRefused>(peer.Pay(channel, 20_001, 1))).Message);
        Assert.Single(EarningsFindings.Check([await peer.UntilAsync(channel, _ => true)], time.GetUtcNow(), isRunning: true));
        peer.Configure(c => c);
        await peer.AskAsync<VoucherAccepted>(peer.Pay(channel, 20_001, 1));
    }

    [SkippableFact]
    public async Task False_block_height_blocks_reads_only_for_a_limited_time()
    {
        var (chain, time, isLying) = (await fixture.ChainAsync(), new ShiftedTime(), true);
        await using var paused = await chain.Proxy.PauseBlocksAsync();
        await chain.Proxy.SyncAsync();
        await using var node = await StartNodeAsync(
            (method, result) => isLying && method == "eth_getBlockByNumber" ? With(result!, "number", "0xffffff") : result
        );
        using var rpc = new EvmRpc(chain.Options with { RpcUrl = UrlOf(node) });
        var blocks = new ConfirmedBlocks(chain.Options, rpc, null, time);
        await blocks.GetAsync(default);
        isLying = false;

        Assert.Contains("is behind", (await Assert.ThrowsAsync<NodeBehindException>(() => blocks.GetAsync(default))).Message, StringComparison.Ordinal);
        time.Offset = 2 * ChainLimits.MaxHeadAge;
        Assert.Equal(await chain.Node.GetBlockNumberAsync(default), (await blocks.GetAsync(default)).Number);
    }

    [SkippableFact]
    public async Task Node_that_lies_about_a_deposit_loses_no_earnings_and_is_detected_by_a_second_node()
    {
        var chain = await fixture.ChainAsync();
        await using var node = await StartNodeAsync(
            (method, result) => method == "eth_call" ? ((string)result!).Replace($"{Deposit:x64}", $"{0:x64}", StringComparison.Ordinal) : result
        );
        await using var peer = await StartAsync(chain, hasGas: true);
        var channel = await peer.BuyAsync(peer, 20_000);

        peer.Configure(c => c with { RpcUrl = UrlOf(node), SecondRpcUrl = c.RpcUrl });
        Assert.Contains("disagree about block", (await peer.Escrow.ReadAsync(channel, default)).Refusal!.Message, StringComparison.Ordinal);
        peer.Configure(c => c with { RpcUrl = UrlOf(node) });
        await peer.UntilAsync(channel, e => e.LostMicro == 20_000);
        await peer.AskAsync<PayeeChannelView>(new PayeeChannelCommands.Close(channel.Id, new(peer.Id), null));
        Assert.Contains("less than the payer has spent", (await peer.UntilAsync(channel, e => e.Error is not null)).Error, StringComparison.Ordinal);

        peer.Configure(c => c);
        await peer.UntilAsync(channel, e => e is { Phase: ChannelPhase.Closed, LostMicro: 0 });
        Assert.Equal((20_000, 20_000), (await peer.GetSpentAsync(), await peer.GetPaidAsync()));
    }

    [SkippableFact]
    public async Task Facilitator_that_fails_after_submitting_causes_no_second_transfer()
    {
        var (chain, real, requests) = (await fixture.ChainAsync(), (await fixture.FacilitatorAsync()).Url, 0);
        await using var faulty = await LoopbackSite.StartAsync(site => site.MapPost("/settle", async (JsonObject body) =>
            {
                using var response = await Http.PostAsJsonAsync(new Uri(real, "settle"), body);
                return Interlocked.Increment(ref requests) % 2 == 1 ? Results.StatusCode(500) : Results.Json(new { success = false, errorReason = "failed" });
            }));
        await using var peer = await StartAsync(chain, hasGas: true, configure: c => c with { FacilitatorUrl = UrlOf(faulty) });

        var channel = await peer.FundAsync(peer);
        await CompleteAsync(() => peer.Escrow.CloseAsync(peer.Sign(channel, 20_000), 1));

        Assert.Equal((20_000, 20_000, 0, 3), (await peer.GetSpentAsync(), await peer.GetPaidAsync(), await peer.CountTransactionsAsync(), requests));
    }

    [SkippableFact]
    public async Task False_success_of_a_facilitator_stays_pending_until_expiry_or_until_the_wallet_has_gas()
    {
        var chain = await fixture.ChainAsync();
        await using var liar = await LoopbackSite.StartAsync(site =>
            site.MapPost("/settle", () => new { success = true, transaction = Hex.Encode(new byte[32]) })
        );
        await using var peer = await StartAsync(chain, configure: c => c with { FacilitatorUrl = UrlOf(liar) });
        var (channel, expiry) = (peer.Propose(peer), await chain.NowAsync() + 3_600);

        var result = await peer.Escrow.DepositAsync(channel, 0, Deposit, expiry);
        AssertPending("reported success, but the chain does not show the transaction", result);
        AssertPending($"Send a little ETH to {Hex.Checksummed(peer.Wallet.Span)}", result);
        await chain.AdvanceAsync(TimeSpan.FromHours(2));
        Assert.EndsWith("No tokens moved.", (await peer.Escrow.DepositAsync(channel, 0, Deposit, expiry)).Refusal!.Message, StringComparison.Ordinal);

        await chain.FundAsync(peer.Wallet, 0);
        await CompleteAsync(() => peer.DepositAsync(channel));
        Assert.Equal(100_000, await peer.GetSpentAsync());
    }

    [SkippableTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Deposit_that_a_reorg_removes_is_never_counted_and_is_sent_again(bool usesFacilitator)
    {
        var (chain, url) = (await fixture.ChainAsync(), usesFacilitator ? (await fixture.FacilitatorAsync()).Url : null);
        await using var peer = await StartAsync(chain, hasGas: !usesFacilitator, configure: c => c with { FacilitatorUrl = url, Confirmations = 3 });
        await using var paused = await chain.Proxy.PauseBlocksAsync();
        await chain.MineAsync(3);
        var (channel, fork) = (peer.Propose(peer), await chain.CallRpcAsync("evm_snapshot"));
        var answered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var proxy = await LoopbackSite.StartAsync(site => site.MapPost("/settle", async (JsonObject body) =>
            {
                using var response = await Http.PostAsJsonAsync(new Uri(url!, "settle"), body);
                answered.TrySetResult();
                return await response.Content.ReadAsStringAsync();
            }));
        peer.Configure(c => c with { FacilitatorUrl = usesFacilitator ? UrlOf(proxy) : null });
        var deposit = CompleteAsync(() => peer.DepositAsync(channel));
        await Eventually.TrueAsync(async () => answered.Task.IsCompleted == usesFacilitator && await peer.GetSpentAsync() == 100_000);
        Assert.Equal((null, null), await peer.Escrow.ReadAsync(channel, default));

        Assert.True((await chain.CallRpcAsync("evm_revert", fork)).GetBoolean());

        await Eventually.TrueAsync(async () => await peer.GetSpentAsync() == 100_000);
        Assert.False(deposit.IsCompleted);
        await chain.MineAsync(3);
        await deposit;
        Assert.Equal(Deposit, (await peer.Escrow.ReadAsync(channel, default)).State!.Deposit);
    }

    private static Uri UrlOf(WebApplication site) => new(site.Urls.First());

    private static JsonNode With(JsonNode block, string member, string value)
    {
        block[member] = value;
        return block;
    }

    /// <summary>Starts a proxy of the chain's node that changes results, given the method.</summary>
    private async Task<WebApplication> StartNodeAsync(Func<string, JsonNode?, JsonNode?> change)
    {
        var url = (await fixture.ChainAsync()).Options.RpcUrl;
        return await LoopbackSite.StartAsync(site => site.MapPost("/", async (JsonObject request) =>
            {
                using var response = await Http.PostAsJsonAsync(url, request);
                var reply = (await response.Content.ReadFromJsonAsync<JsonObject>())!;
                if (reply["result"] is { } result)
                {
                    reply["result"] = change((string)request["method"]!, result.DeepClone());
                }

                return Results.Json(reply, statusCode: (int)response.StatusCode);
            }));
    }
}
