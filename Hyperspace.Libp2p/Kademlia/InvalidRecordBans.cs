namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// Tracks peers that returned invalid records, and temporarily bans those that do so repeatedly. One invalid record does not cause a ban, because an honest
/// peer may simply hold an outdated record. When the tracker is full, the peer that has gone longest without an offense is evicted. The caller supplies the
/// time. This type is not thread-safe.
/// </summary>
/// <param name="maxOffenses">The number of offenses allowed before a ban. The count resets after a gap of at least the ban duration.</param>
/// <param name="banDuration">The time after a peer's latest offense at which its ban ends and its offenses expire.</param>
/// <param name="maxPeers">The maximum number of peers to track.</param>
internal sealed class InvalidRecordBans(int maxOffenses, TimeSpan banDuration, int maxPeers)
{
    private readonly Dictionary<PeerId, (int Count, DateTimeOffset Last)> _peers = [];

    /// <summary>Records that a peer returned an invalid record. Returns true if the peer is now banned.</summary>
    public bool Add(PeerId peer, DateTimeOffset now)
    {
        var count = _peers.TryGetValue(peer, out var known) && now - known.Last < banDuration ? known.Count + 1 : 1;
        if (!_peers.ContainsKey(peer) && _peers.Count >= maxPeers)
        {
            _peers.Remove(_peers.MinBy(p => p.Value.Last).Key);
        }

        _peers[peer] = (count, now);
        return count > maxOffenses;
    }

    /// <summary>Returns whether a peer is banned.</summary>
    public bool IsBanned(PeerId peer, DateTimeOffset now) =>
        _peers.TryGetValue(peer, out var known) && known.Count > maxOffenses && now - known.Last < banDuration;
}
