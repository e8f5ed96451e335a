using System.Net;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Counts the peers per IP address for the IP colocation factor (P6). IPv6 addresses are grouped by /64, which one host can own entirely. IPv4-mapped IPv6
/// addresses count as IPv4.
/// </summary>
internal sealed class IpColocationTracker(int threshold, IReadOnlyList<IPNetwork> whitelist)
{
    private readonly Dictionary<IPAddress, HashSet<PeerScoreRecord>> _peers = [];

    /// <summary>Sets the addresses that a peer is counted under.</summary>
    public void Set(PeerScoreRecord peer, IEnumerable<IPAddress> addresses)
    {
        var next = addresses.Select(GetIpGroup).OfType<IPAddress>().ToHashSet();
        if (peer.Addresses is { } before)
        {
            foreach (var address in before.Where(a => !next.Contains(a)))
            {
                Remove(address, peer);
            }
        }

        foreach (var address in next)
        {
            if (!_peers.TryGetValue(address, out var peers))
            {
                _peers[address] = peers = [];
            }

            if (peers.Add(peer))
            {
                InvalidateScores(peers);
            }
        }

        peer.Addresses = next.Count > 0 ? next : null;
        peer.Invalidate();
    }

    /// <summary>Returns the P6 value: for each of the peer's addresses, the square of the number of peers above the threshold, summed.</summary>
    public double GetColocationFactor(PeerScoreRecord peer)
    {
        var sum = 0.0;
        foreach (var address in peer.Addresses ?? [])
        {
            var surplus = (double)Math.Max(0, _peers[address].Count - threshold);
            sum += surplus * surplus;
        }

        return sum;
    }

    private void Remove(IPAddress address, PeerScoreRecord peer)
    {
        var peers = _peers[address];
        peers.Remove(peer);
        if (peers.Count == 0)
        {
            _peers.Remove(address);
        }

        InvalidateScores(peers);
    }

    /// <summary>Invalidates the cached scores of all peers that share an address, after a peer is added or removed.</summary>
    private void InvalidateScores(HashSet<PeerScoreRecord> peers)
    {
        if (peers.Count < threshold)
        {
            return;
        }

        foreach (var peer in peers)
        {
            peer.Invalidate();
        }
    }

    /// <summary>Returns the address group that an address is counted under, or null if the address is whitelisted.</summary>
    private IPAddress? GetIpGroup(IPAddress address)
    {
        address = address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
        return whitelist.Any(n => n.Contains(address)) ? null : IpGroup.From(address);
    }
}
