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
    private const int Most = 4000;
    private static readonly Uptime Steady = new(Uptime.Window, Uptime.Window);

    public static IReadOnlyList<Figure> Run()
    {
        var weights = new Dictionary<PeerId, ulong[]>();
        var honest = Enumerable.Range(0, Honest).Select(i => new RingMember(SimulatedPeers.Id(i), $"honest {i}")).ToList();
        var crowd = Enumerable.Range(Honest, Most).Select(i => new RingMember(SimulatedPeers.Id(i), $"range {i}")).ToList();
        var keys = crowd.Select(member => member.Peer).ToHashSet();
        int Captured(IEnumerable<RingMember> madeUp, Uptimes uptimes)
        {
            var all = honest.Concat(madeUp).ToList();
            var members = Membership.Empty.Next([.. all.Select(member => member.Peer)], uptimes, _ => 0.5).Of(all);
            var ring = PlacementRing.Of(members, weights);
            return Enumerable.Range(0, MemoryLimits.Vnodes).Count(vnode => ring.LineOf(vnode).Take(MemoryLimits.Copies).All(keys.Contains));
        }

        // // Find the fewest identities that capture half of all vnodes. This is the median number needed to capture any one vnode.
        var (few, many) = (0, Most);
        while (many - few > 1)
        {
            var middle = (few + many) / 2;
            (few, many) = 2 * Captured(crowd.Take(middle), Uptimes.Empty) < MemoryLimits.Vnodes ? (middle, many) : (few, middle);
        }

        var proven = Proven(honest);
        var patient = Proven([.. honest, .. crowd]);
        var unit = $"of {MemoryLimits.Vnodes}";
        return
        [
            new Figure($"Sybil identities needed to capture a chosen vnode among {Honest} peers, without the membership rules", many, "", 300, "expected"),
            new Figure($"vnodes captured by {Most} new identities", Captured(crowd, proven), unit, AtMost: 0),
            new Figure(
                "vnodes captured, identities mostly online for a day, in one address range",
                Captured(crowd.Select(m => m with { Range = "one" }), patient),
                unit,
                AtMost: 0
            ),
            new Figure("vnodes captured, identities mostly online for a day, without a public address", Captured(crowd.Select(m => m with { Range = null }), patient), unit, AtMost: 0),
            new Figure("vnodes captured, identities mostly online for a day, each in its own address range", Captured(crowd, patient), unit),
        ];
    }

    private static Uptimes Proven(IEnumerable<RingMember> members) => new(members.ToImmutableDictionary(member => member.Peer, _ => Steady), null);
}
