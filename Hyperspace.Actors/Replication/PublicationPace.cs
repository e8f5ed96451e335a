namespace Hyperspace.Actors.Replication;

/// <summary>The backoff between publications about one subject. The first few are not delayed, and a long pause resets the backoff.</summary>
/// <param name="Count">The number of publications since the last reset.</param>
/// <param name="Last">The time of the last publication.</param>
internal readonly record struct PublicationPace(int Count, DateTimeOffset Last)
{
    // A larger exponent would overflow, and every maximum is reached earlier.
    private const int MaxDoublings = 24;

    /// <summary>Returns <see cref="ExchangeLimits.InitialBackoff"/> after a number of doublings, up to a maximum.</summary>
    public static TimeSpan GetBackoff(int doublings, TimeSpan max) =>
        ExchangeLimits.InitialBackoff * (1 << Math.Min(doublings, MaxDoublings)) is var backoff && backoff < max ? backoff : max;

    /// <summary>Returns the time until the next publication is allowed. The result is not positive if it is allowed now.</summary>
    public TimeSpan GetWait(DateTimeOffset now, TimeSpan maxBackoff) =>
        Count < ExchangeLimits.UndelayedPublications
            ? TimeSpan.Zero
            : GetBackoff(Count - ExchangeLimits.UndelayedPublications, maxBackoff) - (now - Last).Duration();

    /// <summary>Returns whether the subject was published recently enough for the backoff to continue.</summary>
    public bool IsRepeat(DateTimeOffset now, TimeSpan maxBackoff) => Count > 0 && (now - Last).Duration() / 2 <= maxBackoff;

    /// <summary>Returns the pace after a publication.</summary>
    public PublicationPace Next(DateTimeOffset now, TimeSpan maxBackoff) => new(IsRepeat(now, maxBackoff) ? Count + 1 : 1, now);
}
