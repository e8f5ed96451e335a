using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.X402;

/// <summary>The headers of x402 version 2. Each header contains a JSON object in standard base64.</summary>
internal static class X402Headers
{
    /// <summary>The supported x402 version.</summary>
    public const int Version = 2;

    /// <summary>The name of the header that carries a 402 response's payment requirements.</summary>
    public const string Required = "PAYMENT-REQUIRED";

    /// <summary>The name of the header that carries a request's payment.</summary>
    public const string Signature = "PAYMENT-SIGNATURE";

    /// <summary>The name of the header that reports the payment's outcome.</summary>
    public const string Response = "PAYMENT-RESPONSE";

    /// <summary>Encodes a JSON object as a header value.</summary>
    public static string Write(JsonObject json) => Convert.ToBase64String(Encoding.UTF8.GetBytes(json.ToJsonString()));

    /// <summary>Decodes a header value. Returns null if the value is not a JSON object of the specified x402 version.</summary>
    public static JsonObject? Read(string header, int version = Version) =>
        CanonicalJson.FromBase64(header) is { } json && JsonObjectMembers.GetUInt64(json, "x402Version") == (ulong)version ? json : null;
}

/// <summary>An x402 payment option with the <c>exact</c> scheme, which requires an EIP-3009 authorization for the full amount.</summary>
/// <param name="ChainId">The EIP-155 chain ID. The corresponding network is <c>eip155:N</c>.</param>
/// <param name="Units">The amount, in token units.</param>
/// <param name="Token">The 20-byte address of the token contract.</param>
/// <param name="PayTo">The recipient's 20-byte address.</param>
/// <param name="MaxTimeoutSeconds">The requested validity period of the authorization, in seconds.</param>
/// <param name="Name">The token's EIP-712 domain name.</param>
/// <param name="DomainVersion">The token's EIP-712 domain version.</param>
internal sealed record X402Requirements(
    ulong ChainId,
    UInt128 Units,
    ReadOnlyMemory<byte> Token,
    ReadOnlyMemory<byte> PayTo,
    ulong MaxTimeoutSeconds,
    string Name,
    string DomainVersion
)
{
    /// <summary>The x402 scheme name.</summary>
    public const string Scheme = "exact";

    private const string TransferMethod = "eip3009";

    /// <summary>Converts the requirements to JSON.</summary>
    public JsonObject ToJson() =>
        new()
        {
            ["scheme"] = Scheme,
            ["network"] = EvmText.FormatNetwork(ChainId),
            ["amount"] = Units.ToString(CultureInfo.InvariantCulture),
            ["asset"] = Hex.Encode(Token.Span),
            ["payTo"] = Hex.Encode(PayTo.Span),
            ["maxTimeoutSeconds"] = MaxTimeoutSeconds,
            ["extra"] = new JsonObject { ["name"] = Name, ["version"] = DomainVersion },
        };

    /// <summary>Parses payment requirements. Returns null if they are invalid or this peer does not support them.</summary>
    public static X402Requirements? Read(JsonObject json)
    {
        if (JsonObjectMembers.GetString(json, "scheme") != Scheme || EvmText.ParseNetwork(JsonObjectMembers.GetString(json, "network")) is not { } chainId)
        {
            return null;
        }

        if (
            !EvmText.TryParseUnits(JsonObjectMembers.GetString(json, "amount"), out var units)
            || !EvmText.TryParseBytes(JsonObjectMembers.GetString(json, "asset"), Secp256k1.AddressSize, out var token)
            || !EvmText.TryParseBytes(JsonObjectMembers.GetString(json, "payTo"), Secp256k1.AddressSize, out var payTo)
        )
        {
            return null;
        }

        if (JsonObjectMembers.GetUInt64(json, "maxTimeoutSeconds") is not { } seconds || json["extra"] is not JsonObject extra)
        {
            return null;
        }

        if (JsonObjectMembers.GetString(extra, "name") is not { } name || JsonObjectMembers.GetString(extra, "version") is not { } version)
        {
            return null;
        }

        var isSupported = JsonObjectMembers.GetString(extra, "assetTransferMethod") is null or TransferMethod;
        return isSupported ? new X402Requirements(chainId, units, token, payTo, seconds, name, version) : null;
    }

    /// <summary>Returns whether two sets of requirements have equal values, comparing addresses by content.</summary>
    public bool Equals(X402Requirements? other) =>
        other is not null
        && ChainId == other.ChainId
        && Units == other.Units
        && Token.Span.SequenceEqual(other.Token.Span)
        && PayTo.Span.SequenceEqual(other.PayTo.Span)
        && MaxTimeoutSeconds == other.MaxTimeoutSeconds
        && Name == other.Name
        && DomainVersion == other.DomainVersion;

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(ChainId, Units, MaxTimeoutSeconds, Name);
}

/// <summary>The payment requirements that a server sends in an HTTP 402 response under the x402 protocol.</summary>
/// <param name="Url">The URL of the resource.</param>
/// <param name="Description">A human-readable description of the resource.</param>
/// <param name="Error">The reason that payment is required.</param>
/// <param name="Accepts">The accepted payment options. The client chooses one.</param>
internal sealed record X402PaymentRequired(string Url, string Description, string Error, IReadOnlyList<X402Requirements> Accepts)
{
    /// <summary>The payment options of other schemes. They follow the <c>exact</c> options, and x402 version 1 omits them.</summary>
    public IReadOnlyList<JsonObject> OtherAccepts { get; init; } = [];

    /// <summary>Formats the requirements as a header value.</summary>
    public string ToHeader() =>
        X402Headers.Write(
            new JsonObject
            {
                ["x402Version"] = X402Headers.Version,
                ["error"] = Error,
                ["resource"] = Resource(Url, Description),
                ["accepts"] = new JsonArray([.. Accepts.Select(a => a.ToJson()), .. OtherAccepts.Select(a => a.DeepClone())]),
            }
        );

    /// <summary>
    /// Creates the JSON object that describes the resource being paid for. Both the server's payment requirements and the client's payment contain this object.
    /// </summary>
    internal static JsonObject Resource(string url, string description) =>
        new()
        {
            ["url"] = url,
            ["description"] = description,
            ["mimeType"] = "application/json",
        };
}

/// <summary>The x402 payment that a client sends with a request.</summary>
/// <param name="Url">The URL of the resource that is paid for, or null if the client omitted this optional field.</param>
/// <param name="Accepted">The payment option that the client chose.</param>
/// <param name="Transfer">The signed authorization.</param>
internal sealed record X402Payment(string? Url, X402Requirements Accepted, SignedTransfer Transfer)
{
    /// <summary>Formats the payment as a header value.</summary>
    public string ToHeader()
    {
        var resource = Url is null ? null : X402PaymentRequired.Resource(Url, "");
        return ToHeader(Accepted.ToJson(), Transfer, new JsonObject { ["resource"] = resource });
    }

    /// <summary>Formats a payment that echoes the chosen option, and the resource and extensions of the server's requirements.</summary>
    public static string ToHeader(JsonObject accepted, SignedTransfer transfer, JsonObject required)
    {
        var json = new JsonObject
        {
            ["x402Version"] = X402Headers.Version,
            ["accepted"] = accepted.DeepClone(),
            ["payload"] = transfer.ToX402Payload(),
        };
        foreach (var (name, value) in required.Where(member => member is { Key: "resource" or "extensions", Value: not null }))
        {
            json[name] = value!.DeepClone();
        }

        return X402Headers.Write(json);
    }

    /// <summary>Parses a payment from a header value. Returns null if the value is malformed.</summary>
    public static X402Payment? Read(string header)
    {
        if (X402Headers.Read(header) is not { } json)
        {
            return null;
        }

        if (json["accepted"] is not JsonObject accepted || X402Requirements.Read(accepted) is not { } requirements)
        {
            return null;
        }

        if (json["payload"] is not JsonObject payload || payload["authorization"] is not JsonObject authorization)
        {
            return null;
        }

        if (SignedTransfer.Read(authorization, JsonObjectMembers.GetString(payload, "signature")) is not { } transfer)
        {
            return null;
        }

        return TryGetUrl(json["resource"], out var url) ? new X402Payment(url, requirements, transfer) : null;
    }

    /// <summary>Reads the URL of a payment's optional <c>resource</c> member. Returns false if the member is malformed.</summary>
    public static bool TryGetUrl(JsonNode? resource, out string? url)
    {
        url = resource is JsonObject named ? JsonObjectMembers.GetString(named, "url") : null;
        return resource is null || url is not null;
    }
}

/// <summary>The outcome of an x402 payment, as reported to the client.</summary>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Payer">The payer's 20-byte address.</param>
/// <param name="Units">The amount, in token units.</param>
internal sealed record X402Settled(ulong ChainId, ReadOnlyMemory<byte> Payer, ulong Units)
{
    /// <summary>The <see cref="ErrorReason"/> value for a valid payment that was refunded because the tool failed. The refund is final.</summary>
    public const string ToolFailed = "tool_failed";

    /// <summary>
    /// The reason why nothing was charged, or null if the payer was charged. Even when the payer was charged, the x402 response contains no transaction hash,
    /// because payments are settled on chain later.
    /// </summary>
    public string? ErrorReason { get; init; }

    /// <summary>Formats the outcome as a header value.</summary>
    /// <param name="isVersion1">Whether to use the x402 version 1 network name.</param>
    public string ToHeader(bool isVersion1 = false)
    {
        var json = new JsonObject
        {
            ["success"] = ErrorReason is null,
            ["transaction"] = "",
            ["network"] = isVersion1 ? X402Version1.GetNetworkName(ChainId) : EvmText.FormatNetwork(ChainId),
            ["payer"] = Hex.Encode(Payer.Span),
        };
        if (ErrorReason is null)
        {
            json["amount"] = Units.ToString(CultureInfo.InvariantCulture);
        }
        else
        {
            json["errorReason"] = ErrorReason;
        }

        return X402Headers.Write(json);
    }
}
