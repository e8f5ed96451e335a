using System.Net;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Counts the peers at each IP address, so that peers sharing an address can be penalized (score component P6). IPv6 addresses are grouped by /64 prefix,
/// because one host can own an entire /64. IPv4-mapped IPv6 addresses count as IPv4.
/// </summary>
internal sealed class IpColocationTracker(int threshold, IReadOnlyList<IPNetwork> whitelist)
{
    private readonly Dictionary<IPAddress, HashSet<PeerScoreRecord>> _peers = [];

    /// <summary>Sets a peer's IP addresses and updates the peer count of each address.</summary>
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

    /// <summary>
    /// Returns a peer's IP colocation factor (score component P6), which grows when too many peers share an IP address. For each IP address that the peer uses,
    /// this method counts how many more peers share that address than the threshold allows. The factor is the sum of the squares of those counts.
    /// </summary>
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

    /// <summary>Invalidates the cached scores of all peers at one IP address. Called after a peer is added to or removed from that address.</summary>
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

    /// <summary>
    /// Returns the group in which an IP address is counted: the address itself for IPv4, or its /64 prefix for IPv6. Returns null if the address is
    /// whitelisted.
    /// </summary>
    private IPAddress? GetIpGroup(IPAddress address)
    {
        if (address.IsIPv4MappedToIPv6)
        {
            address = address.MapToIPv4();
        }

        return whitelist.Any(n => n.Contains(address)) ? null : IpGroup.From(address);
    }
}
