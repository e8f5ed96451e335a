using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Shop;

/// <summary>Creates the x402 responses to a <c>batch-settlement</c> payment.</summary>
/// <param name="Resource">The requested resource, without payment options.</param>
/// <param name="Offer">The payment option on the payment's chain.</param>
/// <param name="Payment">The client's payment.</param>
internal sealed record BatchResponses(X402PaymentRequired Resource, BatchOffer Offer, BatchPayment Payment)
{
    /// <summary>Creates a 402 response that offers only <c>batch-settlement</c>.</summary>
    public static SaleResponse PaymentRequired(X402PaymentRequired resource, PaymentProblem problem, string error, IReadOnlyList<JsonObject> accepts) =>
        SaleResponses.PaymentRequired(problem, [], resource with { Error = error, OtherAccepts = accepts });

    /// <summary>Creates the response that rejects the payment. A client reads a failed refund's message from the settlement header.</summary>
    public SaleResponse Reject(BatchProblem problem)
    {
        var response = PaymentRequired(Resource, PaymentProblem.NotVerified(problem.Detail), problem.Code, [Offer.ToJson()]);
        return Payment.IsRefund ? response with { Headers = [.. response.Headers, CreateFailure(problem.Code, problem.Detail)] } : response;
    }

    /// <summary>Creates the corrective 402 response, from which a client restores its copy of the channel's state.</summary>
    /// <param name="channel">The channel.</param>
    /// <param name="highest">The voucher that proves the amount charged, or null if the claims on chain prove it.</param>
    public SaleResponse Correct(PayeeChannelView channel, Voucher? highest)
    {
        var accept = Offer.ToJson();
        accept["extra"]!["channelState"] = ToState(channel);
        if (highest is not null)
        {
            accept["extra"]!["voucherState"] = new JsonObject
            {
                ["signedMaxClaimable"] = Format(highest.CumulativeMicro),
                ["signature"] = Hex.Encode(highest.Signature.Span),
            };
        }

        var problem = new BatchProblem(
            "cumulative_amount_mismatch",
            $"The channel has been charged {channel.Spent} of its deposit of {channel.Deposit}. The voucher must be for "
                + (
                    Payment.IsRefund
                        ? "exactly the amount charged."
                        : $"the amount charged plus {Offer.Price}, and the deposit must cover it. Nothing was charged."
                )
        );
        return PaymentRequired(Resource, PaymentProblem.NotVerified(problem.Detail), problem.Code, [accept]);
    }

    /// <summary>Creates the <c>PAYMENT-RESPONSE</c> header of a payment that took effect.</summary>
    /// <param name="channel">The channel after the payment.</param>
    /// <param name="chargedMicro">The amount charged for the call, or null for a refund.</param>
    /// <param name="transfer">The deposit or refund on chain, if any.</param>
    public (string, string) CreateReceipt(PayeeChannelView channel, ulong? chargedMicro, BatchTransfer? transfer)
    {
        var extra = new JsonObject { ["channelState"] = ToState(channel) };
        if (chargedMicro is { } charged)
        {
            extra["chargedAmount"] = Format(charged);
        }

        var json = CreateSettlement(isSuccess: true, transfer?.TransactionHash);
        json["amount"] = transfer is null ? "" : Format(transfer.AmountMicro);
        json["extra"] = extra;
        return (X402Headers.Response, X402Headers.Write(json));
    }

    /// <summary>Creates the <c>PAYMENT-RESPONSE</c> header of a payment that had no effect.</summary>
    public (string, string) CreateFailure(string reason, string message)
    {
        var json = CreateSettlement(isSuccess: false, transactionHash: null);
        json["errorReason"] = reason;
        json["errorMessage"] = message;
        return (X402Headers.Response, X402Headers.Write(json));
    }

    private static JsonObject ToState(PayeeChannelView channel) =>
        new()
        {
            ["channelId"] = channel.ChannelId.Value,
            ["balance"] = Format(channel.Deposit.MicroUnits),
            ["totalClaimed"] = Format(channel.Settled.MicroUnits),
            ["withdrawRequestedAt"] = channel.CloseRequestedAt,
            ["chargedCumulativeAmount"] = Format(channel.Spent.MicroUnits),
        };

    private static string Format(ulong micro) => micro.ToString(CultureInfo.InvariantCulture);

    private JsonObject CreateSettlement(bool isSuccess, string? transactionHash) =>
        new()
        {
            ["success"] = isSuccess,
            ["transaction"] = transactionHash ?? "",
            ["network"] = EvmText.FormatNetwork(Payment.Terms.ChainId),
            ["payer"] = Hex.Encode(Payment.Terms.Payer.Span),
        };
}

/// <summary>A deposit or refund that is final on chain.</summary>
/// <param name="AmountMicro">The amount transferred.</param>
/// <param name="TransactionHash">The transaction's hash, or null if it is unknown.</param>
internal sealed record BatchTransfer(ulong AmountMicro, string? TransactionHash);
