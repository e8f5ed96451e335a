using System.Buffers.Text;
using System.Text;
using System.Text.Json.Nodes;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>A client's response to a payment challenge, sent as <c>Authorization: Payment …</c>.</summary>
/// <param name="Challenge">The echoed challenge.</param>
/// <param name="Payload">The method-specific proof of payment.</param>
/// <param name="Source">The payer's identifier, such as <c>did:pkh:eip155:8453:0x…</c>, or null if unspecified.</param>
internal sealed record MppCredential(MppChallenge Challenge, JsonObject Payload, string? Source)
{
    private const string Prefix = MppChallenge.Scheme + " ";

    /// <summary>Formats the credential as an <c>Authorization</c> header value.</summary>
    public string ToHeader()
    {
        var json = new JsonObject { ["challenge"] = Challenge.ToJson(), ["payload"] = Payload.DeepClone() };
        if (Source is not null)
        {
            json["source"] = Source;
        }

        return Prefix + Base64Url.EncodeToString(Encoding.UTF8.GetBytes(json.ToJsonString()));
    }

    /// <summary>Returns whether a header value uses the <c>Payment</c> scheme, even if the value is malformed.</summary>
    public static bool IsPayment(string header) => header.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase);

    /// <summary>Parses a <c>Payment</c> header value. Returns null if the value is malformed.</summary>
    public static MppCredential? Read(string header) =>
        IsPayment(header)
        && CanonicalJson.FromBase64Url(header[Prefix.Length..].Trim()) is { } json
        && json["challenge"] is JsonObject echoed
        && MppChallenge.FromJson(echoed) is { } challenge
        && json["payload"] is JsonObject payload
            ? new MppCredential(challenge, payload, JsonObjectMembers.GetString(json, "source"))
            : null;
}
