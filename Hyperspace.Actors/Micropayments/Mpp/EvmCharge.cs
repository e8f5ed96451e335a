using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>
/// Implements MPP payments with the method <c>evm</c> and the intent <c>charge</c>, in which one EIP-3009 authorization pays for one request. The
/// authorization's nonce is a hash of the challenge's ID and realm, so the authorization is valid for only one challenge.
/// </summary>
internal static class EvmCharge
{
    /// <summary>The MPP method name.</summary>
    public const string Method = "evm";

    /// <summary>The MPP intent name.</summary>
    public const string Intent = "charge";

    private const int Decimals = 6;

    /// <summary>Creates the request object of a challenge.</summary>
    /// <param name="chainId">The EIP-155 chain ID.</param>
    /// <param name="token">The 20-byte address of the token contract.</param>
    /// <param name="recipient">The recipient's 20-byte address.</param>
    /// <param name="units">The amount, in token units.</param>
    public static JsonObject CreateRequest(ulong chainId, ReadOnlySpan<byte> token, ReadOnlySpan<byte> recipient, ulong units) =>
        new()
        {
            ["amount"] = units.ToString(CultureInfo.InvariantCulture),
            ["currency"] = Hex.Encode(token),
            ["methodDetails"] = new JsonObject
            {
                ["chainId"] = chainId,
                ["credentialTypes"] = new JsonArray("authorization"),
                ["decimals"] = Decimals,
            },
            ["recipient"] = Hex.Encode(recipient),
        };

    /// <summary>
    /// Computes the authorization nonce for a challenge, as the MPP draft specification defines it. The nonce is the keccak256 hash of the challenge's ID
    /// followed by its realm.
    /// </summary>
    public static byte[] ComputeNonce(string id, string realm) => Keccak256.Hash(Encoding.UTF8.GetBytes(id + realm));

    /// <summary>
    /// Computes the authorization nonce in the same way as the mppx library, version 0.13 and later. The nonce is the keccak256 hash of a JSON array that
    /// contains the challenge's ID and realm.
    /// </summary>
    public static byte[] ComputeFramedNonce(string id, string realm) => Keccak256.Hash(Encoding.UTF8.GetBytes(CanonicalJson.Write(new JsonArray(id, realm))));

    /// <summary>
    /// Returns whether a nonce was derived from a challenge. The MPP draft specification and the mppx library derive nonces differently, and both forms are
    /// accepted.
    /// </summary>
    public static bool IsNonceForChallenge(ReadOnlySpan<byte> nonce, MppChallenge challenge) =>
        nonce.SequenceEqual(ComputeNonce(challenge.Id, challenge.Realm)) || nonce.SequenceEqual(ComputeFramedNonce(challenge.Id, challenge.Realm));

    /// <summary>Creates the payload of a credential.</summary>
    public static JsonObject CreatePayload(SignedTransfer transfer) => transfer.ToJson("authorization");

    /// <summary>Parses the payload of an MPP payment credential. Returns null if it is not a well-formed transfer authorization.</summary>
    public static SignedTransfer? ReadPayload(JsonObject payload) =>
        JsonObjectMembers.GetString(payload, "type") == "authorization"
            ? SignedTransfer.Read(payload, JsonObjectMembers.GetString(payload, "signature"))
            : null;
}

/// <summary>An EIP-3009 authorization and its 65-byte signature, as used by both MPP and x402.</summary>
internal sealed record SignedTransfer(TransferAuthorization Authorization, ReadOnlyMemory<byte> Signature)
{
    /// <summary>
    /// Converts the payment authorization to JSON. For MPP, pass a type. The JSON then includes the <c>type</c> and <c>signature</c> fields. For x402, omit the
    /// type, and the JSON has neither field.
    /// </summary>
    public JsonObject ToJson(string? type = null)
    {
        var json = new JsonObject
        {
            ["from"] = Hex.Checksummed(Authorization.From.Span),
            ["to"] = Hex.Checksummed(Authorization.To.Span),
            ["value"] = Authorization.Value.ToString(CultureInfo.InvariantCulture),
            ["validAfter"] = Authorization.ValidAfter.ToString(CultureInfo.InvariantCulture),
            ["validBefore"] = Authorization.ValidBefore.ToString(CultureInfo.InvariantCulture),
            ["nonce"] = Hex.Encode(Authorization.Nonce.Span),
        };
        if (type is not null)
        {
            json["type"] = type;
            json["signature"] = Hex.Encode(Signature.Span);
        }

        return json;
    }

    /// <summary>Creates the <c>payload</c> member of an x402 payment.</summary>
    public JsonObject ToX402Payload() => new() { ["signature"] = Hex.Encode(Signature.Span), ["authorization"] = ToJson() };

    /// <summary>Parses an authorization from JSON. Returns null if a member is missing or malformed.</summary>
    public static SignedTransfer? Read(JsonObject json, string? signature)
    {
        if (
            !EvmText.TryParseBytes(JsonObjectMembers.GetString(json, "from"), Secp256k1.AddressSize, out var from)
            || !EvmText.TryParseBytes(JsonObjectMembers.GetString(json, "to"), Secp256k1.AddressSize, out var to)
            || !EvmText.TryParseUnits(JsonObjectMembers.GetString(json, "value"), out var value)
        )
        {
            return null;
        }

        if (
            !EvmText.TryParseSeconds(JsonObjectMembers.GetString(json, "validAfter"), out var validAfter)
            || !EvmText.TryParseSeconds(JsonObjectMembers.GetString(json, "validBefore"), out var validBefore)
            || !EvmText.TryParseBytes(JsonObjectMembers.GetString(json, "nonce"), Keccak256.Size, out var nonce)
        )
        {
            return null;
        }

        if (!EvmText.TryParseBytes(signature, Secp256k1.SignatureSize, out var signed))
        {
            return null;
        }

        return new SignedTransfer(new TransferAuthorization(from, to, value, validAfter, validBefore, nonce), signed);
    }
}
