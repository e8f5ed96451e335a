using System.Globalization;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Converts signed escrow calls to the payloads of x402's <c>batch-settlement</c> scheme, and sends them to a facilitator.</summary>
internal static class BatchFacilitator
{
    private const int MaxTimeoutSeconds = 300;

    /// <summary>
    /// Sends the first transaction that the calls require. A facilitator accepts claims and a refund in one request, but needs a separate request to
    /// settle.
    /// </summary>
    /// <param name="chain">A chain that has a facilitator.</param>
    /// <param name="calls">The signed calls.</param>
    /// <param name="voucher">The voucher that a facilitator requires with a deposit. It must exceed the channel's claimed total.</param>
    /// <param name="time">The clock.</param>
    public static Task<FacilitatorReply> SendAsync(ChainOptions chain, BatchCalls calls, Voucher? voucher, TimeProvider time) =>
        new FacilitatorClient(chain, time).SettleAsync(ToPayload(calls, voucher), ToRequirements(chain, calls), CancellationToken.None);

    /// <summary>Converts the first transaction of the calls to an x402 payload.</summary>
    public static JsonObject ToPayload(BatchCalls calls, Voucher? voucher)
    {
        var payload = calls switch
        {
            { Deposit: { } deposit } => new JsonObject
            {
                ["type"] = "deposit",
                ["channelConfig"] = ToConfig(calls.Terms),
                ["voucher"] = ToVoucher(calls.Terms, voucher!),
                ["deposit"] = new JsonObject
                {
                    ["amount"] = Format(deposit.AmountMicro),
                    ["authorization"] = new JsonObject
                    {
                        ["erc3009Authorization"] = new JsonObject
                        {
                            ["validAfter"] = Format(deposit.ValidAfter),
                            ["validBefore"] = Format(deposit.ValidBefore),
                            ["salt"] = Hex.Encode(deposit.Salt.Span),
                            ["signature"] = Hex.Encode(deposit.Signature.Span),
                        },
                    },
                },
            },
            { Refund: { } refund } => new JsonObject
            {
                ["type"] = "refund",
                ["channelConfig"] = ToConfig(calls.Terms),
                ["voucher"] = ToVoucher(calls.Terms, voucher ?? new Voucher()),
                ["amount"] = Format(refund.AmountMicro),
                ["refundNonce"] = Format(refund.Nonce),
                ["refundAuthorizerSignature"] = Hex.Encode(refund.Signature.Span),
                ["claims"] = ToClaims(calls),
            },
            { Claims.Count: > 0 } => new JsonObject { ["type"] = "claim", ["claims"] = ToClaims(calls) },
            _ => new JsonObject
            {
                ["type"] = "settle",
                ["receiver"] = Address(calls.Terms.Receiver),
                ["token"] = Address(calls.Terms.Token),
            },
        };
        if (calls.Claims.Count > 0)
        {
            payload["claimAuthorizerSignature"] = Hex.Encode(calls.ClaimsSignature.Span);
        }

        return payload;
    }

    private static JsonObject ToRequirements(ChainOptions chain, BatchCalls calls) =>
        new()
        {
            ["scheme"] = BatchContract.Scheme,
            ["network"] = $"eip155:{chain.ChainId}",
            ["amount"] = calls.Deposit is null ? "0" : "1",
            ["asset"] = Address(calls.Terms.Token),
            ["payTo"] = Address(calls.Terms.Receiver),
            ["maxTimeoutSeconds"] = MaxTimeoutSeconds,
            ["extra"] = new JsonObject
            {
                ["receiverAuthorizer"] = Address(calls.Terms.Payee),
                ["withdrawDelay"] = calls.Terms.WithdrawDelaySeconds,
                ["name"] = chain.Token.Name,
                ["version"] = chain.Token.Version,
            },
        };

    private static JsonArray ToClaims(BatchCalls calls) =>
        [
            .. calls.Claims.Select(claim => new JsonObject
            {
                ["voucher"] = new JsonObject { ["channel"] = ToConfig(claim.Terms), ["maxClaimableAmount"] = Format(claim.Voucher.CumulativeMicro) },
                ["signature"] = Hex.Encode(claim.Voucher.Signature.Span),
                ["totalClaimed"] = Format(claim.TotalMicro),
            }),
        ];

    private static JsonObject ToVoucher(ChannelTerms terms, Voucher voucher) =>
        new()
        {
            ["channelId"] = Hex.Encode(ChannelIds.Compute(terms)),
            ["maxClaimableAmount"] = Format(voucher.CumulativeMicro),
            ["signature"] = Hex.Encode(voucher.Signature.Span),
        };

    private static JsonObject ToConfig(ChannelTerms terms) =>
        new()
        {
            ["payer"] = Address(terms.Payer),
            ["payerAuthorizer"] = Address(terms.AuthorizedSigner),
            ["receiver"] = Address(terms.Receiver),
            ["receiverAuthorizer"] = Address(terms.Payee),
            ["token"] = Address(terms.Token),
            ["withdrawDelay"] = terms.WithdrawDelaySeconds,
            ["salt"] = Hex.Encode(terms.Salt.Span),
        };

    private static string Address(ByteString address) => Hex.Checksummed(address.Span);

    private static string Format(ulong number) => number.ToString(CultureInfo.InvariantCulture);
}
