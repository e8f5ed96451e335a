using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>Tests the payee's handling of vouchers without a request, spending from the balance, and closing a channel.</summary>
public class PayeeBalanceTests
{
    private static readonly PayerId PayerId = ChannelPair.PayerId;
    private static readonly PayerId Self = new("self");
    private static readonly PayeeChannelState Taken = Done(ChannelPair.OpenPayee, ChannelPair.OpenPayee.Decide(Take(300)));

    [Fact]
    public void Voucher_without_a_request_raises_the_balance_and_a_lower_voucher_changes_nothing()
    {
        Assert.Equal((300UL, 0UL), (Taken.AcceptedMicro, Taken.SpentMicro));
        foreach (var cumulative in (ulong[])[0, 299, 300])
        {
            var again = Taken.Decide(Take(cumulative));
            Assert.Null(again.Event);
            Assert.Equal((true, 300UL), (((VoucherAccepted)again.Reply).IsDuplicate, ((VoucherAccepted)again.Reply).Accepted.MicroUnits));
        }

        Assert.Equal(ErrorCodes.PaymentOverDeposit, ((VoucherRefused)Taken.Decide(Take(1_001)).Reply).Code);
        Assert.Equal(
            ErrorCodes.PaymentBadSignature,
            ((VoucherRefused)Taken.Decide(Take(400) with { Voucher = ChannelPair.Voucher(400, ChannelPair.Stranger) }).Reply).Code
        );
        Assert.Equal(ErrorCodes.ChannelNotFound, ((VoucherRefused)Taken.Decide(Take(400) with { PayerId = new("other") }).Reply).Code);
    }

    [Fact]
    public void Spend_above_the_voucher_balance_is_refused_with_the_required_amount()
    {
        var spent = Done(Taken, Taken.Decide(Spend("a", 200)));
        var refused = (VoucherRefused)spent.Decide(Spend("b", 101)).Reply;
        Assert.Equal((ErrorCodes.PaymentInsufficient, 301UL), (refused.Code, refused.Required!.Value.MicroUnits));
        var topped = Done(spent, spent.Decide(Take(301)));
        Assert.Equal(301UL, Done(topped, topped.Decide(Spend("b", 101))).SpentMicro);
    }

    [Fact]
    public void Credit_channel_settles_the_spent_amount_and_refunds_the_rest_on_close()
    {
        var spent = Done(Taken, Taken.Decide(Spend("a", 200)));
        Assert.Equal(200UL, ((VoucherRefused)spent.Decide(Close(199), Self).Reply).Required!.Value.MicroUnits);
        Assert.Equal(ErrorCodes.PaymentInsufficient, ((VoucherRefused)spent.Decide(Close(200) with { FinalVoucher = null }, Self).Reply).Code);
        var decision = spent.Decide(Close(200), Self);
        var closed = Done(spent, decision);
        Assert.Equal((ChannelPhase.Closed, 200UL, 800UL), (closed.Phase, closed.SettledMicro, closed.RefundedMicro));
        Assert.Equal(closed.ToView(), decision.Reply);
        Assert.Null(closed.Decide(Close(200), Self).Event);
        Assert.Equal(ErrorCodes.ChannelNotFound, ((VoucherRefused)closed.Decide(Take(400)).Reply).Code);
        Assert.Equal(ErrorCodes.ChannelNotFound, ((VoucherRefused)closed.Decide(Spend("b", 1)).Reply).Code);
        Assert.Equal(ErrorCodes.ChannelNotFound, ((VoucherRefused)closed.Decide(ChannelPair.Accept("c", 400, 1)).Reply).Code);
        Assert.True(((VoucherAccepted)closed.Decide(Spend("a", 200)).Reply).IsDuplicate);
    }

    [Fact]
    public void Escrow_channel_opens_from_chain_state_and_ends_when_the_payer_requests_a_close()
    {
        var own = ChannelPair.PayeeTerms;
        var open = new PayeeChannelCommands.OpenOnChain(ChannelPair.ChannelId, 5, ChannelDomain.Legacy);
        var fresh = new PayeeChannelState(ChannelPair.ChannelId);
        var escrow = new EscrowChannel(ChannelPair.Terms.Payer.Memory, own.Payee.Memory, own.Token.Memory, new byte[20], 700, 100, 0, false);
        Assert.All(
            (EscrowChannel?[])
                [
                    null,
                    escrow with
                    {
                        Finalized = true,
                    },
                    escrow with
                    {
                        CloseRequestedAt = 1,
                    },
                    escrow with
                    {
                        Payee = new byte[20],
                    },
                    escrow with
                    {
                        Token = new byte[] { 1 },
                    },
                    escrow with
                    {
                        Settled = 700,
                    },
                ],
            bad => Assert.Equal(ErrorCodes.ChannelRefused, ((Refusal)fresh.Decide(open, own, bad).Reply).Code)
        );

        var state = Done(fresh, fresh.Decide(open, own, escrow));
        Assert.Equal(
            ("eip155:5:0x" + Convert.ToHexStringLower(ChannelPair.Terms.Payer.Span), true, 700UL, 100UL),
            (state.PayerPeerId.Value, state.OnChain, state.DepositMicro, state.SettledMicro)
        );
        Assert.Null(state.Decide(open, own, escrow).Event);
        Assert.Equal(
            (uint)ChannelDomain.Legacy,
            ((HighestVoucher)state.Decide(new PayeeChannelCommands.GetHighestVoucher(state.ChannelId)).Reply).Terms.Domain
        );

        state = Done(state, state.Observe(escrow with { Deposit = 900 }));
        Assert.Equal(900UL, state.DepositMicro);
        Assert.Null(state.Observe(escrow with { Deposit = 900 }).Event);
        state = Done(state, state.Observe(escrow with { Deposit = 900, CloseRequestedAt = 7 }));
        Assert.Equal(
            ErrorCodes.ChannelNotFound,
            (
                (VoucherRefused)
                    state.Decide(new MeteringCommands.Meter(state.ChannelId, state.PayerPeerId, "a", Amount.MicroUsdc(0), Amount.MicroUsdc(1))).Reply
            ).Code
        );
        state = Done(state, state.Observe(escrow with { Deposit = 900, Settled = 400, Finalized = true }));
        Assert.Equal((ChannelPhase.Closed, 400UL, 500UL), (state.Phase, state.SettledMicro, state.RefundedMicro));
        Assert.Equal(
            state.ToView(),
            (
                (PayeeChannelSnapshot)ChannelJournal.Format.FromBytes("payee-snapshot:1", ChannelJournal.Format.ToBytes(new PayeeChannelSnapshot(state)))
            ).State.ToView()
        );
    }

    private static PayeeChannelCommands.AddToBalance Take(ulong cumulativeMicro) => new(ChannelPair.ChannelId, PayerId, ChannelPair.Voucher(cumulativeMicro));

    private static MeteringCommands.Meter Spend(string requestId, ulong amountMicro) =>
        new(ChannelPair.ChannelId, PayerId, requestId, Amount.MicroUsdc(0), Amount.MicroUsdc(amountMicro));

    private static PayeeChannelCommands.Close Close(ulong finalMicro) => new(ChannelPair.ChannelId, PayerId, ChannelPair.Voucher(finalMicro));

    private static PayeeChannelState Done(PayeeChannelState state, PayeeDecision decision) =>
        state.Apply(decision.Event ?? throw new Xunit.Sdk.XunitException($"Refused: {decision.Reply}"));
}
