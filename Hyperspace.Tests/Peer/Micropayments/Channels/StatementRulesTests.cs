using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Fuzz.Engine;
using static Hyperspace.Tests.Micropayments.Channels.ChannelPair;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>Tests the statements that reach a payee which has charged 300 and refunded 100.</summary>
public class StatementRulesTests
{
    private static readonly PayeeChannelState Seller = OpenPayee
        .Apply(new PayeeChannelEvents.VoucherTaken("served", 200, 200, Voucher(200).Signature))
        .Apply(new PayeeChannelEvents.VoucherTaken("failed", 100, 300, Voucher(300).Signature))
        .Apply(new PayeeChannelEvents.Refunded("failed", 100, ByteString.Empty));

    [Theory]
    [InlineData(500, 100, 500)] // Lost payments.
    [InlineData(500, 250, 500)] // Lost payments and refunds.
    [InlineData(300, 0, 200)] // A refund in transit, or a replayed voucher.
    [InlineData(600, 0, 500)] // The same, with lost payments.
    [InlineData(0, 300, 200)] // Invented refunds.
    [InlineData(0, 900, 200)]
    [InlineData(500, ulong.MaxValue, 200)]
    [InlineData(DepositMicro + 1, 100, 200)]
    public void Statement_applies_once_and_neither_lowers_the_debt_nor_undoes_a_refund(ulong spent, ulong refunds, ulong expected)
    {
        var statement = new PayeeChannelCommands.Reconcile(Seller.ChannelId, Seller.PayerPeerId, Voucher(spent), refunds);

        var after = Seller.Decide(statement).Event is { } recovered ? Seller.Apply(recovered) : Seller;

        Assert.Equal(expected, after.SpentMicro);
        Assert.Null(after.Decide(statement).Event);
        Assert.True(after.AcceptedMicro >= expected && VoucherVerifier.IsSigned(Terms, after.ToVoucher(after.AcceptedMicro, after.HighestSignature)));
    }

    [Fact]
    public void Statement_from_another_signer_or_sender_or_for_a_closed_channel_changes_nothing()
    {
        var statement = new PayeeChannelCommands.Reconcile(Seller.ChannelId, Seller.PayerPeerId, Voucher(500), 100);

        Assert.Null(Seller.Decide(statement with { Spent = Voucher(500, Stranger) }).Event);
        Assert.Null(Seller.Decide(statement with { PayerId = new(Stranger.PeerId.ToString()) }).Event);
        Assert.Null(Seller.Apply(new PayeeChannelEvents.Closed(200, 800)).Decide(statement).Event);
    }

    [Fact]
    public void Mutated_statement_keeps_the_debt_between_the_recorded_and_the_signed_amount()
    {
        var seed = new ChannelStatement { Spent = Voucher(500), CallRefundsMicro = 150 };
        var target = new FuzzTarget("channel-statement", input => Check(ChannelStatement.Parser.ParseFrom(input)), () => [seed.ToByteArray()])
        {
            IsExpectedException = e => e is InvalidProtocolBufferException,
            AllocationConstant = 1024 * 1024,
        };
        Check(seed);
        var campaign = new Campaign(target, new CampaignOptions(HangGuard.Timeout, 1) { MaxExecutions = 3_000 });
        campaign.Run();
        Assert.Empty(campaign.Findings);

        static void Check(ChannelStatement stated)
        {
            var reply = Seller
                .Decide(new PayeeChannelCommands.Reconcile(Seller.ChannelId, Seller.PayerPeerId, stated.Spent ?? new(), stated.CallRefundsMicro))
                .Reply;
            Invariant.Assert(reply is PayeeChannelView { Spent.MicroUnits: >= 200 and <= 500, CallRefunds.MicroUnits: >= 100 }, "A total left its bounds.");
        }
    }

    [Fact]
    public void Statement_omits_calls_whose_outcome_or_refund_is_pending()
    {
        var payer = OpenPayer
            .Apply(new PayerChannelEvents.VoucherIssued("served", 200, 200, null, null))
            .Apply(new PayerChannelEvents.Resolved("served", Accepted: true))
            .Apply(new PayerChannelEvents.VoucherIssued("lost", 100, 300, null, null))
            .Apply(new PayerChannelEvents.Resolved("lost", Accepted: true))
            .Apply(new PayerChannelEvents.RefundAwaited("lost", null))
            .Apply(new PayerChannelEvents.VoucherIssued("sent", 50, 350, null, null));

        Assert.Equal(200UL, Assert.Single(payer.GetStatedChannels()).AcceptedMicro);
    }
}
