using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.X402;

/// <summary>An x402 <c>batch-settlement</c> payment: a voucher, a voucher with a deposit, or a refund request. Parsing does not verify signatures.</summary>
/// <param name="PriceMicro">The price in the payment option that the client chose.</param>
/// <param name="Terms">The channel's configuration, without a deposit or currency.</param>
/// <param name="Voucher">The voucher, with the channel ID that the client specified.</param>
internal sealed record BatchPayment(ulong PriceMicro, ChannelTerms Terms, Voucher Voucher)
{
    private const int SaltSize = 32;

    /// <summary>The deposit to execute before the voucher is used, or null if the payment has none.</summary>
    public BatchDeposit? Deposit { get; init; }

    /// <summary>Whether the client requests a refund instead of paying for a call.</summary>
    public bool IsRefund { get; init; }

    /// <summary>The maximum amount to refund, or null to refund the whole unspent deposit.</summary>
    public ulong? RefundMicro { get; init; }

    /// <summary>The channel ID in the voucher.</summary>
    public ChannelId ChannelId => ChannelIds.ToId(Voucher.ChannelId.Span);

    /// <summary>The ID of the channel's payer.</summary>
    public PayerId PayerId => ChannelIds.GetPayerId(Terms.ChainId, Terms.Payer.Span);

    /// <summary>Returns whether a decoded <c>PAYMENT-SIGNATURE</c> header names this scheme.</summary>
    public static bool HasScheme(JsonObject json) =>
        json["accepted"] is JsonObject accepted && JsonObjectMembers.GetString(accepted, "scheme") == BatchContract.Scheme;

    /// <summary>Parses a decoded <c>PAYMENT-SIGNATURE</c> header. Returns null if the payment is malformed or its deposit does not use EIP-3009.</summary>
    public static BatchPayment? Read(JsonObject json)
    {
        if (!HasScheme(json) || json["accepted"] is not JsonObject accepted || json["payload"] is not JsonObject payload)
        {
            return null;
        }

        if (EvmText.ParseNetwork(JsonObjectMembers.GetString(accepted, "network")) is not { } chainId || GetMicro(accepted, "amount") is not { } price)
        {
            return null;
        }

        if (ReadTerms(payload["channelConfig"], chainId) is not { } terms || ReadVoucher(payload["voucher"]) is not { } voucher)
        {
            return null;
        }

        var payment = new BatchPayment(price, terms, voucher);
        return JsonObjectMembers.GetString(payload, "type") switch
        {
            "voucher" => payment,
            "deposit" when ReadDeposit(payload["deposit"]) is { } deposit => payment with { Deposit = deposit },
            "refund" when !payload.ContainsKey("amount") => payment with { IsRefund = true },
            "refund" when GetMicro(payload, "amount") is > 0 and var amount => payment with { IsRefund = true, RefundMicro = amount },
            _ => null,
        };
    }

    private static ChannelTerms? ReadTerms(JsonNode? node, ulong chainId)
    {
        if (node is not JsonObject config)
        {
            return null;
        }

        if (
            GetBytes(config, "payer", Secp256k1.AddressSize) is not { } payer
            || GetBytes(config, "payerAuthorizer", Secp256k1.AddressSize) is not { } signer
            || GetBytes(config, "receiver", Secp256k1.AddressSize) is not { } receiver
            || GetBytes(config, "receiverAuthorizer", Secp256k1.AddressSize) is not { } payee
            || GetBytes(config, "token", Secp256k1.AddressSize) is not { } token
            || GetBytes(config, "salt", SaltSize) is not { } salt
        )
        {
            return null;
        }

        if (JsonObjectMembers.GetUInt64(config, "withdrawDelay") is not { } delay || delay > uint.MaxValue)
        {
            return null;
        }

        return new ChannelTerms
        {
            Payer = payer,
            AuthorizedSigner = signer,
            Receiver = receiver,
            Payee = payee,
            Token = token,
            Salt = salt,
            WithdrawDelaySeconds = (uint)delay,
            Escrow = ByteString.CopyFrom(BatchContract.Address.Span),
            ChainId = chainId,
            Domain = (uint)ChannelDomain.Batch,
        };
    }

    private static Voucher? ReadVoucher(JsonNode? node)
    {
        if (
            node is not JsonObject voucher
            || GetBytes(voucher, "channelId", ChannelIds.Size) is not { } channelId
            || GetMicro(voucher, "maxClaimableAmount") is not { } cumulative
            || GetBytes(voucher, "signature", Secp256k1.SignatureSize) is not { } signature
        )
        {
            return null;
        }

        return new Voucher
        {
            ChannelId = channelId,
            CumulativeMicro = cumulative,
            Signature = signature,
        };
    }

    private static BatchDeposit? ReadDeposit(JsonNode? node)
    {
        if (node is not JsonObject deposit || GetMicro(deposit, "amount") is not { } amount)
        {
            return null;
        }

        if (deposit["authorization"] is not JsonObject authorization || authorization["erc3009Authorization"] is not JsonObject signed)
        {
            return null;
        }

        if (
            !EvmText.TryParseSeconds(JsonObjectMembers.GetString(signed, "validAfter"), out var validAfter)
            || !EvmText.TryParseSeconds(JsonObjectMembers.GetString(signed, "validBefore"), out var validBefore)
            || GetBytes(signed, "salt", SaltSize) is not { } salt
            || GetBytes(signed, "signature", Secp256k1.SignatureSize) is not { } signature
        )
        {
            return null;
        }

        return new BatchDeposit
        {
            AmountMicro = amount,
            ValidAfter = validAfter,
            ValidBefore = validBefore,
            Salt = salt,
            Signature = signature,
        };
    }

    private static ulong? GetMicro(JsonObject json, string name) =>
        EvmText.TryParseUnits(JsonObjectMembers.GetString(json, name), out var units) && units <= Amount.MaxMicroUnits ? (ulong)units : null;

    private static ByteString? GetBytes(JsonObject json, string name, int size) =>
        EvmText.TryParseBytes(JsonObjectMembers.GetString(json, name), size, out var bytes) ? ByteString.CopyFrom(bytes) : null;
}
