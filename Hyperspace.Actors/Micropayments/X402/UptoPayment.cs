using System.Globalization;
using System.Numerics;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Runtime.Evm;
using static Hyperspace.Actors.Micropayments.Mpp.JsonObjectMembers;

namespace Hyperspace.Actors.Micropayments.X402;

/// <summary>An x402 <c>upto</c> payment, which permits one transfer up to a maximum amount. Parsing does not verify the signature.</summary>
/// <param name="Url">The URL of the resource that is paid for, or null if the client omitted it.</param>
/// <param name="Network">The CAIP-2 identifier of the chain.</param>
/// <param name="Permit">The signed message.</param>
/// <param name="Signature">The 65-byte signature.</param>
internal sealed record UptoPayment(string? Url, string Network, Permit2Authorization Permit, ReadOnlyMemory<byte> Signature)
{
    /// <summary>The x402 scheme name.</summary>
    public const string Scheme = "upto";

    private const int NonceSize = 32;
    private const int MaxNonceDigits = 78;

    /// <summary>Converts an <c>exact</c> payment option to the <c>upto</c> option with the same amount and recipient.</summary>
    public static JsonObject CreateRequirements(X402Requirements exact, string settler)
    {
        var json = exact.ToJson();
        json["scheme"] = Scheme;
        json["extra"]!["assetTransferMethod"] = "permit2";
        json["extra"]!["facilitatorAddress"] = settler;
        return json;
    }

    /// <summary>Parses a <c>PAYMENT-SIGNATURE</c> header. Returns null if the payment is malformed or has another scheme.</summary>
    public static UptoPayment? Read(string header)
    {
        if (X402Headers.Read(header) is not { } json || json["accepted"] is not JsonObject accepted || GetString(accepted, "scheme") != Scheme)
        {
            return null;
        }

        if (GetString(accepted, "network") is not { } network || !X402Payment.TryGetUrl(json["resource"], out var url))
        {
            return null;
        }

        if (json["payload"] is not JsonObject payload || !EvmText.TryParseBytes(GetString(payload, "signature"), Secp256k1.SignatureSize, out var signature))
        {
            return null;
        }

        if (payload["permit2Authorization"] is not JsonObject permit || ReadPermit(permit) is not { } authorization)
        {
            return null;
        }

        return new UptoPayment(url, network, authorization, signature);
    }

    private static Permit2Authorization? ReadPermit(JsonObject permit)
    {
        if (permit["permitted"] is not JsonObject permitted || permit["witness"] is not JsonObject witness)
        {
            return null;
        }

        if (
            GetAddress(permit, "from") is not { } owner
            || GetAddress(permit, "spender") is not { } spender
            || GetAddress(permitted, "token") is not { } token
            || GetAddress(witness, "to") is not { } to
            || GetAddress(witness, "facilitator") is not { } settler
        )
        {
            return null;
        }

        if (
            ReadNonce(GetString(permit, "nonce")) is not { } nonce
            || !EvmText.TryParseUnits(GetString(permitted, "amount"), out var amount)
            || !EvmText.TryParseSeconds(GetString(witness, "validAfter"), out var validAfter)
            || !EvmText.TryParseSeconds(GetString(permit, "deadline"), out var deadline)
        )
        {
            return null;
        }

        var transfer = new TransferAuthorization(owner, to, amount, validAfter, deadline, nonce);
        return new Permit2Authorization(transfer, token, spender, settler);
    }

    /// <summary>Creates the <c>payload</c> member of a payment.</summary>
    public static JsonObject CreatePayload(Permit2Authorization permit, ReadOnlySpan<byte> signature) =>
        new()
        {
            ["signature"] = Hex.Encode(signature),
            ["permit2Authorization"] = new JsonObject
            {
                ["from"] = Hex.Encode(permit.Transfer.From.Span),
                ["permitted"] = new JsonObject { ["token"] = Hex.Encode(permit.Token.Span), ["amount"] = Format(permit.Transfer.Value) },
                ["spender"] = Hex.Encode(permit.Spender.Span),
                ["nonce"] = Format(permit.Nonce),
                ["deadline"] = Format(permit.Transfer.ValidBefore),
                ["witness"] = new JsonObject
                {
                    ["to"] = Hex.Encode(permit.Transfer.To.Span),
                    ["facilitator"] = Hex.Encode(permit.Settler.Span),
                    ["validAfter"] = Format(permit.Transfer.ValidAfter),
                },
            },
        };

    private static string Format(BigInteger number) => number.ToString(CultureInfo.InvariantCulture);

    private static byte[]? GetAddress(JsonObject json, string name) =>
        EvmText.TryParseBytes(GetString(json, name), Secp256k1.AddressSize, out var address) ? address : null;

    // The specification shows a hex nonce, and @x402/evm sends a decimal one.
    private static byte[]? ReadNonce(string? text)
    {
        if (EvmText.TryParseBytes(text, NonceSize, out var nonce))
        {
            return nonce;
        }

        if (text is not { Length: > 0 and <= MaxNonceDigits } || !text.All(char.IsAsciiDigit))
        {
            return null;
        }

        var bytes = BigInteger.Parse(text, CultureInfo.InvariantCulture).ToByteArray(isUnsigned: true, isBigEndian: true);
        if (bytes.Length > NonceSize)
        {
            return null;
        }

        var padding = new byte[NonceSize - bytes.Length];
        return [.. padding, .. bytes];
    }
}
