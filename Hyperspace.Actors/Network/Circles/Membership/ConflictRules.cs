using System.Collections.Immutable;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Circles.Membership;

/// <summary>Decides which concurrent entries of a membership log are void (docs/reference/protocol-optional.md, "Membership log").</summary>
/// <remarks>
/// A void entry stays in the log but has no effect. An entry's <em>grants</em> are the entries that gave its author authority, and its <em>challenges</em>
/// are the concurrent entries that take this authority away. An entry is valid if one grant is valid and all challenges are void. A <em>seat</em> is a
/// peer's membership, which an admission or a promotion confers.
/// </remarks>
internal sealed class ConflictRules
{
    private readonly List<LogEntry> _entries;
    private readonly HashSet<LogEntry> _undecided;
    private readonly ILookup<string, LogEntry> _demotions;

    // The admissions and promotions.
    private readonly ILookup<(string PeerId, int Epoch), LogEntry> _seats;

    // Each void entry, with the entry that caused this.
    private readonly Dictionary<LogEntry, LogEntry> _void;

    // The promotions that an earlier pass found to rest on a void admission.
    private readonly Dictionary<LogEntry, LogEntry> _voidPromotions;

    private ConflictRules(List<LogEntry> entries, Dictionary<LogEntry, LogEntry> voidPromotions)
    {
        _entries = entries;
        _voidPromotions = voidPromotions;
        _void = new(voidPromotions);
        _undecided = [.. entries.Where(e => e.NeedsAdmin || e.IsRecovery)];
        _demotions = entries.Where(e => e.IsDemotion).ToLookup(e => e.Subject);
        _seats = entries.Where(ConfersSeat).ToLookup(e => (e.Subject, e.Epoch));
    }

    /// <summary>Returns the state that some entries and their ancestors produce. Only the entries since the branches diverged are evaluated.</summary>
    public static Roster Resolve(IEnumerable<LogEntry> heads)
    {
        var frontier = new SortedSet<LogEntry>(heads, Comparer<LogEntry>.Create((a, b) => a.Index - b.Index));
        var branches = new List<LogEntry>();
        while (frontier is { Count: > 1, Max: { } latest })
        {
            branches.Add(latest);
            frontier.Remove(latest);
            frontier.UnionWith(latest.Parents);
        }

        var common = frontier.Max?.After ?? new Roster();
        if (branches.Count == 0)
        {
            return common;
        }

        var ordered = branches.OrderBy(e => e.Depth).ThenBy(e => e.Id, StringComparer.Ordinal);
        return new ConflictRules([.. ordered], voidPromotions: []).ApplyTo(common);
    }

    private static bool ConfersSeat(LogEntry entry) => entry.Change is not null && !entry.IsDemotion && !entry.IsRemoval;

    private static bool HasProof(LogEntry admission) => admission.Change is { Proof.IsEmpty: false };

    private static bool FollowsReadmission(LogEntry demotion, LogEntry earlier) =>
        earlier.Subject == demotion.Subject && earlier.Epoch < demotion.Epoch && demotion.Follows(earlier);

    private Roster ApplyTo(Roster common)
    {
        // A demotion that follows its subject's readmission is not part of the dispute. It would otherwise defeat every later readmission.
        var cyclic = _demotions.SelectMany(group => group).Where(DependsOnItself).ToList();
        var mutual = cyclic.FindAll(demotion => !cyclic.Exists(earlier => FollowsReadmission(demotion, earlier)));
        _undecided.ExceptWith(mutual);

        DecideAll(cyclic);
        VoidPuppetDemotions(mutual);
        VoidAdmissions();

        var promotions = FindVoidPromotions().ToList();
        if (promotions.Count == 0)
        {
            return common.Apply(_entries, _void, mutual);
        }

        // A void promotion changes who was an admin, so everything is decided again. Each pass voids at least one more promotion.
        var voidPromotions = _voidPromotions.Concat(promotions).ToDictionary();
        return new ConflictRules(_entries, voidPromotions).ApplyTo(common);
    }

    // Decides entries in rounds. If a round decides nothing, the entries wait for each other, and one is declared valid to break the cycle.
    private void DecideAll(List<LogEntry> cyclic)
    {
        while (_undecided.Count > 0)
        {
            var count = _undecided.Count;
            foreach (var entry in _entries.FindAll(_undecided.Contains))
            {
                Decide(entry);
            }

            if (_undecided.Count == count)
            {
                // A recovered admin that removes a thief prevails over the thief's concurrent replacement of the recovery key.
                var recovery = _entries.Find(e => e.IsRecovery && _undecided.Contains(e) && GetGrants(e).Exists(IsValid));
                _undecided.Remove(recovery ?? cyclic.First(_undecided.Contains));
            }
        }
    }

    private IEnumerable<KeyValuePair<LogEntry, LogEntry>> FindVoidPromotions()
    {
        var admissions = _entries.Where(entry => entry.IsAdmission).ToLookup(entry => (entry.Subject, entry.Epoch));
        var promotions = _entries.Where(entry => ConfersSeat(entry) && !entry.IsAdmission);
        foreach (var promotion in promotions.Where(IsValid))
        {
            var known = admissions[(promotion.Subject, promotion.Epoch)].Where(promotion.Follows).ToList();
            if (known.Count == 0 || !known.TrueForAll(_void.ContainsKey))
            {
                continue;
            }

            var admission = known[^1];
            var cause = _void[admission];
            if (OutranksPromotion(cause, admission))
            {
                yield return KeyValuePair.Create(promotion, cause);
            }
        }
    }

    // Returns whether the entry that voids an admission also voids the peer's promotions. This takes an admin's entry or ticket, because a member
    // could otherwise unseat an admin with a backdated entry.
    private static bool OutranksPromotion(LogEntry cause, LogEntry admission)
    {
        // Logs from before admissions had proofs keep their members.
        if (!HasProof(admission))
        {
            return false;
        }

        var usesSameAdminTicket = cause.Ticket is { NeedsAdmin: true } && cause.Ticket == admission.Ticket;
        return cause.NeedsAdmin || usesSameAdminTicket;
    }

    // The entries from which an entry's author has its authority.
    private static ImmutableList<LogEntry> GetGrants(LogEntry entry) => entry.IsRecovery ? [entry.Before.RecoveryGrant!] : entry.Actor!.Grants;

    private IEnumerable<LogEntry> GetChallenges(LogEntry entry) =>
        entry.IsRecovery ? _entries.Where(other => other.Content.HasRecovery && other.IsConcurrentWith(entry)) : GetDemotions(entry);

    // The demotions of an entry's author that neither acknowledge the entry nor precede the author's appointment.
    private IEnumerable<LogEntry> GetDemotions(LogEntry entry)
    {
        if (entry.Actor is not { } author)
        {
            return [];
        }

        return _demotions[entry.Author]
            .Where(demotion => demotion.Epoch >= author.Epoch && !demotion.Includes(entry))
            .Where(demotion => !author.Grants.TrueForAll(grant => grant.Follows(demotion)));
    }

    private LogEntry? FindVoidGrant(LogEntry entry)
    {
        var grants = GetGrants(entry);
        return grants.TrueForAll(_void.ContainsKey) ? _void[grants[0]] : null;
    }

    private bool DependsOnItself(LogEntry demotion)
    {
        var waiting = new Stack<LogEntry>([demotion]);
        var seen = new HashSet<LogEntry>();
        while (!seen.Contains(demotion) && waiting.TryPop(out var entry))
        {
            // A departure is always valid, but it closes a cycle. An admin could otherwise backdate it to void the appointment of its remover.
            IEnumerable<LogEntry> causes = [];
            if (_undecided.Contains(entry))
            {
                causes = GetDemotions(entry).Concat(GetGrants(entry));
            }
            else if (entry.IsDeparture && entry != demotion)
            {
                causes = GetDemotions(entry);
            }

            foreach (var cause in causes)
            {
                if (seen.Add(cause))
                {
                    waiting.Push(cause);
                }
            }
        }

        return seen.Contains(demotion);
    }

    private bool IsValid(LogEntry entry) => !_undecided.Contains(entry) && !_void.ContainsKey(entry);

    private void Decide(LogEntry entry)
    {
        var cause = GetChallenges(entry).FirstOrDefault(IsValid) ?? FindVoidGrant(entry);
        if (cause is not null)
        {
            _void[entry] = cause;
        }

        if (_void.ContainsKey(entry) || HasUndisputedAuthority(entry))
        {
            _undecided.Remove(entry);
        }
    }

    private bool HasUndisputedAuthority(LogEntry entry) => GetGrants(entry).Exists(IsValid) && GetChallenges(entry).All(_void.ContainsKey);

    // A removed admin could otherwise appoint a puppet that removes it again, with a list of accepted records that includes its later ones.
    private void VoidPuppetDemotions(List<LogEntry> mutual)
    {
        var byPuppets = mutual.FindAll(IsByPuppet);
        var byAdmins = mutual.FindAll(entry => !IsByPuppet(entry));
        var repeated = byPuppets.Where(entry => byAdmins.Exists(other => other.Subject == entry.Subject && other.Role < CircleRole.Member));
        foreach (var entry in repeated)
        {
            _void[entry] = _void[entry.Actor!.Grants[0]];
            mutual.Remove(entry);
        }
    }

    private bool IsByPuppet(LogEntry entry) => entry.Actor!.Grants.TrueForAll(_void.ContainsKey);

    // A member can honor a ticket while it is unaware that the ticket is void, revoked or used. The entries are decided in causal order.
    private void VoidAdmissions()
    {
        var revocations = _entries.FindAll(entry => entry.IsRevocation && IsValid(entry));
        var candidates = _entries.FindAll(entry => (entry.NeedsSeat || entry.Ticket is not null) && IsValid(entry));
        var uses = candidates.ToLookup(entry => entry.Ticket);
        foreach (var entry in candidates)
        {
            var causes = FindVoidingCauses(entry, revocations, uses[entry.Ticket]);
            if (causes.Count > 0)
            {
                _void[entry] = causes.Find(cause => OutranksPromotion(cause, entry)) ?? causes[0];
            }
        }
    }

    private List<LogEntry> FindVoidingCauses(LogEntry entry, List<LogEntry> revocations, IEnumerable<LogEntry> usesOfTicket)
    {
        var causes = new List<LogEntry>();
        if (entry.NeedsSeat && FindLostSeat(entry) is { } seatLoss)
        {
            causes.Add(seatLoss);
        }

        if (entry.Ticket is not { } ticket)
        {
            return causes;
        }

        if (_void.TryGetValue(ticket, out var ticketCause))
        {
            causes.Add(ticketCause);
        }

        causes.AddRange(revocations.Where(revocation => Cancels(revocation, entry)));
        if (FindRival(entry, usesOfTicket) is { } rival)
        {
            causes.Add(rival);
        }

        return causes;
    }

    // When an admin retires a device, the admins' tickets that it honored stay valid.
    private LogEntry? FindLostSeat(LogEntry entry)
    {
        var removal = GetDemotions(entry).FirstOrDefault(demotion => demotion.IsRemoval && IsValid(demotion) && !SparesTicket(demotion));
        return removal ?? FindVoidGrant(entry) ?? FindVoidSeat(entry);

        bool SparesTicket(LogEntry demotion) => demotion is { IsRetirement: true, NeedsAdmin: true } && entry.Ticket is { NeedsAdmin: true };
    }

    // A valid demotion hides its subject's void admission from the grants, but gives no seat.
    private LogEntry? FindVoidSeat(LogEntry entry)
    {
        var seats = _seats[(entry.Author, entry.Actor!.Epoch)].Where(entry.Follows).ToList();
        var startsWithAdmission = seats.Count > 0 && seats[0].IsAdmission;
        return startsWithAdmission && seats.TrueForAll(_void.ContainsKey) ? _void[seats[0]] : null;
    }

    // Returns whether a revocation voids a use of a ticket. A use that the revocation's author already knew stays valid.
    private static bool Cancels(LogEntry revocation, LogEntry use)
    {
        if (revocation.Follows(use))
        {
            return false;
        }

        var ticket = use.Ticket!;
        if (IsRelated(revocation, use, ticket))
        {
            return revocation.Bars(use.Subject, ticket) || revocation.Revokes(ticket);
        }

        var isBarred = use.NeedsSeat && revocation.Bars(use.Subject, ticket);
        return isBarred || revocation.Withdraws(ticket);
    }

    // A single-use ticket survives the removal of an unrelated person only if the remover did not know the ticket, and so did not report it as revoked.
    private static bool IsRelated(LogEntry revocation, LogEntry use, LogEntry ticket)
    {
        var terms = ticket.Content.Ticket;
        if (terms.IsReusable)
        {
            return true;
        }

        if (!HasProof(use))
        {
            return false;
        }

        return revocation.Follows(ticket) || terms.Person == revocation.Target?.Person;
    }

    // The first use of a single-use ticket wins. An admission without a proof yields to any other use, so stored logs keep their members.
    private LogEntry? FindRival(LogEntry use, IEnumerable<LogEntry> uses)
    {
        if (use.Ticket!.Content.Ticket.IsReusable)
        {
            return null;
        }

        var earlierValidUses = uses.TakeWhile(other => other != use).Where(IsValid);
        var rivals = HasProof(use) ? earlierValidUses : uses;
        return rivals.FirstOrDefault(other => other.Subject != use.Subject && other.IsConcurrentWith(use));
    }
}
