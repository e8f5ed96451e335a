using System.Collections.Immutable;
using System.Net;
using Hyperspace.Actors.Identity;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>A summary of the records that a replica has for one partition (vnode) of the distributed memory.</summary>
/// <param name="Count">The number of records.</param>
/// <param name="Fingerprint">A fingerprint of the record ids.</param>
internal readonly record struct VnodeContent(int Count, ulong Fingerprint);

/// <summary>A peer that announced that it hosts vnode replicas.</summary>
/// <param name="Peer">The peer's id.</param>
/// <param name="Range">The peer's announced address range, or null if it has no public address.</param>
/// <param name="Announced">The time of the announcement, by the announcing peer's clock.</param>
/// <param name="LastSeen">The time at which the peer was last seen, by the local clock.</param>
/// <param name="Vnodes">A summary of each vnode that the peer hosts.</param>
internal sealed record ReplicaPeer(PeerId Peer, string? Range, HybridTime Announced, DateTimeOffset LastSeen, ImmutableDictionary<int, VnodeContent> Vnodes)
{
    /// <summary>
    /// The IP address prefix that the remote peer actually connects from, if it differs from the prefix that the peer announced. Null if no mismatch is known.
    /// </summary>
    public string? VerifiedRange { get; init; }

    /// <summary>A number that changes when the peer restarts. A restarted peer may have lost records.</summary>
    public ulong Incarnation { get; init; }

    /// <summary>Returns the summary of the peer's records for a vnode.</summary>
    public VnodeContent GetContent(int vnode) => Vnodes.GetValueOrDefault(vnode);
}

/// <summary>An immutable table of the known peers that host replicas of the distributed memory.</summary>
/// <param name="Replicas">The replica peers, by peer id.</param>
internal sealed record ReplicaTable(ImmutableDictionary<PeerId, ReplicaPeer> Replicas)
{
    // Identities are free to create, so a full table rejects new strangers instead of evicting existing peers.
    private const int MaxReplicaPeers = 4096;

    /// <summary>The table with no replica peers.</summary>
    public static ReplicaTable Empty { get; } = new(ImmutableDictionary<PeerId, ReplicaPeer>.Empty);

    /// <summary>
    /// Returns the table updated with a peer's announcement. The announcement is ignored if the table already has a newer one from the same peer.
    /// </summary>
    public ReplicaTable With(ReplicaPeer announced, bool isTrusted = false)
    {
        if (Replicas.TryGetValue(announced.Peer, out var known) && known.Announced.CompareTo(announced.Announced) >= 0)
        {
            return this;
        }

        return known is null && !isTrusted && Replicas.Count >= MaxReplicaPeers
            ? this
            : new ReplicaTable(Replicas.SetItem(announced.Peer, announced with { VerifiedRange = known?.VerifiedRange }));
    }

    /// <summary>Returns the table without a peer that announced its departure.</summary>
    public ReplicaTable Without(PeerId peer) => Replicas.ContainsKey(peer) ? new ReplicaTable(Replicas.Remove(peer)) : this;

    /// <summary>Updates the last-seen time and the network prefix of each connected peer. Also removes peers that have been absent for too long.</summary>
    /// <param name="connected">The connected peers.</param>
    /// <param name="now">The current time.</param>
    /// <param name="maxAbsence">The maximum time that a peer can be absent before it is removed.</param>
    /// <param name="getAddresses">Returns the remote addresses of the connections to a peer.</param>
    public ReplicaTable Refresh(
        IReadOnlyCollection<PeerId> connected,
        DateTimeOffset now,
        TimeSpan maxAbsence,
        Func<PeerId, IReadOnlyList<IPAddress>> getAddresses
    )
    {
        var replicas = Replicas.ToBuilder();
        foreach (var replica in Replicas.Values)
        {
            if (connected.Contains(replica.Peer))
            {
                replicas[replica.Peer] = replica with { LastSeen = now, VerifiedRange = GetVerifiedRange(replica, getAddresses(replica.Peer)) };
            }
            else if (now - replica.LastSeen > maxAbsence)
            {
                replicas.Remove(replica.Peer);
            }
        }

        return new ReplicaTable(replicas.ToImmutable());
    }

    // A peer that announces no public address has no range, wherever it connects from, because peers without a connection to it could not observe that range.
    private static string? GetVerifiedRange(ReplicaPeer replica, IReadOnlyList<IPAddress> addresses)
    {
        var ranges = addresses.Select(RingMember.GetAddressRange).OfType<string>().Order(StringComparer.Ordinal).ToList();
        return replica.Range is null || ranges.Contains(replica.Range) ? null : ranges.FirstOrDefault() ?? replica.VerifiedRange;
    }
}
