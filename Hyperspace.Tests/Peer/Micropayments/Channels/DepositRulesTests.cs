using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>Tests the rules that limit deposits and end funded channels, without a chain.</summary>
public class DepositRulesTests
{
    private static readonly ChannelTerms Terms = new(ChannelPair.Terms)
    {
        Domain = (uint)ChannelDomain.Batch,
        Receiver = ChannelPair.Terms.Payee,
        WithdrawDelaySeconds = 900,
    };

    private static readonly PayerChannelState Closing = new PayerChannelState(ChannelPair.Key).Apply(
        new ChannelBatch([
            new PayerChannelEvents.Proposed(ChannelPair.Key.PayeePeerId, Terms, Funded: true, ValidBefore: 5),
            new PayerChannelEvents.Confirmed(),
            new PayerChannelEvents.VoucherIssued("a", 100, 100),
            new PayerChannelEvents.VoucherIssued("b", 100, 200),
            new PayerChannelEvents.ClosingBegun(),
            new PayerChannelEvents.IdleObserved(1_000),
        ])
    );

    [Theory]
    [InlineData(250, 1_000, "--deposit-total")]
    [InlineData(1_000, 250, "hyperspace wallet fund")]
    public void Concurrent_deposits_share_the_total_limit_and_the_wallet(ulong limit, ulong balance, string remedy)
    {
        var state = new ChannelListState();
        Assert.Equal([100UL, 100UL, 50UL], ((string[])["a", "b", "c"]).Select(Grant).ToList());
        Assert.Contains(remedy, state.Decide(Reserve("d"), limit).Refusal!.Message, StringComparison.Ordinal);

        Record(new DepositCommands.Report(Reserve("a").ChannelKey, 0, 0));
        Assert.Equal(100UL, Grant("d"));

        DepositCommands.Reserve Reserve(string seller) => new(new ChannelKey(seller, Currency.Usdc), 0, 10, 100, balance);
        ulong Grant(string seller) => Record(state.Decide(Reserve(seller), limit).Granted!);
        ulong Record(DepositCommands.Report report)
        {
            state = state.WithPending(report).Apply(state.Decide(report)!);
            return report.PendingMicro;
        }
    }

    [Theory]
    [InlineData(null, 1_000, 0, 20_000)]
    [InlineData(null, 1_000, 9_000, 72_000)]
    [InlineData(null, 500_000, 0, 2_000_000)]
    [InlineData(null, 9_000_000, 0, 9_000_000)]
    [InlineData(700_000UL, 500_000, 500_000, 700_000)]
    public void Deposit_follows_the_waiting_payments_within_the_sellers_limit(ulong? perSeller, ulong price, ulong waiting, ulong expected)
    {
        var options = new PeerOptions
        {
            DataDirectory = "",
            DailyLimitMicro = 10_000_000,
            Deposits = new() { PerSellerMicro = perSeller },
        };
        Assert.Equal(expected, new PayerChannelState(ChannelPair.Key).GetTargetMicro(price, isStream: false, options.GetSellerLimitMicro(price), waiting));
    }

    [Theory]
    [InlineData(0, 100UL)]
    [InlineData(100, 10UL)]
    [InlineData(195, null)]
    public void Waiting_payment_is_funded_after_other_sellers_have_used_the_limit_for_deposits_ahead(ulong locked, ulong? granted)
    {
        var state = new ChannelListState().Apply(new ChannelListEvents.DepositReserved(new ChannelKey("other", Currency.Usdc), locked));
        Assert.Equal(granted, state.Decide(new(ChannelPair.Key, 0, 10, 100, 1_000), limitMicro: 200, aheadLimitMicro: 100).Granted?.PendingMicro);
    }

    [Fact]
    public void Empty_escrow_record_ends_the_channel_only_after_a_withdrawal_was_possible()
    {
        Assert.Equal(ReclaimStep.Wait, Closing.DecideReclaim(null, TimeSpan.Zero, 1_100));

        var bytes = ChannelJournal.Format.ToBytes(new PayerChannelSnapshot(Closing.Apply(new PayerChannelEvents.WithdrawalMatured())));
        var restored = ((PayerChannelSnapshot)ChannelJournal.Format.FromBytes("payer-snapshot:1", bytes)).State;
        Assert.Equal((ReclaimStep.End, 5UL, 1_000UL), (restored.DecideReclaim(null, TimeSpan.Zero, 1_100), restored.ValidBefore, restored.IdleSince));
    }

    [Fact]
    public void Unresolved_voucher_counts_as_paid_only_if_the_payee_claimed_it()
    {
        var closed = Closing.Apply(Closing.DecideReclaimed(new EscrowChannel(default, default, default, default, 100, 100, 0, false), null));

        Assert.Equal((PaymentOutcome.Accepted, PaymentOutcome.Refused), (closed.GetOutcome("a")!.Outcome, closed.GetOutcome("b")!.Outcome));
        Assert.Equal(900UL, Assert.Single(closed.GetHistory().Channels).Refunded.MicroUnits);
    }

    [Fact]
    public void Small_deposit_by_the_payee_does_not_end_a_pending_opening()
    {
        var opening = new PayerChannelState(ChannelPair.Key).Apply(new PayerChannelEvents.Proposed(ChannelPair.Key.PayeePeerId, Terms, Funded: true));

        Assert.Null(ApplyReport(opening, Terms));
    }

    [Fact]
    public void Payee_cannot_inflate_the_deposit_after_a_refund()
    {
        var inflated = new ChannelTerms(Terms) { DepositMicro = 5_000_000 };

        Assert.Equal(Terms.DepositMicro, ApplyReport(Closing, inflated)!.Standing.DepositMicro);
        Assert.Equal(1UL, ApplyReport(new PayerChannelState(ChannelPair.Key), inflated)!.Standing.DepositMicro);
    }

    private static ProvenChannel? ApplyReport(PayerChannelState state, ChannelTerms terms) =>
        state.ApplyEscrowState(
            new ProvenChannel
            {
                Terms = terms,
                Standing = new() { Known = true, ChannelId = ByteString.CopyFrom(ChannelIds.Compute(terms)) },
            },
            new EscrowChannel(default, default, default, default, 1, 0, 0, false) { RefundNonce = 1 }
        );
}
