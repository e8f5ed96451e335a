using System.Collections.Immutable;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Benchmarks.Simulation;
using Hyperspace.Libp2p;

namespace Hyperspace.Benchmarks.Memory;

/// <summary>Measures how many Sybil identities are needed to hold all replicas of a chosen vnode, with and without the membership rules.</summary>
internal static class CaptureSimulation
{
    private const int Honest = 100;
    private const int MaxSybils = 4000;
    private static readonly Uptime FullUptime = new(Uptime.Window, Uptime.Window);

    public static IReadOnlyList<Figure> Run()
    {
        var weights = new Dictionary<PeerId, ulong[]>();
        var honest = Enumerable.Range(0, Honest).Select(i => new RingMember(SimulatedPeers.GetId(i), $"honest {i}")).ToList();
        var sybils = Enumerable.Range(Honest, MaxSybils).Select(i => new RingMember(SimulatedPeers.GetId(i), $"range {i}")).ToList();
        var keys = sybils.Select(member => member.Peer).ToHashSet();
        int CountCaptured(IEnumerable<RingMember> attackers, Uptimes uptimes)
        {
            var all = honest.Concat(attackers).ToList();
            var members = RingMembership.Empty.Next([.. all.Select(member => member.Peer)], uptimes, _ => 0.5).SelectMembers(all);
            var ring = PlacementRing.Create(members, weights);
            return Enumerable
                .Range(0, MemoryLimits.VnodeCount)
                .Count(vnode => ring.PreferenceList(vnode).Take(MemoryLimits.ReplicationFactor).All(keys.Contains));
        }

        // Find the fewest identities that capture half of all vnodes. This is the median number needed to capture any one vnode.
        var (low, high) = (0, MaxSybils);
        while (high - low > 1)
        {
            var middle = (low + high) / 2;
            (low, high) = 2 * CountCaptured(sybils.Take(middle), Uptimes.Empty) < MemoryLimits.VnodeCount ? (middle, high) : (low, middle);
        }

        var honestUptimes = CreateProvenUptimes(honest);
        var allUptimes = CreateProvenUptimes([.. honest, .. sybils]);
        var unit = $"of {MemoryLimits.VnodeCount}";
        return
        [
            new Figure($"Sybil identities needed to capture a chosen vnode among {Honest} peers, without the membership rules", high, "", 300, "expected"),
            new Figure($"vnodes captured by {MaxSybils} new identities", CountCaptured(sybils, honestUptimes), unit, AtMost: 0),
            new Figure(
                "vnodes captured, identities mostly online for a day, in one address range",
                CountCaptured(sybils.Select(m => m with { Range = "one" }), allUptimes),
                unit,
                AtMost: 0
            ),
            new Figure(
                "vnodes captured, identities mostly online for a day, without a public address",
                CountCaptured(sybils.Select(m => m with { Range = null }), allUptimes),
                unit,
                AtMost: 0
            ),
            new Figure("vnodes captured, identities mostly online for a day, each in its own address range", CountCaptured(sybils, allUptimes), unit),
        ];
    }

    private static Uptimes CreateProvenUptimes(IEnumerable<RingMember> members) =>
        new(members.ToImmutableDictionary(member => member.Peer, _ => FullUptime), null);
}
