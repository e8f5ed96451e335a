namespace Hyperspace.Actors.Configuration;

/// <summary>How this peer takes part in the distributed memory.</summary>
public sealed record MemoryOptions
{
    /// <summary>Whether it holds vnodes for the network; a light peer never does.</summary>
    public bool Holds { get; init; } = true;

    /// <summary>How long a holder may be away until another peer takes its place. Shorter, and every nap of a laptop moves its vnodes.</summary>
    public TimeSpan MaxAbsence { get; init; } = TimeSpan.FromMinutes(15);

    /// <summary>Bytes that it holds of one author who has not paid for more: about 60,000 notes.</summary>
    public long FreeBytesPerAuthor { get; init; } = 64L * 1024 * 1024;

    /// <summary>Bytes that it holds of all authors together.</summary>
    public long MaxBytes { get; init; } = 4L * 1024 * 1024 * 1024;

    /// <summary>Shortest time between two announcements of what this peer holds. In a large network they are rarer.</summary>
    public TimeSpan AnnounceInterval { get; init; } = TimeSpan.FromSeconds(10);
}
