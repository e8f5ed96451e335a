namespace Hyperspace.Contracts.Circles;

/// <summary>Commands for the circles actor. A circle is identified by its local name. Every command can also reply with a <see cref="Refusal"/>.</summary>
public static class CircleCommands
{
    /// <summary>The name of the circle that setup creates.</summary>
    public const string FirstCircleName = "team";

    /// <summary>The value of <see cref="Invite.DeviceOf"/> that means this peer.</summary>
    public const string Me = "me";

    /// <summary>Creates a circle with this peer as its first admin. Replies with <see cref="CircleCreated"/>.</summary>
    public sealed record Create(string Name);

    /// <summary>Issues a ticket that admits a peer. Only an admin can invite another person. Replies with <see cref="TicketIssued"/>.</summary>
    /// <param name="Name">The circle's name.</param>
    /// <param name="Lifetime">The time until the ticket expires.</param>
    /// <param name="IsReusable">Whether the ticket admits any number of peers.</param>
    /// <param name="CanWrite">Whether the ticket admits members instead of readers.</param>
    /// <param name="GuestLifetime">The duration of each membership, or null for permanent memberships. A ticket for guests is always reusable.</param>
    /// <param name="DeviceOf">The peer ID or name of a member whose owner also owns the admitted peers, or null.</param>
    public sealed record Invite(string Name, TimeSpan Lifetime, bool IsReusable, bool CanWrite = true, TimeSpan? GuestLifetime = null, string? DeviceOf = null);

    /// <summary>Lists the open tickets. Replies with <see cref="TicketList"/>.</summary>
    public sealed record ListTickets(string Name);

    /// <summary>Revokes a ticket, and the access of the guest readers that used it. Requires admin rights. Replies with <see cref="TicketList"/>.</summary>
    public sealed record Revoke(string Name, string TicketId);

    /// <summary>Makes this peer an admin of a circle whose log it has, or fetches from a member's multiaddr. Replies with <see cref="CircleView"/>.</summary>
    public sealed record Recover(string Name, string RecoveryKey, string? From = null)
    {
        /// <summary>Omits the key, which is a secret.</summary>
        public override string ToString() => nameof(Recover);
    }

    /// <summary>Replaces the recovery key. Requires admin rights. Replies with <see cref="CircleChanged"/>.</summary>
    public sealed record ReplaceRecoveryKey(string Name);

    /// <summary>
    /// Redeems a ticket with any member. Replies with <see cref="CircleView"/> once the circle's records are searchable. After the refusal
    /// <see cref="ErrorCodes.PeerUnreachable"/>, the peer keeps trying.
    /// </summary>
    /// <param name="Ticket">The ticket's text.</param>
    /// <param name="ReplacesUnused">Whether the circle replaces an unused first circle, even if their names differ.</param>
    public sealed record Join(string Ticket, bool ReplacesUnused = false)
    {
        /// <summary>Omits the ticket, which is a secret.</summary>
        public override string ToString() => nameof(Join);
    }

    /// <summary>Changes another member's role. Requires admin rights. Replies with <see cref="CircleChanged"/>.</summary>
    /// <param name="Name">The circle's name.</param>
    /// <param name="Member">The name of a current member, or the peer ID of a current or former member.</param>
    /// <param name="Role">The new role. <see cref="CircleRole.None"/> removes the member.</param>
    /// <param name="IsCompromised">Whether a removal also excludes the member's earlier records.</param>
    /// <param name="IncludesDevices">Whether the change applies to all devices of the member's owner, except this peer. If null, the name decides.</param>
    public sealed record SetRole(string Name, string Member, CircleRole Role, bool IsCompromised = false, bool? IncludesDevices = null);

    /// <summary>Leaves a circle and deletes the local copy of its records. Replies with <see cref="CircleList"/>.</summary>
    public sealed record Leave(string Name);

    /// <summary>Sets the default audience with which text is shared. Replies with <see cref="CircleList"/>.</summary>
    /// <param name="Name">A circle's name, or <c>private</c>.</param>
    /// <param name="Folder">The absolute path of the project folder, with symbolic links resolved, or null for the whole peer.</param>
    /// <param name="Repositories">The repositories that contain the folder or are inside it.</param>
    public sealed record SetDefault(string Name, string? Folder, IReadOnlyList<RepositoryIdentity> Repositories);

    /// <summary>Changes the settings of a circle. A null setting stays unchanged. Replies with <see cref="CircleView"/>.</summary>
    /// <param name="Name">The circle's name.</param>
    /// <param name="SharesResults">Whether this peer includes tool results in the runs that it shares with the circle.</param>
    /// <param name="ReviewsLessons">
    /// Whether members' lessons need an admin's approval. Only an admin can change this setting, and it applies to all members.
    /// </param>
    public sealed record Configure(string Name, bool? SharesResults, bool? ReviewsLessons);

    /// <summary>Trusts or blocks a single peer. <see cref="PeerRelation.Stranger"/> clears the setting. Replies with <see cref="CircleList"/>.</summary>
    public sealed record SetRelation(string PeerId, PeerRelation Relation);

    /// <summary>Returns one circle. Replies with <see cref="CircleView"/>.</summary>
    public sealed record Get(string Name);

    /// <summary>Returns all circles and trust settings. Replies with <see cref="CircleList"/>.</summary>
    public sealed record List;
}

/// <summary>The values by which the other clones of a Git repository are recognized.</summary>
/// <param name="Path">The canonical path of the main working tree.</param>
/// <param name="Remote">The normalized URL of the main remote, such as <c>example.com/team/shop</c>, or an empty string if there is none.</param>
/// <param name="RootCommit">The ID of the first commit, or an empty string if it is unknown, as in a shallow clone.</param>
public sealed record RepositoryIdentity(string Path, string Remote, string RootCommit);

/// <summary>The relation of a peer to the local peer.</summary>
public enum PeerRelation
{
    /// <summary>A peer that the user has not vouched for.</summary>
    Stranger,

    /// <summary>The local peer.</summary>
    Self,

    /// <summary>A member of at least one of the local peer's circles.</summary>
    Member,

    /// <summary>A peer that the user trusts. It does not receive circle records.</summary>
    Trusted,

    /// <summary>A peer whose connections and records are rejected, even if it is a circle member.</summary>
    Blocked,

    /// <summary>A peer that only receives a circle's records. For tools, models, tasks and credit, it counts as a stranger.</summary>
    Reader,
}

/// <summary>A peer's role in a circle. The numbers are part of the wire format.</summary>
public enum CircleRole
{
    /// <summary>Not a member.</summary>
    None = 0,

    /// <summary>Receives the circle's records.</summary>
    Reader = 1,

    /// <summary>Also writes records, and uses the circle's tools, models and workers.</summary>
    Member = 2,

    /// <summary>Also manages members and tickets, and moderates records.</summary>
    Admin = 3,
}

/// <summary>A member of a circle.</summary>
/// <param name="PeerId">The member's peer ID.</param>
/// <param name="DisplayName">The member's name, which is unique in the circle.</param>
/// <param name="Role">The member's role.</param>
/// <param name="Person">The name of the first device of the member's owner.</param>
/// <param name="Version">The member's software, or an empty string if it is unknown.</param>
/// <param name="ExpiresAt">The end of a guest's membership, or null.</param>
/// <param name="LastSync">The time at which this peer last exchanged records with the member, or null if that has never happened.</param>
public sealed record CircleMemberView(
    string PeerId,
    string DisplayName,
    CircleRole Role,
    string Person,
    string Version,
    DateTimeOffset? ExpiresAt,
    DateTimeOffset? LastSync = null
);

/// <summary>A condition of a circle that needs the user's attention. <paramref name="IsBroken"/> is false for a warning.</summary>
public sealed record CircleProblem(bool IsBroken, string Problem, string Remedy)
{
    /// <summary>Whether the condition is a lack of contact with the other members.</summary>
    public bool IsAboutSync { get; init; }
}

/// <summary>A circle as this peer sees it.</summary>
/// <param name="Id">The circle's ID, which is the same on every member.</param>
/// <param name="Name">The circle's local name.</param>
/// <param name="Members">The members, in the order in which they joined, then the connected guests. Empty if this peer was removed.</param>
/// <param name="IsDefault">Whether text is shared with this circle by default.</param>
/// <param name="SharesResults">Whether this peer includes tool results in the runs that it shares with the circle.</param>
/// <param name="Folders">The project folders that use this circle by default.</param>
public sealed record CircleView(
    string Id,
    string Name,
    IReadOnlyList<CircleMemberView> Members,
    bool IsDefault,
    bool SharesResults,
    IReadOnlyList<string> Folders
)
{
    /// <summary>Whether members' text needs an admin's approval.</summary>
    public bool IsReviewed { get; init; }

    /// <summary>The peer IDs of the authors of the notes and runs that are taken down. Their public records are not trusted.</summary>
    public IReadOnlyList<string> TakenDownAuthors { get; init; } = [];

    /// <summary>Whether sharing has stopped, because the circle needs a later version of the software.</summary>
    public bool NeedsUpgrade { get; init; }

    /// <summary>The ID of the unused circle that this circle replaced, or null. Its records are private, and visible in this circle's projects.</summary>
    public string? Predecessor { get; init; }

    /// <summary>Whether this is the peer's first circle, whose scope keeps its earlier records and its IDs beside later circles.</summary>
    public bool IsFirst { get; init; }

    /// <summary>The number of the circle's records on this peer.</summary>
    public int Records { get; init; }

    /// <summary>The conditions that need the user's attention.</summary>
    public IReadOnlyList<CircleProblem> Problems { get; init; } = [];
}

/// <summary>This peer's circles, and the peers that the user has trusted or blocked.</summary>
public sealed record CircleList(IReadOnlyList<CircleView> Circles, IReadOnlyList<string> Trusted, IReadOnlyList<string> Blocked)
{
    /// <summary>The joins that wait for a member, or that were refused in the background.</summary>
    public IReadOnlyList<CircleProblem> PendingJoins { get; init; } = [];
}

/// <summary>The effect of a change of roles or of the recovery key.</summary>
/// <param name="Circle">The circle after the change.</param>
/// <param name="Effects">The sentences that describe what has changed, and what the user must do next.</param>
/// <param name="RecoveryKey">The new recovery key, which is not stored, or null if the key is unchanged.</param>
public sealed record CircleChanged(CircleView Circle, IReadOnlyList<string> Effects, string? RecoveryKey)
{
    /// <summary>Omits the key, which is a secret.</summary>
    public override string ToString() => nameof(CircleChanged);
}

/// <summary>A new circle and its recovery key, which is not stored.</summary>
public sealed record CircleCreated(CircleView Circle, string RecoveryKey)
{
    /// <summary>Omits the key, which is a secret.</summary>
    public override string ToString() => nameof(CircleCreated);
}

/// <summary>An open ticket. The issuer is a display name.</summary>
public sealed record TicketView(string Id, string IssuedBy, CircleRole Role, DateTimeOffset ExpiresAt, bool IsReusable, bool IsForGuests);

/// <summary>The open tickets of a circle, oldest first.</summary>
public sealed record TicketList(IReadOnlyList<TicketView> Tickets);

/// <summary>A new ticket. The members named in <paramref name="Outdated"/> have missed more changes than it can carry.</summary>
public sealed record TicketIssued(string Ticket, DateTimeOffset ExpiresAt, string Id, IReadOnlyList<string> Outdated)
{
    /// <summary>Omits the ticket, which is a secret.</summary>
    public override string ToString() => nameof(TicketIssued);
}
