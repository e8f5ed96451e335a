using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>
/// Implements the payer's side of MPP <c>evm/charge</c> and <c>stripe/charge</c> (draft-httpauth-payment-00): parses <c>WWW-Authenticate: Payment</c>
/// challenges and creates credentials for them.
/// </summary>
internal static class MppOffers
{
    /// <summary>The <c>Accept-Payment</c> header value that lists the supported payment methods.</summary>
    public const string AcceptPaymentValue = $"{Evm}, {Stripe};q=0.5";

    private const string Evm = "evm/charge";
    private const string Stripe = "stripe/charge";
    private const int MaxHeaderLength = 32 * 1024;
    private const int MaxRequestLength = 16 * 1024;
    private const int MaxSellerLength = 128;
    private static readonly TimeSpan DefaultValidity = TimeSpan.FromMinutes(5);

    /// <summary>Returns the parameters of each <c>Payment</c> challenge, in order. Challenges of other schemes are skipped.</summary>
    /// <exception cref="FormatException">A header cannot be parsed.</exception>
    public static IEnumerable<IReadOnlyDictionary<string, string>> Parse(IEnumerable<string> headers) => headers.SelectMany(Parse);

    /// <summary>Converts a challenge to a payment offer.</summary>
    /// <param name="challenge">The challenge.</param>
    /// <param name="bodyHash">The SHA-256 hash of the request body, to which the challenge may be bound.</param>
    /// <param name="now">The current time.</param>
    /// <exception cref="FormatException">
    /// The challenge is invalid, or is neither <c>evm/charge</c> with an authorization nor <c>stripe/charge</c> with a card.
    /// </exception>
    public static PaymentOffer Read(MppChallenge challenge, ReadOnlySpan<byte> bodyHash, DateTimeOffset now)
    {
        var method = challenge.Method + "/" + challenge.Intent;
        if (method is not (Evm or Stripe))
        {
            throw new FormatException($"The server accepts '{PaymentOffer.Truncate(method)}', but this peer supports only {Evm}, {Stripe} and x402 exact.");
        }

        // RFC 9530 wraps the digest in colons, which mppx omits.
        if (challenge.Digest is { } digest && digest.Replace(":", "", StringComparison.Ordinal) != "sha-256=" + Convert.ToBase64String(bodyHash))
        {
            throw new FormatException("The challenge's digest does not match the request body.");
        }

        var isComplete = challenge is { Id.Length: > 0, Realm.Length: > 0, Request.Length: <= MaxRequestLength };
        if (!isComplete || CanonicalJson.FromBase64Url(challenge.Request) is not { } request)
        {
            throw new FormatException($"The challenge needs an ID, a realm, and a JSON request of at most {MaxRequestLength} characters.");
        }

        var end = challenge.Expires is { } expires ? ParseExpiry(expires) : now + DefaultValidity;
        return method == Evm ? ReadToken(challenge, request, end, now) : ReadStripe(challenge, request, end, now);
    }

    /// <summary>Extracts the Shared Payment Token from a credential that <see cref="StripeOffer.Credential"/> created.</summary>
    public static string GetStripeToken(string credential) =>
        (string)CanonicalJson.FromBase64Url(credential[(MppChallenge.Scheme.Length + 1)..])!["payload"]!["spt"]!;

    private static TokenOffer ReadToken(MppChallenge challenge, JsonObject request, DateTimeOffset end, DateTimeOffset now)
    {
        var details = request["methodDetails"] as JsonObject ?? [];
        if (details["credentialTypes"] is { } types && !Contains(types, "authorization"))
        {
            throw new FormatException("The server does not accept credentials of type 'authorization'.");
        }

        if (details["splits"] is not (null or JsonArray { Count: 0 }))
        {
            throw new FormatException("Split payments are not supported.");
        }

        if (details.ContainsKey("decimals") && JsonObjectMembers.GetUInt64(details, "decimals") != PaymentOffer.Decimals)
        {
            throw new FormatException("Only tokens with 6 decimals are supported.");
        }

        var id = challenge.Id;
        var realm = challenge.Realm;
        var header = GetCredentialHeader(challenge);
        var chainId = JsonObjectMembers.GetUInt64(details, "chainId") ?? throw new FormatException("The challenge's chain ID is invalid.");
        return new TokenOffer(
            PaymentOffer.Mpp,
            chainId,
            PaymentOffer.ReadAddress(PaymentOffer.ReadString(request, "currency")),
            PaymentOffer.ReadAddress(PaymentOffer.ReadString(request, "recipient")),
            PaymentOffer.ReadUnits(PaymentOffer.ReadString(request, "amount")),
            PaymentOffer.ReadExpiry(end, now),
            null,
            null,
            UsesFramedNonce(challenge) ? EvmCharge.ComputeFramedNonce(id, realm) : EvmCharge.ComputeNonce(id, realm),
            (authorization, signature) =>
            {
                var source = $"did:pkh:eip155:{chainId}:{Hex.Checksummed(authorization.From.Span)}";
                return (header, new MppCredential(challenge, EvmCharge.CreatePayload(new(authorization, signature)), source).ToHeader());
            }
        );
    }

    private static StripeOffer ReadStripe(MppChallenge challenge, JsonObject request, DateTimeOffset end, DateTimeOffset now)
    {
        var currency = PaymentOffer.ReadString(request, "currency").ToUpperInvariant();
        if (currency != "USD")
        {
            throw new FormatException($"The server charges cards in '{PaymentOffer.Truncate(currency)}', but this peer supports card payments only in USD.");
        }

        var details = request["methodDetails"] as JsonObject ?? [];
        if (!Contains(details["paymentMethodTypes"], "card"))
        {
            throw new FormatException("The server accepts Stripe payments, but not by card.");
        }

        var seller = PaymentOffer.ReadString(details, "networkId");
        if (seller.Length is 0 or > MaxSellerLength || !seller.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-'))
        {
            throw new FormatException($"'{PaymentOffer.Truncate(seller)}' is not a valid Stripe seller ID.");
        }

        var cents = PaymentOffer.ReadUnits(PaymentOffer.ReadString(request, "amount"));
        var reference = JsonObjectMembers.GetString(request, "externalId");
        if (cents > Amount.MaxMicroUnits / StripeOffer.MicroPerCent)
        {
            throw new FormatException($"The price of {cents} cents exceeds the maximum amount.");
        }

        var latestEnd = now + PaymentOffer.MaxValidity;
        var expiry = PaymentOffer.ReadExpiry(end < latestEnd ? end : latestEnd, now);
        var nonce = EvmCharge.ComputeNonce(challenge.Id, challenge.Realm);
        return new StripeOffer(seller, cents, expiry, nonce, GetCredentialHeader(challenge), token => CreateStripeCredential(challenge, token, reference));
    }

    private static string CreateStripeCredential(MppChallenge challenge, string token, string? reference)
    {
        var payload = new JsonObject { ["spt"] = token };
        if (reference is not null)
        {
            payload["externalId"] = reference;
        }

        return new MppCredential(challenge, payload, null).ToHeader();
    }

    // Servers that run mppx 0.13 or later require a different nonce than the draft does. They are identified by a marker in each challenge,
    // which version 0.22 renamed.
    private static bool UsesFramedNonce(MppChallenge challenge) =>
        challenge.Opaque is { } opaque
        && CanonicalJson.FromBase64Url(opaque) is { } fields
        && (fields.ContainsKey("_mpp_nonce") || fields.ContainsKey("_mppx_nonce"));

    /// <summary>Returns the name of the header that carries the credential.</summary>
    /// <exception cref="FormatException">The challenge specifies a header that cannot be used for credentials.</exception>
    private static string GetCredentialHeader(MppChallenge challenge)
    {
        var header = challenge.Header ?? "Authorization";
        if (header.Equals("Authorization", StringComparison.OrdinalIgnoreCase) || !RequestHeaders.IsReserved(header))
        {
            return header;
        }

        throw new FormatException($"A credential cannot be sent in the '{PaymentOffer.Truncate(header)}' header.");
    }

    private static bool Contains(JsonNode? list, string value) => list is JsonArray items && items.Any(item => JsonNode.DeepEquals(item, value));

    private static DateTimeOffset ParseExpiry(string text)
    {
        if (!DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal | DateTimeStyles.AdjustToUniversal, out var time))
        {
            throw new FormatException("The challenge's expiry is not a valid timestamp.");
        }

        return time;
    }

    private static IReadOnlyList<IReadOnlyDictionary<string, string>> Parse(string header)
    {
        if (header.Length <= MaxHeaderLength)
        {
            return AuthParams.Read(header, MppChallenge.Scheme);
        }

        throw new FormatException($"The WWW-Authenticate header exceeds {MaxHeaderLength} characters.");
    }
}
