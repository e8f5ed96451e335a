using Hyperspace.Actors.Guard;

namespace Hyperspace.Actors.State;

/// <summary>Options for sessions: timeouts, snapshots, and the policy that determines which operations are allowed.</summary>
public sealed record SessionOptions
{
    /// <summary>The policy that determines which operations are allowed.</summary>
    public GuardPolicy Guard { get; init; } = new();

    /// <summary>
    /// The session idle timeout. A session that has no open reservation and receives no message for this long is passivated. The session does not end, and the
    /// next message reloads it.
    /// </summary>
    public TimeSpan IdleTimeout { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>The minimum number of events between two snapshots. Long sessions take snapshots less often.</summary>
    public int MinEventsPerSnapshot { get; init; } = 250;

    /// <summary>The number of events from which a session stores its summary for lists. A smaller session recovers quickly. The default is 100.</summary>
    public int MinEventsPerSummary { get; init; } = 100;

    /// <summary>The initial delay between polls of the payment channel while a payment's outcome is unknown. The delay doubles after each attempt.</summary>
    public TimeSpan InitialResolveDelay { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The maximum delay between polls for a payment's outcome.</summary>
    public TimeSpan MaxResolveDelay { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// How long a session waits for a direct payment (one that is not tied to a call) before polling for its outcome. The wait starts when the amount is
    /// reserved. This setting applies only in a cluster. Polling is needed only if the paying process has failed.
    /// </summary>
    public TimeSpan PaymentTimeout { get; init; } = TimeSpan.FromSeconds(75);

    /// <summary>The time at which this process began to host sessions.</summary>
    internal DateTimeOffset ProcessStartedAt { get; init; }
}
