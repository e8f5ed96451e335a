using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Streams that are paid for as they are delivered.</content>
internal sealed partial record PayeeChannelState
{
    /// <summary>The payer's prepaid balance: the part of its accepted vouchers that has not been spent on requests yet.</summary>
    public Amount Balance => ToAmount(AcceptedMicro - SpentMicro);

    public PayeeDecision Decide(MeteringCommands.Meter meter)
    {
        if (Terms is null || meter.PayerId != PayerPeerId)
        {
            return RefuseUnknownPayer();
        }

        if (Validate(meter.StreamId, meter.Total, memo: null) is { } error)
        {
            return error;
        }

        var before = Requests.TryGet(meter.StreamId, out var metered) ? metered.PriceMicro : 0;
        if (metered is { IsMetering: false } || before < meter.PreviousTotal.MicroUnits)
        {
            return RefuseVoucher(
                meter.StreamId,
                ErrorCodes.Conflict,
                "This stream can no longer be charged. Either it has ended, it is too old, or its request ID was already used for a non-streaming "
                    + "call. Start a new stream."
            );
        }

        if (meter.Total.MicroUnits <= before)
        {
            return new PayeeDecision(null, CreateAcceptedReply(meter.StreamId, repeated: true, wasDelivered: false));
        }

        var amount = meter.Total.MicroUnits - before;
        if ((RefuseIfClosed(meter.StreamId) ?? RefuseIfUnfunded(meter.StreamId, amount)) is { } ended)
        {
            return ended;
        }

        if (Balance.MicroUnits < amount)
        {
            return RefuseVoucher(
                meter.StreamId,
                ErrorCodes.PaymentInsufficient,
                $"Continuing the stream costs {ToAmount(amount)}, but the payment channel's prepaid balance is only {Balance}. "
                    + $"Send a voucher for at least {ToAmount(SpentMicro + amount)}.",
                SpentMicro + amount
            );
        }

        var evt = new PayeeChannelEvents.Metered(meter.StreamId, amount, meter.Total.MicroUnits, meter.Tool);
        return new PayeeDecision(evt, Apply(evt).CreateAcceptedReply(meter.StreamId, repeated: false, wasDelivered: false));
    }

    /// <summary>
    /// Decides whether a stream that was paused for lack of funds can continue. Returns an approval or a refusal, or null if the stream must keep waiting.
    /// </summary>
    public object? Decide(MeteringCommands.AwaitBalance wait)
    {
        if (Terms is null || wait.PayerId != PayerPeerId)
        {
            return RefuseUnknownPayer().Reply;
        }

        return wait.Amount.Currency != Currency ? RefuseVoucher(null, ErrorCodes.ChannelRefused, $"Currency mismatch: the channel uses {Currency}.").Reply
            : Balance >= wait.Amount ? CreateAcceptedReply("", repeated: true, wasDelivered: false)
            : RefuseIfClosed(null)?.Reply;
    }

    /// <summary>Returns the reply for a stream that timed out while waiting for the payer to add funds to the channel's balance.</summary>
    public object GetTimeoutReply(MeteringCommands.AwaitBalance wait) =>
        RefuseVoucher(
            null,
            ErrorCodes.PaymentInsufficient,
            $"The payment channel's prepaid balance is only {Balance}, but {wait.Amount} is required. "
                + $"Send a voucher for at least {ToAmount(SpentMicro + wait.Amount.MicroUnits)}.",
            SpentMicro + wait.Amount.MicroUnits
        ).Reply;
}
