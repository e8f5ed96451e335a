using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>Reports a lack of contact with a circle: a stale sync, records that no other member has, and pending joins. This type is thread-safe.</summary>
internal sealed class SyncHealth(CurrentCircles circles, SyncTimes syncs, RecordStore store, ISwitch network)
{
    /// <summary>Returns the problem that describes an incomplete join.</summary>
    public static CircleProblem Describe(PendingJoin join)
    {
        var leave = $"run 'hyperspace circle leave {join.TicketId}'.";
        return join.Error.Length == 0
            ? Warn($"The join with ticket {join.TicketId} is pending.", $"It completes by itself when a member is online. To cancel it, {leave}")
            : Warn($"The join with ticket {join.TicketId} failed. {join.Error}", $"To dismiss this warning, {leave}");
    }

    /// <summary>Returns a circle's problem, if it has one. Reads the store only while the circle is out of contact.</summary>
    public IEnumerable<CircleProblem> GetProblems(LocalCircle circle)
    {
        var state = circles.State;
        var others = circle.Log.Roster.Members.Where(member => member.PeerId != state.Self).ToList();
        if (others.Count == 0 || !state.IsActive(circle))
        {
            return [];
        }

        string?[] sentences = [DescribeSilence(circle, others, state), DescribeWaiting(circle, others, state.Now)];
        var problem = string.Join(' ', sentences.OfType<string>());
        if (problem.Length == 0)
        {
            return [];
        }

        var remedy =
            "Records travel while two members are online. If that is rare, add an always-on member: run 'hyperspace setup TICKET --always-on' "
            + $"on a server, with a ticket from 'hyperspace circle invite {circle.Name} --device-of {CircleCommands.Me}'.";
        return [Warn(problem, remedy)];
    }

    private static CircleProblem Warn(string problem, string remedy) => new(IsBroken: false, problem, remedy) { IsAboutSync = true };

    // The user's own devices say nothing about the team, unless they relay a teammate's records.
    private string? DescribeSilence(LocalCircle circle, List<AdmittedPeer> others, CirclesState state)
    {
        var person = circle.Log.Roster.Find(state.Self)?.Person;
        var teammates = others.FindAll(member => member.Person != person);
        if (teammates.Count == 0)
        {
            teammates = others;
        }

        var last = FindLastSync(circle, teammates);
        if (state.Now - last < CircleLimits.StaleSyncAge)
        {
            return null;
        }

        var lastContact = new[] { last, FindLastWrite(circle, teammates) }.Max() ?? circle.ChangedAt;
        var silence = state.Now - lastContact;
        return silence < CircleLimits.StaleSyncAge ? null : $"'{circle.Name}' has not synced with a teammate for {silence.Days} days.";
    }

    private string? DescribeWaiting(LocalCircle circle, List<AdmittedPeer> others, DateTimeOffset now)
    {
        var last = FindLastSync(circle, others) ?? FindLastWrite(circle, others);
        var memberIds = others.Select(member => PeerId.Parse(member.PeerId));
        var isConnected = network.ConnectedPeers.Concat(network.LimitedPeers).Intersect(memberIds).Any();
        var sinceContact = now - (last ?? circle.ChangedAt);
        if (isConnected && sinceContact < 2 * CircleLimits.SyncInterval)
        {
            return null;
        }

        return store.CountOwnText(circle.Id, last?.ToUnixTimeMilliseconds() ?? 0) switch
        {
            0 => null,
            1 => $"1 record is waiting to reach a member of '{circle.Name}'.",
            var count => $"{count} records are waiting to reach a member of '{circle.Name}'.",
        };
    }

    private DateTimeOffset? FindLastSync(LocalCircle circle, List<AdmittedPeer> members) => members.Max(member => syncs.Find(circle.Id, member.PeerId));

    private DateTimeOffset? FindLastWrite(LocalCircle circle, List<AdmittedPeer> members)
    {
        var latestMs = members.Max(member => store.GetLatestWrite(circle.Id, member.PeerId));
        return latestMs > 0 ? DateTimeOffset.FromUnixTimeMilliseconds(latestMs) : null;
    }
}
