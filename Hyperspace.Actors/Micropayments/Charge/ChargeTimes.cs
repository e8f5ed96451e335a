namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>The polling interval and timeouts for settling charges.</summary>
internal sealed record ChargeTimes
{
    /// <summary>The interval between checks for due payments.</summary>
    public TimeSpan CheckInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The timeout for persisting a submitted transaction.</summary>
    public TimeSpan Submit { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The time to wait for a transaction to become final before polling again.</summary>
    public TimeSpan Await { get; init; } = TimeSpan.FromSeconds(30);
}
