using System.Collections.Immutable;
using Hyperspace.Actors.Access;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Circles.Membership;

/// <summary>A circle's log and this peer's settings for it.</summary>
/// <param name="Name">The local name, which differs from the creator's choice if that name was already in use.</param>
/// <param name="Log">The membership log.</param>
internal sealed record LocalCircle(string Name, MembershipLog Log)
{
    /// <summary>The circle's ID.</summary>
    public string Id => Log.Id;

    /// <summary>Whether this peer includes tool results in the runs that it shares with the circle.</summary>
    public bool SharesResults { get; init; }

    /// <summary>Whether this peer has left the circle but has not yet delivered the log entry for its departure to a member.</summary>
    public bool HasLeft { get; init; }
}

/// <summary>A peer's circles, tickets and trust settings. This type is immutable and does no I/O.</summary>
/// <param name="Self">This peer's ID.</param>
internal sealed partial record CirclesState(string Self)
{
    /// <summary>The known circles, in the order in which this peer joined them. Includes circles from which it was removed.</summary>
    public ImmutableList<LocalCircle> Circles { get; private init; } = [];

    /// <summary>The audiences that the user chose, by project folder. The empty key holds the peer-wide default.</summary>
    public ImmutableDictionary<string, ProjectBinding> Defaults { get; private init; } = [];

    /// <summary>The ID of the circle that is the default because it is the first and only one, and the user chose no default. Otherwise null.</summary>
    public string? ImplicitDefault => !Defaults.ContainsKey("") && Active.All(circle => circle.Id == FirstCircle) ? FirstCircle : null;

    private string? FirstCircle { get; init; }

    /// <summary>The peers that the user has trusted or blocked.</summary>
    public ImmutableDictionary<string, PeerRelation> Relations { get; private init; } = [];

    /// <summary>The circles of which this peer is a member.</summary>
    public IEnumerable<LocalCircle> Active => Circles.Where(IsActive);

    private ImmutableDictionary<string, (CircleEvents.TicketIssued Ticket, bool IsUsed)> IssuedTickets { get; init; } = [];

    /// <summary>Returns whether this peer is a member of a circle.</summary>
    public bool IsActive(LocalCircle circle) => !circle.HasLeft && circle.Log.FindMember(Self) is not null;

    /// <summary>Returns whether a ticket that this peer issued can still admit a peer.</summary>
    public bool HasOpenTicket(DateTimeOffset now) =>
        IssuedTickets.Values.Any(issued =>
            !issued.IsUsed
            && issued.Ticket.ExpiresAt > now
            && Find(issued.Ticket.CircleId) is { } circle
            && IsActive(circle)
            && circle.Log.RemovalCount == issued.Ticket.RemovalCount
        );

    /// <summary>Returns a known circle by its ID, or null.</summary>
    public LocalCircle? Find(string circleId) => Circles.Find(circle => circle.Id == circleId);

    /// <summary>Returns the state after an event.</summary>
    public CirclesState Apply(ICircleEvent evt) =>
        evt switch
        {
            CircleEvents.Joined joined => Add(new LocalCircle(joined.LocalName, MembershipLog.Start(joined.Entries[0])!.Merge(joined.Entries))),
            CircleEvents.LogExtended extended => Update(extended.CircleId, circle => circle with { Log = circle.Log.Merge(extended.Entries) }),
            CircleEvents.Left left => Update(left.CircleId, circle => circle with { HasLeft = true }),
            CircleEvents.Forgotten forgotten => this with { Circles = Circles.RemoveAll(circle => circle.Id == forgotten.CircleId) },
            CircleEvents.TicketIssued issued => this with
            {
                IssuedTickets = IssuedTickets
                    .RemoveRange(IssuedTickets.Where(old => old.Value.Ticket.ExpiresAt <= issued.At).Select(old => old.Key))
                    .SetItem(issued.TicketId, (issued, false)),
            },
            CircleEvents.TicketUsed used => this with { IssuedTickets = IssuedTickets.SetItem(used.TicketId, (IssuedTickets[used.TicketId].Ticket, true)) },
            CircleEvents.DefaultSet set => this with { Defaults = Defaults.SetItem(set.Binding.Folder, set.Binding) },
            CircleEvents.ResultSharingSet set => Update(set.CircleId, circle => circle with { SharesResults = set.SharesResults }),
            CircleEvents.RelationSet { Relation: PeerRelation.Stranger } set => this with { Relations = Relations.Remove(set.PeerId) },
            CircleEvents.RelationSet set => this with { Relations = Relations.SetItem(set.PeerId, set.Relation) },
            _ => throw new InvalidOperationException($"Unexpected circle event: {evt.GetType().Name}."),
        };

    // Leaving the default circle never makes another circle the default, because text would then reach people for whom it was not written.
    private CirclesState Add(LocalCircle circle) =>
        this with
        {
            Circles = Circles.RemoveAll(old => old.Id == circle.Id).Add(circle),
            FirstCircle = FirstCircle ?? circle.Id,
        };

    private CirclesState Update(string circleId, Func<LocalCircle, LocalCircle> update) =>
        this with
        {
            Circles = Circles.ConvertAll(circle => circle.Id == circleId ? update(circle) : circle),
        };
}
