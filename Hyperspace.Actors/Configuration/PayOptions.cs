using System.Net;

namespace Hyperspace.Actors.Configuration;

/// <summary>Options for selling this peer's priced tools to HTTP clients that pay with MPP or x402.</summary>
public sealed record PayOptions
{
    /// <summary>The endpoint on which <c>/pay/{toolId}</c> is served.</summary>
    public required IPEndPoint Listen { get; init; }

    /// <summary>The public base URL, which clients also see as the realm. If null, <c>http://{Listen}</c> is used.</summary>
    public Uri? PublicUrl { get; init; }

    /// <summary>
    /// The maximum amount, in micro-units, that one payer may owe in authorizations not yet settled on chain. A single authorization may exceed this limit.
    /// </summary>
    public ulong MaxUnsettledMicro { get; init; } = 1_000_000;

    /// <summary>The total, in micro-units, at which a payer's authorizations are settled.</summary>
    public ulong SettleAtMicro { get; init; } = 250_000;

    /// <summary>The age at which an authorization is settled regardless of its amount.</summary>
    public TimeSpan SettleAfter { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The time for which a challenge is valid. An authorization for the challenge expires at the same time.</summary>
    public TimeSpan ChallengeLifetime { get; init; } = TimeSpan.FromMinutes(30);

    /// <summary>The minimum remaining validity of an authorization when it arrives, which leaves time to settle it.</summary>
    public TimeSpan MinValidity { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>The rate limit per client address, in requests per second, with a burst of ten seconds' worth. Excess requests receive HTTP 429.</summary>
    public int RequestsPerSecond { get; init; } = 200;
}
