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

        if (!Requests.TryGet(refund.RequestId, out var request) || request.IsVoided || refund.Amount != ToAmount(request.PriceMicro) || refund.Amount.IsZero)
        {
            return Refuse(ErrorCodes.Conflict, "No payment of that amount was found for the call.");
        }

        if (request.Refund is { } before)
        {
            return new PayeeDecision(null, new CallRefunded(ChannelId, refund.RequestId, refund.Amount, before.ToByteArray()));
        }

        // The payer may have the result. That risk is accepted only from a payer that is already trusted to pay its debt.
        // Streams and manual payments are never marked as delivered, so they must be excluded explicitly.
        if (refund.IsAbandoned ? !request.ForRun || OnChain : request.IsDelivered)
        {
            return Refuse(ErrorCodes.AlreadyServed, "The call was already served.");
        }

        return Phase != ChannelPhase.Open || CloseRequestedAt > 0
            ? Refuse(ErrorCodes.ChannelNotFound, "The channel was closed while the call was running.")
            : new PayeeDecision(
                new PayeeChannelEvents.Refunded(refund.RequestId, refund.Amount.MicroUnits, ByteString.CopyFrom(refund.Record), refund.Tool)
                {
                    Outcome = refund.Outcome,
                    WasServed = request.IsDelivered || refund.IsCanceled,
                },
                new CallRefunded(ChannelId, refund.RequestId, refund.Amount, refund.Record)
            );
    }

    /// <summary>Returns whether a request paid for a step that one of this peer's agents worked on.</summary>
    public bool IsAgentWork(string requestId) => Requests.TryGet(requestId, out var request) && request.IsAgentWork;

    /// <summary>
    /// Returns whether the payer's total refunds, including the given refund, are no more than it has paid for successful calls. The refund of an abandoned
    /// call is never covered.
    /// </summary>
    public bool IsRefundCovered(PayeeChannelCommands.Refund refund) => !refund.IsAbandoned && CallRefundsMicro + refund.Amount.MicroUnits <= ServedMicro;
}
