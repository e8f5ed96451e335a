using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>An event that changes <see cref="CirclesState"/> and is persisted to the journal.</summary>
internal closed record CircleEvent;

/// <summary>The events from which a peer's circles and trust settings are rebuilt.</summary>
internal static class CircleEvents
{
    /// <summary>This peer entered a circle. <paramref name="Entries"/> is the whole log, whose first <paramref name="Checkpoint"/> entries are final.</summary>
    public sealed record Joined(string LocalName, IReadOnlyList<SignedEnvelope> Entries, DateTimeOffset At, int Checkpoint) : CircleEvent
    {
        /// <summary>False if the event is from a build in which a second circle made every unbound project private.</summary>
        public bool KeepsDefault { get; init; } = true;
    }

    /// <summary>A join found no member online, or was refused when it was retried. It replaces an earlier request for the same circle.</summary>
    public sealed record JoinDeferred(PendingJoin Join) : CircleEvent;

    /// <summary>A pending join was completed or canceled.</summary>
    public sealed record JoinEnded(string TicketId) : CircleEvent;

    /// <summary>A circle took the place of a circle that never had another member. The records of that circle become private.</summary>
    public sealed record Replaced(string UnusedId, string CircleId) : CircleEvent;

    /// <summary>Entries were added to a circle's log.</summary>
    public sealed record LogExtended(string CircleId, IReadOnlyList<SignedEnvelope> Entries, DateTimeOffset At) : CircleEvent;

    /// <summary>This peer was admitted as a guest reader.</summary>
    public sealed record PassReceived(string CircleId, SignedEnvelope Pass) : CircleEvent;

    /// <summary>A circle was deleted locally, after this peer's membership ended.</summary>
    public sealed record Forgotten(string CircleId) : CircleEvent;

    /// <summary>This peer left a circle. The log is retained until another member has received it.</summary>
    public sealed record Left(string CircleId) : CircleEvent;

    /// <summary>The default audience was set for a folder, or for the whole peer if the folder is empty.</summary>
    public sealed record DefaultSet(ProjectBinding Binding) : CircleEvent;

    /// <summary>Sharing of tool results with a circle was turned on or off.</summary>
    public sealed record ResultSharingSet(string CircleId, bool SharesResults) : CircleEvent;

    /// <summary>A peer was trusted, blocked or reset to a stranger.</summary>
    public sealed record RelationSet(string PeerId, PeerRelation Relation) : CircleEvent;
}
