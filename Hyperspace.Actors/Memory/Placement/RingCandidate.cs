using System.Net;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>A storage peer that may become a member of this peer's ring.</summary>
/// <param name="Peer">The peer's ID.</param>
/// <param name="Range">The address range that the peer connected from, or null if its address is local or unknown.</param>
/// <param name="IsIndexPeer">Whether the peer is one of the index peers that are closest to the author's key. Every reader can reach such a peer.</param>
internal sealed record RingCandidate(PeerId Peer, string? Range = null, bool IsIndexPeer = false)
{
    /// <summary>The time at which the peer was last connected.</summary>
    public DateTimeOffset LastSeen { get; init; }

    /// <summary>Returns the first 24 bits of a public IPv4 address or the first 48 bits of a public IPv6 address. Returns null for other addresses.</summary>
    public static string? GetAddressRange(IPAddress address)
    {
        var plain = address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
        if (!PublicAddresses.IsPublic(plain))
        {
            return null;
        }

        return Convert.ToHexStringLower(plain.GetAddressBytes(), 0, plain.GetAddressBytes().Length == 4 ? 3 : 6);
    }

    /// <summary>
    /// Returns the members of an author's ring: the closest index peers, then the closest other candidates, then the author. Peers in one address range often
    /// have the same operator, so each range provides at most one member.
    /// </summary>
    /// <param name="author">The author.</param>
    /// <param name="candidates">The candidates, without the author.</param>
    /// <param name="isAuthorStoragePeer">Whether the author hosts replicas.</param>
    public static IReadOnlyList<PeerId> SelectMembers(PeerId author, IEnumerable<RingCandidate> candidates, bool isAuthorStoragePeer)
    {
        var key = RingRecords.GetKey(author);
        return
        [
            .. candidates
                .OrderByDescending(candidate => candidate.IsIndexPeer)
                .ThenBy(candidate => candidate.Peer.DhtPosition ^ key.Value)
                .DistinctBy(candidate => candidate.Range ?? candidate.Peer.ToString())
                .Select(candidate => candidate.Peer)
                .Concat(isAuthorStoragePeer ? [author] : [])
                .Take(MemoryLimits.RingSize),
        ];
    }
}
