using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>
/// Implements the payer's side of x402 version 2 with the <c>exact</c> scheme: parses the offers in <c>PAYMENT-REQUIRED</c> and creates the
/// <c>PAYMENT-SIGNATURE</c> header.
/// </summary>
internal static class X402Offers
{
    private const int MaxHeaderLength = 32 * 1024;
    private const int MaxOffers = 64;

    /// <summary>Decodes a header, whose <c>accepts</c> member is then an array.</summary>
    /// <exception cref="FormatException">The header is not a valid x402 version 2 header.</exception>
    public static JsonObject Parse(string header)
    {
        var required = header.Length <= MaxHeaderLength ? X402Headers.Read(header) : null;
        if (required is not null && required["accepts"] is JsonArray { Count: <= MaxOffers })
        {
            return required;
        }

        throw new FormatException($"{X402Headers.Required} is not a valid x402 version 2 header.");
    }

    /// <summary>Returns whether the body of a 402 response has the offers of version 1.</summary>
    public static bool IsVersion1(string body) =>
        UntrustedJson.Sanitize(body) is { } json && StrictJson.ParseNode(json) is JsonObject required && $"{required["x402Version"]}" == "1";

    /// <summary>Converts an entry of <c>accepts</c> to a payment offer.</summary>
    /// <exception cref="FormatException">The entry is invalid or is not supported.</exception>
    public static PaymentOffer Read(JsonObject required, JsonObject accepted, DateTimeOffset now)
    {
        var scheme = PaymentOffer.ReadString(accepted, "scheme");
        if (scheme != "exact")
        {
            throw new FormatException(
                scheme == BatchContract.Scheme
                    ? $"Scheme '{scheme}' needs a deposit, which this peer makes only for calls to other peers. Pay with an x402 client, such as @x402/fetch."
                    : $"Scheme '{PaymentOffer.Truncate(scheme)}' is not supported. This peer pays only with 'exact'."
            );
        }

        var network = PaymentOffer.ReadString(accepted, "network");
        var chainId = EvmText.ParseNetwork(network) ?? throw new FormatException($"Network '{PaymentOffer.Truncate(network)}' is not an EVM chain.");
        var extra = accepted["extra"] as JsonObject;
        if (extra?["assetTransferMethod"] is { } transfer && transfer.ToString() != "eip3009")
        {
            throw new FormatException($"Asset transfer method '{PaymentOffer.Truncate(transfer.ToString())}' is not supported.");
        }

        if (accepted["maxTimeoutSeconds"] is not JsonValue timeout || !timeout.TryGetValue<int>(out var seconds) || seconds <= 0)
        {
            throw new FormatException("The offer's maxTimeoutSeconds is missing or invalid.");
        }

        // Use the validity period that the server requests, capped at this peer's maximum.
        var validity = TimeSpan.FromSeconds(Math.Min(seconds, PaymentOffer.MaxValidity.TotalSeconds));

        return new TokenOffer(
            PaymentOffer.X402,
            chainId,
            PaymentOffer.ReadAddress(PaymentOffer.ReadString(accepted, "asset")),
            PaymentOffer.ReadAddress(PaymentOffer.ReadString(accepted, "payTo")),
            PaymentOffer.ReadUnits(PaymentOffer.ReadString(accepted, "amount")),
            (ulong)(now + validity).ToUnixTimeSeconds(),
            extra?["name"]?.ToString(),
            extra?["version"]?.ToString(),
            null,
            (authorization, signature) => (X402Headers.Signature, X402Payment.ToHeader(accepted, new(authorization, signature), required))
        );
    }
}
