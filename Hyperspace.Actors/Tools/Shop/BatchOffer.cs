using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Shop;

/// <summary>A tool's <c>batch-settlement</c> payment option on one chain, with the checks that need no channel state. This type does no I/O.</summary>
/// <param name="Chain">The chain.</param>
/// <param name="Terms">This peer's terms for the chain's batch escrow.</param>
/// <param name="Price">The price of one call.</param>
/// <param name="Options">The options that determine how long a deposit authorization must be valid.</param>
internal sealed record BatchOffer(ChainOptions Chain, PaymentTerms Terms, Amount Price, PayOptions Options)
{
    /// <summary>Converts the offer to x402 payment requirements.</summary>
    public JsonObject ToJson() =>
        new()
        {
            ["scheme"] = BatchContract.Scheme,
            ["network"] = EvmText.FormatNetwork(Chain.ChainId),
            ["amount"] = Price.MicroUnits.ToString(CultureInfo.InvariantCulture),
            ["asset"] = Hex.Encode(Terms.Token.Span),
            ["payTo"] = Hex.Encode(Terms.Receiver.Span),
            ["maxTimeoutSeconds"] = (ulong)Options.ChallengeLifetime.TotalSeconds,
            ["extra"] = new JsonObject
            {
                ["receiverAuthorizer"] = Hex.Encode(Terms.Payee.Span),
                ["withdrawDelay"] = Terms.WithdrawDelaySeconds,
                ["name"] = Chain.Token.Name,
                ["version"] = Chain.Token.Version,
                ["minDeposit"] = Math.Max(BatchLimits.MinDepositMicro, BatchLimits.CallsPerDeposit * Price.MicroUnits).ToString(CultureInfo.InvariantCulture),
            },
        };

    /// <summary>Checks a payment's channel and voucher signature. A refund request may be for a channel that was opened under an earlier offer.</summary>
    public BatchProblem? Validate(BatchPayment payment) =>
        payment.Terms switch
        {
            var terms when !terms.Token.Equals(Terms.Token) => Mismatch("token_mismatch", "token"),
            var terms when !terms.Payee.Equals(Terms.Payee) => Mismatch("receiver_authorizer_mismatch", "receiverAuthorizer"),
            var terms when !payment.IsRefund && !terms.Receiver.Equals(Terms.Receiver) => Mismatch("receiver_mismatch", "receiver"),
            var terms when !payment.IsRefund && terms.WithdrawDelaySeconds != Terms.WithdrawDelaySeconds => Mismatch(
                "withdraw_delay_mismatch",
                "withdrawDelay"
            ),
            _ when !payment.IsRefund && payment.PriceMicro != Price.MicroUnits => Mismatch("voucher_payload", "amount"),
            var terms when !payment.Voucher.ChannelId.Span.SequenceEqual(ChannelIds.Compute(terms)) => new(
                "channel_id_mismatch",
                "The voucher's channelId is not the EIP-712 hash of the channelConfig."
            ),

            // Without an authorizer, the escrow asks the payer's contract to validate each voucher, and that contract could disown it later.
            var terms when !terms.AuthorizedSigner.Span.ContainsAnyExcept((byte)0) || !VoucherVerifier.IsSigned(terms, payment.Voucher) => new(
                "voucher_signature",
                "The voucher is not signed by the channel's payerAuthorizer, which must not be the zero address."
            ),
            _ => null,
        };

    /// <summary>Checks a deposit's amount, validity period and signature.</summary>
    public BatchProblem? ValidateDeposit(ChannelTerms channel, BatchDeposit deposit, DateTimeOffset now)
    {
        var nonce = BatchContract.GetDepositNonce(ChannelIds.Compute(channel), deposit.Salt.Span);
        var authorization = new TransferAuthorization(
            channel.Payer.Memory,
            BatchContract.Collector,
            deposit.AmountMicro,
            deposit.ValidAfter,
            deposit.ValidBefore,
            nonce
        );
        var token = new TokenDomain(Chain.Token.Name, Chain.Token.Version, Chain.ChainId, Chain.Token.Address.Span);
        return deposit switch
        {
            { AmountMicro: < BatchLimits.MinDepositMicro } => new(
                "deposit_below_min_deposit",
                $"The deposit of {new Amount(deposit.AmountMicro, Price.Currency)} is below the minimum of "
                    + $"{new Amount(BatchLimits.MinDepositMicro, Price.Currency)}. Deposit more, or pay with the exact scheme."
            ),
            _ when deposit.ValidAfter >= (ulong)now.ToUnixTimeSeconds() => new(
                "payload_authorization_valid_after",
                "The deposit's authorization is not valid yet. Set validAfter to 0."
            ),
            _ when deposit.ValidBefore < (ulong)(now + Options.MinValidity).ToUnixTimeSeconds() => new(
                "payload_authorization_valid_before",
                $"The deposit's authorization must remain valid for at least {Options.MinValidity.TotalSeconds:0} seconds. Sign a new one."
            ),
            _ when !Secp256k1.Library.IsSignedBy(channel.Payer.Span, authorization.ReceiveDigest(token), deposit.Signature.Span) => new(
                "receive_authorization_signature",
                "The deposit's ReceiveWithAuthorization is not signed by the payer for this channel and amount."
            ),
            _ => null,
        };
    }

    private static BatchProblem Mismatch(string reason, string field) =>
        new(reason, $"The payment's {field} does not match the payment option in this response. Pay again with that option.");
}
