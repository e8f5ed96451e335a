using System.Text.RegularExpressions;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>Signs this peer's log entries and supplies their keys.</summary>
/// <param name="Sign">Signs an entry.</param>
/// <param name="CreateKey">Returns a new random circle key.</param>
internal sealed record EntrySigner(Func<CircleEntry, SignedEnvelope> Sign, Func<byte[]> CreateKey);

/// <summary>The decisions about circles. Each returns the events to persist, or a refusal.</summary>
internal sealed partial record CirclesState
{
    private const int MaxQuotedNameLength = 64;
    private const string NewMachineRemedy = "On a new or removed machine, pass --from with an address from a member's 'hyperspace status'.";

    /// <summary>The refusal for a ticket that this peer cannot honor, although another peer might.</summary>
    public static readonly Refusal UnknownTicket = new(ErrorCodes.NotFound, "The members that are online do not know the ticket yet.");

    /// <summary>Decides whether to create a circle.</summary>
    public Reply<CircleEvent[]> Create(string name, MemberProfile profile, string recovery, EntrySigner signer)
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

    /// <summary>Decides whether to issue the ticket that has a public key. <see cref="CircleCommands.Invite.DeviceOf"/> must be a person's ID.</summary>
    public Reply<CircleEvent[]> Invite(CircleCommands.Invite invite, ByteString key, EntrySigner signer) => AsMember(invite.Name, circle =>
        {
            var ticket = new CircleEntry.Types.Ticket
            {
                Key = key,
                ExpiresS = (Now + invite.Lifetime).ToUnixTimeSeconds(),
                IsReusable = invite.IsReusable || invite.GuestLifetime is not null,
                CanWrite = invite.CanWrite && GetRole(circle) > CircleRole.Reader,
                GuestS = (uint)(invite.GuestLifetime?.TotalSeconds ?? 0),

                // All guests of a ticket count as one person, so that a thousand jobs do not have a thousand votes.
                Person = invite.DeviceOf ?? (invite.GuestLifetime is null ? "" : Tickets.GetId(key)),
            };
            return CheckIssuer(circle, ticket) is { } refusal ? refusal : Append(circle, [new() { Ticket = ticket }], signer);
        });

    /// <summary>Decides whether to revoke a ticket. An expired ticket can be revoked too, because its guests outlive it.</summary>
    public Reply<CircleEvent[]> Revoke(CircleCommands.Revoke revoke, EntrySigner signer) => AsMember(revoke.Name, circle =>
        {
            var roster = circle.Log.Roster;
            var found = roster.Tickets.Where(ticket => Tickets.GetId(ticket.Key) == revoke.TicketId).ToList();
            if (found.Count == 0)
            {
                return new Refusal(ErrorCodes.NotFound, $"'{circle.Name}' has no ticket with this ID. Call circle.tickets to list the tickets.");
            }

            if (found.TrueForAll(t => !t.Value.Content.Ticket.IsReusable && roster.UsedTickets.Contains(t.Key)))
            {
                return new Refusal(
                    ErrorCodes.Conflict,
                    "The ticket was already used, so revoking it excludes nobody. Call circle.remove to remove its holder."
                );
            }

            var entries = found.Where(t => roster.FindRevocation(t.Value) is null).Select(t => new CircleEntry { Revoke = t.Key });
            var isOwn = roster.Find(Self) is { } self && found.TrueForAll(t => AdmissionRules.MayMemberRevoke(self, t.Value));
            return isOwn ? Append(circle, entries, signer) : AsAdmin(revoke.Name, _ => Append(circle, entries, signer));
        });

    /// <summary>Returns the circle to which the ticket with a public key admits, or null if the ticket is unknown.</summary>
    public LocalCircle? FindByTicket(ByteString key) => Active.Where(circle => circle.Log.Roster.Tickets.ContainsKey(key)).MaxBy(GetRole);

    /// <summary>Decides whether to admit the holder of a ticket. A member that retries after a lost reply succeeds with no events.</summary>
    /// <param name="applicant">The holder's request.</param>
    /// <param name="accepted">The ID of the list of the holder's records, if it is a former member.</param>
    /// <param name="signer">The signer of the admission.</param>
    /// <param name="pass">The admission of a guest reader, which the guest keeps instead of the log. Otherwise null.</param>
    public Reply<CircleEvent[]> Admit(Applicant applicant, string accepted, EntrySigner signer, out SignedEnvelope? pass)
    {
        pass = null;
        var (key, proof, peerId, profile) = applicant;
        if (FindByTicket(key) is not { Log.Roster: { NeedsUpgrade: false } roster } circle || roster.Find(Self)?.HasSeat != true)
        {
            return UnknownTicket;
        }

        var ticket = roster.Tickets[key].Content.Ticket;
        var member = circle.FindMember(peerId, null, Now);
        if (member is not null && (!member.IsGuest || member.Admission.Ticket == key))
        {
            return Events();
        }

        if (CheckAdmission(circle, roster.Tickets[key], peerId) is { } refusal)
        {
            return refusal;
        }

        var admission = new CircleEntry.Types.Member
        {
            PeerId = peerId,
            Role = (uint)AdmissionRules.GetRole(ticket),
            Profile = MemberProfiles.Clean(profile),
            Ticket = key,
            Proof = proof,
            Person = AdmissionRules.GetPerson(roster, ticket, peerId),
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
        }

        return Append(circle, [new() { Member = admission }], signer);
    }

    /// <summary>Decides whether to accept the log, its checkpoint and the guest pass that a member returned.</summary>
    public Reply<CircleEvent[]> Join(string sender, IReadOnlyList<SignedEnvelope> entries, int checkpoint, SignedEnvelope? pass, EntrySigner signer)
    {
        if (MembershipLog.Read([.. entries.Take(1)]) is not { } log || !IsValidName(log.Name))
        {
            return new Refusal(ErrorCodes.BadEnvelope, "The member returned an invalid membership log. Ask an admin of the circle for a new ticket.");
        }

        var known = Find(log.Id);
        if (known is not { HasLeft: false } && CheckCapacity() is { } full)
        {
            return full;
        }

        var name = GetFreeName(log.Name);
        var all = entries.UnionBy(known?.Log.Entries.Select(entry => entry.Envelope) ?? [], entry => entry.Id);
        var events = known is { HasLeft: false } ? Merge(log.Id, sender, entries, signer) : [new CircleEvents.Joined(name, [.. all], Now, checkpoint)];
        if (pass is not null)
        {
            events = [.. events, new CircleEvents.PassReceived(log.Id, pass)];
        }

        var circle = ApplyAll(events).Find(log.Id)!;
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

    /// <summary>Adds the consequences of entering a circle to a decision: the pending join ends, and the circle may replace an unused one.</summary>
    public Reply<CircleEvent[]> CompleteJoin(Reply<CircleEvent[]> decision, string circleId, bool replacesUnused)
    {
        if (decision.IsRefused)
        {
            return decision;
        }

        List<CircleEvent> events = [.. decision.Value, .. EndJoins(circleId)];
        if (FindUnused() is { } unused && decision.Value is [CircleEvents.Joined, ..])
        {
            var log = ApplyAll(events).Find(circleId)!.Log;
            if (log.FindMember(Self) is { IsGuest: false } && (replacesUnused || log.Name == unused.Name))
            {
                events.Add(new CircleEvents.Replaced(unused.Id, circleId));
            }
        }

        return events.ToArray();
    }

    /// <summary>Decides whether to store a join that could not be completed.</summary>
    public Reply<CircleEvent[]> DeferJoin(PendingJoin join) =>
        Joins.Count(other => other.Ticket.Circle != join.Ticket.Circle) < CircleLimits.MaxCircles
            ? Events(new CircleEvents.JoinDeferred(join))
            : new Refusal(ErrorCodes.TooLarge, $"This peer has the maximum of {CircleLimits.MaxCircles} pending joins. Run 'hyperspace doctor' to list them.");

    /// <summary>Decides which log entries from another peer to add. Rotates the circle key if the merged log has no valid key.</summary>
    public CircleEvent[] Merge(string circleId, string sender, IReadOnlyList<SignedEnvelope> entries, EntrySigner signer) =>
        Find(circleId) is { HasLeft: false } circle ? Extend(circle, circle.Log.MergeFrom(sender, entries, circle.GetCheckpoint(Now)), signer) : [];

    /// <summary>Decides whether to change roles. Removing a former member again revokes its tickets and replaces the list of its accepted records.</summary>
    /// <param name="name">The circle's name.</param>
    /// <param name="change">The change.</param>
    /// <param name="lists">For each of the change's peers, the ID of the list of its records, or an empty string.</param>
    /// <param name="recovery">The peer ID of a new recovery key, or null to keep the key.</param>
    /// <param name="signer">The signer of the entries.</param>
    public Reply<CircleEvent[]> SetRole(string name, RoleChange change, IEnumerable<string> lists, string? recovery, EntrySigner signer) =>
        AsAdmin(name, circle =>
        {
            // The replacement comes first, because a removed peer receives the log only up to its removal.
            List<CircleEntry> entries = recovery is null ? [] : [CreateRecoveryEntry(recovery)];
            foreach (var (id, accepted) in change.Peers.Zip(lists))
            {
                if (circle.Log.FindMember(id)?.Role == change.Role)
                {
                    continue;
                }

                if (id == Self)
                {
                    return Invalid("A peer cannot remove or demote itself. Call circle.leave, or ask another admin.");
                }

                if (circle.Log.Roster.Find(id) is not { } peer || (change.Role > CircleRole.None && !peer.HasSeat))
                {
                    return NotAMember(circle, id);
                }

                var member = new CircleEntry.Types.Member
                {
                    PeerId = id,
                    Role = (uint)change.Role,
                    Accepted = MembershipLog.ToBytes(accepted),
                    IsCompromised = change.Compromised.Contains(id),
                    IsRetired = change.IsRetirement,
                    CutoffMs = (ulong)Now.ToUnixTimeMilliseconds(),
                };
                entries.Add(new CircleEntry { Member = member });
            }

            return Append(circle, entries, signer);
        });

    /// <summary>Decides whether to replace the recovery key with the key that has a peer ID.</summary>
    public Reply<CircleEvent[]> ReplaceRecoveryKey(string name, string recovery, EntrySigner signer) =>
        AsAdmin(name, circle => Append(circle, [CreateRecoveryEntry(recovery)], signer));

    /// <summary>Decides whether to enter a circle as an admin, given the log that a member returned to the holder of the recovery key.</summary>
    public Reply<CircleEvent[]> RecoverFrom(
        IReadOnlyList<SignedEnvelope> entries,
        int checkpoint,
        MemberProfile profile,
        EntrySigner recovery,
        EntrySigner signer
    )
    {
        if (MembershipLog.Read(entries) is not { } log || !IsValidName(log.Name))
        {
            return new Refusal(ErrorCodes.BadEnvelope, "The member returned an invalid membership log. Use the address of another member.");
        }

        // A removed peer lacks the later entries, which may include the key's.
        CircleEvent adopted = Find(log.Id) is { HasLeft: false } known
            ? new CircleEvents.LogExtended(log.Id, [.. entries.ExceptBy(known.Log.Entries.Select(entry => entry.Id), entry => entry.Id)], Now)
            : new CircleEvents.Joined(GetFreeName(log.Name), entries, Now, checkpoint);
        var state = Apply(adopted);
        var recovered = state.Recover(state.Find(log.Id)!.Name, profile, recovery, signer);
        return recovered.IsRefused ? recovered : CompleteJoin(Events([adopted, .. recovered.Value]), log.Id, replacesUnused: false);
    }

    /// <summary>Decides whether to make this peer an admin by means of the recovery key, with which <paramref name="recovery"/> signs.</summary>
    public Reply<CircleEvent[]> Recover(string name, MemberProfile profile, EntrySigner recovery, EntrySigner signer)
    {
        if (FindByName(name) is not { } circle)
        {
            return new Refusal(ErrorCodes.NotFound, $"{NotFound(name).Message} {NewMachineRemedy}");
        }

        var admin = new CircleEntry.Types.Member
        {
            PeerId = Self,
            Role = (uint)CircleRole.Admin,
            Profile = profile,
            Person = circle.Log.Roster.Find(Self)?.Admission.Person ?? "",
        };
        var entry = recovery.Sign(circle.Log.WithParents(new CircleEntry { Member = admin }));
        return entry.Author.ToString() == circle.Log.Roster.Recovery
            ? Extend(circle, circle.Log.Merge([entry]), signer)
            : new Refusal(ErrorCodes.OperationDenied, $"The key is not the recovery key of '{name}', or it was replaced. {NewMachineRemedy}");
    }

    /// <summary>Decides whether to leave a circle. <paramref name="accepted"/> is the ID of the list of this peer's records, or an empty string.</summary>
    public Reply<CircleEvent[]> Leave(string name, string accepted, EntrySigner signer)
    {
        if (FindByName(name) is not { } circle)
        {
            return Joins.Exists(join => join.TicketId == name) ? Events(new CircleEvents.JoinEnded(name)) : NotFound(name);
        }

        var others = circle.Log.Roster.Members.Where(member => member.PeerId != Self).ToList();
        if (circle.Log.FindMember(Self) is not { IsGuest: false } || others.Count == 0)
        {
            return Events([.. EndJoins(circle.Id), new CircleEvents.Forgotten(circle.Id)]);
        }

        if (GetRole(circle) == CircleRole.Admin && !others.Exists(member => member.Role == CircleRole.Admin))
        {
            return new Refusal(ErrorCodes.Conflict, $"This peer is the only admin of '{name}'. Run 'hyperspace circle promote {name} PEER', then leave.");
        }

        var departure = new CircleEntry.Types.Member
        {
            PeerId = Self,
            Accepted = MembershipLog.ToBytes(accepted),
            CutoffMs = (ulong)Now.ToUnixTimeMilliseconds(),
            IsRetired = others.Exists(member => member.Person == circle.Log.Roster.Peers[Self].Person),
        };
        return Append(circle, [new() { Member = departure }], signer, [.. EndJoins(circle.Id), new CircleEvents.Left(circle.Id)]);
    }

    /// <summary>Validates a change of the default audience for new data, and returns the events to persist.</summary>
    public Reply<CircleEvent[]> SetDefault(CircleCommands.SetDefault set)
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
    public Reply<CircleEvent[]> Configure(CircleCommands.Configure set, EntrySigner signer) => AsMember(set.Name, circle =>
        {
            CircleEvent[] local = set.SharesResults is { } shares ? [new CircleEvents.ResultSharingSet(circle.Id, shares)] : [];
            if (set.ReviewsLessons is not { } reviews)
            {
                return local;
            }

            return AsAdmin(set.Name, _ => reviews == circle.Log.Roster.IsReviewed ? local : Append(circle, [new() { Review = reviews }], signer, local));
        });

    /// <summary>Decides whether to trust, block or reset a peer.</summary>
    public Reply<CircleEvent[]> SetRelation(CircleCommands.SetRelation set)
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
        new(ErrorCodes.NotFound, $"No circle is named '{Truncation.ToLength(name, MaxQuotedNameLength)}' on this peer. Call circle.list to list the circles.");

    /// <summary>Makes a decision if this peer is a member of a circle. Otherwise, returns the reason why it is not.</summary>
    public Reply<CircleEvent[]> AsMember(string name, Func<LocalCircle, Reply<CircleEvent[]>> decide)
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

    private Reply<CircleEvent[]> AsAdmin(string name, Func<LocalCircle, Reply<CircleEvent[]>> decide) => AsMember(name, circle =>
        {
            if (GetRole(circle) != CircleRole.Admin)
            {
                return new Refusal(
                    ErrorCodes.OperationDenied,
                    $"This peer is not an admin of '{name}'. Call circle.members to list the admins, and ask one of them."
                );
            }

            return decide(circle);
        });

    private Refusal? CheckIssuer(LocalCircle circle, CircleEntry.Types.Ticket ticket)
    {
        var mayIssue =
            circle.Log.FindMember(Self) is { IsGuest: false } self
            && (self.Role == CircleRole.Admin || AdmissionRules.MayMemberIssue(circle.Log.Roster, self, ticket));
        if (mayIssue)
        {
            return null;
        }

        return new Refusal(
            ErrorCodes.OperationDenied,
            $"This peer is not an admin of '{circle.Name}'. A member can issue up to {CircleLimits.MaxDeviceTickets} single-use tickets for its own "
                + $"devices: hyperspace circle invite {circle.Name} --device-of {CircleCommands.Me}. For any other ticket, ask an admin."
        );
    }

    private Refusal? CheckAdmission(LocalCircle circle, LogEntry entry, string peerId)
    {
        var roster = circle.Log.Roster;
        var ticket = entry.Content.Ticket;
        if (roster.ValidateTicket(entry, Now, peerId) is { } reason)
        {
            return new(ErrorCodes.OperationDenied, $"{reason} Ask an admin of the circle for a new ticket.");
        }

        if (GetRole(circle) != CircleRole.Admin && AdmissionRules.NeedsAdmin(roster, ticket, peerId))
        {
            return UnknownTicket with { Message = "This peer had a higher role before, so an admin must be online to admit it." };
        }

        var admitsWritingGuest = ticket is { GuestS: > 0, CanWrite: true };
        if (admitsWritingGuest && circle.Log.MeasureRecent(circle.GetCheckpoint(Now)).GetValueOrDefault(Self) >= CircleLimits.MaxLogBytesForGuests)
        {
            return new(ErrorCodes.TooLarge, "The member has admitted the maximum of about 5,000 writing guests in 30 days. Use a ticket for readers.");
        }

        return AdmissionRules.HasRoom(roster, ticket)
            ? null
            : new Refusal(ErrorCodes.TooLarge, $"The circle has the maximum of {CircleLimits.MaxMembers} members. Ask an admin to remove one.");
    }

    // The circle that setup created, if it is the only one and nobody else has used it. Guest readers leave no trace but their ticket.
    private LocalCircle? FindUnused()
    {
        if (Circles is not [{ Name: CircleCommands.FirstCircleName, Log.Roster.Peers.Count: 1 } only] || GetRole(only) != CircleRole.Admin)
        {
            return null;
        }

        var mayHaveGuests = only.Log.Roster.GetOpenTickets(Now).Any(ticket => ticket.Content.Ticket.IsReusable);
        return mayHaveGuests ? null : only;
    }

    private IEnumerable<CircleEvent> EndJoins(string circleId) =>
        Joins.Where(join => join.IsFor(circleId)).Select(join => new CircleEvents.JoinEnded(join.TicketId));

    private CirclesState ApplyAll(IEnumerable<CircleEvent> events) => events.Aggregate(this, (state, evt) => state.Apply(evt));

    private string GetFreeName(string name)
    {
        var candidate = name;
        for (var suffix = 2; FindByName(candidate) is not null; suffix++)
        {
            candidate = $"{name}-{suffix}";
        }

        return candidate;
    }

    // A version that ignored this entry would still obey the old key.
    private static CircleEntry CreateRecoveryEntry(string recovery) => new() { Recovery = recovery, IsCritical = true };

    private Reply<CircleEvent[]> Append(LocalCircle circle, IEnumerable<CircleEntry> entries, EntrySigner signer, params CircleEvent[] further)
    {
        if (circle.Log.Roster.NeedsUpgrade && further is not [.., CircleEvents.Left])
        {
            return new Refusal(ErrorCodes.OperationDenied, $"'{circle.Name}' needs a later version of Hyperspace. Upgrade this peer.");
        }

        var all = entries.ToList();
        var log = all.Aggregate(circle.Log, (before, entry) => before.Merge([signer.Sign(before.WithParents(entry))]));
        return log.Count == circle.Log.Count + all.Count
            ? Events([.. Extend(circle, log, signer), .. further])
            : new Refusal(ErrorCodes.Conflict, $"The membership log of '{circle.Name}' does not permit this change. Check circle.members, then retry.");
    }

    private CircleEvent[] Extend(LocalCircle circle, MembershipLog log, EntrySigner signer)
    {
        // An entry has a limited number of parents, so following all removals can take several entries.
        var previousCount = 0;
        while (log.Roster is { Key: null, NeedsUpgrade: false } && log.FindMember(Self) is { IsGuest: false } && log.Count > previousCount)
        {
            previousCount = log.Count;
            var rotation = new CircleEntry { Key = ByteString.CopyFrom(signer.CreateKey()) };
            log = log.Merge([signer.Sign(log.WithParents(rotation))]);
        }

        if (log == circle.Log)
        {
            return [];
        }

        var added = log.Entries.Skip(circle.Log.Count).Select(entry => entry.Envelope);
        return [new CircleEvents.LogExtended(circle.Id, [.. added], Now)];
    }

    private static Reply<CircleEvent[]> Events(params CircleEvent[] events) => events;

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
