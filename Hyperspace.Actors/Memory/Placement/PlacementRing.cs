using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>A peer that may hold vnodes.</summary>
/// <param name="Peer">Its id.</param>
/// <param name="Range">The address range that it is in; null: a local one, or unknown.</param>
internal sealed record RingMember(PeerId Peer, string? Range)
{
    /// <summary>The range of an address of which one peer may hold a vnode: whoever has many addresses mostly has them side by side.</summary>
    /// <returns>The first 24 bits of IPv4, the first 48 of IPv6; null for addresses that are not public.</returns>
    public static string? RangeOf(IPAddress address)
    {
        var plain = address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
        return PublicAddresses.IsPublic(plain) ? Convert.ToHexStringLower(plain.GetAddressBytes(), 0, plain.GetAddressBytes().Length == 4 ? 3 : 6) : null;
    }
}

/// <summary>
/// Which peers hold which vnode: those with the highest hash of peer and vnode (rendezvous hashing), so that a peer that joins or leaves moves its own
/// share only. Pure; the same members give the same ring on every peer. Immutable.
/// </summary>
internal sealed class PlacementRing
{
    private readonly PeerId[][] _lines;

    private readonly HashSet<string> _ids;

    private PlacementRing(IReadOnlyList<RingMember> members, PeerId[][] lines)
    {
        (Members, _lines) = (members, lines);
        _ids = [.. members.Select(member => member.Peer.ToString())];
    }

    /// <summary>Nobody.</summary>
    public static PlacementRing Empty { get; } = Of([]);

    /// <summary>The peers of the ring.</summary>
    public IReadOnlyList<RingMember> Members { get; }

    /// <summary>The ring of these members.</summary>
    /// <param name="members">The members.</param>
    /// <param name="known">Hashes that were computed before.</param>
    public static PlacementRing Of(IReadOnlyList<RingMember> members, Dictionary<PeerId, ulong[]>? known = null)
    {
        var ranges = members
            .GroupBy(member => member.Range ?? member.Peer.ToString(), StringComparer.Ordinal)
            .Select(range => range.Select(member => (member.Peer, Weights: WeightsOf(member.Peer, known))).ToArray())
            .ToArray();
        var lines = new PeerId[MemoryLimits.Vnodes][];
        for (var vnode = 0; vnode < lines.Length; vnode++)
        {
            lines[vnode] = LineOf(vnode, ranges);
        }

        return new PlacementRing(members, lines);
    }

    /// <summary>Whether a peer is a member.</summary>
    /// <param name="peer">Its id.</param>
    public bool Contains(string peer) => _ids.Contains(peer);

    /// <summary>The peers in line for a vnode: the first three hold it, the next ones while those are away.</summary>
    public IReadOnlyList<PeerId> LineOf(int vnode) => _lines[vnode];

    /// <summary>Whether a peer is one of the holders of a vnode.</summary>
    public bool IsHolder(PeerId peer, int vnode) => Array.IndexOf(_lines[vnode], peer) is >= 0 and < MemoryLimits.Copies;

    private static PeerId[] LineOf(int vnode, (PeerId Peer, ulong[] Weights)[][] ranges)
    {
        // A peer that has just started is alone.
        if (ranges.Length < 2)
        {
            return ranges.Length == 0 ? [] : [FirstOf(vnode, ranges[0]).Peer];
        }

        var best = new PriorityQueue<PeerId, ulong>();
        foreach (var range in ranges)
        {
            // The best of each range first: a range with many peers must not crowd the others out.
            var first = FirstOf(vnode, range);
            if (best.Count < MemoryLimits.InLine)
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

    private static (PeerId Peer, ulong[] Weights) FirstOf(int vnode, (PeerId Peer, ulong[] Weights)[] range)
    {
        var first = range[0];
        for (var i = 1; i < range.Length; i++)
        {
            first = range[i].Weights[vnode] > first.Weights[vnode] ? range[i] : first;
        }

        return first;
    }

    private static ulong[] WeightsOf(PeerId peer, Dictionary<PeerId, ulong[]>? known)
    {
        if (known?.GetValueOrDefault(peer) is { } weights)
        {
            return weights;
        }

        weights = new ulong[MemoryLimits.Vnodes];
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

        if (known is not null)
        {
            known[peer] = weights;
        }

        return weights;
    }
}
