using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>
/// Assigns vnodes (partitions of one author's notes) to peers by rendezvous hashing. Each peer is hashed together with the vnode, and the peers with the
/// highest hashes host that vnode. When a peer joins or leaves, only the vnodes that it hosts are moved. The same members produce the same ring on every peer.
/// This type is thread-safe.
/// </summary>
/// <param name="members">The ring's members.</param>
internal sealed class PlacementRing(IEnumerable<PeerId> members)
{
    private readonly PeerId[]?[] _preferenceLists = new PeerId[]?[MemoryLimits.VnodeCount];

    /// <summary>The members, ordered by peer ID.</summary>
    public IReadOnlyList<PeerId> Members { get; } = [.. members.Distinct().Order()];

    /// <summary>Returns the peers that can host a vnode, in order of preference. The first three host its replicas, and the rest are fallbacks.</summary>
    public IReadOnlyList<PeerId> PreferenceList(int vnode) =>
        _preferenceLists[vnode] ??= [.. Members.OrderByDescending(peer => GetWeight(peer, vnode)).Take(MemoryLimits.RingSize)];

    /// <summary>Returns whether a peer is a replica of a vnode.</summary>
    public bool IsReplica(PeerId peer, int vnode) => PreferenceList(vnode).Take(ReplicationLimits.ReplicationFactor).Contains(peer);

    private static ulong GetWeight(PeerId peer, int vnode)
    {
        byte[] input = [.. Encoding.UTF8.GetBytes("hyperspace-memory-ring:1\n" + peer), 0, 0];
        BinaryPrimitives.WriteUInt16BigEndian(input.AsSpan(^2), (ushort)(vnode / 4));
        return BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(input).AsSpan(vnode % 4 * 8));
    }
}
