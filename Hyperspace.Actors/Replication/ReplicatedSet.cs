using Akka.Actor;
using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Replication;

/// <summary>The definition of a set of gossiped records that is kept in sync among neighbors.</summary>
/// <param name="Name">The name of the set, used in sync requests and as its file name.</param>
/// <param name="Topic">The topic that carries all records of the set.</param>
/// <param name="MaxAge">The maximum age of a record. Older records are rejected.</param>
/// <param name="IsAcceptable">A predicate that returns whether a verified envelope is a record of this set and can still be accepted at the given time.</param>
/// <param name="RateLimit">The rate limit for gossiped records.</param>
/// <param name="MaxStrangerBytes">The maximum disk space for the records of all strangers together.</param>
/// <param name="Consumer">
/// The actor that merges the records, which it receives as <see cref="Contracts.Transport.GossipBatch"/>. A record is stored only after it is merged.
/// </param>
internal sealed record ReplicatedSet(
    string Name,
    string Topic,
    TimeSpan MaxAge,
    Func<SignedEnvelope, DateTimeOffset, bool> IsAcceptable,
    GossipRateLimit RateLimit,
    long MaxStrangerBytes,
    IActorRef Consumer
);

/// <summary>
/// The number of gossiped records that are accepted from each author per minute. Records over the limit are dropped and are fetched by a later sync with a
/// neighbor.
/// </summary>
/// <param name="PerTrustedAuthor">The limit for each trusted author.</param>
/// <param name="PerUntrustedAuthor">The limit for each untrusted author.</param>
internal sealed record GossipRateLimit(int PerTrustedAuthor, int PerUntrustedAuthor)
{
    private const int MaxTrustedAuthors = 1024;

    // Kept low, because identities are free to create.
    private const int MaxUntrustedAuthors = 256;

    private static readonly TimeSpan Window = TimeSpan.FromMinutes(1);

    /// <summary>Creates the rate limiter for trusted authors.</summary>
    public AuthorRateLimiter CreateTrustedLimiter() => new(PerTrustedAuthor, Window, MaxTrustedAuthors);

    /// <summary>Creates the rate limiter for untrusted authors.</summary>
    public AuthorRateLimiter CreateUntrustedLimiter() => new(PerUntrustedAuthor, Window, MaxUntrustedAuthors);
}
