using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>An event in the reputation journal.</summary>
internal closed record ReputationEvent : ISyncedOnDemand
{
    /// <summary>The local time at which the event occurred.</summary>
    public abstract DateTimeOffset At { get; init; }
}

/// <summary>
/// An event that updates, for one reputation check, how often each peer's published outcomes passed and failed the check. It lists only the peers whose counts
/// changed.
/// </summary>
internal sealed record ReplaysUpdated(string Source, IReadOnlyList<Replay> Replays, DateTimeOffset At) : ReputationEvent;

/// <summary>An event that records the result of a call that this peer made to a remote peer.</summary>
/// <param name="PeerId">The provider's peer id.</param>
/// <param name="Ok">Whether the call returned a result.</param>
/// <param name="Paid">Whether the call was paid for.</param>
/// <param name="At">The time when the call finished.</param>
/// <param name="Receipt">The receipt, or null if there is none.</param>
internal sealed record CallRecorded(string PeerId, bool Ok, bool Paid, DateTimeOffset At, SignedReceipt? Receipt) : ReputationEvent
{
    /// <summary>Whether the provider rejected the call's arguments.</summary>
    public bool IsRejected { get; init; }

    /// <inheritdoc cref="ReputationCommands.CallCompleted.IsTask"/>
    public bool IsTask { get; init; }
}

/// <summary>
/// An event that turns some of a provider's answered calls into failures, because their run failed. A negative count turns them back. A count below 1
/// ends a series of failed runs.
/// </summary>
internal sealed record AnswersJudgedWrong(string PeerId, int Count, DateTimeOffset At) : ReputationEvent
{
    /// <summary>The audience of the judged run.</summary>
    public Audience Audience { get; init; } = Audience.Public;

    /// <summary>The session in which the calls were paid, or null.</summary>
    public string? SessionId { get; init; }
}

/// <summary>An event that adds a verified rating to the ratings that a peer has received.</summary>
/// <param name="Ratee">The peer id of the payee that was rated.</param>
/// <param name="Rater">The peer id of the payer that gave the rating.</param>
/// <param name="Entry">The rating.</param>
/// <param name="At">The time when the rating was received.</param>
internal sealed record RatingAccepted(string Ratee, string Rater, RatingEntry Entry, DateTimeOffset At) : ReputationEvent
{
    /// <summary>
    /// Specifies which calls a local agent's rating covers. The rating replaces the success or failure that was recorded for each of those calls. If the value
    /// is <see cref="RatingScope.Automatic"/>, nothing is replaced.
    /// </summary>
    public RatingScope Scope { get; init; }

    /// <summary>The id of the rated request or session, or null if the rating is not for a specific request or session.</summary>
    public string? RatedId { get; init; }
}
