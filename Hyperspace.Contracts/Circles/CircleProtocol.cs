namespace Hyperspace.Contracts.Circles;

/// <summary>Commands for the circles actor. A circle is identified by its local name. Every command can also reply with a <see cref="Refusal"/>.</summary>
public static class CircleCommands
{
    /// <summary>Creates a circle with this peer as its first admin. Replies with <see cref="CircleView"/>.</summary>
    public sealed record Create(string Name);

    /// <summary>Issues a ticket that admits a peer. Requires admin rights. Replies with <see cref="TicketIssued"/>.</summary>
    /// <param name="Name">The circle's name.</param>
    /// <param name="Lifetime">The time until the ticket expires.</param>
    /// <param name="IsReusable">Whether the ticket admits any number of peers.</param>
    public sealed record Invite(string Name, TimeSpan Lifetime, bool IsReusable);

    /// <summary>Redeems a ticket with the peer that issued it. Replies with <see cref="CircleView"/> once this peer is a member.</summary>
    public sealed record Join(string Ticket)
    {
        /// <summary>Omits the ticket, which is a secret.</summary>
        public override string ToString() => nameof(Join);
    }

    /// <summary>Makes a member an admin. Requires admin rights. Replies with <see cref="CircleView"/>.</summary>
    public sealed record Promote(string Name, string PeerId);

    /// <summary>Removes a member and rotates the circle's key. Requires admin rights. Replies with <see cref="CircleView"/>.</summary>
    public sealed record Remove(string Name, string PeerId);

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
}

/// <summary>A member of a circle.</summary>
public sealed record CircleMemberView(string PeerId, string DisplayName, bool IsAdmin);

/// <summary>A circle as this peer sees it.</summary>
/// <param name="Id">The circle's ID, which is the same on every member.</param>
/// <param name="Name">The circle's local name.</param>
/// <param name="Members">The members, in the order in which they joined. Empty if this peer was removed.</param>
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
    /// <summary>The time at which an admin turned on the review of lessons, in Unix milliseconds, or null if review is off.</summary>
    public ulong? ReviewSinceMs { get; init; }

    /// <summary>The peer IDs of the admins. Admins that have left are included, so that their approvals stay valid.</summary>
    public IReadOnlyList<string> Reviewers { get; init; } = [];
}

/// <summary>This peer's circles, and the peers that the user has trusted or blocked.</summary>
public sealed record CircleList(IReadOnlyList<CircleView> Circles, IReadOnlyList<string> Trusted, IReadOnlyList<string> Blocked);

/// <summary>A new ticket.</summary>
public sealed record TicketIssued(string Ticket, DateTimeOffset ExpiresAt)
{
    /// <summary>Omits the ticket, which is a secret.</summary>
    public override string ToString() => nameof(TicketIssued);
}
