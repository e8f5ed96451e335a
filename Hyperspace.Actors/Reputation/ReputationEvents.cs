using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Reputation;

/// <summary>An event in the reputation journal.</summary>
internal interface IReputationEvent
{
    /// <summary>The local time at which the event occurred.</summary>
    DateTimeOffset At { get; }
}

/// <summary>
/// An event that records new counts of how often other peers' published outcomes agreed and disagreed in one kind of comparison. It contains only the peers
/// whose counts changed.
/// </summary>
internal sealed record ReplaysUpdated(string Source, IReadOnlyList<Replay> Replays, DateTimeOffset At) : IReputationEvent;

/// <summary>An event that records a finished call from this peer to another peer.</summary>
/// <param name="PeerId">The provider's peer id.</param>
/// <param name="Ok">Whether the call returned a result.</param>
/// <param name="Paid">Whether the call was paid for.</param>
/// <param name="At">The time when the call finished.</param>
/// <param name="Receipt">The verified receipt, or null if there is none.</param>
internal sealed record CallRecorded(string PeerId, bool Ok, bool Paid, DateTimeOffset At, VerifiedReceipt? Receipt) : IReputationEvent;

/// <summary>An event that records that a verified rating was added to a peer's ratings.</summary>
/// <param name="Ratee">The peer id of the payee that was rated.</param>
/// <param name="Rater">The peer id of the payer that gave the rating.</param>
/// <param name="Entry">The rating.</param>
/// <param name="At">The time when the rating was received.</param>
internal sealed record RatingAccepted(string Ratee, string Rater, RatingEntry Entry, DateTimeOffset At) : IReputationEvent
{
    /// <summary>
    /// Specifies which of this peer's calls the local agent rated. The rating replaces the recorded results of those calls. <see cref="RatingScope.Automatic"/>
    /// means that no result is replaced.
    /// </summary>
    public RatingScope Scope { get; init; }

    /// <summary>The id of the rated request or session, or null if the rating applies to neither.</summary>
    public string? RatedId { get; init; }
}
