using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>
/// Implements the payer's side of x402 version 2 with the <c>exact</c> scheme: parses the offers in <c>PAYMENT-REQUIRED</c> and creates the
/// <c>PAYMENT-SIGNATURE</c> header.
/// </summary>
internal static class X402Offers
{
    /// <summary>The name of the header that carries the offers as base64-encoded JSON.</summary>
    public const string RequiredHeader = "PAYMENT-REQUIRED";

    /// <summary>The name of the header that carries the payment.</summary>
    public const string SignatureHeader = "PAYMENT-SIGNATURE";

    /// <summary>The name of the header that reports the payment's outcome.</summary>
    public const string ResponseHeader = "PAYMENT-RESPONSE";

    private const int MaxHeaderLength = 32 * 1024;
    private const int MaxOffers = 64;
    private const string NetworkPrefix = "eip155:";
    private static readonly JsonDocumentOptions Strict = new() { AllowDuplicateProperties = false };

    /// <summary>
    /// Parses the <c>accepts</c> list of a 402 response. For each entry, returns either the offer or the reason why the entry is not supported.
    /// </summary>
    /// <exception cref="FormatException">The header is not a valid x402 version 2 header.</exception>
    public static IEnumerable<(PaymentOffer? Offer, string? Reason)> Read(string header, DateTimeOffset now)
    {
        var required = Decode(header);
        if (
            required["x402Version"] is not JsonValue version
            || !version.TryGetValue<int>(out var number)
            || number != 2
            || required["accepts"] is not JsonArray { Count: <= MaxOffers } accepts
        )
        {
            throw new FormatException($"{RequiredHeader} is not a valid x402 version 2 header.");
        }

        return
        [
            .. accepts.Select(accepted =>
            {
                try
                {
                    return (
                        (PaymentOffer?)Read(required, accepted as JsonObject ?? throw new FormatException("An offer is not a JSON object."), now),
                        (string?)null
                    );
                }
                catch (FormatException e)
                {
                    return (null, e.Message);
                }
            }),
        ];
    }

    /// <summary>Decodes a header that contains a base64-encoded JSON object.</summary>
    /// <exception cref="FormatException">The header is too long or is not a base64-encoded JSON object.</exception>
    public static JsonObject Decode(string header)
    {
        try
        {
            return header.Length <= MaxHeaderLength && StrictJson.ParseNode(Convert.FromBase64String(header), Strict) is JsonObject json
                ? json
                : throw new FormatException("The payment header is too long or is not a base64-encoded JSON object.");
        }
        catch (JsonException)
        {
            throw new FormatException("The payment header does not contain valid JSON.");
        }
    }

    private static PaymentOffer Read(JsonObject required, JsonObject accepted, DateTimeOffset now)
    {
        if (GetRequiredString(accepted, "scheme") is var scheme && scheme != "exact")
        {
            throw new FormatException(
                scheme == BatchContract.Scheme
                    ? $"Scheme '{scheme}' needs a deposit, which this peer makes only for calls to other peers. Pay with an x402 client, such as @x402/fetch."
                    : $"Scheme '{PaymentOffer.Truncate(scheme)}' is not supported. This peer pays only with 'exact'."
            );
        }

        var network = GetRequiredString(accepted, "network");
        if (
            !network.StartsWith(NetworkPrefix, StringComparison.Ordinal)
            || !ulong.TryParse(network.AsSpan(NetworkPrefix.Length), NumberStyles.None, CultureInfo.InvariantCulture, out var chainId)
        )
        {
            throw new FormatException($"Network '{PaymentOffer.Truncate(network)}' is not an EVM chain.");
        }

        var extra = accepted["extra"] as JsonObject;
        if (extra?["assetTransferMethod"] is { } transfer && transfer.ToString() != "eip3009")
        {
            throw new FormatException($"Asset transfer method '{PaymentOffer.Truncate(transfer.ToString())}' is not supported.");
        }

        if (accepted["maxTimeoutSeconds"] is not JsonValue timeout || !timeout.TryGetValue<int>(out var seconds) || seconds <= 0)
        {
            throw new FormatException("The offer's maxTimeoutSeconds is missing or invalid.");
        }

        return new TokenOffer(
            PaymentOffer.X402,
            chainId,
            PaymentOffer.ReadAddress(GetRequiredString(accepted, "asset")),
            PaymentOffer.ReadAddress(GetRequiredString(accepted, "payTo")),
            PaymentOffer.ReadUnits(GetRequiredString(accepted, "amount")),
            // Use the validity period that the server requests, capped at this peer's maximum.
            (ulong)(now + TimeSpan.FromSeconds(Math.Min(seconds, PaymentOffer.MaxValidity.TotalSeconds))).ToUnixTimeSeconds(),
            extra?["name"]?.ToString(),
            extra?["version"]?.ToString(),
            null,
            (authorization, signature) => (SignatureHeader, EncodePayment(required, accepted, authorization, signature))
        );
    }

    private static string EncodePayment(JsonObject required, JsonObject accepted, TransferAuthorization authorization, byte[] signature)
    {
        var payment = new JsonObject
        {
            ["x402Version"] = 2,
            ["accepted"] = accepted.DeepClone(),
            ["payload"] = new JsonObject
            {
                ["signature"] = Hex.Encode(signature),
                ["authorization"] = new JsonObject
                {
                    ["from"] = Hex.Checksummed(authorization.From.Span),
                    ["to"] = Hex.Checksummed(authorization.To.Span),
                    ["value"] = authorization.Value.ToString(CultureInfo.InvariantCulture),
                    ["validAfter"] = authorization.ValidAfter.ToString(CultureInfo.InvariantCulture),
                    ["validBefore"] = authorization.ValidBefore.ToString(CultureInfo.InvariantCulture),
                    ["nonce"] = Hex.Encode(authorization.Nonce.Span),
                },
            },
        };
        foreach (var echoed in (string[])["resource", "extensions"])
        {
            if (required[echoed] is { } value)
            {
                payment[echoed] = value.DeepClone();
            }
        }

        return Convert.ToBase64String(Encoding.UTF8.GetBytes(payment.ToJsonString()));
    }

    private static string GetRequiredString(JsonObject json, string name) =>
        json[name] is JsonValue value && value.TryGetValue<string>(out var text) ? text : throw new FormatException($"The offer is missing '{name}'.");
}
