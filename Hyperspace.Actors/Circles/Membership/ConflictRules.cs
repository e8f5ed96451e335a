using System.Collections.Immutable;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Circles.Membership;

/// <summary>Decides which concurrent entries of a membership log are void (docs/protocol.md, "Membership log").</summary>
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
        _seats = entries.Where(e => e is { Change: not null, IsDemotion: false, IsRemoval: false }).ToLookup(e => (e.Subject, e.Epoch));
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
        var ordered = branches.OrderBy(e => e.Depth).ThenBy(e => e.Id, StringComparer.Ordinal);
        return branches.Count == 0 ? common : new ConflictRules([.. ordered], []).ApplyTo(common);
    }

    private Roster ApplyTo(Roster common)
    {
        // A demotion that follows its subject's readmission is not part of the dispute. It would otherwise defeat every later readmission.
        var cyclic = _demotions.SelectMany(group => group).Where(DependsOnItself).ToList();
        var mutual = cyclic.FindAll(e => !cyclic.Exists(first => first.Subject == e.Subject && first.Epoch < e.Epoch && e.Follows(first)));
        _undecided.ExceptWith(mutual);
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

        VoidPuppetDemotions(mutual);
        VoidAdmissions();

        // A void promotion changes who was an admin, so everything is decided again. Each pass voids at least one more promotion.
        var promotions = FindVoidPromotions().ToList();
        return promotions.Count == 0
            ? common.Apply(_entries, _void, mutual)
            : new ConflictRules(_entries, new(_voidPromotions.Concat(promotions))).ApplyTo(common);
    }

    private IEnumerable<KeyValuePair<LogEntry, LogEntry>> FindVoidPromotions()
    {
        var admissions = _entries.Where(entry => entry.IsAdmission).ToLookup(entry => (entry.Subject, entry.Epoch));
        var promotions = _entries.Where(entry => entry is { Change: not null, IsAdmission: false, IsDemotion: false, IsRemoval: false });
        foreach (var promotion in promotions.Where(IsValid))
        {
            var known = admissions[(promotion.Subject, promotion.Epoch)].Where(promotion.Follows).ToList();
            if (known.Count > 0 && known.TrueForAll(_void.ContainsKey) && OutranksPromotion(_void[known[^1]], known[^1]))
            {
                yield return new(promotion, _void[known[^1]]);
            }
        }
    }

    // Only an admin's entry or ticket does, or a member could unseat an admin with a backdated entry. Stored logs have no proofs, and keep their members.
    private static bool OutranksPromotion(LogEntry cause, LogEntry admission)
    {
        if (admission.Change is not { Proof.IsEmpty: false })
        {
            return false;
        }

        return cause.NeedsAdmin || (cause.Ticket is { NeedsAdmin: true } && cause.Ticket == admission.Ticket);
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
        if ((GetChallenges(entry).FirstOrDefault(IsValid) ?? FindVoidGrant(entry)) is { } cause)
        {
            _void[entry] = cause;
        }

        if (_void.ContainsKey(entry) || (GetGrants(entry).Exists(IsValid) && GetChallenges(entry).All(_void.ContainsKey)))
        {
            _undecided.Remove(entry);
        }
    }

    // A removed admin could otherwise appoint a puppet that removes it again, with a list of accepted records that includes its later ones.
    private void VoidPuppetDemotions(List<LogEntry> mutual)
    {
        var byPuppet = mutual.ToLookup(entry => entry.Actor!.Grants.TrueForAll(_void.ContainsKey));
        var repeated = byPuppet[true].Where(entry => byPuppet[false].Any(other => other.Subject == entry.Subject && other.Role < CircleRole.Member));
        foreach (var entry in repeated)
        {
            _void[entry] = _void[entry.Actor!.Grants[0]];
            mutual.Remove(entry);
        }
    }

    // A member can honor a ticket while it is unaware that the ticket is void, revoked or used. The entries are decided in causal order.
    private void VoidAdmissions()
    {
        var revocations = _entries.FindAll(entry => entry.IsRevocation && IsValid(entry));
        var candidates = _entries.FindAll(entry => (entry.NeedsSeat || entry.Ticket is not null) && IsValid(entry));
        var uses = candidates.ToLookup(entry => entry.Ticket);
        foreach (var entry in candidates)
        {
            List<LogEntry?> causes = [entry.NeedsSeat ? FindLostSeat(entry) : null];
            if (entry.Ticket is { } ticket)
            {
                causes.AddRange([_void.GetValueOrDefault(ticket), .. revocations.Where(r => Cancels(r, entry)), FindRival(entry, uses[ticket])]);
            }

            if (causes.OfType<LogEntry>().MaxBy(other => OutranksPromotion(other, entry)) is { } cause)
            {
                _void[entry] = cause;
            }
        }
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
        return seats is [{ IsAdmission: true } admission, ..] && seats.TrueForAll(_void.ContainsKey) ? _void[admission] : null;
    }

    // A single-use ticket survives the removal of an unrelated person only if the remover did not know the ticket, and so did not report it as revoked.
    private static bool Cancels(LogEntry revocation, LogEntry use)
    {
        var ticket = use.Ticket!;
        var terms = ticket.Content.Ticket;
        var isRelated = terms.IsReusable || (!use.Change!.Proof.IsEmpty && (revocation.Follows(ticket) || terms.Person == revocation.Target?.Person));
        var isBarred = (isRelated || use.NeedsSeat) && revocation.Bars(use.Subject, ticket);
        if (revocation.Follows(use))
        {
            return false;
        }

        if (isBarred)
        {
            return true;
        }

        return isRelated ? revocation.Revokes(ticket) : revocation.Withdraws(ticket);
    }

    // The first use of a single-use ticket wins. An admission without a proof yields to any other use, so stored logs keep their members.
    private LogEntry? FindRival(LogEntry use, IEnumerable<LogEntry> uses)
    {
        if (use.Ticket!.Content.Ticket.IsReusable)
        {
            return null;
        }

        var rivals = use.Change!.Proof.IsEmpty ? uses : uses.TakeWhile(other => other != use).Where(IsValid);
        return rivals.FirstOrDefault(other => other.Subject != use.Subject && other.IsConcurrentWith(use));
    }
}
