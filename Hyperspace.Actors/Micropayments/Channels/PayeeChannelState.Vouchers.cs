using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Vouchers and the requests that they pay for.</content>
internal sealed partial record PayeeChannelState
{
    private static readonly TimeSpan MaxStartDelay = TimeSpan.FromMinutes(1);

    public PayeeDecision Decide(PayeeChannelCommands.Accept accept)
    {
        if (Terms is null || accept.PayerPeerId != PayerPeerId)
        {
            return RefuseUnknownPayer();
        }

        if ((Validate(accept.RequestId, accept.Price, accept.Memo) ?? Validate(accept.Voucher, accept.RequestId)) is { } error)
        {
            return error;
        }

        var cumulative = accept.Voucher.CumulativeMicro;
        if (Requests.TryGet(accept.RequestId, out var before))
        {
            // A command is resent with the same lease if its reply may have been lost. Its sender has not started the tool yet.
            // A late retry must not start the tool, because the run would outlast the journaled lease.
            var isSameProcess = before.Run?.Process == accept.Run?.Process;
            var delay = accept.Run?.Deadline - before.Run?.Deadline;
            var mayStart = isSameProcess && (delay == TimeSpan.Zero || (before.IsPaidSinceRecovery && !(delay > MaxStartDelay)));

            // A payment at one price cannot be reused for a more expensive call.
            return !before.IsVoided && before.CumulativeMicro == cumulative && accept.Price.MicroUnits <= before.PriceMicro
                ? new PayeeDecision(
                    null,
                    CreateAcceptedReply(accept.RequestId, repeated: true, before.IsDelivered) with
                    {
                        WasPaidBeforeRecovery = !mayStart,
                        IsRunningElsewhere = !isSameProcess && IsRunning(before),
                    }
                )
                : RefuseVoucher(
                    accept.RequestId,
                    ErrorCodes.Conflict,
                    before.IsVoided
                        ? "This request ID can no longer be paid, because an earlier status query already reported the request as unpaid. "
                            + "Retry with a new request ID."
                        : "This request was already paid with a different voucher or at a lower price. Retry with a new request ID."
                );
        }

        if (RefuseIfClosed(accept.RequestId) is { } ended)
        {
            return ended;
        }

        if (cumulative > DepositMicro)
        {
            return RefuseOverDeposit(accept.RequestId, cumulative);
        }

        // Every amount is at most 2^53, so the sums cannot overflow.
        var (balance, required) = (Math.Max(AcceptedMicro, cumulative) - SpentMicro, SpentMicro + accept.Price.MicroUnits);
        if (balance < accept.Price.MicroUnits || (accept.Price.IsZero && cumulative <= AcceptedMicro))
        {
            return cumulative <= AcceptedMicro
                ? RefuseVoucher(
                    accept.RequestId,
                    ErrorCodes.PaymentStaleVoucher,
                    $"The voucher's cumulative amount of {ToAmount(cumulative)} must be higher than the {ToAmount(AcceptedMicro)} that was already "
                        + $"accepted. Sign a voucher for at least {ToAmount(required)}.",
                    required
                )
                : RefuseVoucher(
                    accept.RequestId,
                    ErrorCodes.PaymentInsufficient,
                    $"The request costs {accept.Price}, but the voucher leaves only {ToAmount(balance)} after earlier spending is deducted. "
                        + $"Sign a voucher for at least {ToAmount(required)}.",
                    required
                );
        }

        if (RefuseIfUnfunded(accept.RequestId, accept.Price.MicroUnits) is { } unfunded)
        {
            return unfunded;
        }

        var taken = new PayeeChannelEvents.VoucherTaken(
            accept.RequestId,
            accept.Price.MicroUnits,
            cumulative,
            cumulative > AcceptedMicro ? accept.Voucher.Signature : ByteString.Empty,
            accept.Memo
        )
        {
            ForRun = accept.IsForToolRun,
            Run = accept.Run,
            Tool = accept.Tool,
        };
        return new PayeeDecision(taken, Apply(taken).CreateAcceptedReply(accept.RequestId, repeated: false, wasDelivered: false));
    }

    public PayeeDecision Decide(PayeeChannelCommands.AddToBalance take)
    {
        if (Terms is null || take.PayerId != PayerPeerId)
        {
            return RefuseUnknownPayer();
        }

        if ((Validate(take.Voucher, requestId: null) ?? RefuseIfClosed(null)) is { } refused)
        {
            return refused;
        }

        if (take.Voucher.CumulativeMicro <= AcceptedMicro)
        {
            return new PayeeDecision(null, CreateAcceptedReply("", repeated: true, wasDelivered: false));
        }

        if (take.Voucher.CumulativeMicro > DepositMicro)
        {
            return RefuseOverDeposit(null, take.Voucher.CumulativeMicro);
        }

        var taken = new PayeeChannelEvents.VoucherTaken("", 0, take.Voucher.CumulativeMicro, take.Voucher.Signature);
        return new PayeeDecision(taken, Apply(taken).CreateAcceptedReply("", repeated: false, wasDelivered: false));
    }

    public PayeeDecision Decide(PayeeChannelCommands.Spend spend)
    {
        if (Terms is null || spend.PayerId != PayerPeerId)
        {
            return RefuseUnknownPayer();
        }

        if (Validate(spend.RequestId, spend.Amount, spend.Memo) is { } error)
        {
            return error;
        }

        if (Requests.TryGet(spend.RequestId, out var before))
        {
            return !before.IsVoided && spend.Amount.MicroUnits == before.PriceMicro
                ? new PayeeDecision(null, CreateAcceptedReply(spend.RequestId, repeated: true, before.IsDelivered))
                : RefuseVoucher(
                    spend.RequestId,
                    ErrorCodes.Conflict,
                    "This request was already paid with a different amount, or its ID was invalidated by a status query. Use a new request ID."
                );
        }

        if ((RefuseIfClosed(spend.RequestId) ?? RefuseIfUnfunded(spend.RequestId, spend.Amount.MicroUnits)) is { } ended)
        {
            return ended;
        }

        if (spend.Amount.IsZero)
        {
            return RefuseVoucher(spend.RequestId, ErrorCodes.InvalidAmount, "The amount to spend must be greater than zero.");
        }

        if (AcceptedMicro - SpentMicro < spend.Amount.MicroUnits)
        {
            var required = SpentMicro + spend.Amount.MicroUnits;
            return RefuseVoucher(
                spend.RequestId,
                ErrorCodes.PaymentInsufficient,
                $"The request costs {spend.Amount}, but the payment channel's prepaid balance is only {ToAmount(AcceptedMicro - SpentMicro)}. "
                    + $"Send a voucher for at least {ToAmount(required)}.",
                required
            );
        }

        var spent = new PayeeChannelEvents.Spent(spend.RequestId, spend.Amount.MicroUnits, spend.Memo);
        return new PayeeDecision(spent, Apply(spent).CreateAcceptedReply(spend.RequestId, repeated: false, wasDelivered: false));
    }

    public PayeeDecision Decide(PayeeChannelCommands.Delivered delivered)
    {
        if (Terms is null)
        {
            return NotFound();
        }

        if (!Requests.TryGet(delivered.RequestId, out var request) || request.IsVoided || request.IsDelivered)
        {
            return new PayeeDecision(null, ToView(delivered.RequestId));
        }

        var evt = new PayeeChannelEvents.Delivered(delivered.RequestId) { Outcome = delivered.Outcome };
        return new PayeeDecision(evt, Apply(evt).ToView(delivered.RequestId));
    }

    public PayeeDecision Decide(PayeeChannelCommands.Resolve resolve)
    {
        if (Terms is null || resolve.PayerPeerId != PayerPeerId)
        {
            return NotFound();
        }

        if (Requests.TryGet(resolve.RequestId, out var known))
        {
            // The payer records this reply as the final cost. If metering continued for an interrupted stream, the payer's later vouchers would be too low.
            return new PayeeDecision(known.IsMetering ? new PayeeChannelEvents.MeteringEnded(resolve.RequestId) : null, ToView(resolve.RequestId));
        }

        if (resolve.RequestId.Length is 0 or > ChannelLimits.MaxRequestIdLength)
        {
            return Refuse(ErrorCodes.InvalidParams, $"The request ID must be 1 to {ChannelLimits.MaxRequestIdLength} characters long.");
        }

        if (VoidedSinceVoucher >= ChannelLimits.MaxVoidedPerVoucher)
        {
            return Refuse(
                ErrorCodes.RateLimited,
                $"Too many status queries ({VoidedSinceVoucher}) have asked about unpaid requests since the last voucher was sent. "
                    + $"Pay for a request before you send another status query."
            );
        }

        var voided = new PayeeChannelEvents.Voided(resolve.RequestId);
        return new PayeeDecision(voided, Apply(voided).ToView(resolve.RequestId));
    }

    private PayeeDecision? Validate(string requestId, Amount price, string? memo) =>
        requestId.Length is 0 or > ChannelLimits.MaxRequestIdLength
            ? RefuseVoucher(requestId, ErrorCodes.InvalidParams, $"The request ID must be 1 to {ChannelLimits.MaxRequestIdLength} characters long.")
        : memo?.Length > ChannelLimits.MaxMemoLength
            ? RefuseVoucher(requestId, ErrorCodes.InvalidParams, $"The memo must be at most {ChannelLimits.MaxMemoLength} characters long.")
        : price.Currency != Currency
            ? RefuseVoucher(
                requestId,
                ErrorCodes.ChannelRefused,
                $"The price is in {price.Currency}, but the channel uses {Currency}. Open a channel in {price.Currency}."
            )
        : null;

    private PayeeDecision? Validate(Voucher voucher, string? requestId) =>
        _isSigned!.Value(voucher)
            ? null
            : RefuseVoucher(
                requestId,
                ErrorCodes.PaymentBadSignature,
                "The voucher is not signed by the channel's payer. Sign the EIP-712 struct Voucher(bytes32 channelId,uint128 cumulativeAmount) for "
                    + "this channel with the payer's key. The signature must have a low s value, and v must be 27 or 28."
            );

    /// <summary>Returns a refusal if the channel is closing, is closed, or has a pending on-chain close request. Otherwise returns null.</summary>
    private PayeeDecision? RefuseIfClosed(string? requestId) =>
        Phase != ChannelPhase.Open ? RefuseVoucher(requestId, ErrorCodes.ChannelNotFound, "The channel is closed. Open a new channel.")
        : CloseRequestedAt > 0
            ? RefuseVoucher(
                requestId,
                ErrorCodes.ChannelNotFound,
                "The payer has requested to close the channel in the escrow, so vouchers are no longer accepted. Open a new channel."
            )
        : null;

    /// <summary>Returns a refusal if a refund, withdrawal or reorganization has left too little of the deposit to back a prepaid amount.</summary>
    private PayeeDecision? RefuseIfUnfunded(string requestId, ulong amountMicro) =>
        AcceptedMicro > DepositMicro && SpentMicro + amountMicro > DepositMicro ? RefuseOverDeposit(requestId, SpentMicro + amountMicro) : null;

    private PayeeDecision RefuseOverDeposit(string? requestId, ulong cumulativeMicro) =>
        RefuseVoucher(
            requestId,
            ErrorCodes.PaymentOverDeposit,
            $"The voucher amount {ToAmount(cumulativeMicro)} exceeds the channel's deposit of {ToAmount(DepositMicro)}. Top up the channel first."
        );

    private VoucherAccepted CreateAcceptedReply(string requestId, bool repeated, bool wasDelivered) =>
        new(ChannelId, requestId, ToAmount(AcceptedMicro), ToAmount(SpentMicro), repeated, wasDelivered);
}
