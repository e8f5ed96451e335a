using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>Tests the payer's and the payee's rules for refunding failed calls.</summary>
public class CallRefundsTests
{
    private static readonly PayeeChannelState Paid = Done(
        ChannelPair.OpenPayee,
        ChannelPair.OpenPayee.Decide(ChannelPair.Accept("a", 100, 100) with { IsForToolRun = true })
    );

    [Fact]
    public void Failed_call_is_refunded_once_as_balance_for_the_next_call()
    {
        var state = Done(Paid, Paid.Decide(Refund("a", 100)));
        Assert.Equal((0UL, 100UL, 100UL), (state.SpentMicro, state.AcceptedMicro, state.CallRefundsMicro));
        var again = state.Decide(Refund("a", 100) with { Record = [9] });
        Assert.Null(again.Event);
        Assert.Equal([1, 2], ((CallRefunded)again.Reply).Record);

        // The refunded call is not run again, and another call needs no higher voucher.
        Assert.True(((VoucherAccepted)state.Decide(ChannelPair.Accept("a", 100, 100)).Reply) is { IsDuplicate: true, WasDelivered: true });
        state = Done(state, state.Decide(ChannelPair.Accept("b", 100, 100)));
        Assert.Equal((100UL, 100UL), (state.SpentMicro, state.AcceptedMicro));
        Assert.Equal(ErrorCodes.PaymentStaleVoucher, ((VoucherRefused)state.Decide(ChannelPair.Accept("c", 100, 100)).Reply).Code);

        var restored = (
            (PayeeChannelSnapshot)ChannelJournal.Format.FromBytes("payee-snapshot:1", ChannelJournal.Format.ToBytes(new PayeeChannelSnapshot(state)))
        ).State;
        Assert.Equal([1, 2], restored.ToView("a").RequestRefund!);
        Assert.Equal(100UL, restored.CallRefundsMicro);
    }

    [Fact]
    public void Served_unpaid_or_settled_call_is_not_refunded()
    {
        Assert.Equal(ErrorCodes.Conflict, CodeOf(Paid, Refund("a", 99)));
        Assert.Equal(ErrorCodes.Conflict, CodeOf(Paid, Refund("b", 100)));
        Assert.Equal(ErrorCodes.ChannelNotFound, CodeOf(Paid, Refund("a", 100) with { PayerId = new("someone else") }));
        Assert.Equal(
            ErrorCodes.AlreadyServed,
            CodeOf(Done(Paid, Paid.Decide(new PayeeChannelCommands.Delivered(ChannelPair.ChannelId, "a"))), Refund("a", 100))
        );
        var closed = Done(Paid, Paid.Decide(new PayeeChannelCommands.Close(ChannelPair.ChannelId, Paid.PayerPeerId, ChannelPair.Voucher(100)), new("payee")));
        Assert.Equal(ErrorCodes.ChannelNotFound, CodeOf(closed, Refund("a", 100)));

        static string CodeOf(PayeeChannelState state, PayeeChannelCommands.Refund refund) => ((Refusal)state.Decide(refund).Reply).Code;
    }

    [Fact]
    public void Overdrawn_allowance_recovers_within_about_a_day()
    {
        var now = DateTimeOffset.UnixEpoch;
        var spent = new RefundAllowance("a").Spend(100, now);
        Assert.False(spent.Covers(1, now + ChannelLimits.RefundWindow));
        Assert.True(spent.Covers(1, now + (ChannelLimits.RefundWindow * 1.1)));
    }

    [Fact]
    public void Run_lost_in_a_payee_crash_is_distinguished_from_a_running_call_and_a_manual_payment()
    {
        Assert.Equal((false, true), Run(Paid));
        var recovered = ChannelPair.OpenPayee with { IsRecovered = true };
        Assert.Equal((true, false), Run(Done(recovered, recovered.Decide(ChannelPair.Accept("a", 100, 100) with { IsForToolRun = true }))));
        Assert.Equal((false, false), Run(Done(ChannelPair.OpenPayee, ChannelPair.OpenPayee.Decide(ChannelPair.Accept("a", 100, 100)))));
        Assert.Equal((false, false), Run(Done(Paid, Paid.Decide(new PayeeChannelCommands.Delivered(ChannelPair.ChannelId, "a")))));

        static (bool Running, bool Lost) Run(PayeeChannelState state) => (state.ToView("a").RequestRunning, state.ToView("a").RequestLost);
    }

    [Fact]
    public void Refund_is_awaited_across_a_restart_until_the_payee_grants_or_denies_it()
    {
        var payer = ChannelPair.OpenPayer.Apply(new PayerChannelEvents.VoucherIssued("a", 100, 100));
        Assert.Null(payer.DecideAwaitRefund("a", null));
        payer = payer.Apply(payer.Resolve("a", accepted: true)!);
        payer = payer.Apply(payer.DecideAwaitRefund("a", new SessionId("s"))!);
        Assert.Null(payer.DecideAwaitRefund("a", null));
        var restored = (
            (PayerChannelSnapshot)ChannelJournal.Format.FromBytes("payer-snapshot:1", ChannelJournal.Format.ToBytes(new PayerChannelSnapshot(payer)))
        ).State;
        Assert.Equal(new SessionId("s"), Assert.Single(restored.AwaitedRefunds).Value);

        Assert.Null(restored.DecideRefundDenied("a", new ChannelStanding { Known = true, RequestRunning = true }));
        Assert.Empty(restored.Apply(restored.DecideRefundDenied("a", new ChannelStanding { Known = true })!).AwaitedRefunds);
        var refund = new CallRefund
        {
            ChannelId = ByteString.CopyFrom(ChannelIds.Compute(ChannelPair.Terms)),
            RequestId = "a",
            AmountMicro = 100,
            Currency = "USDC",
        };
        Assert.Empty(restored.Apply(restored.Decide(refund, ByteString.Empty, null)!).AwaitedRefunds);
    }

    [Fact]
    public void Most_recent_session_payments_survive_a_restart()
    {
        var payer = Enumerable
            .Range(1, ChannelLimits.MaxLastPaid + 2)
            .Aggregate(ChannelPair.OpenPayer, (state, n) =>
                state
                    .Apply(new PayerChannelEvents.VoucherIssued($"{n}", 10, (ulong)n * 10, n == 1 ? null : new SessionId("s")))
                    .Apply(new PayerChannelEvents.Resolved($"{n}", Accepted: true) { At = 7 })
            );
        var restored = (
            (PayerChannelSnapshot)ChannelJournal.Format.FromBytes("payer-snapshot:1", ChannelJournal.Format.ToBytes(new PayerChannelSnapshot(payer)))
        ).State;
        Assert.Equal(Enumerable.Range(3, ChannelLimits.MaxLastPaid).Select(n => $"{n}"), restored.LastPaid.Select(paid => paid.RequestId));
        Assert.Equal(7UL, restored.RecentSessions[new("s")]);
        Assert.Equal([new("t")], restored.TrackSession(new SessionId("t"), new("x", true) { At = 700 }).Keys);

        var standing = new ChannelStanding { Known = true, ChannelId = ByteString.CopyFrom(ChannelIds.Compute(ChannelPair.Terms)) };
        Assert.False(restored.MayHaveMissedRefunds(standing));
        Assert.True(restored.MayHaveMissedRefunds(new ChannelStanding(standing) { CallRefundsMicro = 10 }));
        Assert.True(restored.MayHaveMissedRefunds(new ChannelStanding(standing) { RequestRunning = true }));
        Assert.False(restored.MayHaveMissedRefunds(new ChannelStanding(standing) { CallRefundsMicro = 10, ChannelId = ByteString.Empty }));
    }

    [Theory]
    [InlineData(60UL)]
    [InlineData(150UL)]
    public void Refund_is_not_counted_twice_when_its_record_arrives_after_reconciliation(ulong lost)
    {
        var payer = ChannelPair
            .OpenPayer.Apply(new PayerChannelEvents.VoucherIssued("a", 100, 100))
            .Apply(new PayerChannelEvents.Resolved("a", Accepted: true));
        var (id, highest) = (ByteString.CopyFrom(ChannelIds.Compute(ChannelPair.Terms)), ChannelPair.Voucher(100 + lost));
        var standing = new ChannelStanding
        {
            ChannelId = id,
            Known = true,
            Open = true,
            DepositMicro = ChannelPair.DepositMicro,
            SpentMicro = lost,
            CallRefundsMicro = 100,
            Highest = highest,
        };
        var reported = new ProvenChannel { Terms = ChannelPair.Terms, Standing = standing };
        payer = payer.Apply(payer.Reconcile([reported], ChannelPair.Payee.Binding, ChannelPair.Payer.Wallet.Address)!);
        var refund = new CallRefund
        {
            ChannelId = id,
            RequestId = "a",
            AmountMicro = 100,
            Currency = "USDC",
        };
        var after = payer.Decide(refund, ByteString.Empty, null, totalMicro: 100) is { } counted ? payer.Apply(counted) : payer;
        Assert.Equal((lost, 100UL), (after.AcceptedMicro, after.CallRefundsMicro));

        // A refund made after the reconciliation is counted.
        Assert.Equal(100UL, payer.Decide(refund, ByteString.Empty, null, totalMicro: 200)!.AmountMicro);
    }

    [Fact]
    public void Refund_for_a_replaced_channel_is_applied_to_that_channel()
    {
        var payer = ChannelPair.OpenPayer.Apply(new PayerChannelEvents.VoucherIssued("a", 100, 100));
        payer = payer.Apply(payer.Resolve("a", accepted: true)!);
        var another = ChannelPair.Terms.Clone();
        another.Salt = ChannelPair.Bytes(1, 32);
        var refund = new CallRefund
        {
            ChannelId = ByteString.CopyFrom(ChannelIds.Compute(ChannelPair.Terms)),
            RequestId = "a",
            AmountMicro = 100,
            Currency = "USDC",
        };

        // The current channel stays in use until the payee opens its replacement.
        var proposed = payer.Apply(new PayerChannelEvents.Proposed(ChannelPair.Payee.PeerId.ToString(), another));
        Assert.Null(proposed.Decide(refund, ByteString.Empty, null)!.EarlierChannelId);
        Assert.Equal(0UL, proposed.Apply(proposed.Decide(refund, ByteString.Empty, null)!).Apply(new PayerChannelEvents.Withdrawn()).AcceptedMicro);

        var followed = proposed.Apply(new PayerChannelEvents.Confirmed());
        var taken = followed.Decide(refund, ByteString.Empty, new SessionId("s"))!;
        Assert.Equal(ChannelPair.ChannelId, taken.EarlierChannelId);
        followed = followed.Apply(taken);
        Assert.Equal((0UL, 100UL, 0UL), (followed.EarlierChannels[0].AcceptedMicro, followed.EarlierChannels[0].CallRefundsMicro, followed.CallRefundsMicro));
        Assert.Equal((0UL, 100UL), followed.GetOutcome("a") is { } outcome ? (outcome.Cost.MicroUnits, outcome.Refunded.MicroUnits) : default);
        var restored = (
            (PayerChannelSnapshot)ChannelJournal.Format.FromBytes("payer-snapshot:1", ChannelJournal.Format.ToBytes(new PayerChannelSnapshot(followed)))
        ).State;
        Assert.Equal(followed.GetHistory().Channels, restored.GetHistory().Channels);
        Assert.Equal(followed.GetOutcome("a"), restored.GetOutcome("a"));
        Assert.Null(restored.Decide(refund, ByteString.Empty, new SessionId("s")));
    }

    private static PayeeChannelCommands.Refund Refund(string requestId, ulong amountMicro) =>
        new(ChannelPair.ChannelId, ChannelPair.PayerId, requestId, Amount.MicroUsdc(amountMicro), [1, 2]);

    private static PayeeChannelState Done(PayeeChannelState state, PayeeDecision decision) =>
        state.Apply(decision.Event ?? throw new Xunit.Sdk.XunitException($"Refused: {decision.Reply}"));
}
