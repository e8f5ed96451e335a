using Akka.Actor;
using Akka.Actor.Setup;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>What is written into the payments journal and brings with it what paid calls gave: in the same commit, and as no part of the event.</summary>
internal interface IBringsOutcomes
{
    /// <summary>What is to be kept.</summary>
    IEnumerable<PaidOutcome> Outcomes { get; }
}

/// <summary>An event that ends a paid call.</summary>
internal abstract record CallEnded : IBringsOutcomes
{
    /// <summary>What the call gave; null: nothing that is kept, or the event was read from the journal.</summary>
    public PaidOutcome? Outcome { get; init; }

    /// <inheritdoc/>
    public IEnumerable<PaidOutcome> Outcomes => Outcome is null ? [] : [Outcome];
}

/// <summary>How much of what paid calls gave is kept beside the payments journal. Large ones have room of their own, so that they push out no others.</summary>
internal static class OutcomeLimits
{
    /// <summary>Outcomes of more bytes are large.</summary>
    public const int LargeBytes = 256 * 1024;

    /// <summary>Bytes of all outcomes that are not large; the oldest go first.</summary>
    public const int TotalBytes = 32 * 1024 * 1024;

    /// <summary>Bytes of all large outcomes.</summary>
    public const int TotalLargeBytes = 64 * 1024 * 1024;

    /// <summary>How long an outcome is kept: who lost an answer asks again soon.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromDays(1);

    /// <summary>What each outcome counts beside its bytes, so that tiny ones are bounded in number.</summary>
    internal const int RowBytes = 256;
}

/// <summary>Reads what paid calls gave from the payments journal: what this process has served itself is in memory.</summary>
/// <param name="find">Finds what a caller's request gave; null: it is not kept, or not any more.</param>
internal sealed class PaidOutcomes(Func<string, string, Task<byte[]?>> find) : Setup
{
    /// <summary>Those of an actor system's journal.</summary>
    public static PaidOutcomes Of(ActorSystem system) => system.Settings.Setup.Get<PaidOutcomes>().Value;

    /// <summary>What a request gave.</summary>
    public Task<byte[]?> FindAsync(string caller, string requestId) => find(caller, requestId);
}
