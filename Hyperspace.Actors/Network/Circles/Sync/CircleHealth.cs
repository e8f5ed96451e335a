using System.Collections.Concurrent;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>Finds the problems of a circle, from its log and from what the exchanges of logs revealed. This type is thread-safe.</summary>
internal sealed class CircleHealth(CurrentCircles circles, TimeProvider time)
{
    private const int MaxInstances = 4;
    private static readonly TimeSpan DuplicateLifetime = 3 * CircleLimits.SyncInterval;

    // Only peers with a seat are tracked, so the log bounds these tables.
    private readonly ConcurrentDictionary<string, ulong[]> _instances = new();
    private readonly ConcurrentDictionary<string, long> _duplicates = new();
    private readonly ConcurrentDictionary<(string CircleId, string PeerId), bool> _forks = new();

    /// <summary>Records the instance number that a member sent. Returns true if an earlier number has returned, which a restart never causes.</summary>
    public bool ObserveInstance(string peerId, ulong instance)
    {
        var seen = _instances.GetValueOrDefault(peerId, []);
        _instances[peerId] = [.. seen.Prepend(instance).Distinct().Take(MaxInstances)];
        if (Array.IndexOf(seen, instance) > 0)
        {
            ReportDuplicate(peerId);
        }

        return IsDuplicate(peerId);
    }

    /// <summary>Records that an identity runs in two places.</summary>
    public void ReportDuplicate(string peerId) => _duplicates[peerId] = time.GetTimestamp();

    /// <summary>Records whether this peer or a member rejected the other's log entries in their latest exchange.</summary>
    public void ReportFork(string circleId, string peerId, bool isForked) => _forks[(circleId, peerId)] = isForked;

    /// <summary>Returns the problems of a circle.</summary>
    public IEnumerable<CircleProblem> GetProblems(LocalCircle circle)
    {
        var state = circles.State;
        var roster = circle.Log.Roster;
        var names = circles.GetNames(circle);
        var name = circle.Name;
        var recover = $"run 'hyperspace circle recover {name}' with the recovery key";
        if (!state.IsActive(circle))
        {
            yield return Warning(circle.DescribeEnd(state.Self), $"Ask an admin for a new ticket, {recover}, or run 'hyperspace circle leave {name}'.");
            yield break;
        }

        if (roster.NeedsUpgrade)
        {
            yield return Broken($"Sharing with '{name}' has stopped, because the circle uses a feature of a later version.", "Upgrade Hyperspace.");
        }

        var admins = roster.Members.Where(member => member.Role == CircleRole.Admin).ToList();
        if (admins.Count == 0)
        {
            yield return Broken($"'{name}' has no admin.", $"On one member, {recover}.");
        }
        else if (admins is [var only] && only.PeerId == state.Self && roster.Members.Count() > 1)
        {
            yield return Warning($"This peer is the only admin of '{name}'.", $"In case it is lost, run 'hyperspace circle promote {name} PEER'.");
        }

        var mutual = roster.Mutual.FindAll(entry => entry.Index >= circle.GetCheckpoint(state.Now));
        if (mutual.Count > 0)
        {
            var removed = string.Join(" and ", mutual.Select(entry => names.GetName(entry.Subject)).Distinct());
            yield return Warning(
                $"'{name}' had a fork: {removed} removed each other.",
                $"Their other concurrent changes are void. Check 'hyperspace circle members {name}'."
            );
        }

        foreach (var member in roster.Members.Where(member => _forks.GetValueOrDefault((circle.Id, member.PeerId))))
        {
            yield return Broken(
                $"'{name}' has a fork: this peer and {names.GetName(member.PeerId)} have membership logs that cannot be merged.",
                $"Upgrade both, and compare 'hyperspace circle members {name}'. The peer with the wrong list must leave the circle and join again."
            );
        }

        foreach (var member in roster.Members.Where(member => IsDuplicate(member.PeerId)))
        {
            var owner = member.PeerId == state.Self ? "this peer" : names.GetName(member.PeerId);
            yield return Warning(
                $"The identity of {owner} in '{name}' runs in two places.",
                "Stop the copy, and let it join with a new data directory. If nobody made a copy, remove the member with --compromised."
            );
        }
    }

    /// <summary>Returns the problems with tickets and the recovery key, which only an admin can solve.</summary>
    public IEnumerable<CircleProblem> GetCredentialProblems(LocalCircle circle)
    {
        var state = circles.State;
        if (state.GetRole(circle) != CircleRole.Admin)
        {
            yield break;
        }

        var roster = circle.Log.Roster;
        var names = circles.GetNames(circle);
        var admins = roster.Members.Where(member => member.Role == CircleRole.Admin).Select(member => member.Person).ToList();
        foreach (var holder in roster.RecoveryHolders.Where(holder => !admins.Contains(names.GetPerson(holder))))
        {
            yield return Warning(
                $"{names.GetName(holder)} is no longer an admin of '{circle.Name}', but may have its recovery key.",
                $"Run 'hyperspace circle replace-recovery-key {circle.Name}'."
            );
        }

        var ownKey = circle.Log.Entries.FindLast(entry => entry.Content.HasRecovery && entry.Author == state.Self);
        if (ownKey is not null && !roster.RecoveryGrant!.Includes(ownKey))
        {
            yield return Warning(
                $"The recovery key of '{circle.Name}' that this peer printed is void. The key of {names.GetName(roster.RecoveryGrant.Author)} counts.",
                $"Run 'hyperspace circle replace-recovery-key {circle.Name}'."
            );
        }

        var checkpoint = circle.GetCheckpoint(state.Now);
        foreach (var member in roster.Members.Where(member => roster.FindOverruled(member)?.Index >= checkpoint))
        {
            yield return Warning(
                $"{names.GetName(member.PeerId)} is in '{circle.Name}' only because an admin promoted it, unaware that its ticket was revoked or used.",
                $"If it should be out, run 'hyperspace circle remove {circle.Name} {member.PeerId}'."
            );
        }

        foreach (var (lost, kept) in roster.DoubleUses)
        {
            var isRecent = Math.Max(lost.Index, kept.Index) >= checkpoint;
            if (isRecent && circle.Log.FindMember(lost.Subject) is null && circle.Log.FindMember(kept.Subject) is not null)
            {
                yield return Warning(
                    $"A single-use ticket of '{circle.Name}' was used twice. {names.GetName(kept.Subject)} stays, {roster.ChooseName(lost.Change!)} is out, "
                        + "and the circle's key was replaced. Both could read the earlier records.",
                    $"If the wrong peer stayed, run 'hyperspace circle remove {circle.Name} {kept.Subject} --compromised'. The other needs a new ticket."
                );
            }
        }
    }

    /// <summary>Reports the text that removals have excluded, given its count by author. A withdrawal with <c>--compromised</c> is intended.</summary>
    public IEnumerable<CircleProblem> Explain(LocalCircle circle, IEnumerable<KeyValuePair<string, int>> withheld) =>
        from author in withheld
        where circles.State.IsActive(circle) && circle.Log.Roster.GetAuthors(circle.Id).Former.Any(former => former.Author == author.Key)
        select Warning(
            $"'{circle.Name}' excludes {author.Value} of the records by {circles.GetNames(circle).GetName(author.Key)}, whose removal did not list them.",
            "To restore them, an admin must admit the author again. Otherwise they are erased after 30 days, except for the author's private copies."
        );

    private static CircleProblem Warning(string problem, string remedy) => new(IsBroken: false, problem, remedy);

    private static CircleProblem Broken(string problem, string remedy) => new(IsBroken: true, problem, remedy);

    private bool IsDuplicate(string peerId) => _duplicates.TryGetValue(peerId, out var at) && time.GetElapsedTime(at) < DuplicateLifetime;
}
