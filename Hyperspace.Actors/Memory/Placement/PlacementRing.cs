using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>A peer that is eligible to host vnodes (partitions of the distributed memory).</summary>
/// <param name="Peer">The peer's id.</param>
/// <param name="Range">The peer's address range, or null if its address is local or unknown.</param>
internal sealed record RingMember(PeerId Peer, string? Range)
{
    /// <summary>
    /// Returns the network prefix of an IP address. Peers with the same prefix often have the same operator, so at most one of them can host any given
    /// partition of the distributed memory.
    /// </summary>
    /// <returns>The first 24 bits of an IPv4 address or the first 48 bits of an IPv6 address, or null if the address is not public.</returns>
    public static string? GetAddressRange(IPAddress address)
    {
        var plain = address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
        return PublicAddresses.IsPublic(plain) ? Convert.ToHexStringLower(plain.GetAddressBytes(), 0, plain.GetAddressBytes().Length == 4 ? 3 : 6) : null;
    }
}

/// <summary>
/// Assigns vnodes (partitions of the distributed memory) to peers by rendezvous hashing. Each peer is hashed together with the vnode, and the peers with the
/// highest hashes host that vnode. When a peer joins or leaves, only the vnodes that it hosts are moved. The ring is immutable, and the same members produce
/// the same ring on every peer.
/// </summary>
internal sealed class PlacementRing
{
    private readonly PeerId[][] _preferenceLists;

    private PlacementRing(IReadOnlyList<RingMember> members, PeerId[][] preferenceLists) => (Members, _preferenceLists) = (members, preferenceLists);

    /// <summary>The ring with no members.</summary>
    public static PlacementRing Empty { get; } = Create([]);

    /// <summary>The members of the ring.</summary>
    public IReadOnlyList<RingMember> Members { get; }

    /// <summary>Builds the ring for a set of members.</summary>
    /// <param name="members">The ring members.</param>
    /// <param name="weightCache">An optional cache of each peer's hashes.</param>
    public static PlacementRing Create(IReadOnlyList<RingMember> members, Dictionary<PeerId, ulong[]>? weightCache = null)
    {
        var ranges = members
            .GroupBy(member => member.Range ?? member.Peer.ToString(), StringComparer.Ordinal)
            .Select(range => range.Select(member => (member.Peer, Weights: GetWeights(member.Peer, weightCache))).ToArray())
            .ToArray();
        var preferenceLists = new PeerId[MemoryLimits.VnodeCount][];
        for (var vnode = 0; vnode < preferenceLists.Length; vnode++)
        {
            preferenceLists[vnode] = PreferenceList(vnode, ranges);
        }

        return new PlacementRing(members, preferenceLists);
    }

    /// <summary>
    /// Returns the peers that can host a partition (vnode), in order of preference. The first three host the partition's replicas, and the rest are fallbacks
    /// for when one of those three is unavailable.
    /// </summary>
    public IReadOnlyList<PeerId> PreferenceList(int vnode) => _preferenceLists[vnode];

    /// <summary>Returns whether a peer is a replica of a storage partition.</summary>
    public bool IsReplica(PeerId peer, int vnode) => Array.IndexOf(_preferenceLists[vnode], peer) is >= 0 and < MemoryLimits.ReplicationFactor;

    private static PeerId[] PreferenceList(int vnode, (PeerId Peer, ulong[] Weights)[][] ranges)
    {
        // A peer that has just started is the only member.
        if (ranges.Length < 2)
        {
            return ranges.Length == 0 ? [] : [GetHighestWeighted(vnode, ranges[0]).Peer];
        }

        var best = new PriorityQueue<PeerId, ulong>();
        foreach (var range in ranges)
        {
            // Take only the best peer of each range, so that a range with many peers cannot crowd out other ranges.
            var first = GetHighestWeighted(vnode, range);
            if (best.Count < MemoryLimits.PreferenceListLength)
            {
                best.Enqueue(first.Peer, first.Weights[vnode]);
            }
            else
            {
                best.EnqueueDequeue(first.Peer, first.Weights[vnode]);
            }
        }

        return [.. best.UnorderedItems.OrderByDescending(candidate => candidate.Priority).Select(candidate => candidate.Element)];
    }

    private static (PeerId Peer, ulong[] Weights) GetHighestWeighted(int vnode, (PeerId Peer, ulong[] Weights)[] range)
    {
        var first = range[0];
        for (var i = 1; i < range.Length; i++)
        {
            first = range[i].Weights[vnode] > first.Weights[vnode] ? range[i] : first;
        }

        return first;
    }

    private static ulong[] GetWeights(PeerId peer, Dictionary<PeerId, ulong[]>? weightCache)
    {
        if (weightCache?.GetValueOrDefault(peer) is { } weights)
        {
            return weights;
        }

        weights = new ulong[MemoryLimits.VnodeCount];
        var seed = Encoding.UTF8.GetBytes("hyperspace-memory-ring:1\n" + peer);
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        byte[] input = [.. seed, 0, 0];
        for (var i = 0; i < weights.Length; i++)
        {
            if (i % 4 == 0)
            {
                BinaryPrimitives.WriteUInt16BigEndian(input.AsSpan(seed.Length), (ushort)(i / 4));
                SHA256.HashData(input, hash);
            }

            weights[i] = BinaryPrimitives.ReadUInt64BigEndian(hash[(i % 4 * 8)..]);
        }

        if (weightCache is not null)
        {
            weightCache[peer] = weights;
        }

        return weights;
    }
}
