using System.Collections.ObjectModel;
using System.Net;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Tracks the open connections to each peer. A peer can have several connections, for example after both sides dial simultaneously. Each time a peer goes from
/// disconnected to connected, it is assigned a new number, called its epoch. Observers compare epochs to detect that a peer disconnected and reconnected,
/// however quickly that happened. A peer does not count as connected if all its connections go through relays that limit data or duration. Most protocols
/// cannot run over such connections.
/// </summary>
internal sealed class ConnectionTable(int maxConnections, int maxPerPeer, int maxInboundPerIp)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, Entry> _peers = [];
    private readonly Dictionary<IPAddress, int> _inboundByIp = [];
    private readonly Dictionary<PeerConnection, IPAddress> _groups = [];
    private int _count;
    private long _lastEpoch;

    // A cached set, reset to null whenever a connection is added or removed.
    private ReadOnlySet<PeerId>? _connected;

    /// <summary>
    /// The peers with at least one open connection, not counting limited relay connections. The result is a set because callers use it for membership tests. It
    /// is cached until a connection is added or removed.
    /// </summary>
    public IReadOnlyCollection<PeerId> Peers
    {
        get
        {
            lock (_gate)
            {
                return _connected ??= new ReadOnlySet<PeerId>(_peers.Where(p => p.Value.Epoch != 0).Select(p => p.Key).ToHashSet());
            }
        }
    }

    /// <summary>The peers that have only limited relay connections.</summary>
    public IReadOnlyCollection<PeerId> LimitedPeers
    {
        get
        {
            lock (_gate)
            {
                return _peers.Where(p => p.Value.Epoch == 0).Select(p => p.Key).ToHashSet();
            }
        }
    }

    /// <summary>All open connections.</summary>
    public IReadOnlyCollection<PeerConnection> All
    {
        get
        {
            lock (_gate)
            {
                return [.. _peers.Values.SelectMany(e => e.Connections)];
            }
        }
    }

    /// <summary>
    /// Returns whether the limits allow another inbound connection from the given IPv4 address or IPv6 /64. If they do not, the caller can reject the
    /// connection before upgrading it.
    /// </summary>
    public bool CanAccept(IPAddress? group)
    {
        lock (_gate)
        {
            return _count < maxConnections && (group is null || _inboundByIp.GetValueOrDefault(group) < maxInboundPerIp);
        }
    }

    /// <summary>Adds a connection. Returns false if a limit is reached.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="group">The IP group that an inbound connection counts toward, or null.</param>
    public bool TryAdd(PeerConnection connection, IPAddress? group)
    {
        lock (_gate)
        {
            if (!connection.Inbound)
            {
                group = null;
            }

            if (_count >= maxConnections || (group is not null && _inboundByIp.GetValueOrDefault(group) >= maxInboundPerIp))
            {
                return false;
            }

            if (!_peers.TryGetValue(connection.RemotePeer, out var entry))
            {
                entry = new Entry();
                _peers.Add(connection.RemotePeer, entry);
            }
            else if (entry.Connections.Count >= maxPerPeer)
            {
                return false;
            }

            entry.Connections.Add(connection);
            if (group is not null)
            {
                _groups.Add(connection, group);
                _inboundByIp[group] = _inboundByIp.GetValueOrDefault(group) + 1;
            }

            _count++;
            Refresh(connection.RemotePeer);
            return true;
        }
    }

    /// <summary>Updates a peer's epoch after its connections, or their limits, have changed.</summary>
    public void Refresh(PeerId peer)
    {
        lock (_gate)
        {
            _connected = null;
            if (!_peers.TryGetValue(peer, out var entry))
            {
                return;
            }

            if (entry.Connections.TrueForAll(c => c.Limited))
            {
                entry.Epoch = 0;
            }
            else if (entry.Epoch == 0)
            {
                _lastEpoch++;
                entry.Epoch = _lastEpoch;
            }
        }
    }

    /// <summary>Removes a closed connection.</summary>
    public void Remove(PeerConnection connection)
    {
        lock (_gate)
        {
            if (!_peers.TryGetValue(connection.RemotePeer, out var entry))
            {
                return;
            }

            if (!entry.Connections.Remove(connection))
            {
                return;
            }

            _count--;
            ReleaseInboundSlot(connection);
            if (entry.Connections.Count == 0)
            {
                _peers.Remove(connection.RemotePeer);
            }

            Refresh(connection.RemotePeer);
        }
    }

    /// <summary>Returns the best connection to a peer, or null if there is none. A limited relay connection is returned only if the caller allows it.</summary>
    public PeerConnection? SelectBest(PeerId peer, bool allowLimited = false) => SelectBest(peer, allowLimited ? static _ => true : static c => !c.Limited);

    /// <summary>
    /// Returns the best usable connection to a peer that matches the filter. Connections that answer pings are preferred, then those with the better
    /// <see cref="PeerConnection.Rank"/>. Among limited circuits, the newest is preferred, because it replaces the older ones. Among other
    /// connections, the oldest is preferred. However, while a ping is unanswered, some connections may be dead, so the one that most recently received data
    /// is preferred.
    /// </summary>
    public PeerConnection? SelectBest(PeerId peer, Predicate<PeerConnection> filter)
    {
        lock (_gate)
        {
            if (!_peers.TryGetValue(peer, out var entry))
            {
                return null;
            }

            PeerConnection? best = null;
            var anyAwaitingProbe = false;
            foreach (var connection in entry.Connections)
            {
                if (connection.IsUsable && filter(connection))
                {
                    anyAwaitingProbe |= connection.Liveness.HasPendingProbe;
                    if (best is null || IsBetter(connection, best, anyAwaitingProbe))
                    {
                        best = connection;
                    }
                }
            }

            return best;
        }
    }

    private static bool IsBetter(PeerConnection newer, PeerConnection older, bool anyAwaitingProbe)
    {
        var order = (newer.Liveness.IsSilent, newer.Rank).CompareTo((older.Liveness.IsSilent, older.Rank));
        if (order != 0)
        {
            return order < 0;
        }

        return newer.Limited || (anyAwaitingProbe && newer.Liveness.LastReceivedAt > older.Liveness.LastReceivedAt);
    }

    /// <summary>Returns a usable outbound connection to an address, or null.</summary>
    public PeerConnection? FindOutbound(Multiaddr address)
    {
        lock (_gate)
        {
            return _peers.Values.SelectMany(e => e.Connections).FirstOrDefault(c => !c.Inbound && c.IsUsable && c.RemoteAddress.Equals(address));
        }
    }

    /// <summary>Returns the connections to a peer.</summary>
    public IReadOnlyList<PeerConnection> GetConnections(PeerId peer)
    {
        lock (_gate)
        {
            return _peers.TryGetValue(peer, out var entry) ? [.. entry.Connections] : [];
        }
    }

    /// <summary>Returns whether there is any connection to the peer, including a relayed connection with a data or time limit.</summary>
    public bool Contains(PeerId peer)
    {
        lock (_gate)
        {
            return _peers.ContainsKey(peer);
        }
    }

    /// <summary>Returns the peer's epoch, a number that changes each time the peer reconnects. Returns 0 if the peer is not connected.</summary>
    public long GetEpoch(PeerId peer)
    {
        lock (_gate)
        {
            return _peers.TryGetValue(peer, out var entry) ? entry.Epoch : 0;
        }
    }

    private void ReleaseInboundSlot(PeerConnection connection)
    {
        if (!_groups.Remove(connection, out var group))
        {
            return;
        }

        _inboundByIp[group]--;
        if (_inboundByIp[group] == 0)
        {
            _inboundByIp.Remove(group);
        }
    }

    private sealed class Entry
    {
        /// <summary>A number that changes each time the peer reconnects, or 0 while the peer has only limited relay connections.</summary>
        public long Epoch { get; set; }

        public List<PeerConnection> Connections { get; } = [];
    }
}
