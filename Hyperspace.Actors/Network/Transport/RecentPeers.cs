using System.Collections.Immutable;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// The peers that this peer was recently connected to, newest first. The list is used to rejoin the network without a bootstrap peer, and holds at most
/// <see cref="MaxPeers"/> entries. An entry is skipped after <see cref="MaxFailures"/> failed dials, and removed when another peer is reached.
/// </summary>
internal sealed record RecentPeers
{
    /// <summary>The maximum number of peers to store.</summary>
    public const int MaxPeers = 32;

    /// <summary>The maximum number of addresses to store per peer.</summary>
    public const int MaxAddresses = 6;

    /// <summary>The number of consecutive failed dials after which a saved peer is skipped.</summary>
    public const int MaxFailures = 5;

    /// <summary>The maximum number of bytes to read from the file.</summary>
    public const int MaxBytes = MaxPeers * MaxAddresses * (MaxLineLength + 2);

    private const int MaxLineLength = 512;

    public static RecentPeers None { get; } = new();

    private ImmutableList<Entry> Entries { get; init; } = [];

    /// <summary>The peers and their addresses.</summary>
    public IEnumerable<PeerAddresses> Peers => Entries.Select(entry => entry.Peer);

    /// <summary>Parses the output of <see cref="ToText"/>. Lines that are not valid peer addresses are skipped.</summary>
    public static RecentPeers Parse(string text)
    {
        var entries = text.Split('\n')
            .Select(line => line.Trim())
            .Where(line => line.Length <= MaxLineLength)
            .Select(line => Multiaddr.TryParse(line, out var address) ? address : null)
            .OfType<Multiaddr>()
            .Where(address => address is { PeerId: not null, Components.Count: > 1 })
            .GroupBy(address => address.PeerId!, address => address.WithoutPeer())
            .Select(addresses => new Entry(Limit(new PeerAddresses(addresses.Key, [.. addresses])), 0, false));
        return new RecentPeers { Entries = [.. entries.Where(entry => entry.Peer.Addresses.Count > 0).Take(MaxPeers)] };
    }

    /// <summary>Formats the peers as one address per line.</summary>
    public string ToText() => string.Concat(Peers.SelectMany(peer => peer.Addresses.Select(address => $"{address}/p2p/{peer.Peer}\n")));

    /// <summary>
    /// Returns the saved peers that should be dialed. Peers that were already reached since startup, or that failed too often, are skipped. If no peer is
    /// connected, returns all peers, because the earlier failures probably mean that this machine was offline.
    /// </summary>
    public IReadOnlyList<PeerAddresses> GetPeersToDial(IReadOnlySet<PeerId> connected)
    {
        if (connected.Count == 0)
        {
            return [.. Peers];
        }

        var unreached = Entries.Where(entry => !entry.Reached && entry.Failures < MaxFailures).Select(entry => entry.Peer);
        return [.. unreached.Where(peer => !connected.Contains(peer.Peer))];
    }

    /// <summary>
    /// Records a failed dial. The failure is ignored if no peer was connected when the dial started, because this machine may have been offline.
    /// </summary>
    public RecentPeers RecordFailure(PeerId peer, IReadOnlySet<PeerId> connected)
    {
        if (connected.Count == 0)
        {
            return this;
        }

        return this with
        {
            Entries = Entries.ConvertAll(e => e.Peer.Peer == peer ? e with { Failures = e.Failures + 1 } : e),
        };
    }

    /// <summary>
    /// Moves the connected peers to the front of the list and replaces their addresses. Peers whose dials failed too often are removed. If the list is then too
    /// long, its oldest entries are evicted.
    /// </summary>
    public RecentPeers RecordConnected(IEnumerable<PeerAddresses> peers)
    {
        var reached = peers.Select(Limit).Where(peer => peer.Addresses.Count > 0).Select(peer => new Entry(peer, 0, true)).ToList();
        if (reached.Count == 0)
        {
            return this;
        }

        var retained = Entries.Where(entry => entry.Failures < MaxFailures);
        return new RecentPeers { Entries = [.. reached.Concat(retained).DistinctBy(entry => entry.Peer.Peer).Take(MaxPeers)] };
    }

    private static PeerAddresses Limit(PeerAddresses peer) =>
        peer with
        {
            Addresses = [.. AddressRanking.Diversify(peer.Addresses.Where(a => $"{a}/p2p/{peer.Peer}".Length <= MaxLineLength)).Take(MaxAddresses)],
        };

    private sealed record Entry(PeerAddresses Peer, int Failures, bool Reached);
}
