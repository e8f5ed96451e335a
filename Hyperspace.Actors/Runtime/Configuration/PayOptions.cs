using System.Net;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>Options for selling this peer's priced tools to HTTP clients that pay with MPP or x402.</summary>
public sealed record PayOptions
{
    /// <summary>The endpoint on which <c>/pay/{toolId}</c> is served.</summary>
    public required IPEndPoint Listen { get; init; }

    /// <summary>The public base URL, which is also the realm in the payment challenges that clients receive. If null, <c>http://{Listen}</c> is used.</summary>
    public Uri? PublicUrl { get; init; }

    /// <summary>
    /// The maximum total amount that one payer can have authorized but not yet settled on chain, in millionths of the currency. A single payment authorization
    /// is allowed to exceed this limit by itself.
    /// </summary>
    public ulong MaxUnsettledMicro { get; init; } = 1_000_000;

    /// <summary>
    /// The threshold for settling a payer's payment authorizations on chain, in millionths of the currency. Settlement starts when the payer's unsettled total
    /// reaches this amount.
    /// </summary>
    public ulong SettleAtMicro { get; init; } = 250_000;

    /// <summary>The age at which a payment authorization is settled on chain, regardless of its amount.</summary>
    public TimeSpan SettleAfter { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>
    /// The time for which an HTTP 402 payment challenge is valid. A payment authorization that answers the challenge expires at the same time.
    /// </summary>
    public TimeSpan ChallengeLifetime { get; init; } = TimeSpan.FromMinutes(30);

    /// <summary>The minimum time that a payment authorization must remain valid after it arrives. This leaves enough time to settle it on chain.</summary>
    public TimeSpan MinValidity { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>
    /// The rate limit per client IP address, in requests per second. Bursts of up to ten times this number are allowed. Excess requests receive HTTP 429.
    /// </summary>
    public int RequestsPerSecond { get; init; } = 200;
}
