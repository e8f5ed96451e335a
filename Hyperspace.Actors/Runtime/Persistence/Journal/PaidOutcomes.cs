using Akka.Actor;
using Akka.Actor.Setup;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>
/// An event in the payments journal that carries the results of paid calls. The results are stored separately from the event, but are written in the same
/// database commit.
/// </summary>
internal interface IHasPaidOutcomes
{
    /// <summary>The outcomes to store.</summary>
    IEnumerable<PaidOutcome> Outcomes { get; }
}

/// <summary>The base type of events that complete a paid call.</summary>
internal abstract record CallEnded : IHasPaidOutcomes
{
    /// <summary>The outcome of the call, or null if there is nothing to store or the event was recovered from the journal.</summary>
    public PaidOutcome? Outcome { get; init; }

    /// <inheritdoc/>
    public IEnumerable<PaidOutcome> Outcomes => Outcome is null ? [] : [Outcome];
}

/// <summary>
/// Limits on how many results of paid calls are stored next to the payments journal. Large results have a separate quota, so that they do not evict small ones.
/// </summary>
internal static class OutcomeLimits
{
    /// <summary>The size, in bytes, above which the stored result of a paid call counts as large. Large results have a separate quota.</summary>
    public const int LargeThresholdBytes = 256 * 1024;

    /// <summary>
    /// The maximum total size of the stored results of paid calls, in bytes. Large results are excluded, because they have a separate quota. The oldest results
    /// are evicted first.
    /// </summary>
    public const int MaxTotalBytes = 32 * 1024 * 1024;

    /// <summary>The maximum total size of the large results of paid calls, in bytes.</summary>
    public const int MaxTotalLargeBytes = 64 * 1024 * 1024;

    /// <summary>How long the result of a paid call is stored. A caller that lost the response is expected to retry well within this time.</summary>
    public static readonly TimeSpan Retention = TimeSpan.FromDays(1);

    /// <summary>
    /// The fixed number of bytes that each stored result counts toward the quota, in addition to its own size. This limits how many very small results can be
    /// stored.
    /// </summary>
    internal const int RowOverheadBytes = 256;
}

/// <summary>Reads the stored outcomes of paid calls from the payments journal. Outcomes of calls that this process served are also cached in memory.</summary>
/// <param name="find">Looks up the outcome for a caller and a request id. Returns null if the outcome was never stored or has been evicted.</param>
/// <param name="delete">Implements <see cref="DeleteAsync"/> for one table.</param>
internal sealed class PaidOutcomes(Func<string, string, Task<byte[]?>> find, Func<string, byte[], long, Task> delete) : Setup
{
    /// <summary>The length of the tag with which an erasable outcome ends.</summary>
    public const int TagBytes = 16;

    /// <summary>Returns the instance that reads the results of paid calls from an actor system's journal.</summary>
    public static PaidOutcomes For(ActorSystem system) => system.Settings.Setup.Get<PaidOutcomes>().Value.WithCipher(ResultCipher.For(system));

    /// <summary>Returns the stored outcome of a request, or null if there is none.</summary>
    public Task<byte[]?> FindAsync(string caller, string requestId) => find(caller, requestId);

    /// <summary>Deletes the outcomes that end with one of the concatenated tags, or are from before a Unix time in milliseconds.</summary>
    public Task DeleteAsync(byte[] tags, long beforeMs) => Task.WhenAll(delete("outcomes", tags, beforeMs), delete("large_outcomes", tags, beforeMs));

    private PaidOutcomes WithCipher(ResultCipher cipher) =>
        new(
            async (caller, requestId) => cipher.Decrypt(await find(caller, requestId).ConfigureAwait(false)),
            (table, tags, beforeMs) => delete(table, [.. tags.Chunk(TagBytes).SelectMany(cipher.HashTag)], beforeMs)
        );
}
