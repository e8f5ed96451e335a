using System.Text.RegularExpressions;
using Google.Protobuf;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Circles.Membership;

/// <summary>Signs this peer's log entries and supplies their keys.</summary>
/// <param name="Sign">Signs an entry.</param>
/// <param name="CreateKey">Returns a new random circle key.</param>
internal sealed record EntrySigner(Func<CircleEntry, SignedEnvelope> Sign, Func<byte[]> CreateKey);

/// <summary>The decisions about circles. Each returns the events to persist, or a refusal.</summary>
internal sealed partial record CirclesState
{
    /// <summary>The refusal for a ticket that this peer cannot honor.</summary>
    public static readonly Refusal UnknownTicket = new(
        ErrorCodes.OperationDenied,
        "The ticket is no longer valid: it has expired, or its inviter is no longer an admin. Ask an admin of the circle for a new ticket."
    );

    /// <summary>Decides whether to create a circle.</summary>
    public Reply<ICircleEvent[]> Create(string name, MemberProfile profile, EntrySigner signer)
    {
        if (!IsValidName(name))
        {
            return Invalid("Invalid circle name: use 1 to 32 lowercase letters, digits or hyphens, and not 'public' or 'private'.");
        }

        if (FindByName(name) is not null)
        {
            return new Refusal(ErrorCodes.Conflict, $"A circle named '{name}' already exists on this peer. Choose another name.");
        }

        if (CheckCapacity() is { } full)
        {
            return full;
        }

        var create = new CircleEntry.Types.Create
        {
            Name = name,
            Key = ByteString.CopyFrom(signer.CreateKey()),
            Profile = profile,
        };
        return Events(new CircleEvents.Joined(name, [signer.Sign(new CircleEntry { Create = create })]));
    }

    /// <summary>Returns a refusal if this peer cannot join another circle.</summary>
    public Refusal? CheckCapacity() =>
        Circles.Count(circle => !circle.HasLeft) >= CircleLimits.MaxCircles
            ? new Refusal(ErrorCodes.TooLarge, $"This peer is in the maximum of {CircleLimits.MaxCircles} circles. Call circle.leave to leave one.")
            : null;

    /// <summary>Decides whether to issue a ticket.</summary>
    public Reply<ICircleEvent[]> Invite(CircleCommands.Invite invite, string ticketId, DateTimeOffset now) =>
        AsAdmin(invite.Name, circle =>
            IssuedTickets.Values.Count(issued => issued.Ticket.ExpiresAt > now) >= CircleLimits.MaxTickets
                ? new Refusal(ErrorCodes.TooLarge, $"This peer has the maximum of {CircleLimits.MaxTickets} unexpired tickets. Retry after one expires.")
                : Events(new CircleEvents.TicketIssued(ticketId, circle.Id, now, now + invite.Lifetime, invite.IsReusable, circle.Log.RemovalCount))
        );

    /// <summary>Returns the circle to which a ticket admits, or null if the ticket is unknown.</summary>
    public LocalCircle? FindByTicket(string ticketId) => IssuedTickets.TryGetValue(ticketId, out var issued) ? Find(issued.Ticket.CircleId) : null;

    /// <summary>
    /// Decides whether to admit the holder of a ticket. If an existing member retries after a lost reply, the request succeeds with no events.
    /// </summary>
    public Reply<ICircleEvent[]> Admit(string ticketId, string peerId, MemberProfile profile, DateTimeOffset now, EntrySigner signer)
    {
        static Refusal Rejected(string reason) => new(ErrorCodes.OperationDenied, $"{reason} Ask an admin of the circle for a new ticket.");

        if (FindByTicket(ticketId) is not { } circle || !IsActive(circle) || !circle.Log.FindMember(Self)!.IsAdmin)
        {
            return UnknownTicket;
        }

        var (ticket, isUsed) = IssuedTickets[ticketId];
        if (circle.Log.FindMember(peerId) is not null)
        {
            return Events();
        }

        var admit = new CircleEntry
        {
            Admit = new CircleEntry.Types.Admit { PeerId = peerId, Profile = MemberProfiles.Clean(profile) },
        };
        return now >= ticket.ExpiresAt ? Rejected("The ticket has expired.")
            : isUsed ? Rejected("The ticket was already used.")
            : ticket.RemovalCount != circle.Log.RemovalCount ? Rejected("The ticket was revoked when a member was removed.")
            : circle.Log.Members.Count >= CircleLimits.MaxMembers
                ? new Refusal(ErrorCodes.TooLarge, $"The circle has the maximum of {CircleLimits.MaxMembers} members. Ask an admin to remove one.")
            : Append(circle, admit, signer, ticket.IsReusable ? [] : [new CircleEvents.TicketUsed(ticketId)]);
    }

    /// <summary>Decides whether to accept the log that an inviter returned.</summary>
    public Reply<ICircleEvent[]> Join(string inviter, IReadOnlyList<SignedEnvelope> entries, EntrySigner signer)
    {
        if (entries.Count == 0 || MembershipLog.Start(entries[0])?.Merge(entries) is not { } log || log.FindMember(Self) is null || !IsValidName(log.Name))
        {
            return new Refusal(ErrorCodes.BadEnvelope, "The inviter returned an invalid membership log. Ask an admin of the circle for a new ticket.");
        }

        var known = Find(log.Id);
        if (known is { HasLeft: false })
        {
            var events = Merge(log.Id, inviter, entries, signer);
            return IsActive(events.Aggregate(this, (state, evt) => state.Apply(evt)).Find(log.Id)!) ? events : UnknownTicket;
        }

        if (known is not null && (log = known.Log.Merge(entries)).FindMember(Self) is null)
        {
            return new Refusal(ErrorCodes.Conflict, "The circle has not yet learned that this peer left it. Retry in a few seconds.");
        }

        var name = Enumerable.Range(1, int.MaxValue).Select(n => n == 1 ? log.Name : $"{log.Name}-{n}").First(free => FindByName(free) is null);
        return CheckCapacity() is { } full ? full : Events(new CircleEvents.Joined(name, [.. log.Entries]));
    }

    /// <summary>Decides which log entries from another peer to add. Rotates the circle key if the merged log has no valid key.</summary>
    public ICircleEvent[] Merge(string circleId, string sender, IReadOnlyList<SignedEnvelope> entries, EntrySigner signer)
    {
        if (Find(circleId) is not { HasLeft: false } circle)
        {
            return [];
        }

        var merged = circle.Log.MergeFrom(sender, entries);
        return merged.Count > circle.Log.Count ? [Extend(circle, merged, signer)] : [];
    }

    /// <summary>Decides whether to make a member an admin.</summary>
    public Reply<ICircleEvent[]> Promote(CircleCommands.Promote promote, EntrySigner signer) =>
        AsAdmin(promote.Name, circle => circle.Log.FindMember(promote.PeerId) switch
            {
                null => NotAMember(circle, promote.PeerId),
                { IsAdmin: true } => Events(),
                _ => Append(circle, new CircleEntry { Promote = promote.PeerId }, signer),
            });

    /// <summary>Decides whether to remove a member. Removing a peer that has already left revokes the tickets that it may still hold.</summary>
    public Reply<ICircleEvent[]> Remove(CircleCommands.Remove remove, EntrySigner signer) => AsAdmin(remove.Name, circle => remove.PeerId == Self
                ? Invalid("A peer cannot remove itself. Call circle.leave instead.")
            : !circle.Log.HasAdmitted(remove.PeerId) ? NotAMember(circle, remove.PeerId)
            : Append(circle, new CircleEntry { Remove = remove.PeerId }, signer));

    /// <summary>Decides whether to leave a circle.</summary>
    public Reply<ICircleEvent[]> Leave(string name, EntrySigner signer)
    {
        if (FindByName(name) is not { } circle)
        {
            return NotFound(name);
        }

        var others = circle.Log.Members.Where(member => member.PeerId != Self).ToList();
        return !IsActive(circle) || others.Count == 0 ? Events(new CircleEvents.Forgotten(circle.Id))
            : circle.Log.FindMember(Self)!.IsAdmin && !others.Exists(member => member.IsAdmin)
                ? new Refusal(ErrorCodes.Conflict, $"This peer is the only admin of '{name}'. Call circle.promote to name another admin, then leave.")
            : Append(circle, new CircleEntry { Remove = Self }, signer, new CircleEvents.Left(circle.Id));
    }

    /// <summary>Validates a change of the default audience for new data, and returns the events to persist.</summary>
    public Reply<ICircleEvent[]> SetDefault(CircleCommands.SetDefault set)
    {
        var folder = set.Folder ?? "";
        return Defaults.Count >= CircleLimits.MaxSettings && !Defaults.ContainsKey(folder)
                ? new Refusal(
                    ErrorCodes.TooLarge,
                    $"This peer has the maximum of {CircleLimits.MaxSettings} folder settings. Use a parent folder that has one."
                )
            : set.Name == PeerDirectoryExtensions.PrivateName ? Events(new CircleEvents.DefaultSet(new(folder, Audience.Private, set.Repositories)))
            : AsMember(set.Name, circle => Events(new CircleEvents.DefaultSet(new(folder, Audience.ForCircle(circle.Id), set.Repositories))));
    }

    /// <summary>Decides whether to change a circle's settings. If one change is rejected, no setting changes.</summary>
    public Reply<ICircleEvent[]> Configure(CircleCommands.Configure set, EntrySigner signer) => AsMember(set.Name, circle =>
        {
            ICircleEvent[] local = set.SharesResults is { } shares ? [new CircleEvents.ResultSharingSet(circle.Id, shares)] : [];
            return set.ReviewsLessons is not { } reviews
                ? local
                : AsAdmin(set.Name, _ =>
                    reviews == circle.Log.ReviewSinceMs.HasValue ? local : Append(circle, new CircleEntry { ReviewLessons = reviews }, signer, local)
                );
        });

    /// <summary>Decides whether to trust, block or reset a peer.</summary>
    public Reply<ICircleEvent[]> SetRelation(CircleCommands.SetRelation set) =>
        set.PeerId == Self ? Invalid("The peer ID is this peer's own ID. Pass the ID of another peer.")
        : set.Relation is PeerRelation.Self or PeerRelation.Member ? Invalid("Invalid relation: expected trusted, blocked or stranger.")
        : Relations.Count >= CircleLimits.MaxSettings && set.Relation != PeerRelation.Stranger && !Relations.ContainsKey(set.PeerId)
            ? new Refusal(ErrorCodes.TooLarge, $"This peer has the maximum of {CircleLimits.MaxSettings} trusted and blocked peers. Reset one first.")
        : Events(new CircleEvents.RelationSet(set.PeerId, set.Relation));

    /// <summary>Returns the circle with the given local name, or null. Circles that this peer has left are ignored.</summary>
    public LocalCircle? FindByName(string name) => Circles.Find(circle => !circle.HasLeft && circle.Name == name);

    /// <summary>Returns the refusal for an unknown circle name.</summary>
    public static Refusal NotFound(string name) =>
        new(ErrorCodes.NotFound, $"No circle is named '{Truncation.ToLength(name, 64)}' on this peer. Call circle.list to list the circles.");

    private Reply<ICircleEvent[]> AsMember(string name, Func<LocalCircle, Reply<ICircleEvent[]>> decide) =>
        FindByName(name) is not { } circle ? NotFound(name)
        : IsActive(circle) ? decide(circle)
        : new Refusal(ErrorCodes.OperationDenied, $"This peer was removed from '{name}'. Ask an admin of the circle for a new ticket.");

    private Reply<ICircleEvent[]> AsAdmin(string name, Func<LocalCircle, Reply<ICircleEvent[]>> decide) =>
        AsMember(name, circle =>
            circle.Log.FindMember(Self)!.IsAdmin
                ? decide(circle)
                : new Refusal(
                    ErrorCodes.OperationDenied,
                    $"This peer is not an admin of '{name}'. Call circle.members to list the admins, and ask one of them."
                )
        );

    private Reply<ICircleEvent[]> Append(LocalCircle circle, CircleEntry entry, EntrySigner signer, params ICircleEvent[] further)
    {
        var log = circle.Log.Merge([signer.Sign(circle.Log.WithParents(entry))]);
        return log.Count > circle.Log.Count
            ? Events([Extend(circle, log, signer), .. further])
            : new Refusal(ErrorCodes.TooLarge, $"The membership log of '{circle.Name}' is full. Create a new circle.");
    }

    private CircleEvents.LogExtended Extend(LocalCircle circle, MembershipLog log, EntrySigner signer)
    {
        // An entry has a limited number of parents, so following all removals can take several entries.
        for (var before = 0; log.Key is null && log.FindMember(Self) is not null && log.Count > before; )
        {
            before = log.Count;
            log = log.Merge([signer.Sign(log.WithParents(new CircleEntry { Rotate = ByteString.CopyFrom(signer.CreateKey()) }))]);
        }

        return new CircleEvents.LogExtended(circle.Id, [.. log.Entries.Skip(circle.Log.Count)]);
    }

    private static Reply<ICircleEvent[]> Events(params ICircleEvent[] events) => events;

    private static Refusal Invalid(string message) => new(ErrorCodes.InvalidParams, message);

    private static Refusal NotAMember(LocalCircle circle, string peerId) =>
        new(ErrorCodes.NotFound, $"Peer {peerId} is not a member of '{circle.Name}'. Call circle.members to list the members.");

    private static bool IsValidName(string name) =>
        NamePattern().IsMatch(name) && name is not (PeerDirectoryExtensions.PublicName or PeerDirectoryExtensions.PrivateName);

    [GeneratedRegex(@"\A[a-z0-9][a-z0-9-]{0,31}\z")]
    private static partial Regex NamePattern();
}
