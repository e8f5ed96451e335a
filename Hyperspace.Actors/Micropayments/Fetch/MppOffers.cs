using System.Buffers.Text;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Contracts;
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

    private static readonly JsonDocumentOptions Strict = new() { AllowDuplicateProperties = false };

    // The challenge parameters that a credential echoes, in the order that the draft defines.
    private static readonly string[] EchoedParameters = ["id", "realm", "method", "intent", "description", "digest", "expires", "header", "opaque"];

    /// <summary>Returns the parameters of each <c>Payment</c> challenge, in order. Challenges of other schemes are skipped.</summary>
    /// <exception cref="FormatException">A header cannot be parsed.</exception>
    public static IEnumerable<IReadOnlyDictionary<string, string>> Parse(IEnumerable<string> headers) => headers.SelectMany(Parse);

    /// <summary>Converts a challenge to a payment offer.</summary>
    /// <param name="challenge">The challenge's parameters.</param>
    /// <param name="body">The request body, to which the challenge may be bound.</param>
    /// <param name="now">The current time.</param>
    /// <exception cref="FormatException">
    /// The challenge is invalid, or is neither <c>evm/charge</c> with an authorization nor <c>stripe/charge</c> with a card.
    /// </exception>
    public static PaymentOffer Read(IReadOnlyDictionary<string, string> challenge, ReadOnlySpan<byte> body, DateTimeOffset now)
    {
        var method = GetRequired(challenge, "method") + "/" + GetRequired(challenge, "intent");
        if (method is not (Evm or Stripe))
        {
            throw new FormatException($"The server accepts '{PaymentOffer.Truncate(method)}', but this peer supports only {Evm}, {Stripe} and x402 exact.");
        }

        // RFC 9530 wraps the digest in colons, which mppx omits.
        if (
            challenge.TryGetValue("digest", out var digest)
            && digest.Replace(":", "", StringComparison.Ordinal) != "sha-256=" + Convert.ToBase64String(SHA256.HashData(body))
        )
        {
            throw new FormatException("The challenge's digest does not match the request body.");
        }

        using var request = ParseRequest(GetRequired(challenge, "request"));
        var end = challenge.TryGetValue("expires", out var expires) ? ParseExpiry(expires) : now + DefaultValidity;
        return method == Evm ? ReadToken(challenge, request.RootElement, end, now) : ReadStripe(challenge, request.RootElement, end, now);
    }

    /// <summary>Extracts the Shared Payment Token from a credential that <see cref="StripeOffer.Credential"/> created.</summary>
    public static string GetStripeToken(string credential) =>
        StrictJson.ParseNode(Base64Url.DecodeFromChars(credential.AsSpan(MppChallenge.Scheme.Length + 1)))!["payload"]!["spt"]!.GetValue<string>();

    private static TokenOffer ReadToken(IReadOnlyDictionary<string, string> challenge, JsonElement request, DateTimeOffset end, DateTimeOffset now)
    {
        var details = GetMember(request, "methodDetails", JsonValueKind.Object);
        if (
            details.TryGetProperty("credentialTypes", out var types)
            && !(types.ValueKind == JsonValueKind.Array && types.EnumerateArray().Any(t => t.ValueEquals("authorization")))
        )
        {
            throw new FormatException("The server does not accept credentials of type 'authorization'.");
        }

        if (details.TryGetProperty("splits", out var splits) && !(splits.ValueKind == JsonValueKind.Array && splits.GetArrayLength() == 0))
        {
            throw new FormatException("Split payments are not supported.");
        }

        if (
            details.TryGetProperty("decimals", out var decimals)
            && !(decimals.ValueKind == JsonValueKind.Number && decimals.TryGetInt32(out var count) && count == PaymentOffer.Decimals)
        )
        {
            throw new FormatException("Only tokens with 6 decimals are supported.");
        }

        var (id, realm, header) = (GetRequired(challenge, "id"), GetRequired(challenge, "realm"), GetCredentialHeader(challenge));
        return new TokenOffer(
            PaymentOffer.Mpp,
            GetMember(details, "chainId", JsonValueKind.Number).TryGetUInt64(out var chainId)
                ? chainId
                : throw new FormatException("The challenge's chain ID is invalid."),
            PaymentOffer.ReadAddress(GetMember(request, "currency", JsonValueKind.String).GetString()!),
            PaymentOffer.ReadAddress(GetMember(request, "recipient", JsonValueKind.String).GetString()!),
            PaymentOffer.ReadUnits(GetMember(request, "amount", JsonValueKind.String).GetString()!),
            PaymentOffer.ReadExpiry(end, now),
            null,
            null,
            UsesFramedNonce(challenge) ? EvmCharge.ComputeFramedNonce(id, realm) : EvmCharge.ComputeNonce(id, realm),
            (authorization, signature) =>
                (header, CreateCredential(challenge, CreatePayload(authorization, signature), $"did:pkh:eip155:{chainId}:{Address(authorization.From)}"))
        );
    }

    private static StripeOffer ReadStripe(IReadOnlyDictionary<string, string> challenge, JsonElement request, DateTimeOffset end, DateTimeOffset now)
    {
        if (GetMember(request, "currency", JsonValueKind.String).GetString()!.ToUpperInvariant() is var currency && currency != "USD")
        {
            throw new FormatException($"The server charges cards in '{PaymentOffer.Truncate(currency)}', but this peer supports card payments only in USD.");
        }

        var details = GetMember(request, "methodDetails", JsonValueKind.Object);
        if (!GetMember(details, "paymentMethodTypes", JsonValueKind.Array).EnumerateArray().Any(type => type.ValueEquals("card")))
        {
            throw new FormatException("The server accepts Stripe payments, but not by card.");
        }

        var seller = GetMember(details, "networkId", JsonValueKind.String).GetString()!;
        if (seller.Length is 0 or > MaxSellerLength || !seller.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-'))
        {
            throw new FormatException($"'{PaymentOffer.Truncate(seller)}' is not a valid Stripe seller ID.");
        }

        var cents = PaymentOffer.ReadUnits(GetMember(request, "amount", JsonValueKind.String).GetString()!);
        var reference = request.TryGetProperty("externalId", out var id) && id.ValueKind == JsonValueKind.String ? id.GetString() : null;
        return new StripeOffer(
            seller,
            cents <= Amount.MaxMicroUnits / StripeOffer.MicroPerCent
                ? cents
                : throw new FormatException($"The price of {cents} cents exceeds the maximum amount."),
            PaymentOffer.ReadExpiry(end < now + PaymentOffer.MaxValidity ? end : now + PaymentOffer.MaxValidity, now),
            EvmCharge.ComputeNonce(GetRequired(challenge, "id"), GetRequired(challenge, "realm")),
            GetCredentialHeader(challenge),
            token => CreateCredential(challenge, reference is null ? new() { ["spt"] = token } : new() { ["spt"] = token, ["externalId"] = reference }, null)
        );
    }

    // Servers that run mppx 0.13 or later require a different nonce than the draft does. They are identified by a marker in each challenge.
    private static bool UsesFramedNonce(IReadOnlyDictionary<string, string> challenge) =>
        challenge.TryGetValue("opaque", out var opaque) && CanonicalJson.FromBase64Url(opaque)?.ContainsKey("_mppx_nonce") == true;

    /// <summary>Returns the name of the header that carries the credential.</summary>
    /// <exception cref="FormatException">The challenge specifies a header that cannot be used for credentials.</exception>
    private static string GetCredentialHeader(IReadOnlyDictionary<string, string> challenge)
    {
        var header = challenge.GetValueOrDefault("header", "Authorization");
        return header.Equals("Authorization", StringComparison.OrdinalIgnoreCase) || !RequestHeaders.IsReserved(header)
            ? header
            : throw new FormatException($"A credential cannot be sent in the '{PaymentOffer.Truncate(header)}' header.");
    }

    private static string CreateCredential(IReadOnlyDictionary<string, string> challenge, JsonObject payload, string? source)
    {
        var echo = new JsonObject();
        foreach (var name in EchoedParameters.Where(challenge.ContainsKey))
        {
            echo[name] = challenge[name];
        }

        echo["request"] = challenge["request"];
        var credential = new JsonObject { ["challenge"] = echo, ["payload"] = payload };
        if (source is not null)
        {
            credential["source"] = source;
        }

        return $"{MppChallenge.Scheme} {Base64Url.EncodeToString(Encoding.UTF8.GetBytes(credential.ToJsonString()))}";
    }

    private static JsonObject CreatePayload(TransferAuthorization authorization, byte[] signature) =>
        new()
        {
            ["type"] = "authorization",
            ["from"] = Address(authorization.From),
            ["to"] = Address(authorization.To),
            ["value"] = authorization.Value.ToString(CultureInfo.InvariantCulture),
            ["validAfter"] = authorization.ValidAfter.ToString(CultureInfo.InvariantCulture),
            ["validBefore"] = authorization.ValidBefore.ToString(CultureInfo.InvariantCulture),
            ["nonce"] = Hex.Encode(authorization.Nonce.Span),
            ["signature"] = Hex.Encode(signature),
        };

    private static string Address(ReadOnlyMemory<byte> address) => Hex.Checksummed(address.Span);

    private static JsonDocument ParseRequest(string encoded)
    {
        try
        {
            return
                encoded.Length <= MaxRequestLength
                && StrictJson.Parse(Base64Url.DecodeFromChars(encoded), Strict) is { RootElement.ValueKind: JsonValueKind.Object } request
                ? request
                : throw new FormatException("The challenge's request is not a JSON object, or is too long.");
        }
        catch (JsonException)
        {
            throw new FormatException("The challenge's request is not valid JSON.");
        }
    }

    private static DateTimeOffset ParseExpiry(string text) =>
        DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal | DateTimeStyles.AdjustToUniversal, out var time)
            ? time
            : throw new FormatException("The challenge's expiry is not a valid timestamp.");

    private static string GetRequired(IReadOnlyDictionary<string, string> challenge, string name) =>
        challenge.TryGetValue(name, out var value) && value.Length > 0 ? value : throw new FormatException($"The challenge is missing '{name}'.");

    private static JsonElement GetMember(JsonElement json, string name, JsonValueKind kind) =>
        json.TryGetProperty(name, out var value) && value.ValueKind == kind
            ? value
            : throw new FormatException($"'{name}' in the challenge's request is missing or has the wrong type.");

    private static IReadOnlyList<IReadOnlyDictionary<string, string>> Parse(string header) =>
        header.Length <= MaxHeaderLength
            ? AuthParams.Read(header, MppChallenge.Scheme)
            : throw new FormatException($"The WWW-Authenticate header exceeds {MaxHeaderLength} characters.");
}
