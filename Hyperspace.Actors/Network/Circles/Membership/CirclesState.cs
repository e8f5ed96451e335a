using System.Collections.Immutable;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>A peer's circles and trust settings. This type is immutable and does no I/O.</summary>
/// <param name="Self">This peer's ID.</param>
internal sealed partial record CirclesState(string Self)
{
    /// <summary>The known circles, in the order in which this peer joined them. Includes circles from which it was removed.</summary>
    public ImmutableList<LocalCircle> Circles { get; private init; } = [];

    /// <summary>The joins that are not complete, at most one for each circle.</summary>
    public ImmutableList<PendingJoin> Joins { get; private init; } = [];

    /// <summary>The audiences that the user chose, by project folder. The empty key holds the peer-wide default.</summary>
    public ImmutableDictionary<string, ProjectBinding> Defaults { get; private init; } = [];

    /// <summary>The ID of the circle that is the default because it is the first one, or null if the user chose a default.</summary>
    public string? ImplicitDefault =>
        !Defaults.ContainsKey("") && (KeptCircle is not null || Active.All(circle => circle.Id == FirstCircle)) ? FirstCircle : null;

    /// <summary>The ID of the first circle, which keeps its records and IDs beside later circles. Null if a later circle has taken them.</summary>
    public string? KeptCircle => HasUnboundProjects ? null : FirstCircle;

    // An upgrade must not share the projects that an earlier build made private.
    private bool HasUnboundProjects { get; init; }

    private string? FirstCircle { get; init; }

    /// <summary>The peers that the user has trusted or blocked.</summary>
    public ImmutableDictionary<string, PeerRelation> Relations { get; private init; } = [];

    /// <summary>The circles of which this peer is a member.</summary>
    public IEnumerable<LocalCircle> Active => Circles.Where(IsActive);

    /// <summary>The time on this peer's clock, by which tickets and guests expire.</summary>
    public DateTimeOffset Now { get; init; }

    /// <summary>Returns whether this peer is a member of a circle.</summary>
    public bool IsActive(LocalCircle circle) => GetRole(circle) > CircleRole.None;

    /// <summary>Returns this peer's role in a circle.</summary>
    public CircleRole GetRole(LocalCircle circle)
    {
        if (circle.HasLeft)
        {
            return CircleRole.None;
        }

        return circle.FindMember(Self, circle.Pass, Now)?.Role ?? CircleRole.None;
    }

    /// <summary>Returns a known circle by its ID, or null.</summary>
    public LocalCircle? Find(string circleId) => Circles.Find(circle => circle.Id == circleId);

    /// <summary>Returns the state after an event.</summary>
    public CirclesState Apply(CircleEvent evt) =>
        evt switch
        {
            CircleEvents.Joined joined => Add(LocalCircle.From(joined), joined.KeepsDefault),
            CircleEvents.JoinDeferred { Join: var join } => this with { Joins = Joins.RemoveAll(old => old.Ticket.Circle == join.Ticket.Circle).Add(join) },
            CircleEvents.JoinEnded ended => this with { Joins = Joins.RemoveAll(join => join.TicketId == ended.TicketId) },
            CircleEvents.Replaced replaced => Replace(replaced.UnusedId, replaced.CircleId),
            CircleEvents.LogExtended extended => Update(extended.CircleId, circle => circle.Extend(extended.Entries, extended.At)),
            CircleEvents.PassReceived received => Update(received.CircleId, circle => circle with { Pass = received.Pass }),
            CircleEvents.Left left => Update(left.CircleId, circle => circle with { HasLeft = true }),
            CircleEvents.Forgotten forgotten => this with { Circles = Circles.RemoveAll(circle => circle.Id == forgotten.CircleId) },
            CircleEvents.DefaultSet set => this with { Defaults = Defaults.SetItem(set.Binding.Folder, set.Binding) },
            CircleEvents.ResultSharingSet set => Update(set.CircleId, circle => circle with { SharesResults = set.SharesResults }),
            CircleEvents.RelationSet { Relation: PeerRelation.Stranger } set => this with { Relations = Relations.Remove(set.PeerId) },
            CircleEvents.RelationSet set => this with { Relations = Relations.SetItem(set.PeerId, set.Relation) },
        };

    // Leaving the default circle never makes another circle the default, because text would then reach people for whom it was not written.
    private CirclesState Add(LocalCircle circle, bool keepsDefault)
    {
        var first = FirstCircle ?? circle.Id;
        var wereUnbound = HasUnboundProjects && Circles.Exists(other => other.Id != first && !other.HasLeft);
        return this with
        {
            Circles = Circles.RemoveAll(old => old.Id == circle.Id).Add(circle),
            FirstCircle = first,
            HasUnboundProjects = wereUnbound || (circle.Id != first && !keepsDefault),
        };
    }

    // Folders that were bound to the unused circle become private, because the user chose them for a circle without other readers.
    private CirclesState Replace(string unusedId, string circleId)
    {
        var circle = Find(circleId)!;
        var wasDefault = Defaults.GetValueOrDefault("")?.Audience.CircleId == unusedId;
        return this with
        {
            Circles = [circle with { Name = circle.Log.Name, Predecessor = unusedId }],
            FirstCircle = circleId,
            HasUnboundProjects = false,
            Defaults = wasDefault ? Defaults.Remove("") : Defaults,
        };
    }

    private CirclesState Update(string circleId, Func<LocalCircle, LocalCircle> update) =>
        this with
        {
            Circles = Circles.ConvertAll(circle => circle.Id == circleId ? update(circle) : circle),
        };
}
