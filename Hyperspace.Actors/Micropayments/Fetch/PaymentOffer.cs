using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>A payment option from a 402 response.</summary>
/// <param name="Wire">The payment protocol: <see cref="Mpp"/>, <see cref="X402"/> or <see cref="Stripe"/>.</param>
/// <param name="ChainId">The EIP-155 chain ID, or 0 for a Stripe payment.</param>
/// <param name="Token">The 20-byte address of the token contract, or empty for a Stripe payment.</param>
/// <param name="Payee">The recipient: a nonzero 20-byte address, or a Stripe seller ID in UTF-8.</param>
/// <param name="Micro">The price, in micro-units of a configured token's currency or of USD.</param>
/// <param name="ValidBefore">The expiry time of the authorization, in Unix seconds.</param>
internal abstract record PaymentOffer(string Wire, ulong ChainId, byte[] Token, byte[] Payee, ulong Micro, ulong ValidBefore)
{
    /// <summary>The protocol name for MPP <c>evm/charge</c>.</summary>
    public const string Mpp = "mpp";

    /// <summary>The protocol name for x402 version 2 with the <c>exact</c> scheme.</summary>
    public const string X402 = "x402";

    /// <summary>The protocol name for MPP <c>stripe/charge</c>.</summary>
    public const string Stripe = "stripe";

    /// <summary>The maximum validity period of an authorization.</summary>
    public static readonly TimeSpan MaxValidity = TimeSpan.FromHours(1);

    /// <summary>The number of decimal places that a token must have to be supported.</summary>
    public const int Decimals = 6;

    /// <summary>Parses an amount in token units, from 1 to 2^53 − 1. The string must contain only decimal digits, without leading zeros.</summary>
    /// <exception cref="FormatException">The string is not a valid amount.</exception>
    public static ulong ReadUnits(string text)
    {
        if (EvmText.TryParseUnits(text, out var units) && units > 0 && units <= Amount.MaxMicroUnits)
        {
            return (ulong)units;
        }

        throw new FormatException($"'{Truncate(text)}' is not a valid amount in token units.");
    }

    /// <exception cref="FormatException">The member is missing or is not a string.</exception>
    public static string ReadString(JsonObject json, string name) =>
        JsonObjectMembers.GetString(json, name) ?? throw new FormatException($"The offer is missing '{name}'.");

    /// <summary>Parses a nonzero address.</summary>
    /// <exception cref="FormatException">The string is not a valid address or is the zero address.</exception>
    public static byte[] ReadAddress(string text)
    {
        if (Hex.TryParseAddress(text, out var address) && address.AsSpan().ContainsAnyExcept((byte)0))
        {
            return address;
        }

        throw new FormatException($"'{Truncate(text)}' is not a valid nonzero address.");
    }

    /// <summary>Validates an authorization's expiry time and returns it in Unix seconds.</summary>
    /// <exception cref="FormatException">The time is in the past or is more than <see cref="MaxValidity"/> in the future.</exception>
    public static ulong ReadExpiry(DateTimeOffset end, DateTimeOffset now)
    {
        if (end <= now)
        {
            throw new FormatException("The offer has expired.");
        }

        if (end - now > MaxValidity)
        {
            throw new FormatException($"The authorization would be valid for longer than the maximum of {MaxValidity.TotalMinutes} minutes.");
        }

        return (ulong)end.ToUnixTimeSeconds();
    }

    /// <summary>Truncates an untrusted string for use in an error message.</summary>
    public static string Truncate(string text) => text.Length <= 80 ? text : text[..80] + "…";
}

/// <summary>An MPP or x402 offer that is paid with an EIP-3009 authorization.</summary>
/// <param name="Wire">The payment protocol: <see cref="PaymentOffer.Mpp"/> or <see cref="PaymentOffer.X402"/>.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Token">The 20-byte address of the token contract.</param>
/// <param name="Payee">The recipient's nonzero 20-byte address.</param>
/// <param name="Micro">The price, in token units. All configured tokens have 6 decimals.</param>
/// <param name="ValidBefore">The expiry time of the authorization, in Unix seconds.</param>
/// <param name="TokenName">The token's EIP-712 domain name, or null if the offer does not specify it.</param>
/// <param name="TokenVersion">The token's EIP-712 domain version, or null if the offer does not specify it.</param>
/// <param name="Nonce">The 32-byte nonce that the protocol requires, or null to use a random nonce.</param>
/// <param name="Credential">A function that creates the payment header's name and value from the authorization and its 65-byte signature.</param>
internal sealed record TokenOffer(
    string Wire,
    ulong ChainId,
    byte[] Token,
    byte[] Payee,
    ulong Micro,
    ulong ValidBefore,
    string? TokenName,
    string? TokenVersion,
    byte[]? Nonce,
    Func<TransferAuthorization, byte[], (string Header, string Value)> Credential
) : PaymentOffer(Wire, ChainId, Token, Payee, Micro, ValidBefore);

/// <summary>An offer in USD that is paid with a Stripe Shared Payment Token.</summary>
/// <param name="Seller">The seller's Stripe ID.</param>
/// <param name="Cents">The price, in US cents.</param>
/// <param name="ValidBefore">The expiry time of the token, in Unix seconds.</param>
/// <param name="Nonce">A 32-byte value that uniquely identifies the challenge.</param>
/// <param name="Header">The name of the payment header.</param>
/// <param name="Credential">A function that creates the payment header's value from the token.</param>
internal sealed record StripeOffer(string Seller, ulong Cents, ulong ValidBefore, byte[] Nonce, string Header, Func<string, string> Credential)
    : PaymentOffer(Stripe, 0, [], Encoding.UTF8.GetBytes(Seller), Cents * MicroPerCent, ValidBefore)
{
    /// <summary>The number of micro-USD in one cent.</summary>
    public const ulong MicroPerCent = 10_000;
}
