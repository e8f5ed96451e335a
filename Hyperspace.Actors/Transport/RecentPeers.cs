using System.Collections.Immutable;
using System.Text;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// The peers that this peer was recently connected to, newest first. The list is used to rejoin the network without a bootstrap peer, and holds at most
/// <see cref="MaxPeers"/> entries. An entry is skipped after <see cref="MaxFailures"/> failed dials. Such an entry is removed only after a connection to some
/// other peer succeeds. Until then, the failures may just mean that this machine is offline.
/// </summary>
internal sealed record RecentPeers
{
    /// <summary>The maximum number of peers to store.</summary>
    public const int MaxPeers = 32;

    /// <summary>The number of consecutive failed dials after which a saved peer is skipped.</summary>
    public const int MaxFailures = 5;

    /// <summary>The maximum number of bytes to read from the file.</summary>
    public const int MaxBytes = MaxPeers * (MaxLineLength + 2);

    private const int MaxLineLength = 512;

    public static RecentPeers None { get; } = new();

    private ImmutableList<Entry> Peers { get; init; } = [];

    /// <summary>The addresses of the peers, including the <c>/p2p/…</c> component.</summary>
    public IEnumerable<Multiaddr> Addresses => Peers.Select(p => p.Address);

    /// <summary>Parses the output of <see cref="ToText"/>. Lines that are not valid peer addresses are skipped.</summary>
    public static RecentPeers Parse(string text)
    {
        var entries = text.Split('\n')
            .Select(line => line.Trim())
            .Where(line => line.Length <= MaxLineLength)
            .Select(line => Multiaddr.TryParse(line, out var address) ? address : null)
            .Where(address => address is { PeerId: not null } && address.ToString().Length <= MaxLineLength)
            .DistinctBy(address => address!.PeerId)
            .Take(MaxPeers)
            .Select(address => new Entry(address!, 0, false));
        return new RecentPeers { Peers = [.. entries] };
    }

    /// <summary>Formats the peers as one address per line.</summary>
    public string ToText() => new StringBuilder().AppendJoin('\n', Addresses).Append('\n').ToString();

    /// <summary>
    /// Returns the saved addresses that should be dialed. Addresses that were already reached since startup, or that failed too often, are skipped. If no peer
    /// is connected, returns all addresses, because the earlier failures probably mean that this machine was offline.
    /// </summary>
    public IReadOnlyList<Multiaddr> GetAddressesToDial(IReadOnlySet<PeerId> connected) =>
        [.. Peers.Where(p => connected.Count == 0 || (!p.Reached && p.Failures < MaxFailures && !connected.Contains(p.Peer))).Select(p => p.Address)];

    /// <summary>Records a failed dial.</summary>
    public RecentPeers RecordFailure(Multiaddr address)
    {
        var at = Peers.FindIndex(p => p.Address.Equals(address));
        return at < 0 ? this : this with { Peers = Peers.SetItem(at, Peers[at] with { Failures = Peers[at].Failures + 1 }) };
    }

    /// <summary>
    /// Moves the connected peers to the front of the list. Peers whose dials failed too often are removed. If the list is then too long, its oldest entries are
    /// evicted.
    /// </summary>
    public RecentPeers RecordConnected(IEnumerable<Multiaddr> addresses)
    {
        var reached = addresses
            .Where(a => a.PeerId is not null && a.ToString().Length <= MaxLineLength)
            .Select(a => new Entry(a, 0, true))
            .DistinctBy(p => p.Peer)
            .ToList();
        return reached.Count == 0
            ? this
            : new RecentPeers { Peers = [.. reached.Concat(Peers.Where(p => p.Failures < MaxFailures)).DistinctBy(p => p.Peer).Take(MaxPeers)] };
    }

    private sealed record Entry(Multiaddr Address, int Failures, bool Reached)
    {
        public PeerId Peer => Address.PeerId!;
    }
}
