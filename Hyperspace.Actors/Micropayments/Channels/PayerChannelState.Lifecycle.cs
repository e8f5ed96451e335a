using Google.Protobuf;
using Hyperspace.Actors.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Explicit opening, top-ups and closing.</content>
internal sealed partial record PayerChannelState
{
    /// <summary>Validates the payee's terms for a new channel. Returns a refusal, or the event that proposes the channel.</summary>
    public (PayerChannelEvents.Proposed? Event, Refusal? Refusal) Decide(
        PayerChannelCommands.Open open,
        PaymentTerms terms,
        IdentityBinding binding,
        ReadOnlySpan<byte> payer,
        ReadOnlySpan<byte> random,
        PeerCredit? credit = null
    )
    {
        var (limitMicro, availableMicro) = credit is null ? (terms.MaxCreditMicro, EstimateAvailableCredit(terms)) : (credit.LimitMicro, credit.RoomMicro);
        if ((ValidateOpen(open) ?? ValidateTerms(terms) ?? ValidateBinding(Payee, terms, binding)) is { } refusal)
        {
            return (null, refusal);
        }

        return terms switch
        {
            _ when terms.Currency != open.Deposit.Currency.Code => (
                null,
                new Refusal(ErrorCodes.ChannelRefused, $"The payee accepts {terms.Currency}, not {open.Deposit.Currency}.")
            ),
            _ when open.ChainId is { } chain && chain != terms.ChainId => (
                null,
                new Refusal(ErrorCodes.ChannelRefused, $"The payee does not accept payments on chain {chain}.")
            ),
            _ when open.ChainId is null && open.Deposit.MicroUnits > availableMicro => (
                null,
                new Refusal(
                    ErrorCodes.PaymentOverDeposit,
                    $"Insufficient credit with the payee: only {ToAmount(availableMicro)} is available, out of a credit limit of "
                        + $"{ToAmount(limitMicro)}. Open the channel with a smaller budget, or fund it with an on-chain deposit."
                )
            ),
            _ when open.ChainId is null => (new(Payee, CreateTerms(ChannelKey, terms, payer, random, open.Deposit.MicroUnits)), null),
            _ => (new(Payee, CreateFundedTerms(ChannelKey, terms, payer, random, open.Deposit.MicroUnits), Funded: true), null),
        };
    }

    /// <summary>Returns a refusal if a channel cannot be opened now, or null if it can.</summary>
    public Refusal? ValidateOpen(PayerChannelCommands.Open open) =>
        open switch
        {
            _ when ValidateKey(open.ChannelKey, open.Deposit.Currency) is { } refusal => refusal,
            _ when open.Deposit.IsZero => new Refusal(ErrorCodes.InvalidAmount, "The channel's budget must be greater than zero."),
            _ when IsOpen => new Refusal(
                ErrorCodes.Conflict,
                $"Channel {ToView().ChannelId} to this payee is already open. Use it, top it up, or close it first."
            ),
            _ when Funded => FundingInProgress,
            _ when !InFlight.IsEmpty => new Refusal(ErrorCodes.Conflict, "A payment is opening a channel to this payee. List the channels again shortly."),
            _ when Contradictions > MaxContradictions => new Refusal(
                ErrorCodes.ChannelRefused,
                "This payee has repeatedly reported a voucher as rejected and later counted it as paid. "
                    + "This peer will sign no more vouchers for the payee. Use another provider."
            ),
            _ => null,
        };

    /// <summary>Creates the terms of a channel in the escrow that a payee offers. The terms are not validated.</summary>
    public static ChannelTerms CreateFundedTerms(ChannelKey key, PaymentTerms offer, ReadOnlySpan<byte> payer, ReadOnlySpan<byte> random, ulong depositMicro)
    {
        var terms = CreateTerms(key, offer, payer, random, depositMicro);
        (terms.Domain, terms.Receiver, terms.WithdrawDelaySeconds) = (offer.Domain, offer.Receiver, offer.WithdrawDelaySeconds);
        terms.AuthorizedSigner = offer.Domain == (uint)ChannelDomain.Batch ? terms.Payer : terms.AuthorizedSigner;
        return terms;
    }

    private static ChannelTerms CreateTerms(ChannelKey key, PaymentTerms terms, ReadOnlySpan<byte> payer, ReadOnlySpan<byte> random, ulong depositMicro) =>
        new()
        {
            Payer = ByteString.CopyFrom(payer),
            Payee = terms.Payee,
            Token = terms.Token,
            Salt = ByteString.CopyFrom(ChannelIds.CreateSalt(key, random)),
            AuthorizedSigner = ByteString.CopyFrom(new byte[Secp256k1.AddressSize]),
            Escrow = terms.Escrow,
            ChainId = terms.ChainId,
            DepositMicro = depositMicro,
            Currency = terms.Currency,
        };

    // Replacing a channel that is being funded would leave its deposit untracked in the escrow.
    private Refusal FundingInProgress =>
        new(ErrorCodes.Conflict, $"Channel {ToView().ChannelId} is being funded with {ToAmount(DepositMicro)}. Try again when it is open.");

    /// <summary>
    /// Decides whether to start a top-up. Returns either the event to persist or a refusal. Returns neither if the deposit is already high enough or the same
    /// top-up is in progress.
    /// </summary>
    public (PayerChannelEvents.TopUpBegun? Event, Refusal? Refusal) Decide(PayerChannelCommands.TopUp topUp) =>
        topUp switch
        {
            _ when !IsOpenChannel(topUp.ChannelId) || IsClosing => (null, NotOpen),
            _ when topUp.DepositMicro > Amount.MaxMicroUnits => (null, new Refusal(ErrorCodes.InvalidAmount, "The deposit exceeds the maximum amount.")),
            { ExpectedDepositMicro: { } from } when ToppingUpMicro == 0 && from != DepositMicro => (
                null,
                new Refusal(
                    ErrorCodes.Conflict,
                    $"Another top-up has already increased the deposit to {ToAmount(DepositMicro)}. If that deposit is not enough, top up again."
                )
            ),
            _ when ToppingUpMicro > 0 && (topUp.ExpectedDepositMicro is not null || ToppingUpMicro != topUp.DepositMicro) => (
                null,
                new Refusal(ErrorCodes.Conflict, $"A top-up to {ToAmount(ToppingUpMicro)} is already in progress. Wait for it to complete.")
            ),
            _ when topUp.DepositMicro <= DepositMicro => (null, null),
            _ => (ToppingUpMicro > 0 ? null : new PayerChannelEvents.TopUpBegun(topUp.DepositMicro), null),
        };

    /// <summary>
    /// Decides whether to start closing the channel. Returns the event to persist or a refusal. Both are null if the channel is already closing.
    /// </summary>
    public (PayerChannelEvents.ClosingBegun? Event, Refusal? Refusal) Decide(PayerChannelCommands.Close close) =>
        IsOpenChannel(close.ChannelId)
            ? ToppingUpMicro > 0
                ? (
                    null,
                    new Refusal(ErrorCodes.Conflict, $"A top-up to {ToAmount(ToppingUpMicro)} is in progress. Close the channel after the top-up completes.")
                )
                : (IsClosing ? null : new PayerChannelEvents.ClosingBegun(), null)
            : (null, NotOpen);

    /// <summary>
    /// Returns the amount of the voucher that closes the channel. Normally this is the total paid according to the payer's records. Any refunds that the payee
    /// reports and the payer missed are subtracted. The payee can require a higher amount, but only up to the highest voucher that the payer has already
    /// signed.
    /// </summary>
    public ulong GetFinalMicro(ulong requiredMicro, ulong callRefundsMicro = 0) => CurrentChannel.GetFinalMicro(requiredMicro, callRefundsMicro);

    /// <summary>The current channel, converted to the record type that is used for earlier channels.</summary>
    public EarlierChannel CurrentChannel =>
        new(Terms!, SignedMicro, AcceptedMicro, Vouchers, DepositMicro, Funded: Funded) { CallRefundsMicro = CallRefundsMicro };

    /// <summary>Finds a channel that has been replaced by a newer one but is not closed yet. Returns null if no such channel has the specified ID.</summary>
    public EarlierChannel? FindReplaced(ChannelId channelId) =>
        EarlierChannels.Where((used, index) => IsReplaced(index) && ChannelIds.ToId(ChannelIds.Compute(used.Terms)) == channelId).FirstOrDefault();

    /// <summary>
    /// Returns the event that marks an earlier channel as closed, after a new channel has replaced it. Returns null unless the payee reports the earlier
    /// channel as closed with a valid settled amount.
    /// </summary>
    public static PayerChannelEvents.EarlierClosed? DecideClosed(EarlierChannel replaced, ChannelStanding standing) =>
        replaced.IsValidClose(standing)
            ? new PayerChannelEvents.EarlierClosed(
                ChannelIds.ToId(ChannelIds.Compute(replaced.Terms)),
                standing.SettledMicro,
                replaced.DepositMicro - standing.SettledMicro
            )
            : null;

    /// <summary>
    /// Returns the event that marks the current channel as closed. Returns null if the payee does not report the channel as closed, or reports an invalid
    /// settled amount.
    /// </summary>
    public PayerChannelEvents.Closed? DecideClosed(ChannelStanding standing) =>
        Terms is not null && CurrentChannel.IsValidClose(standing)
            ? new PayerChannelEvents.Closed(standing.SettledMicro, DepositMicro - standing.SettledMicro)
            : null;

    /// <summary>Returns whether the current channel is open. If an ID is specified, the channel must also have that ID.</summary>
    public bool IsOpenChannel(ChannelId? channelId) =>
        IsOpen && Terms is not null && (channelId is null || channelId == ChannelIds.ToId(ChannelIds.Compute(Terms)));

    public static Refusal NotOpen { get; } = new(ErrorCodes.ChannelNotFound, "The channel is not open. List the existing channels, or open a channel first.");
}
