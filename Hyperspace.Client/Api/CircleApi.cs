using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>Creates a circle, which is a private group of peers. This peer is its first admin. A first and only circle is the default.</summary>
/// <param name="Name">The circle's name: 1 to 32 lowercase letters, digits or hyphens. Only members see it.</param>
[Method("circle.create", Allow.Dashboard, ResultText.Trusted)]
public sealed record CircleCreate([MaxLength(64)] string Name) : IRequest<Circle>;

/// <summary>Issues a ticket that admits a peer to a circle. Admins invite anyone, and members their own devices. Any online member honors it.</summary>
/// <param name="Name">The circle's name.</param>
/// <param name="ExpiresInSeconds">The ticket's lifetime, in seconds.</param>
/// <param name="Reusable">Whether the ticket admits any number of peers, such as servers.</param>
/// <param name="Role">The role of the admitted peers. The default is "reader" for guests, and "member" otherwise.</param>
/// <param name="GuestSeconds">If set, the ticket admits any number of guests, such as CI jobs, whose memberships expire after this time.</param>
/// <param name="DeviceOf">The peer ID or name of a member, or "me". The admitted peers are further devices of that member's owner.</param>
[Method("circle.invite", Allow.Owner, ResultText.Trusted)]
public sealed record CircleInvite(
    [MaxLength(64)] string Name,
    [Range(1, 366 * 86_400)] int ExpiresInSeconds = 86_400,
    bool Reusable = false,
    [AllowedValues("member", "reader")] string? Role = null,
    [Range(1, 366 * 86_400)] int? GuestSeconds = null,
    [MaxLength(128)] string? DeviceOf = null
) : IRequest<CircleInvitation>;

/// <summary>Lists the open tickets of a circle. The list contains no secrets.</summary>
/// <param name="Name">The circle's name.</param>
[Method("circle.tickets", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record CircleTickets([MaxLength(64)] string Name) : IRequest<IReadOnlyList<OpenTicket>>;

/// <summary>Revokes a ticket and the access of its guest readers, and returns the open tickets. A member can revoke only its own tickets.</summary>
/// <param name="Name">The circle's name.</param>
/// <param name="TicketId">The ID from circle.invite or circle.tickets.</param>
[Method("circle.revoke", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record CircleRevoke([MaxLength(64)] string Name, [MaxLength(64)] string TicketId) : IRequest<IReadOnlyList<OpenTicket>>;

/// <summary>Makes this peer an admin of a circle by means of its recovery key.</summary>
/// <param name="Name">The circle's name.</param>
/// <param name="RecoveryKey">The circle's latest recovery key.</param>
/// <param name="From">The multiaddr of an online member, which a new or removed machine needs. The key then identifies the circle.</param>
[Method("circle.recover", Allow.Owner, ResultText.Trusted)]
public sealed record CircleRecover([MaxLength(64)] string Name, [MaxLength(128)] string RecoveryKey, [MaxLength(1024)] string? From = null) : IRequest<Circle>;

/// <summary>Replaces a lost or disclosed recovery key, and returns the new key. Only admins can replace it.</summary>
/// <param name="Name">The circle's name.</param>
[Method("circle.replaceRecoveryKey", Allow.Owner, ResultText.Trusted)]
public sealed record CircleReplaceRecoveryKey([MaxLength(64)] string Name) : IRequest<Circle>;

/// <summary>
/// Joins a circle with a ticket. Returns when the circle's lessons are searchable. If no member is online, the call fails with PEER_UNREACHABLE, and the
/// peer completes the join by itself later.
/// </summary>
/// <param name="Ticket">The ticket from circle.invite.</param>
/// <param name="ReplaceUnused">Whether the circle replaces this peer's only circle, "team", if nobody else used it. A circle of that name always does.</param>
[Method("circle.join", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record CircleJoin([MaxLength(8192)] string Ticket, bool ReplaceUnused = false) : IRequest<Circle>;

/// <summary>Lists this peer's circles.</summary>
[Method("circle.list", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record CircleList : IRequest<IReadOnlyList<Circle>>;

/// <summary>Lists the members of a circle.</summary>
/// <param name="Name">The circle's name.</param>
[Method("circle.members", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record CircleMembers([MaxLength(64)] string Name) : IRequest<IReadOnlyList<CircleMember>>;

/// <summary>Changes another member's role. Only admins can change roles.</summary>
/// <param name="Name">The circle's name.</param>
/// <param name="PeerId">The member's peer ID or display name.</param>
/// <param name="Role">An admin manages the circle. A reader receives its records, but cannot write or use its tools, models and workers.</param>
[Method("circle.promote", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record CirclePromote(
    [MaxLength(64)] string Name,
    [MaxLength(128)] string PeerId,
    [AllowedValues("admin", "member", "reader")] string Role = "admin"
) : IRequest<Circle>;

/// <summary>
/// Removes a person or retires a device, and replaces the circle's key. Removing a person also revokes all tickets, and replaces the recovery key if that
/// person had it. The circle keeps their earlier records. Only admins can remove members.
/// </summary>
/// <param name="Name">The circle's name.</param>
/// <param name="PeerId">A peer ID, or a current member's name. A person's name means all their devices.</param>
/// <param name="Compromised">Whether to exclude the member's earlier records too. This also works for a member that was removed before.</param>
/// <param name="AllDevices">Whether to remove all linked devices of the member's owner, except this peer.</param>
/// <param name="Device">Whether to remove only this device, because its owner stays. The tickets stay valid unless the device is compromised.</param>
[Method("circle.remove", Allow.Dashboard, ResultText.Trusted)]
public sealed record CircleRemove(
    [MaxLength(64)] string Name,
    [MaxLength(128)] string PeerId,
    bool Compromised = false,
    bool AllDevices = false,
    bool Device = false
) : IRequest<Circle>;

/// <summary>Leaves a circle, and returns the remaining circles. The last admin must promote another member first.</summary>
/// <param name="Name">The circle's name, or the ticket ID of a pending join.</param>
[Method("circle.leave", Allow.Dashboard, ResultText.Trusted)]
public sealed record CircleLeave([MaxLength(64)] string Name) : IRequest<IReadOnlyList<Circle>>;

/// <summary>Sets the default audience for runs, lessons and shared notes, and returns all circles.</summary>
/// <param name="Name">A circle's name, or "private" to share no text by default.</param>
/// <param name="Folder">The absolute path of a project folder. If set, the default applies only to agents that work in this folder or its subfolders.</param>
[Method("circle.setDefault", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record CircleSetDefault([MaxLength(64)] string Name, [MaxLength(4096)] string? Folder = null) : IRequest<IReadOnlyList<Circle>>;

/// <summary>Changes the settings of a circle. An omitted setting stays unchanged.</summary>
/// <param name="Name">The circle's name.</param>
/// <param name="ShareResults">Whether to include tool results when a run is shared with the circle.</param>
/// <param name="ReviewLessons">Whether members' new lessons need an admin's approval. Only an admin can set it, and it applies to all members.</param>
[Method("circle.configure", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record CircleConfigure([MaxLength(64)] string Name, bool? ShareResults = null, bool? ReviewLessons = null) : IRequest<Circle>;

/// <summary>Returns the default audience for runs, lessons and shared notes.</summary>
/// <param name="Folder">The absolute path of the agent's working directory. If omitted, the peer-wide default is returned.</param>
[Method("circle.getDefault", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record CircleGetDefault([MaxLength(4096)] string? Folder = null) : IRequest<DefaultAudience>;

/// <summary>Trusts or blocks a single peer, or resets it to a stranger.</summary>
/// <param name="PeerId">The peer ID, or a circle member's display name.</param>
/// <param name="Relation">
/// "trusted" gives the peer credit and lets its public text reach your agents, but shares nothing with it. "blocked" rejects its connections and records.
/// "stranger" clears the setting.
/// </param>
[Method("trust.set", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record TrustSet([MaxLength(128)] string PeerId, [AllowedValues("trusted", "blocked", "stranger")] string Relation = "trusted")
    : IRequest<IReadOnlyList<TrustSetting>>;

/// <summary>Lists the peers that are trusted or blocked individually.</summary>
[Method("trust.list", Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record TrustList : IRequest<IReadOnlyList<TrustSetting>>;

/// <summary>A private group of peers.</summary>
/// <param name="Name">The circle's name on this peer.</param>
/// <param name="Role">This peer's role: "admin", "member", "reader" or "removed".</param>
/// <param name="Members">The number of members, including this peer.</param>
/// <param name="IsDefault">Whether this circle is the default audience for runs, lessons and shared notes.</param>
/// <param name="ShareResults">Whether the runs that this peer shares with the circle include tool results.</param>
/// <param name="Folders">The project folders that use this circle by default.</param>
/// <param name="ReviewLessons">Whether members' new lessons need an admin's approval.</param>
/// <param name="Records">The number of the circle's records on this peer.</param>
/// <param name="Problems">The conditions that need attention, each with its remedy.</param>
/// <param name="RecoveryKey">The secret for circle.recover. Only the call that creates or replaces it returns it, and no peer stores it.</param>
/// <param name="Effects">For a change of members, the sentences that describe what has changed.</param>
public sealed record Circle(
    string Name,
    string Role,
    int Members,
    bool IsDefault,
    bool ShareResults,
    IReadOnlyList<string> Folders,
    bool ReviewLessons,
    int Records,
    IReadOnlyList<string> Problems,
    string? RecoveryKey = null,
    IReadOnlyList<string>? Effects = null
);

/// <summary>A member of a circle.</summary>
/// <param name="PeerId">The member's peer ID.</param>
/// <param name="DisplayName">The member's name, which is unique in the circle.</param>
/// <param name="Role">"admin", "member" or "reader".</param>
/// <param name="Status">"this peer", "online", "offline" or "blocked".</param>
/// <param name="Person">The name of the first device of the member's owner. Linked devices have the same value.</param>
/// <param name="Version">The member's software and its version.</param>
/// <param name="LastSync">The time at which this peer last exchanged records with the member, or null if that has never happened.</param>
/// <param name="ExpiresAt">The end of a guest's membership, or null. Guests are listed only while they are connected.</param>
public sealed record CircleMember(
    string PeerId,
    string DisplayName,
    string Role,
    string Status,
    string Person,
    string Version,
    DateTimeOffset? LastSync,
    DateTimeOffset? ExpiresAt
);

/// <summary>A ticket that can still admit a peer.</summary>
/// <param name="Id">The ID to pass to circle.revoke.</param>
/// <param name="IssuedBy">The name of the member that issued the ticket.</param>
/// <param name="Role">The role of the admitted peers: "member" or "reader".</param>
/// <param name="ExpiresAt">The time at which the ticket expires.</param>
/// <param name="Reusable">Whether the ticket admits any number of peers.</param>
/// <param name="Guests">Whether the admitted peers are guests.</param>
public sealed record OpenTicket(string Id, string IssuedBy, string Role, DateTimeOffset ExpiresAt, bool Reusable, bool Guests);

/// <summary>An invitation to a circle.</summary>
/// <param name="Ticket">The secret to pass to circle.join. It contains the addresses of a few members.</param>
/// <param name="ExpiresAt">The time at which the ticket expires.</param>
/// <param name="Id">The ID to pass to circle.revoke.</param>
public sealed record CircleInvitation(string Ticket, DateTimeOffset ExpiresAt, string Id);

/// <summary>The default audience for runs, lessons and shared notes.</summary>
/// <param name="Audience">A circle's name, or "private". Pass it as the "audience" parameter of other methods.</param>
/// <param name="ShareResults">Whether the runs that this peer shares with the circle include tool results.</param>
public sealed record DefaultAudience(string Audience, bool ShareResults);

/// <summary>A peer that is trusted or blocked individually.</summary>
/// <param name="PeerId">The peer ID.</param>
/// <param name="Relation">"trusted" or "blocked".</param>
public sealed record TrustSetting(string PeerId, string Relation);
