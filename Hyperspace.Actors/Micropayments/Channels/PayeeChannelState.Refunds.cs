using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Refunds of failed calls.</content>
internal sealed partial record PayeeChannelState
{
    public PayeeDecision Decide(PayeeChannelCommands.Refund refund)
    {
        if (Terms is null || refund.PayerId != PayerPeerId)
        {
            return NotFound();
        }

        if (!Requests.TryGet(refund.RequestId, out var request) || request.IsVoided || refund.Amount != Micro(request.PriceMicro) || refund.Amount.IsZero)
        {
            return Refuse(ErrorCodes.Conflict, "No payment of that amount is known for the call.");
        }

        if (request.Refund is { } before)
        {
            return new PayeeDecision(null, new CallRefunded(ChannelId, refund.RequestId, refund.Amount, before.ToByteArray()));
        }

        if (request.IsDelivered)
        {
            return Refuse(ErrorCodes.AlreadyServed, "The call was served.");
        }

        return Phase != ChannelPhase.Open || CloseRequestedAt > 0
            ? Refuse(ErrorCodes.ChannelNotFound, "The channel was closed while the call ran.")
            : new PayeeDecision(
                new PayeeChannelEvents.Refunded(refund.RequestId, refund.Amount.MicroUnits, ByteString.CopyFrom(refund.Record), refund.Tool)
                {
                    Outcome = refund.Outcome,
                },
                new CallRefunded(ChannelId, refund.RequestId, refund.Amount, refund.Record)
            );
    }

    /// <summary>Whether the payer has paid as much for served calls as it gets back for failed ones, this one included.</summary>
    public bool Covers(PayeeChannelCommands.Refund refund) => CallRefundsMicro + refund.Amount.MicroUnits <= ServedMicro;
}
