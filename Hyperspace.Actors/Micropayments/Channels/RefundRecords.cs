using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// Creates and verifies refund records. A refund record is a payee's signed statement that it refunded the price of a failed call. This type does no I/O.
/// </summary>
internal static class RefundRecords
{
    /// <summary>The maximum size of a refund envelope, in bytes.</summary>
    public const int MaxBytes = 1024;

    /// <summary>Creates and signs the refund record for a call.</summary>
    /// <param name="payee">The identity of the payee that issues the refund.</param>
    /// <param name="payer">The payer that receives the refund.</param>
    /// <param name="channelId">The 32-byte channel ID.</param>
    /// <param name="requestId">The request ID of the refunded call.</param>
    /// <param name="price">The price of the call.</param>
    /// <param name="receipt">The call's service receipt, or null if the receipt is no longer available.</param>
    /// <param name="time">The current time.</param>
    public static SignedEnvelope Seal(
        PeerIdentity payee,
        PeerId payer,
        ByteString channelId,
        string requestId,
        Amount price,
        SignedEnvelope? receipt,
        HybridTime time
    ) =>
        SignedEnvelope.Seal(
            payee.Keys,
            EnvelopeTypes.Refund,
            new CallRefund
            {
                Payer = payer.ToString(),
                ChannelId = channelId,
                RequestId = requestId,
                AmountMicro = price.MicroUnits,
                Currency = price.Currency.ToString(),
                ReceiptId = receipt is null ? ByteString.Empty : ByteString.CopyFrom(Convert.FromHexString(receipt.Id)),
            }.ToByteArray(),
            time
        );

    /// <summary>
    /// Verifies and parses a refund record, regardless of its age. Returns null if the channel's payee did not sign the record, or if the record is for another
    /// payer or request.
    /// </summary>
    public static CallRefund? Read(ReadOnlyMemory<byte> record, ChannelKey channelKey, PeerId payer, string requestId)
    {
        if (
            record.Length > MaxBytes
            || SignedEnvelope.OpenAsSigned(record, out _) is not { Type: EnvelopeTypes.Refund } envelope
            || envelope.Author.ToString() != channelKey.PayeePeerId
        )
        {
            return null;
        }

        return envelope.TryParse(CallRefund.Parser) is { } refund && refund.Payer == payer.ToString() && refund.RequestId == requestId ? refund : null;
    }
}
