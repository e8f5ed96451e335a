using Hyperspace.Actors.Access;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Circles.Membership;

/// <summary>An event that changes <see cref="CirclesState"/> and is persisted to the journal.</summary>
internal interface ICircleEvent;

/// <summary>The events from which a peer's circles and trust settings are rebuilt.</summary>
internal static class CircleEvents
{
    /// <summary>This peer created or joined a circle. <paramref name="Entries"/> is the whole log.</summary>
    public sealed record Joined(string LocalName, IReadOnlyList<SignedEnvelope> Entries) : ICircleEvent;

    /// <summary>Entries were added to a circle's log.</summary>
    public sealed record LogExtended(string CircleId, IReadOnlyList<SignedEnvelope> Entries) : ICircleEvent;

    /// <summary>A circle was deleted locally, after this peer's membership ended.</summary>
    public sealed record Forgotten(string CircleId) : ICircleEvent;

    /// <summary>This peer left a circle. The log is retained until another member has received it.</summary>
    public sealed record Left(string CircleId) : ICircleEvent;

    /// <summary>This peer issued a ticket.</summary>
    /// <param name="TicketId">The hash of the ticket's secret.</param>
    /// <param name="CircleId">The circle to which the ticket admits.</param>
    /// <param name="At">The time of issue.</param>
    /// <param name="ExpiresAt">The time of expiry.</param>
    /// <param name="IsReusable">Whether the ticket admits any number of peers.</param>
    /// <param name="RemovalCount">The circle's number of removals at the time of issue.</param>
    public sealed record TicketIssued(string TicketId, string CircleId, DateTimeOffset At, DateTimeOffset ExpiresAt, bool IsReusable, int RemovalCount)
        : ICircleEvent;

    /// <summary>A single-use ticket was redeemed.</summary>
    public sealed record TicketUsed(string TicketId) : ICircleEvent;

    /// <summary>The default audience was set for a folder, or for the whole peer if the folder is empty.</summary>
    public sealed record DefaultSet(ProjectBinding Binding) : ICircleEvent;

    /// <summary>Sharing of tool results with a circle was turned on or off.</summary>
    public sealed record ResultSharingSet(string CircleId, bool SharesResults) : ICircleEvent;

    /// <summary>A peer was trusted, blocked or reset to a stranger.</summary>
    public sealed record RelationSet(string PeerId, PeerRelation Relation) : ICircleEvent;
}
