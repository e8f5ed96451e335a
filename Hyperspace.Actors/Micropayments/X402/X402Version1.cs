using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.X402;

/// <summary>
/// Implements x402 version 1, as used by <c>x402-fetch</c> 1.x. In this version, the payment requirements are in the body of the 402 response, and chains are
/// identified by name.
/// </summary>
internal static class X402Version1
{
    /// <summary>The name of the header that carries a request's payment.</summary>
    public const string Signature = "X-PAYMENT";

    /// <summary>The name of the header that reports the payment's outcome.</summary>
    public const string Response = "X-PAYMENT-RESPONSE";

    private const int Version = 1;

    // Version 1 clients support only these networks.
    private static readonly Dictionary<ulong, string> NetworkNames = new()
    {
        [8453] = "base",
        [84532] = "base-sepolia",
        [137] = "polygon",
        [80002] = "polygon-amoy",
        [43114] = "avalanche",
        [43113] = "avalanche-fuji",
        [2741] = "abstract",
        [11124] = "abstract-testnet",
        [1329] = "sei",
        [1328] = "sei-testnet",
        [4689] = "iotex",
        [3338] = "peaq",
        [1514] = "story",
        [41923] = "educhain",
        [324705682] = "skale-base-sepolia",
    };

    /// <summary>
    /// Returns the network name that x402 version 1 uses for a chain. If the chain has no such name, returns the identifier that version 2 uses. A version 1
    /// client reports that identifier as an unknown network.
    /// </summary>
    public static string GetNetworkName(ulong chainId) => NetworkNames.GetValueOrDefault(chainId, EvmText.FormatNetwork(chainId));

    /// <summary>
    /// Adds the payment requirements to the body of a 402 response. A chain is omitted if x402 version 1 defines no network name for it. The reason is that one
    /// unknown network makes clients reject all payment options. If none of the chains has a name, all of them are included.
    /// </summary>
    public static void AddTo(JsonObject body, X402PaymentRequired required)
    {
        var named = required.Accepts.Where(a => NetworkNames.ContainsKey(a.ChainId)).ToList();
        body["x402Version"] = Version;
        body["error"] = required.Error;
        body["accepts"] = new JsonArray([
            .. (named.Count > 0 ? named : required.Accepts).Select(a => new JsonObject
            {
                ["scheme"] = X402Requirements.Scheme,
                ["network"] = GetNetworkName(a.ChainId),
                ["maxAmountRequired"] = a.Units.ToString(CultureInfo.InvariantCulture),
                ["resource"] = required.Url,
                ["description"] = required.Description,
                ["mimeType"] = "application/json",
                ["payTo"] = Hex.Checksummed(a.PayTo.Span),
                ["maxTimeoutSeconds"] = a.MaxTimeoutSeconds,
                ["asset"] = Hex.Checksummed(a.Token.Span),
                ["extra"] = new JsonObject { ["name"] = a.Name, ["version"] = a.DomainVersion },
            }),
        ]);
    }

    /// <summary>Parses a payment and returns its network name and authorization. Returns null if the payment is malformed.</summary>
    public static (string Network, SignedTransfer Transfer)? Read(string header)
    {
        if (X402Headers.Read(header, Version) is not { } json || JsonObjectMembers.GetString(json, "scheme") != X402Requirements.Scheme)
        {
            return null;
        }

        if (JsonObjectMembers.GetString(json, "network") is not { } network)
        {
            return null;
        }

        if (json["payload"] is not JsonObject payload || payload["authorization"] is not JsonObject authorization)
        {
            return null;
        }

        var transfer = SignedTransfer.Read(authorization, JsonObjectMembers.GetString(payload, "signature"));
        return transfer is null ? null : (network, transfer);
    }
}
