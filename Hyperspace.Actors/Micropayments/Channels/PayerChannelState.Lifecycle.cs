using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Explicit opening, top-ups and closing.</content>
internal sealed partial record PayerChannelState
{
    /// <summary>What is proposed to a payee that gave these terms, or why nothing is.</summary>
    public (PayerChannelEvents.Proposed? Event, Refusal? Refusal) Decide(
        PayerChannelCommands.Open open,
        PaymentTerms terms,
        IdentityBinding binding,
        ReadOnlySpan<byte> payer,
        ReadOnlySpan<byte> random,
        PeerCredit? credit = null
    )
    {
        var (limitMicro, roomMicro) = credit is null ? (terms.MaxCreditMicro, CreditLeftMicro(terms)) : (credit.LimitMicro, credit.RoomMicro);
        if ((CheckOpening(open) ?? CheckTerms(terms) ?? CheckBinding(Payee, terms, binding)) is { } refusal)
        {
            return (null, refusal);
        }

        return terms switch
        {
            _ when terms.Currency != open.Deposit.Currency.Code => (
                null,
                new Refusal(ErrorCodes.ChannelRefused, $"The payee takes {terms.Currency}, not {open.Deposit.Currency}.")
            ),
            _ when open.ChainId is { } chain && chain != terms.ChainId => (
                null,
                new Refusal(ErrorCodes.ChannelRefused, $"The payee is not paid on chain {chain}.")
            ),
            _ when open.ChainId is null && open.Deposit.MicroUnits > roomMicro => (
                null,
                new Refusal(
                    ErrorCodes.PaymentOverDeposit,
                    $"The payee gives this peer {Micro(roomMicro)} more credit of {Micro(limitMicro)} in all. Open with a smaller budget, or on a chain."
                )
            ),
            _ => (Propose(ChannelKey, terms, payer, random, open.Deposit.MicroUnits, funded: open.ChainId is not null), null),
        };
    }

    /// <summary>Why a channel cannot be opened now, if it cannot.</summary>
    public Refusal? CheckOpening(PayerChannelCommands.Open open) =>
        open switch
        {
            _ when CheckKey(open.ChannelKey, open.Deposit.Currency) is { } refusal => refusal,
            _ when open.Deposit.IsZero => new Refusal(ErrorCodes.InvalidAmount, "A channel needs a budget above zero."),
            _ when IsOpen => new Refusal(
                ErrorCodes.Conflict,
                $"A channel to this payee is open: {View().ChannelId}. Pay over it, top it up, or close it first."
            ),
            _ when Funded => BeingFunded,
            _ when Contradictions > MaxContradictions => new Refusal(
                ErrorCodes.ChannelRefused,
                "This payee has more than once called a voucher refused and kept it, so nothing more is signed for it. Use another provider."
            ),
            _ => null,
        };

    // Another channel in its place would leave its deposit in the escrow, listed nowhere.
    private Refusal BeingFunded =>
        new(ErrorCodes.Conflict, $"The channel {View().ChannelId} is being funded with {Micro(DepositMicro)}; try again when it is open.");

    /// <summary>The event to journal first, a refusal, or neither when the deposit is that high already.</summary>
    public (PayerChannelEvents.TopUpBegun? Event, Refusal? Refusal) Decide(PayerChannelCommands.TopUp topUp) =>
        topUp switch
        {
            _ when !Is(topUp.ChannelId) || IsClosing => (null, NotOpen),
            _ when topUp.DepositMicro > Amount.MaxMicroUnits => (
                null,
                new Refusal(ErrorCodes.InvalidAmount, "The deposit is over the largest amount that there is.")
            ),
            { FromMicro: { } from } when ToppingUpMicro == 0 && from != DepositMicro => (
                null,
                new Refusal(ErrorCodes.Conflict, $"The deposit was raised to {Micro(DepositMicro)} meanwhile; look whether that is enough, and try again.")
            ),
            _ when ToppingUpMicro > 0 && (topUp.FromMicro is not null || ToppingUpMicro != topUp.DepositMicro) => (
                null,
                new Refusal(ErrorCodes.Conflict, $"The channel is being topped up to {Micro(ToppingUpMicro)}; wait for it.")
            ),
            _ when topUp.DepositMicro <= DepositMicro => (null, null),
            _ => (ToppingUpMicro > 0 ? null : new PayerChannelEvents.TopUpBegun(topUp.DepositMicro), null),
        };

    /// <summary>The event to journal first, a refusal, or neither when it is closing already.</summary>
    public (PayerChannelEvents.ClosingBegun? Event, Refusal? Refusal) Decide(PayerChannelCommands.Close close) =>
        Is(close.ChannelId)
            ? ToppingUpMicro > 0
                ? (null, new Refusal(ErrorCodes.Conflict, $"The channel is being topped up to {Micro(ToppingUpMicro)}; close it when that is done."))
                : (IsClosing ? null : new PayerChannelEvents.ClosingBegun(), null)
            : (null, NotOpen);

    /// <summary>
    /// What the final voucher is over: what is paid as far as this side knows, or what the payee has spent or settled, when it
    /// says so and has a voucher over as much. What the payee says that it gave back besides is not paid.
    /// </summary>
    public ulong FinalMicro(ulong requiredMicro, ulong callRefundsMicro = 0) => InUse.FinalMicro(requiredMicro, callRefundsMicro);

    /// <summary>The channel in use as it will be kept when another one follows it.</summary>
    public EarlierChannel InUse => new(Terms!, SignedMicro, AcceptedMicro, Vouchers, DepositMicro, Funded: Funded) { CallRefundsMicro = CallRefundsMicro };

    /// <summary>The channel of that id that another one has followed, and that is not closed; null: there is none.</summary>
    public EarlierChannel? FindReplaced(ChannelId channelId) =>
        Used.Where((used, at) => IsReplaced(at) && ChannelIds.ToId(ChannelIds.Of(used.Terms)) == channelId).FirstOrDefault();

    /// <summary>The end of such a channel by the payee's standing; null: it is not closed, or says what cannot be.</summary>
    public static PayerChannelEvents.EarlierClosed? End(EarlierChannel replaced, ChannelStanding standing) =>
        replaced.IsEndedBy(standing)
            ? new PayerChannelEvents.EarlierClosed(
                ChannelIds.ToId(ChannelIds.Of(replaced.Terms)),
                standing.SettledMicro,
                replaced.DepositMicro - standing.SettledMicro
            )
            : null;

    /// <summary>The end by the payee's standing; null: it is not closed, or says what cannot be.</summary>
    public PayerChannelEvents.Closed? End(ChannelStanding standing) =>
        Terms is not null && InUse.IsEndedBy(standing) ? new PayerChannelEvents.Closed(standing.SettledMicro, DepositMicro - standing.SettledMicro) : null;

    /// <summary>Whether a channel is open, and this one if it is given.</summary>
    public bool Is(ChannelId? channelId) => IsOpen && Terms is not null && (channelId is null || channelId == ChannelIds.ToId(ChannelIds.Of(Terms)));

    public static Refusal NotOpen { get; } = new(ErrorCodes.ChannelNotFound, "This channel is not open; list the channels, or open one first.");
}
