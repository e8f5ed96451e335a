using System.Text.Json.Nodes;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>
/// A challenge of the <c>Payment</c> HTTP authentication scheme (draft-httpauth-payment). The challenge specifies the amount, method and deadline of a payment.
/// A client sends the challenge back with its payment. The values are kept exactly as sent, so that the returned copy can be compared byte for byte.
/// </summary>
/// <param name="Id">The challenge ID, which the payee derives from the other parameters.</param>
/// <param name="Realm">The realm of the server that requests payment, such as <c>api.example.com</c>.</param>
/// <param name="Method">The payment method, such as <c>evm</c>.</param>
/// <param name="Intent">The payment intent, such as <c>charge</c> or <c>session</c>.</param>
/// <param name="Request">The method-specific request, as base64url-encoded canonical JSON.</param>
internal sealed record MppChallenge(string Id, string Realm, string Method, string Intent, string Request)
{
    /// <summary>The name of the authentication scheme.</summary>
    public const string Scheme = "Payment";

    private const int MaxRequestLength = 16 * 1024;

    private static readonly string[] RequiredParameters = ["id", "realm", "method", "intent", "request"];

    /// <summary>A human-readable description of the payment.</summary>
    public string? Description { get; init; }

    /// <summary>The hash of the HTTP request's body, as an RFC 9530 digest in the form <c>sha-256=:…:</c>.</summary>
    public string? Digest { get; init; }

    /// <summary>The expiry time of the challenge, in RFC 3339 format.</summary>
    public string? Expires { get; init; }

    /// <summary>The payee's own base64url-encoded data, which the client echoes unchanged.</summary>
    public string? Opaque { get; init; }

    /// <summary>The header that carries the credential, or null for <c>Authorization</c>.</summary>
    public string? Header { get; init; }

    /// <summary>Formats the challenge as a <c>WWW-Authenticate</c> header value.</summary>
    public string ToHeader() => AuthParams.Write(Scheme, GetParameters());

    /// <summary>Parses the <c>Payment</c> challenges in <c>WWW-Authenticate</c> header values. Challenges of other schemes are skipped.</summary>
    /// <exception cref="FormatException">A header value cannot be parsed, or a challenge is missing a required parameter.</exception>
    public static IReadOnlyList<MppChallenge> ReadAll(IEnumerable<string> headers) =>
        [.. headers.SelectMany(header => AuthParams.Read(header, Scheme)).Select(FromParameters)];

    /// <summary>Converts the challenge to JSON, in the form in which a client includes it in a credential.</summary>
    public JsonObject ToJson() => new(GetParameters().Select(p => KeyValuePair.Create(p.Name, (JsonNode?)p.Value)));

    /// <summary>Parses a challenge that a client sent back in its credential. Returns null if a JSON member is missing or is not a string.</summary>
    public static MppChallenge? FromJson(JsonObject json)
    {
        if (json.Any(member => member.Value is not JsonValue value || value.GetValueKind() != System.Text.Json.JsonValueKind.String))
        {
            return null;
        }

        var parameters = json.ToDictionary(member => member.Key, member => member.Value!.GetValue<string>(), StringComparer.Ordinal);
        var isValid = RequiredParameters.All(parameters.ContainsKey) && parameters["request"].Length <= MaxRequestLength;
        return isValid ? FromParameters(parameters) : null;
    }

    private IEnumerable<(string Name, string Value)> GetParameters()
    {
        (string Name, string? Value)[] parameters =
        [
            ("id", Id),
            ("realm", Realm),
            ("method", Method),
            ("intent", Intent),
            ("request", Request),
            ("description", Description),
            ("digest", Digest),
            ("expires", Expires),
            ("header", Header),
            ("opaque", Opaque),
        ];
        foreach (var (name, value) in parameters)
        {
            if (value is not null)
            {
                yield return (name, value);
            }
        }
    }

    /// <exception cref="FormatException">A required parameter is missing.</exception>
    public static MppChallenge FromParameters(IReadOnlyDictionary<string, string> parameters)
    {
        if (Array.Find(RequiredParameters, name => !parameters.ContainsKey(name)) is { } missing)
        {
            throw new FormatException($"The payment challenge is missing '{missing}'.");
        }

        return new MppChallenge(parameters["id"], parameters["realm"], parameters["method"], parameters["intent"], parameters["request"])
        {
            Description = parameters.GetValueOrDefault("description"),
            Digest = parameters.GetValueOrDefault("digest"),
            Expires = parameters.GetValueOrDefault("expires"),
            Header = parameters.GetValueOrDefault("header"),
            Opaque = parameters.GetValueOrDefault("opaque"),
        };
    }
}
