using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>Tests which reported channels and payments a payer accepts when they are missing from its journal.</summary>
public class ReconciledChannelsTests
{
    private static readonly PayerChannelState Unknown = new(ChannelPair.Key);

    /// <summary>An honest payee's report of a channel with 400 spent and 50 refunded.</summary>
    private static ProvenChannel Reported { get; } =
        new()
        {
            Terms = ChannelPair.Terms,
            Standing = new ChannelStanding
            {
                ChannelId = ByteString.CopyFrom(ChannelIds.Compute(ChannelPair.Terms)),
                Known = true,
                Open = true,
                DepositMicro = 2 * ChannelPair.DepositMicro,
                AcceptedMicro = 420,
                SpentMicro = 400,
                CallRefundsMicro = 50,
                Highest = ChannelPair.Voucher(420),
            },
        };

    /// <summary>An open channel with its deposit in the escrow.</summary>
    private static PayerChannelState Funded { get; } =
        Unknown.Apply(new PayerChannelEvents.Proposed(ChannelPair.Key.PayeePeerId, ChannelPair.Terms, Funded: true)).Apply(new PayerChannelEvents.Confirmed());

    public static TheoryData<string> Lies =>
        ["no proof", "a stranger's proof", "a lower proof", "another payee", "another payer", "another currency", "another id", "a smaller deposit"];

    [Fact]
    public void Channel_payments_and_refunds_are_reconciled_once_and_the_next_voucher_follows_them()
    {
        foreach (var before in (PayerChannelState[])[Unknown, ChannelPair.OpenPayer, Unknown.Apply(new PayerChannelEvents.Proposed("", ChannelPair.Terms))])
        {
            var after = before.Apply(Reconcile(before, Reported)!);
            Assert.Equal((400UL, 50UL, 2_000UL, 420UL), (after.AcceptedMicro, after.CallRefundsMicro, after.DepositMicro, after.SignedMicro));
            Assert.Equal(430UL, Assert.IsType<PayDecision.Issue>(after.Decide(ChannelPair.Pay("next", 30))).Event.CumulativeMicro);
            Assert.Null(Reconcile(after, Reported));
        }
    }

    [Fact]
    public void Unknown_closed_channel_is_reconciled_as_closed()
    {
        var closed = Reported.Clone();
        (closed.Standing.Open, closed.Standing.Closed, closed.Standing.SettledMicro) = (false, true, 400);
        var after = Unknown.Apply(Reconcile(Unknown, closed)!);
        Assert.Equal((true, 400UL), (Assert.Single(after.EarlierChannels).IsClosed, after.EarlierChannels[0].SettledMicro));
        Assert.False(after.IsOpen);
    }

    [Fact]
    public void Open_channel_is_replaced_only_by_an_open_channel_with_payments()
    {
        var other = Reported.Clone();
        other.Terms.Salt = AnotherSalt;
        other.Standing.ChannelId = ByteString.CopyFrom(ChannelIds.Compute(other.Terms));
        other.Standing.Highest = new VoucherSigner(ChannelPair.Payer.Wallet).Sign(other.Terms, 420);
        Assert.Equal(other.Terms, ChannelPair.OpenPayer.Apply(Reconcile(ChannelPair.OpenPayer, other)!).Terms);
        var unused = other.Clone();
        (unused.Standing.SpentMicro, unused.Standing.Highest) = (0, null);
        Assert.Null(Reconcile(ChannelPair.OpenPayer, unused));
        Assert.NotNull(Reconcile(Unknown, unused));
        (other.Standing.Open, other.Standing.Closed, other.Standing.SettledMicro) = (false, true, 400);
        Assert.Null(Reconcile(ChannelPair.OpenPayer, other));
    }

    [Fact]
    public void Debt_is_not_reconciled_for_another_peer_or_currency_with_the_same_wallet()
    {
        var keys = KeyPair.FromSeed([.. Enumerable.Repeat((byte)9, 32)]);
        var binding = IdentityBindings.Create(keys, ChannelPair.Payee.Wallet, DateTimeOffset.UnixEpoch.AddDays(20_000));
        var sameWallet = new PayerChannelState(new ChannelKey(keys.PeerId.ToString(), Currency.Usdc));
        Assert.Null(sameWallet.Reconcile([Reported], binding, ChannelPair.Payer.Wallet.Address));

        var inEuros = Reported.Clone();
        inEuros.Terms.Currency = "EURC";
        Assert.Null(Reconcile(new PayerChannelState(new ChannelKey(ChannelPair.Key.PayeePeerId, Currency.Parse("EURC"))), inEuros));
    }

    [Fact]
    public void Closed_credit_channel_that_replaced_an_exhausted_escrow_channel_is_recorded()
    {
        var other = Reported.Clone();
        other.Terms.Salt = AnotherSalt;
        other.Standing.ChannelId = ByteString.CopyFrom(ChannelIds.Compute(other.Terms));
        other.Standing.Highest = new VoucherSigner(ChannelPair.Payer.Wallet).Sign(other.Terms, 420);
        (other.Standing.Open, other.Standing.Closed, other.Standing.SettledMicro) = (false, true, 400);
        var after = Funded.Apply(Reconcile(Funded, other)!);
        Assert.Equal([false, true], after.EarlierChannels.Select(used => used.IsClosed));
        Assert.Equal((400UL, ChannelPair.DepositMicro), (after.EarlierChannels[1].AcceptedMicro, after.EarlierChannels[0].DepositMicro));
        Assert.Null(Reconcile(Funded.Apply(new PayerChannelEvents.TopUpBegun(5_000)), other));
    }

    [Fact]
    public void Escrow_deposit_is_read_from_the_chain_regardless_of_the_payees_report()
    {
        var onTrust = Reported.Clone();
        (onTrust.Standing.Open, onTrust.Standing.Closed) = (false, true);
        Assert.True(Unknown.RequiresEscrowCheck(onTrust));
        var after = Unknown.Apply(Reconcile(Unknown, Unknown.ApplyEscrowState(onTrust, Held(1_500))!)!);
        Assert.Equal((true, true, 1_500UL), (after.IsOpen, after.Funded, after.DepositMicro));
        var ended = Unknown.Apply(Reconcile(Unknown, Unknown.ApplyEscrowState(Reported, Held(1_500) with { Settled = 410, Finalized = true })!)!);
        Assert.Equal((false, true, 410UL), (ended.IsOpen, ended.EarlierChannels[0].Funded, ended.EarlierChannels[0].SettledMicro));

        // For a channel in this journal, the escrow is read again only if the payee's report differs.
        Assert.True(Funded.RequiresEscrowCheck(onTrust));
        onTrust.Standing.DepositMicro = ChannelPair.DepositMicro;
        Assert.True(Funded.RequiresEscrowCheck(onTrust));
        Assert.False(ChannelPair.OpenPayer.RequiresEscrowCheck(onTrust));
        onTrust.Standing.Closed = false;
        Assert.False(Funded.RequiresEscrowCheck(onTrust));
    }

    [Fact]
    public void Deposit_missing_from_the_escrow_counts_only_for_a_credit_channel()
    {
        Assert.Same(Reported, Unknown.ApplyEscrowState(Reported, null));
        Assert.Null(Funded.ApplyEscrowState(Reported, null));
        var onChain = Reported.Clone();
        onChain.Standing.OnChain = true;
        Assert.Null(Unknown.ApplyEscrowState(onChain, null));
    }

    [Fact]
    public void Closed_channel_without_payments_is_not_journaled()
    {
        var closed = Reported.Clone();
        closed.Standing = new ChannelStanding
        {
            ChannelId = Reported.Standing.ChannelId,
            Known = true,
            Closed = true,
            DepositMicro = ChannelPair.DepositMicro,
        };
        Assert.Null(Reconcile(Unknown, closed));
    }

    [Fact]
    public void Increase_in_the_payees_reported_spending_is_recorded_without_a_contradiction()
    {
        var state = Unknown.Apply(Reconcile(Unknown, Reported)!);
        var more = Reported.Clone();
        foreach (var spentMicro in (ulong[])[405, 410, 420])
        {
            more.Standing.SpentMicro = spentMicro;
            state = state.Apply(Reconcile(state, more)!);
            Assert.Equal((spentMicro, 0), (state.AcceptedMicro, state.Contradictions));
        }

        Assert.Null(Reconcile(state, more));
    }

    [Fact]
    public void Pending_top_up_does_not_carry_over_to_the_next_channel()
    {
        var raising = ChannelPair.OpenPayer.Apply(new PayerChannelEvents.TopUpBegun(5_000));
        Assert.Equal(0UL, raising.Apply(new PayerChannelEvents.Proposed(ChannelPair.Key.PayeePeerId, ChannelPair.Terms)).ToppingUpMicro);
    }

    [Theory]
    [MemberData(nameof(Lies))]
    public void Unproven_report_changes_nothing(string lie)
    {
        var reported = Reported.Clone();
        switch (lie)
        {
            case "no proof":
                reported.Standing.Highest = null;
                break;
            case "a stranger's proof":
                reported.Standing.Highest = ChannelPair.Voucher(420, ChannelPair.Stranger);
                break;
            case "a lower proof":
                reported.Standing.Highest = ChannelPair.Voucher(399);
                break;
            case "another payee":
                reported.Terms.Payee = ByteString.CopyFrom(ChannelPair.Stranger.Wallet.Address.Span);
                break;
            case "another payer":
                reported.Terms.Payer = ByteString.CopyFrom(ChannelPair.Stranger.Wallet.Address.Span);
                break;
            case "another currency":
                reported.Terms.Currency = "EURC";
                break;
            case "another id":
                reported.Standing.ChannelId = ChannelPair.Bytes(1, 32);
                break;
            default:
                reported.Standing.DepositMicro = ChannelPair.DepositMicro - 1;
                break;
        }

        Assert.Null(Reconcile(Unknown, reported));
        Assert.Equal(0UL, (Reconcile(ChannelPair.OpenPayer, reported) is { } some ? ChannelPair.OpenPayer.Apply(some) : ChannelPair.OpenPayer).AcceptedMicro);
    }

    [Fact]
    public void Reconciliation_is_skipped_for_a_wrong_binding_an_in_flight_voucher_or_a_pending_deposit()
    {
        Assert.Null(Unknown.Reconcile([Reported], ChannelPair.Stranger.Binding, ChannelPair.Payer.Wallet.Address));
        Assert.Null(Unknown.Reconcile([Reported], null, ChannelPair.Payer.Wallet.Address));
        Assert.Null(Reconcile(ChannelPair.OpenPayer.Apply(new PayerChannelEvents.VoucherIssued("a", 10, 10)), Reported));
        var other = ChannelPair.Terms.Clone();
        other.Salt = AnotherSalt;
        Assert.Null(Reconcile(Unknown.Apply(new PayerChannelEvents.Proposed("", other, Funded: true)), Reported));
    }

    private static EscrowChannel Held(ulong depositMicro) =>
        new(ChannelPair.Terms.Payer.Memory, ChannelPair.Terms.Payee.Memory, ChannelPair.Terms.Token.Memory, new byte[20], depositMicro, 0, 0, Finalized: false);

    private static ByteString AnotherSalt { get; } = ByteString.CopyFrom(ChannelIds.CreateSalt(ChannelPair.Key, ChannelPair.Bytes(7, 32).Span));

    private static ChannelBatch? Reconcile(PayerChannelState state, ProvenChannel reported) =>
        state.Reconcile([reported], ChannelPair.Payee.Binding, ChannelPair.Payer.Wallet.Address);
}
