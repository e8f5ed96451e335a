using System.Collections.Immutable;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>Decides which of the peers that offer storage may host partitions (vnodes) of the distributed memory. This type is immutable.</summary>
/// <param name="RequiresUptime">Whether only proven peers host vnodes, which is the case when there are enough of them.</param>
/// <param name="Proven">The peers that have high uptime and an acceptable reputation.</param>
/// <param name="Excluded">The peers that are excluded for low reputation.</param>
internal sealed record RingMembership(bool RequiresUptime, ImmutableHashSet<PeerId> Proven, ImmutableHashSet<PeerId> Excluded)
{
    /// <summary>
    /// The number of reliable peers (peers with proven high uptime) that must exist before hosting is restricted to them. Until then, any peer may host
    /// partitions (vnodes) of the distributed memory. With 30 hosts, each holds a tenth of all partitions. If three of them fail simultaneously, the chance of
    /// losing data is one in six. With fewer hosts, both the load and the risk grow quickly.
    /// </summary>
    public const int MinProvenPeers = 30;

    // Below this number, all peers host vnodes again. Between the two thresholds, the mode does not change.
    private const int MinProvenPeersToContinue = 20;

    // Three failed calls with no successes fall below the first threshold, and so does a peer caught forging runs. Unknown peers have a reputation of 0.5.
    private const double MinReputationToStay = 0.25;
    private const double MinReputationToReturn = 1.0 / 3;

    private const string NoPublicRange = "local";

    /// <summary>The membership with no known peers.</summary>
    public static RingMembership Empty { get; } = new(RequiresUptime: false, [], []);

    /// <summary>Recomputes which peers may host partitions of the distributed memory, based on their current uptimes and reputations.</summary>
    /// <param name="candidates">The online peers that offer to host vnodes.</param>
    /// <param name="uptimes">The observed uptime of each peer.</param>
    /// <param name="getReputation">Returns a peer's reputation, from 0 to 1.</param>
    public RingMembership Next(IReadOnlyCollection<PeerId> candidates, Uptimes uptimes, Func<string, double> getReputation)
    {
        var excluded = candidates
            .Where(peer => getReputation(peer.ToString()) < (Excluded.Contains(peer) ? MinReputationToReturn : MinReputationToStay))
            .ToImmutableHashSet();
        var proven = candidates.Where(peer => !excluded.Contains(peer) && uptimes.Get(peer).IsProven(Proven.Contains(peer))).ToImmutableHashSet();
        return new RingMembership(proven.Count >= (RequiresUptime ? MinProvenPeersToContinue : MinProvenPeers), proven, excluded);
    }

    /// <summary>
    /// Filters the given peers to those that are allowed to host partitions (vnodes) of the distributed memory. The result is ordered by peer id.
    /// </summary>
    public IReadOnlyList<RingMember> SelectMembers(IEnumerable<RingMember> candidates)
    {
        var members = candidates
            .Where(candidate => RequiresUptime ? Proven.Contains(candidate.Peer) : !Excluded.Contains(candidate.Peer))
            .OrderBy(m => m.Peer)
            .ToList();

        // In a public network, peers without a public address share one range. Otherwise they could occupy every replica of a vnode. Count ranges instead of
        // peers, so that fake identities without a range cannot outvote real peers.
        var ranges = members.Select(member => member.Range).OfType<string>().Distinct(StringComparer.Ordinal).Count();
        return RequiresUptime && ranges >= MinProvenPeersToContinue
            ? members.ConvertAll(member => member with { Range = member.Range ?? NoPublicRange })
            : members;
    }
}
