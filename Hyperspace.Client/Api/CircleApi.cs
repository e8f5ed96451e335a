using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>Creates a circle, which is a private group of peers. This peer is its first admin. A first and only circle is the default.</summary>
/// <param name="Name">The circle's name: 1 to 32 lowercase letters, digits or hyphens. Only members see it.</param>
[Method("circle.create")]
public sealed record CircleCreate([MaxLength(64)] string Name) : IRequest<Circle>;

/// <summary>Issues a ticket that admits a peer to a circle. Only admins can invite. This peer must be running when the ticket is used.</summary>
/// <param name="Name">The circle's name.</param>
/// <param name="ExpiresInSeconds">The ticket's lifetime, in seconds.</param>
/// <param name="Reusable">Whether the ticket admits any number of peers, such as servers or CI jobs.</param>
[Method("circle.invite")]
public sealed record CircleInvite([MaxLength(64)] string Name, [Range(1, 366 * 86_400)] int ExpiresInSeconds = 86_400, bool Reusable = false)
    : IRequest<CircleInvitation>;

/// <summary>Joins a circle with a ticket. Returns when this peer is a member.</summary>
/// <param name="Ticket">The ticket from circle.invite.</param>
[Method("circle.join"), Repeatable]
public sealed record CircleJoin([MaxLength(4096)] string Ticket) : IRequest<Circle>;

/// <summary>Lists this peer's circles.</summary>
[Method("circle.list"), Repeatable]
public sealed record CircleList : IRequest<IReadOnlyList<Circle>>;

/// <summary>Lists the members of a circle.</summary>
/// <param name="Name">The circle's name.</param>
[Method("circle.members"), Repeatable]
public sealed record CircleMembers([MaxLength(64)] string Name) : IRequest<IReadOnlyList<CircleMember>>;

/// <summary>Makes a member an admin, who can invite, remove and promote members. Only admins can promote.</summary>
/// <param name="Name">The circle's name.</param>
/// <param name="PeerId">The member's peer ID or display name.</param>
[Method("circle.promote"), Repeatable]
public sealed record CirclePromote([MaxLength(64)] string Name, [MaxLength(128)] string PeerId) : IRequest<Circle>;

/// <summary>
/// Removes a member, rotates the circle's key and revokes all tickets. The removed member keeps the records that it already has. Only admins can remove
/// members.
/// </summary>
/// <param name="Name">The circle's name.</param>
/// <param name="PeerId">The member's peer ID or display name.</param>
[Method("circle.remove")]
public sealed record CircleRemove([MaxLength(64)] string Name, [MaxLength(128)] string PeerId) : IRequest<Circle>;

/// <summary>Leaves a circle, and returns the remaining circles. The last admin must promote another member first.</summary>
/// <param name="Name">The circle's name.</param>
[Method("circle.leave")]
public sealed record CircleLeave([MaxLength(64)] string Name) : IRequest<IReadOnlyList<Circle>>;

/// <summary>Sets the default audience for runs, lessons and shared notes, and returns all circles.</summary>
/// <param name="Name">A circle's name, or "private" to share no text by default.</param>
/// <param name="Folder">The absolute path of a project folder. If set, the default applies only to agents that work in this folder or its subfolders.</param>
[Method("circle.setDefault"), Repeatable]
public sealed record CircleSetDefault([MaxLength(64)] string Name, [MaxLength(4096)] string? Folder = null) : IRequest<IReadOnlyList<Circle>>;

/// <summary>Changes the settings of a circle. An omitted setting stays unchanged.</summary>
/// <param name="Name">The circle's name.</param>
/// <param name="ShareResults">Whether to include tool results when a run that an agent reports over MCP is shared with the circle.</param>
/// <param name="ReviewLessons">Whether members' new lessons need an admin's approval. Only an admin can set it, and it applies to all members.</param>
[Method("circle.configure"), Repeatable]
public sealed record CircleConfigure([MaxLength(64)] string Name, bool? ShareResults = null, bool? ReviewLessons = null) : IRequest<Circle>;

/// <summary>Returns the default audience for runs, lessons and shared notes.</summary>
/// <param name="Folder">The absolute path of the agent's working directory. If omitted, the peer-wide default is returned.</param>
[Method("circle.getDefault"), Repeatable]
public sealed record CircleGetDefault([MaxLength(4096)] string? Folder = null) : IRequest<DefaultAudience>;

/// <summary>Trusts or blocks a single peer, or resets it to a stranger.</summary>
/// <param name="PeerId">The peer ID, or a circle member's display name.</param>
/// <param name="Relation">
/// "trusted" gives the peer credit and lets its public text reach your agents, but shares nothing with it. "blocked" rejects its connections and records.
/// "stranger" clears the setting.
/// </param>
[Method("trust.set"), Repeatable]
public sealed record TrustSet([MaxLength(128)] string PeerId, [AllowedValues("trusted", "blocked", "stranger")] string Relation = "trusted")
    : IRequest<IReadOnlyList<TrustSetting>>;

/// <summary>Lists the peers that are trusted or blocked individually.</summary>
[Method("trust.list"), Repeatable]
public sealed record TrustList : IRequest<IReadOnlyList<TrustSetting>>;

/// <summary>A private group of peers.</summary>
/// <param name="Name">The circle's name on this peer.</param>
/// <param name="Role">This peer's role: "admin", "member" or "removed".</param>
/// <param name="Members">The number of members, including this peer.</param>
/// <param name="IsDefault">Whether this circle is the default audience for runs, lessons and shared notes.</param>
/// <param name="ShareResults">Whether the runs that agents report over MCP include tool results.</param>
/// <param name="Folders">The project folders that use this circle by default.</param>
/// <param name="ReviewLessons">Whether members' new lessons need an admin's approval.</param>
public sealed record Circle(string Name, string Role, int Members, bool IsDefault, bool ShareResults, IReadOnlyList<string> Folders, bool ReviewLessons);

/// <summary>A member of a circle.</summary>
/// <param name="PeerId">The member's peer ID.</param>
/// <param name="DisplayName">The name that the member chose. It is not unique.</param>
/// <param name="Role">"admin" or "member".</param>
/// <param name="Status">"this peer", "online", "offline" or "blocked".</param>
public sealed record CircleMember(string PeerId, string DisplayName, string Role, string Status);

/// <summary>An invitation to a circle.</summary>
/// <param name="Ticket">The secret to pass to circle.join. It contains this peer's addresses.</param>
/// <param name="ExpiresAt">The time at which the ticket expires.</param>
public sealed record CircleInvitation(string Ticket, DateTimeOffset ExpiresAt);

/// <summary>The default audience for runs, lessons and shared notes.</summary>
/// <param name="Audience">A circle's name, or "private". Pass it as the "audience" parameter of other methods.</param>
/// <param name="ShareResults">Whether the runs that agents report over MCP include tool results.</param>
public sealed record DefaultAudience(string Audience, bool ShareResults);

/// <summary>A peer that is trusted or blocked individually.</summary>
/// <param name="PeerId">The peer ID.</param>
/// <param name="Relation">"trusted" or "blocked".</param>
public sealed record TrustSetting(string PeerId, string Relation);
