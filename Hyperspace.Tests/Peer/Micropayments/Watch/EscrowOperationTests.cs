using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Micropayments.Channels;
using Microsoft.Extensions.DependencyInjection;
using static Hyperspace.Tests.Micropayments.Watch.EscrowPeer;

namespace Hyperspace.Tests.Micropayments.Watch;

/// <summary>Tests the escrows and the payee on one anvil chain, with the unmodified x402 facilitator. This part tests the routes of a transaction.</summary>
[ThoroughClass]
[Nightly]
public sealed partial class EscrowOperationTests(BaseChainFixture fixture) : IClassFixture<BaseChainFixture>
{
    private readonly LoopbackNetwork _network = new();

    [SkippableTheory]
    [InlineData(false, false, 0, 0)]
    [InlineData(true, false, 4, 0)]
    [InlineData(false, true, 0, 4)]
    public async Task Repeated_operations_take_effect_once_on_each_route(bool buyerHasGas, bool sellerHasGas, int byBuyer, int bySeller)
    {
        var chain = await fixture.ChainAsync();
        var url = buyerHasGas || sellerHasGas ? null : (await fixture.FacilitatorAsync()).Url;
        await using var buyer = await StartAsync(chain, _network, buyerHasGas, c => c with { FacilitatorUrl = url });
        await using var seller = await StartAsync(chain, _network, sellerHasGas, c => c with { FacilitatorUrl = url });
        var channel = buyer.Propose(seller);

        await RepeatAsync(() => buyer.DepositAsync(channel), 100_000, 0);
        await RepeatAsync(() => seller.Escrow.ClaimAsync([buyer.Sign(channel, 30_000)]), 100_000, 30_000);
        await RepeatAsync(() => buyer.Escrow.DepositAsync(channel, Deposit, 150_000, uint.MaxValue), 150_000, 30_000);
        await RepeatAsync(() => seller.Escrow.CloseAsync(buyer.Sign(channel, 120_000) with { TotalMicro = 110_001 }, 1), 110_001, 110_001);
        await RepeatAsync(() => buyer.DepositAsync(channel), 110_001, 110_001);
        Assert.Equal((byBuyer, bySeller), (await buyer.CountTransactionsAsync(), await seller.CountTransactionsAsync()));

        async Task RepeatAsync(Func<Task<EscrowResult>> operation, long spent, long paid)
        {
            var (first, second) = (await CompleteAsync(operation), await CompleteAsync(operation));
            Assert.NotNull(first.TransactionHash);
            Assert.Equal((first.TransactionHash, spent, paid), (second.TransactionHash, await buyer.GetSpentAsync(), await seller.GetPaidAsync()));
        }
    }

    [SkippableFact]
    public async Task Withdrawn_channel_and_forged_voucher_do_not_block_the_other_claims()
    {
        var chain = await fixture.ChainAsync();
        await using var peer = await StartAsync(chain, hasGas: true);
        var (withdrawn, forged, good) = (await peer.FundAsync(peer), await peer.FundAsync(peer), await peer.FundAsync(peer));
        await CompleteAsync(() => peer.Escrow.StartWithdrawalAsync(withdrawn, 1));
        await CompleteAsync(() => peer.Escrow.StartWithdrawalAsync(withdrawn, 2));
        AssertPending("The withdrawal delay ends in", await peer.Escrow.FinishWithdrawalAsync(withdrawn, 1));
        await chain.AdvanceAsync(TimeSpan.FromDays(7));
        Assert.NotNull((await CompleteAsync(() => peer.Escrow.FinishWithdrawalAsync(withdrawn, 1))).TransactionHash);
        await CompleteAsync(() => peer.Escrow.FinishWithdrawalAsync(withdrawn, 2));
        Assert.Equal((200_000, 5), (await peer.GetSpentAsync(), await peer.CountTransactionsAsync()));

        var result = await peer.Escrow.ClaimAsync([peer.Sign(withdrawn, 1), peer.Sign(good, 20) with { Channel = forged }, peer.Sign(good, 300)]);

        Assert.True(result.IsFailed, result.Refusal?.Message);
        Assert.Equal(300, await peer.GetPaidAsync());
    }

    [SkippableFact]
    public async Task Ten_strangers_share_one_gas_budget_that_does_not_block_profitable_claims()
    {
        var chain = await fixture.ChainAsync();
        var noon = new ShiftedTime { Offset = TimeSpan.FromHours(12) - DateTimeOffset.UtcNow.TimeOfDay };
        await using var seller = await StartAsync(chain, _network, hasGas: true, time: noon);
        var budget = seller.Engine.Services.GetRequiredService<DailyQuotas>().RelayGas;
        Assert.Contains("move at least 0.01", await RelayAsync(40, 9_999), StringComparison.Ordinal);
        Assert.Contains("only deposits that pay it", await RelayAsync(41, Deposit, t => t.Receiver = t.Payer), StringComparison.Ordinal);
        Assert.Contains("would reject", await RelayAsync(42, Deposit + 1), StringComparison.Ordinal);
        await chain.CallRpcAsync("anvil_setCode", Hex.Encode(ChannelPair.Identity(43).Wallet.Address.Span), "0x00");
        Assert.Contains("contract wallet", await RelayAsync(43, Deposit), StringComparison.Ordinal);
        Assert.Null(await budget.TakeAsync(ChannelLimits.RelayGasPerDay - 400_000));

        var replies = await Task.WhenAll(Enumerable.Range(50, 10).Select(seed => RelayAsync((byte)seed, Deposit)));

        var relayed = replies.Count(reply => reply.Length == 0);
        Assert.InRange(relayed, 1, 3);
        Assert.Equal(10 - relayed, replies.Count(reply => reply.Contains("gas a day for all strangers", StringComparison.Ordinal)));
        await Eventually.TrueAsync(async () => await seller.CountTransactionsAsync() == relayed);

        await Eventually.TrueAsync(async () => await budget.TakeAsync(30_000) is not null);
        await using var buyer = await StartAsync(chain, hasGas: true);
        var channel = await buyer.FundAsync(seller);
        AssertPending("gas a day for all strangers", await seller.Escrow.CloseAsync(buyer.Sign(channel, 1), 1));
        await CompleteAsync(() => seller.Escrow.CloseAsync(buyer.Sign(channel, 10_000), 1));
        Assert.Equal(relayed + 1, await seller.CountTransactionsAsync());

        async Task<string> RelayAsync(byte seed, ulong micro, Action<ChannelTerms>? change = null)
        {
            var (stranger, terms) = (ChannelPair.Identity(seed), seller.Propose(seller).Terms);
            terms.Payer = terms.AuthorizedSigner = ByteString.CopyFrom(stranger.Wallet.Address.Span);
            change?.Invoke(terms);
            await chain.MintAsync(stranger.Wallet.Address, Deposit);
            var calls = new BatchCalls { Terms = terms, Deposit = new BatchSigner(chain.Options, stranger.Wallet).SignDeposit(terms, 0, micro, uint.MaxValue) };
            var reply = await _network
                .Join(stranger.PeerId)
                .CallUnaryAsync(seller.Identity.PeerId, RpcMethods.EscrowRelay, calls.ToByteArray(), HangGuard.Timeout);
            return EscrowRelayReply.Parser.ParseFrom(reply.Span).RefusedMessage;
        }
    }

    [SkippableFact]
    public async Task Unconfirmed_deposit_of_the_payer_does_not_postpone_a_claim()
    {
        var chain = await fixture.ChainAsync();
        await using var buyer = await StartAsync(chain, hasGas: true);
        await using var seller = await StartAsync(chain, hasGas: true, configure: c => c with { Confirmations = 3 });
        var channel = await buyer.FundAsync(seller);
        await using var paused = await chain.Proxy.PauseBlocksAsync();
        await chain.MineAsync(3);
        await CompleteAsync(() => buyer.Escrow.DepositAsync(channel, Deposit, Deposit + 1, uint.MaxValue));

        var claim = seller.Escrow.ClaimAsync([buyer.Sign(channel, 30_000)]);

        await Eventually.TrueAsync(async () => await seller.GetPaidAsync() == 30_000);
        Assert.False(claim.IsCompleted);
        await chain.MineAsync(3);
        Assert.Null((await claim).Refusal);
    }
}
