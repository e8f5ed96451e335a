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
    /// <summary>The refusal for a ticket that this peer cannot honor, although another peer might.</summary>
    public static readonly Refusal UnknownTicket = new(
        ErrorCodes.NotFound,
        "No admin that knows the ticket is reachable. Retry when an admin of the circle is online, or ask one for a new ticket."
    );

    /// <summary>Decides whether to create a circle.</summary>
    public Reply<ICircleEvent[]> Create(string name, MemberProfile profile, string recovery, EntrySigner signer)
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
            Founder = new()
            {
                PeerId = Self,
                Role = (uint)CircleRole.Admin,
                Profile = profile,
            },
            Recovery = recovery,
        };
        return Events(new CircleEvents.Joined(name, [signer.Sign(new CircleEntry { Create = create })], Now, 0));
    }

    /// <summary>Returns a refusal if this peer cannot join another circle.</summary>
    public Refusal? CheckCapacity() =>
        Circles.Count(circle => !circle.HasLeft) >= CircleLimits.MaxCircles
            ? new Refusal(ErrorCodes.TooLarge, $"This peer is in the maximum of {CircleLimits.MaxCircles} circles. Call circle.leave to leave one.")
            : null;

    /// <summary>Decides whether to issue the ticket that has a public key. <see cref="CircleCommands.Invite.DeviceOf"/> must be a peer ID.</summary>
    public Reply<ICircleEvent[]> Invite(CircleCommands.Invite invite, ByteString key, EntrySigner signer) => AsAdmin(invite.Name, circle =>
        {
            var owner = circle.Log.Roster.Find(invite.DeviceOf ?? "");
            var ticket = new CircleEntry.Types.Ticket
            {
                Key = key,
                ExpiresS = (Now + invite.Lifetime).ToUnixTimeSeconds(),
                IsReusable = invite.IsReusable || invite.GuestLifetime is not null,
                CanWrite = invite.CanWrite,
                GuestS = (uint)(invite.GuestLifetime?.TotalSeconds ?? 0),

                // All guests of a ticket count as one person, so that a thousand jobs do not have a thousand votes.
                Person = owner?.Person ?? (invite.GuestLifetime is null ? "" : Tickets.GetId(key)),
            };
            return invite.DeviceOf is not null && owner is null ? NotAMember(circle, invite.DeviceOf) : Append(circle, [new() { Ticket = ticket }], signer);
        });

    /// <summary>Decides whether to revoke a ticket. An expired ticket can be revoked too, because its guests outlive it.</summary>
    public Reply<ICircleEvent[]> Revoke(CircleCommands.Revoke revoke, EntrySigner signer) =>
        AsAdmin(revoke.Name, circle =>
            circle.Log.Roster.Tickets.Where(ticket => Tickets.GetId(ticket.Key) == revoke.TicketId).ToList() is { Count: > 0 } found
                ? Append(circle, found.Where(t => circle.Log.Roster.FindRevocation(t.Value) is null).Select(t => new CircleEntry { Revoke = t.Key }), signer)
                : new Refusal(ErrorCodes.NotFound, $"'{circle.Name}' has no ticket with this ID. Call circle.tickets to list the tickets.")
        );

    /// <summary>Returns the circle to which the ticket with a public key admits, or null if the ticket is unknown.</summary>
    public LocalCircle? FindByTicket(ByteString key) => Active.Where(circle => circle.Log.Roster.Tickets.ContainsKey(key)).MaxBy(GetRole);

    /// <summary>Decides whether to admit the holder of a ticket. A member that retries after a lost reply succeeds with no events.</summary>
    /// <param name="key">The ticket's public key.</param>
    /// <param name="peerId">The holder.</param>
    /// <param name="profile">The holder's untrusted profile.</param>
    /// <param name="accepted">The ID of the list of the holder's records, if it is a former member.</param>
    /// <param name="signer">The signer of the admission.</param>
    /// <param name="pass">The admission of a guest reader, which the guest keeps instead of the log. Otherwise null.</param>
    public Reply<ICircleEvent[]> Admit(ByteString key, string peerId, MemberProfile? profile, string accepted, EntrySigner signer, out SignedEnvelope? pass)
    {
        pass = null;
        if (FindByTicket(key) is not { Log.Roster: { NeedsUpgrade: false } roster } circle || GetRole(circle) != CircleRole.Admin)
        {
            return UnknownTicket;
        }

        var ticket = roster.Tickets[key].Content.Ticket;
        var member = circle.FindMember(peerId, null, Now);
        if (member is not null && (!member.IsGuest || member.Admission.Ticket == key))
        {
            return Events();
        }

        if (roster.ValidateTicket(roster.Tickets[key], Now) is { } reason)
        {
            return new Refusal(ErrorCodes.OperationDenied, $"{reason} Ask an admin of the circle for a new ticket.");
        }

        var admission = new CircleEntry.Types.Member
        {
            PeerId = peerId,
            Role = (uint)(ticket.CanWrite ? CircleRole.Member : CircleRole.Reader),
            Profile = MemberProfiles.Clean(profile),
            Ticket = key,
            Person = ticket.Person.Length > 0 ? ticket.Person : roster.Find(peerId)?.Admission.Person ?? "",
            Accepted = MembershipLog.ToBytes(accepted),
        };
        if (ticket.GuestS > 0)
        {
            // Nobody dials a guest.
            admission.Profile.Addresses.Clear();
            admission.ExpiresS = Now.ToUnixTimeSeconds() + ticket.GuestS;
            if (!ticket.CanWrite)
            {
                pass = signer.Sign(new CircleEntry { Member = admission });
                return Events();
            }

            if (circle.Log.MeasureRecent(circle.GetCheckpoint(Now)).GetValueOrDefault(Self) >= CircleLimits.MaxLogBytesForGuests)
            {
                return new Refusal(
                    ErrorCodes.TooLarge,
                    "The admin has admitted the maximum of about 6,000 writing guests in 30 days. Use a ticket for readers."
                );
            }
        }
        else if (roster.Members.Count() >= CircleLimits.MaxMembers)
        {
            return new Refusal(ErrorCodes.TooLarge, $"The circle has the maximum of {CircleLimits.MaxMembers} members. Ask an admin to remove one.");
        }

        return Append(circle, [new() { Member = admission }], signer);
    }

    /// <summary>Decides whether to accept the log, its checkpoint and the guest pass that an admin returned.</summary>
    public Reply<ICircleEvent[]> Join(string admin, IReadOnlyList<SignedEnvelope> entries, int checkpoint, SignedEnvelope? pass, EntrySigner signer)
    {
        if (MembershipLog.Read([.. entries.Take(1)]) is not { } log || !IsValidName(log.Name))
        {
            return new Refusal(ErrorCodes.BadEnvelope, "The admin returned an invalid membership log. Ask an admin of the circle for a new ticket.");
        }

        var known = Find(log.Id);
        if (known is not { HasLeft: false } && CheckCapacity() is { } full)
        {
            return full;
        }

        var name = Enumerable.Range(1, int.MaxValue).Select(n => n == 1 ? log.Name : $"{log.Name}-{n}").First(free => FindByName(free) is null);
        var all = entries.UnionBy(known?.Log.Entries.Select(entry => entry.Envelope) ?? [], entry => entry.Id);
        var events = known is { HasLeft: false } ? Merge(log.Id, admin, entries, signer) : [new CircleEvents.Joined(name, [.. all], Now, checkpoint)];
        events = pass is null ? events : [.. events, new CircleEvents.PassReceived(log.Id, pass)];
        var circle = events.Aggregate(this, (state, evt) => state.Apply(evt)).Find(log.Id)!;
        if (IsActive(circle))
        {
            return events;
        }

        if (known is { HasLeft: true })
        {
            return new Refusal(ErrorCodes.Conflict, "The circle has not yet learned that this peer left it. Retry in a few seconds.");
        }

        return new Refusal(ErrorCodes.OperationDenied, $"{circle.DescribeEnd(Self)} Ask an admin of the circle for a new ticket.");
    }

    /// <summary>Decides which log entries from another peer to add. Rotates the circle key if the merged log has no valid key.</summary>
    public ICircleEvent[] Merge(string circleId, string sender, IReadOnlyList<SignedEnvelope> entries, EntrySigner signer) =>
        Find(circleId) is { HasLeft: false } circle ? Extend(circle, circle.Log.MergeFrom(sender, entries, circle.GetCheckpoint(Now)), signer) : [];

    /// <summary>Decides whether to change roles. Removing a former member again revokes its tickets and replaces the list of its accepted records.</summary>
    /// <param name="set">The command.</param>
    /// <param name="subjects">The IDs of the peers that the command selects, each with the ID of the list of its records, or an empty string.</param>
    /// <param name="signer">The signer of the entries.</param>
    public Reply<ICircleEvent[]> SetRole(CircleCommands.SetRole set, IReadOnlyList<(string PeerId, string Accepted)> subjects, EntrySigner signer) =>
        AsAdmin(set.Name, circle =>
        {
            var entries = new List<CircleEntry>();
            foreach (var (id, accepted) in subjects.Where(subject => circle.Log.FindMember(subject.PeerId)?.Role != set.Role))
            {
                if (id == Self)
                {
                    return Invalid("A peer cannot remove or demote itself. Call circle.leave, or ask another admin.");
                }

                if (circle.Log.Roster.Find(id) is not { } peer || (set.Role > CircleRole.None && (peer.Role == CircleRole.None || peer.IsGuest)))
                {
                    return NotAMember(circle, id);
                }

                entries.Add(
                    new()
                    {
                        Member = new()
                        {
                            PeerId = id,
                            Role = (uint)set.Role,
                            Accepted = MembershipLog.ToBytes(accepted),
                            IsCompromised = set.IsCompromised,
                        },
                    }
                );
            }

            return Append(circle, entries, signer);
        });

    /// <summary>Decides whether to make this peer an admin by means of the recovery key, with which <paramref name="recovery"/> signs.</summary>
    public Reply<ICircleEvent[]> Recover(string name, MemberProfile profile, EntrySigner recovery, EntrySigner signer)
    {
        if (FindByName(name) is not { } circle)
        {
            return NotFound(name);
        }

        var person = circle.Log.Roster.Find(Self)?.Admission.Person ?? "";
        var entry = recovery.Sign(
            circle.Log.WithParents(
                new()
                {
                    Member = new()
                    {
                        PeerId = Self,
                        Role = (uint)CircleRole.Admin,
                        Profile = profile,
                        Person = person,
                    },
                }
            )
        );
        return entry.Author.ToString() == circle.Log.Recovery
            ? Extend(circle, circle.Log.Merge([entry]), signer)
            : new Refusal(ErrorCodes.OperationDenied, $"The key is not the recovery key of '{name}'. Use the key that was shown when the circle was created.");
    }

    /// <summary>Decides whether to leave a circle. <paramref name="accepted"/> is the ID of the list of this peer's records, or an empty string.</summary>
    public Reply<ICircleEvent[]> Leave(string name, string accepted, EntrySigner signer)
    {
        if (FindByName(name) is not { } circle)
        {
            return NotFound(name);
        }

        var others = circle.Log.Roster.Members.Where(member => member.PeerId != Self).ToList();
        if (circle.Log.FindMember(Self) is not { IsGuest: false } || others.Count == 0)
        {
            return Events(new CircleEvents.Forgotten(circle.Id));
        }

        if (GetRole(circle) == CircleRole.Admin && !others.Exists(member => member.Role == CircleRole.Admin))
        {
            return new Refusal(ErrorCodes.Conflict, $"This peer is the only admin of '{name}'. Call circle.promote to name another admin, then leave.");
        }

        return Append(
            circle,
            [
                new()
                {
                    Member = new() { PeerId = Self, Accepted = MembershipLog.ToBytes(accepted) },
                },
            ],
            signer,
            new CircleEvents.Left(circle.Id)
        );
    }

    /// <summary>Validates a change of the default audience for new data, and returns the events to persist.</summary>
    public Reply<ICircleEvent[]> SetDefault(CircleCommands.SetDefault set)
    {
        var folder = set.Folder ?? "";
        if (Defaults.Count >= CircleLimits.MaxSettings && !Defaults.ContainsKey(folder))
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"This peer has the maximum of {CircleLimits.MaxSettings} folder settings. Use a parent folder that has one."
            );
        }

        if (set.Name == PeerDirectoryExtensions.PrivateName)
        {
            return Events(new CircleEvents.DefaultSet(new(folder, Audience.Private, set.Repositories)));
        }

        return AsMember(set.Name, circle => Events(new CircleEvents.DefaultSet(new(folder, Audience.ForCircle(circle.Id), set.Repositories))));
    }

    /// <summary>Decides whether to change a circle's settings. If one change is rejected, no setting changes.</summary>
    public Reply<ICircleEvent[]> Configure(CircleCommands.Configure set, EntrySigner signer) => AsMember(set.Name, circle =>
        {
            ICircleEvent[] local = set.SharesResults is { } shares ? [new CircleEvents.ResultSharingSet(circle.Id, shares)] : [];
            return set.ReviewsLessons is not { } reviews
                ? local
                : AsAdmin(set.Name, _ => reviews == circle.Log.Roster.IsReviewed ? local : Append(circle, [new() { Review = reviews }], signer, local));
        });

    /// <summary>Decides whether to trust, block or reset a peer.</summary>
    public Reply<ICircleEvent[]> SetRelation(CircleCommands.SetRelation set)
    {
        if (set.PeerId == Self)
        {
            return Invalid("The peer ID is this peer's own ID. Pass the ID of another peer.");
        }

        if (set.Relation is PeerRelation.Self or PeerRelation.Member or PeerRelation.Reader)
        {
            return Invalid("Invalid relation: expected trusted, blocked or stranger.");
        }

        if (Relations.Count >= CircleLimits.MaxSettings && set.Relation != PeerRelation.Stranger && !Relations.ContainsKey(set.PeerId))
        {
            return new Refusal(ErrorCodes.TooLarge, $"This peer has the maximum of {CircleLimits.MaxSettings} trusted and blocked peers. Reset one first.");
        }

        return Events(new CircleEvents.RelationSet(set.PeerId, set.Relation));
    }

    /// <summary>Returns the circle with the given local name, or null. Circles that this peer has left are ignored.</summary>
    public LocalCircle? FindByName(string name) => Circles.Find(circle => !circle.HasLeft && circle.Name == name);

    /// <summary>Returns the refusal for an unknown circle name.</summary>
    public static Refusal NotFound(string name) =>
        new(ErrorCodes.NotFound, $"No circle is named '{Truncation.ToLength(name, 64)}' on this peer. Call circle.list to list the circles.");

    /// <summary>Makes a decision if this peer is a member of a circle. Otherwise, returns the reason why it is not.</summary>
    public Reply<ICircleEvent[]> AsMember(string name, Func<LocalCircle, Reply<ICircleEvent[]>> decide)
    {
        if (FindByName(name) is not { } circle)
        {
            return NotFound(name);
        }

        if (IsActive(circle))
        {
            return decide(circle);
        }

        return new Refusal(ErrorCodes.OperationDenied, $"{circle.DescribeEnd(Self)} Ask an admin of the circle for a new ticket.");
    }

    private Reply<ICircleEvent[]> AsAdmin(string name, Func<LocalCircle, Reply<ICircleEvent[]>> decide) => AsMember(name, circle =>
        {
            if (circle.Log.Roster.NeedsUpgrade)
            {
                return new Refusal(ErrorCodes.OperationDenied, $"'{name}' needs a later version of Hyperspace. Upgrade this peer.");
            }

            if (GetRole(circle) != CircleRole.Admin)
            {
                return new Refusal(
                    ErrorCodes.OperationDenied,
                    $"This peer is not an admin of '{name}'. Call circle.members to list the admins, and ask one of them."
                );
            }

            return decide(circle);
        });

    private Reply<ICircleEvent[]> Append(LocalCircle circle, IEnumerable<CircleEntry> entries, EntrySigner signer, params ICircleEvent[] further)
    {
        var all = entries.ToList();
        var log = all.Aggregate(circle.Log, (before, entry) => before.Merge([signer.Sign(before.WithParents(entry))]));
        return log.Count == circle.Log.Count + all.Count
            ? Events([.. Extend(circle, log, signer), .. further])
            : new Refusal(ErrorCodes.Conflict, $"The membership log of '{circle.Name}' does not permit this change. Check circle.members, then retry.");
    }

    private ICircleEvent[] Extend(LocalCircle circle, MembershipLog log, EntrySigner signer)
    {
        // An entry has a limited number of parents, so following all removals can take several entries.
        for (var before = 0; log.Roster is { Key: null, NeedsUpgrade: false } && log.FindMember(Self) is { IsGuest: false } && log.Count > before; )
        {
            before = log.Count;
            log = log.Merge([signer.Sign(log.WithParents(new CircleEntry { Key = ByteString.CopyFrom(signer.CreateKey()) }))]);
        }

        return log == circle.Log ? [] : [new CircleEvents.LogExtended(circle.Id, [.. log.Entries.Skip(circle.Log.Count).Select(entry => entry.Envelope)], Now)];
    }

    private static Reply<ICircleEvent[]> Events(params ICircleEvent[] events) => events;

    private static Refusal Invalid(string message) => new(ErrorCodes.InvalidParams, message);

    private static Refusal NotAMember(LocalCircle circle, string peerId) =>
        new(
            ErrorCodes.NotFound,
            $"'{peerId}' is not a member of '{circle.Name}'. Call circle.members to list the members, or circle.revoke to exclude guests."
        );

    private static bool IsValidName(string name) =>
        NamePattern().IsMatch(name) && name is not (PeerDirectoryExtensions.PublicName or PeerDirectoryExtensions.PrivateName);

    [GeneratedRegex(@"\A[a-z0-9][a-z0-9-]{0,31}\z")]
    private static partial Regex NamePattern();
}
