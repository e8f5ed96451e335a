using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Watch;

/// <summary>Determines when a payee reads, claims and closes its funded channels. Times are in Unix seconds. This type does no I/O.</summary>
internal sealed record ChannelClaimPolicy
{
    /// <summary>The maximum number of escrow reads per <see cref="Interval"/>, which keeps the peer within the rate limit of a public RPC endpoint.</summary>
    public const int MaxReadsPerInterval = 32;

    /// <summary>The interval at which the watcher runs, and the minimum interval between reads of one channel.</summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The maximum interval between reads of one channel.</summary>
    public TimeSpan MaxPollInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The total of unclaimed earnings across an escrow's channels that triggers a claim, in micro-units.</summary>
    public ulong SettleThresholdMicro { get; init; } = 1_000_000;

    /// <summary>The minimum age of earnings before the threshold triggers a claim, so that a burst of calls results in a single claim.</summary>
    public TimeSpan MinClaimAge { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The time without a payment after which the payee closes a channel and refunds the rest of its deposit.</summary>
    public TimeSpan IdleTimeout { get; init; } = TimeSpan.FromDays(7);

    /// <summary>Returns whether earnings are at risk, or a close has failed, so that the channel must be claimed regardless of the threshold.</summary>
    public static bool IsUrgent(ChannelEarnings channel) =>
        channel is { ClaimableMicro: > 0, Error: not null } and ({ WithdrawableAt: > 0 } or { Phase: ChannelPhase.Closing });

    /// <summary>Returns the interval between reads of a channel: a thousandth of its withdrawal delay, within the configured bounds.</summary>
    public TimeSpan GetPollInterval(ChannelEarnings channel)
    {
        if (!channel.OnChain)
        {
            return MaxPollInterval;
        }

        if (channel is { WithdrawableAt: > 0, UnclaimedMicro: > 0 })
        {
            return Interval;
        }

        var thousandthOfDelay = (long)channel.WithdrawDelaySeconds * TimeSpan.TicksPerMillisecond;
        return TimeSpan.FromTicks(Math.Max(Interval.Ticks, Math.Min(MaxPollInterval.Ticks, thousandthOfDelay)));
    }

    /// <summary>
    /// Returns whether a channel's escrow must be polled. An x402 client's empty, idle channel is not polled, because the client reports its next deposit.
    /// </summary>
    public bool NeedsRead(ChannelEarnings channel, ulong now) =>
        channel is { OnChain: true, Phase: not ChannelPhase.Closed }
        && !(channel is { IsReusable: true, HeldMicro: 0, Phase: ChannelPhase.Open } && IsIdle(channel, now));

    /// <summary>
    /// Returns whether to close a channel. Closing claims the earnings and refunds the rest. A repeated close has no effect if the close is in progress,
    /// and restarts it if it failed.
    /// </summary>
    public bool ShouldClose(ChannelEarnings channel, ulong now) =>
        channel switch
        {
            { OnChain: false } or { Phase: ChannelPhase.Closed } => false,
            { Phase: ChannelPhase.Closing } => true,
            { IsReusable: true, HeldMicro: 0 } => false,
            _ => channel.WithdrawableAt > 0 || IsIdle(channel, now),
        };

    /// <summary>Returns the channels to claim now, out of all channels in one escrow.</summary>
    public IReadOnlyList<ChannelEarnings> SelectClaims(IReadOnlyCollection<ChannelEarnings> channels, ulong now)
    {
        // The close claims the earnings of the other channels.
        var open = channels.Where(c => c is { Phase: ChannelPhase.Open, WithdrawableAt: 0, ClaimableMicro: > 0, IsClaiming: false }).ToList();
        var isOverdue = open.Exists(c => IsOlder(c, ChannelLimits.MaxUnclaimedAge.TotalSeconds));
        var reachesThreshold = open.Sum(c => (decimal)c.ClaimableMicro) >= SettleThresholdMicro;
        var isDue = isOverdue || (reachesThreshold && open.Exists(HasMinAge));
        return [.. channels.Where(c => c.IsClaiming || IsUrgent(c)), .. isDue ? open : []];

        bool HasMinAge(ChannelEarnings channel) => IsOlder(channel, Math.Min(MinClaimAge.TotalSeconds, channel.WithdrawDelaySeconds / 4.0));

        bool IsOlder(ChannelEarnings channel, double seconds) => channel.UnclaimedSince > 0 && now >= channel.UnclaimedSince + seconds;
    }

    private bool IsIdle(ChannelEarnings channel, ulong now) => now >= channel.IdleSince + IdleTimeout.TotalSeconds;
}
