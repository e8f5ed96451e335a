namespace Hyperspace.Libp2p.AutoNat;

/// <summary>Options for the AutoNAT client and server.</summary>
public sealed record AutoNatOptions
{
    /// <summary>
    /// The number of dial-back responses that must agree before this peer is considered reachable or unreachable. Twice as many servers are asked, so that a
    /// wrong result is corrected within seconds.
    /// </summary>
    public int RequiredVotes { get; init; } = 2;

    /// <summary>How long a dial-back response counts toward the decision on whether this peer is reachable.</summary>
    public TimeSpan MaxVoteAge { get; init; } = TimeSpan.FromMinutes(65);

    /// <summary>How long a request may stay unanswered before it counts as a failed dial-back. go-libp2p reports a failure only after 15 seconds.</summary>
    public TimeSpan FailureDelay { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>The interval at which the reachability is tested again.</summary>
    public TimeSpan RefreshInterval { get; init; } = TimeSpan.FromHours(1);

    /// <inheritdoc cref="AutoNatLimits.RequestTimeout"/>
    public TimeSpan RequestTimeout { get; init; } = AutoNatLimits.RequestTimeout;

    /// <inheritdoc cref="AutoNatLimits.DialTimeout"/>
    public TimeSpan DialTimeout { get; init; } = AutoNatLimits.DialTimeout;

    /// <inheritdoc cref="AutoNatLimits.MaxDials"/>
    public int MaxDials { get; init; } = AutoNatLimits.MaxDials;

    /// <inheritdoc cref="AutoNatLimits.RequestsPerMinutePerIp"/>
    public int RequestsPerMinutePerIp { get; init; } = AutoNatLimits.RequestsPerMinutePerIp;

    /// <summary>
    /// Whether private and loopback addresses are dialed back. If true, every AutoNAT server also gets its own vote on whether this peer is reachable. If
    /// false, servers in the same network share one vote. Intended for isolated networks and tests.
    /// </summary>
    public bool PrivateNetwork { get; init; }
}
