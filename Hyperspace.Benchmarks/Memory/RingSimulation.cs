using System.Collections.Immutable;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Benchmarks.Simulation;
using Hyperspace.Libp2p;

namespace Hyperspace.Benchmarks.Memory;

/// <summary>A class of peers with the same churn behavior.</summary>
/// <param name="Share">The fraction of all peers that belong to this class.</param>
/// <param name="MeanUptime">The mean time that a peer stays online.</param>
/// <param name="MeanDowntime">The mean time that a peer stays offline. Zero means that the peer leaves permanently and a new peer replaces it.</param>
internal sealed record PeerKind(double Share, TimeSpan MeanUptime, TimeSpan MeanDowntime)
{
    public ChurnModel Churn { get; } = new(1 / MeanUptime.TotalMinutes) { MeanAbsence = MeanDowntime };
}

/// <summary>The policy that selects the peers that store vnodes.</summary>
internal enum PlacementPolicy
{
    /// <summary>The production policy: only peers with proven uptime, once there are enough of them.</summary>
    Production,

    /// <summary>All peers, regardless of uptime.</summary>
    AllPeers,

    /// <summary>
    /// The production policy, except that a peer deletes a vnode as soon as three other peers hold it, even if the peer is still on the vnode's preference
    /// list.
    /// </summary>
    ReplicasOnly,
}

/// <summary>The result of a replica placement simulation.</summary>
/// <param name="Lost">The number of vnodes that lost every copy.</param>
/// <param name="Unreachable">The fraction of time for which a vnode had copies only on offline peers.</param>
/// <param name="CopiedPerDay">The number of vnodes copied to another peer per day, divided by the total number of vnodes.</param>
/// <param name="MaxLoadRatio">The vnode count of the most loaded ring member, divided by the mean.</param>
/// <param name="Members">The mean number of ring members.</param>
/// <param name="Online">The mean number of online peers.</param>
internal sealed record RingOutcome(int Lost, double Unreachable, double CopiedPerDay, double MaxLoadRatio, double Members, double Online);

/// <summary>
/// Simulates vnode replicas under churn in virtual time, using the production placement code. One observer that is always online decides placement, and all
/// peers are assumed to share its view. Peers leave without notice. A copy completes within one step, from any online peer that has the vnode.
/// </summary>
internal sealed class RingSimulation
{
    private const int Peers = 1000;
    private static readonly TimeSpan StepInterval = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan MaxAbsence = TimeSpan.FromMinutes(15);
    private static readonly PeerId Observer = SimulatedPeers.GetId(-2);

    private readonly VirtualTime _time = new();
    private readonly Random _random;
    private readonly PlacementPolicy _policy;
    private readonly HashSet<PeerId> _online = [];
    private readonly HashSet<PeerId>[] _copies = [.. Enumerable.Range(0, MemoryLimits.VnodeCount).Select(_ => new HashSet<PeerId>())];
    private readonly Dictionary<PeerId, ulong[]> _weights = [];
    private ReplicaTable _table = ReplicaTable.Empty;
    private Uptimes _uptimes = Uptimes.Empty;
    private RingMembership _membership = RingMembership.Empty;
    private PlacementRing _ring = PlacementRing.Empty;
    private int _next;

    private RingSimulation(IEnumerable<PeerKind> kinds, PlacementPolicy policy, int seed)
    {
        (_policy, _random) = (policy, new Random(seed));
        foreach (var kind in kinds)
        {
            for (var i = 0; i < Peers * kind.Share; i++)
            {
                var peer = SimulatedPeers.GetId(_next++);
                if (_random.NextDouble() < kind.MeanUptime / (kind.MeanUptime + kind.MeanDowntime))
                {
                    Join(peer, kind);
                }
                else
                {
                    _time.Schedule(kind.Churn.SampleAbsence(_random), () => Join(peer, kind));
                }
            }
        }
    }

    /// <summary>Runs the simulation for a number of days, after a warm-up period that only establishes each peer's uptime.</summary>
    public static RingOutcome Run(IEnumerable<PeerKind> kinds, PlacementPolicy policy, int seed, int warmUpDays, int days)
    {
        var simulation = new RingSimulation(kinds, policy, seed);
        for (var i = 0; i < warmUpDays * (TimeSpan.FromDays(1) / StepInterval); i++)
        {
            simulation.AdvanceStep();
        }

        simulation.UpdatePlacement();
        for (var vnode = 0; vnode < MemoryLimits.VnodeCount; vnode++)
        {
            simulation._copies[vnode].UnionWith(simulation.GetReplicas(vnode));
        }

        return simulation.Measure((int)(days * (TimeSpan.FromDays(1) / StepInterval)), days);
    }

    private RingOutcome Measure(int steps, int days)
    {
        var (copied, unreachable, maxLoadRatio, members, online) = (0L, 0L, 0.0, 0L, 0L);
        for (var i = 0; i < steps; i++)
        {
            AdvanceStep();
            unreachable += _copies.Count(copies => copies.Count > 0 && !copies.Overlaps(_online));
            UpdatePlacement();
            copied += Repair();
            var held = Enumerable.Range(0, MemoryLimits.VnodeCount).SelectMany(GetReplicas).CountBy(peer => peer).Max(peer => peer.Value);
            maxLoadRatio += (double)held * _ring.Members.Count / (MemoryLimits.VnodeCount * MemoryLimits.ReplicationFactor);
            (members, online) = (members + _ring.Members.Count, online + _online.Count);
        }

        return new RingOutcome(
            _copies.Count(copies => copies.Count == 0),
            (double)unreachable / (steps * MemoryLimits.VnodeCount),
            (double)copied / MemoryLimits.VnodeCount / days,
            maxLoadRatio / steps,
            (double)members / steps,
            (double)online / steps
        );
    }

    private void AdvanceStep()
    {
        _time.Run((long)StepInterval.TotalMilliseconds);
        var now = _time.GetUtcNow();
        foreach (var peer in _online.Where(peer => !_table.Replicas.ContainsKey(peer)))
        {
            _table = _table.With(
                new ReplicaPeer(peer, null, new HybridTime((ulong)now.ToUnixTimeMilliseconds(), 0), now, ImmutableDictionary<int, VnodeContent>.Empty)
            );
        }

        _table = _table.Refresh(_online, now, MaxAbsence, _ => []);
        if (_policy != PlacementPolicy.AllPeers)
        {
            _uptimes = _uptimes.Observe(Observer, [.. _table.Replicas.Keys], now, MaxAbsence);
            _membership = _membership.Next([.. _table.Replicas.Keys], _uptimes, _ => 0.5);
        }
    }

    private void UpdatePlacement()
    {
        var members = _membership.SelectMembers(_table.Replicas.Keys.Select(peer => new RingMember(peer, null)));
        if (!members.SequenceEqual(_ring.Members))
        {
            _ring = PlacementRing.Create(members, _weights);
        }
    }

    /// <summary>Copies vnodes to replicas that lack them and deletes surplus copies. Returns the number of copies made.</summary>
    private int Repair()
    {
        var copied = 0;
        for (var vnode = 0; vnode < MemoryLimits.VnodeCount; vnode++)
        {
            var (copies, replicas) = (_copies[vnode], GetReplicas(vnode).ToList());
            if (copies.Overlaps(_online))
            {
                copied += replicas.Count(replica => _online.Contains(replica) && copies.Add(replica));
            }

            if (replicas.TrueForAll(copies.Contains))
            {
                var retainingPeers = _policy == PlacementPolicy.ReplicasOnly ? replicas : _ring.PreferenceList(vnode);
                copies.RemoveWhere(peer => _online.Contains(peer) && !retainingPeers.Contains(peer));
            }
        }

        return copied;
    }

    private IEnumerable<PeerId> GetReplicas(int vnode) => _ring.PreferenceList(vnode).Take(MemoryLimits.ReplicationFactor);

    private void Join(PeerId peer, PeerKind kind)
    {
        _online.Add(peer);
        _time.Schedule(kind.Churn.SampleNextDeparture(1, _random), () => Leave(peer, kind));
    }

    private void Leave(PeerId peer, PeerKind kind)
    {
        _online.Remove(peer);
        if (kind.MeanDowntime > TimeSpan.Zero)
        {
            _time.Schedule(kind.Churn.SampleAbsence(_random), () => Join(peer, kind));
            return;
        }

        foreach (var copies in _copies)
        {
            copies.Remove(peer);
        }

        Join(SimulatedPeers.GetId(_next++), kind);
    }
}
