using Akka.Actor;
using Akka.Actor.Setup;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>
/// An event of the payments journal that has the outcomes of paid calls attached. The outcomes are written in the same commit as the event, but they are stored
/// separately from the serialized event.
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
/// Limits on how many outcomes of paid calls are stored alongside the payments journal. Large outcomes have a separate quota so that they do not evict small
/// ones.
/// </summary>
internal static class OutcomeLimits
{
    /// <summary>The size, in bytes, above which an outcome counts as large.</summary>
    public const int LargeThresholdBytes = 256 * 1024;

    /// <summary>The maximum total size of all outcomes that are not large, in bytes. The oldest are evicted first.</summary>
    public const int MaxTotalBytes = 32 * 1024 * 1024;

    /// <summary>The maximum total size of all large outcomes, in bytes.</summary>
    public const int MaxTotalLargeBytes = 64 * 1024 * 1024;

    /// <summary>The time for which an outcome is stored. A caller that lost a response is expected to retry well within this time.</summary>
    public static readonly TimeSpan Retention = TimeSpan.FromDays(1);

    /// <summary>
    /// The number of bytes added to the size of each outcome when it is counted against the quota. This limits how many very small outcomes can be stored.
    /// </summary>
    internal const int RowOverheadBytes = 256;
}

/// <summary>Reads the stored outcomes of paid calls from the payments journal. Outcomes of calls that this process served are also cached in memory.</summary>
/// <param name="find">Looks up the outcome for a caller and a request id. Returns null if the outcome was never stored or has been evicted.</param>
internal sealed class PaidOutcomes(Func<string, string, Task<byte[]?>> find) : Setup
{
    /// <summary>Returns the outcome reader for an actor system's journal.</summary>
    public static PaidOutcomes For(ActorSystem system) => system.Settings.Setup.Get<PaidOutcomes>().Value;

    /// <summary>Returns the stored outcome of a request, or null if there is none.</summary>
    public Task<byte[]?> FindAsync(string caller, string requestId) => find(caller, requestId);
}
