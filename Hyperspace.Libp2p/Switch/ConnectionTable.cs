using System.Collections.ObjectModel;
using System.Net;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// The open connections by peer. A peer can have several, for example after both sides dial simultaneously. Each time a peer becomes connected it gets a new
/// epoch, so observers see every disconnect and reconnect, even in quick succession. A peer with only limited connections does not count as connected, because
/// most protocols cannot run over them.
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
    /// The peers with an open connection that is not limited. The result is a set, rebuilt only after a change, because callers use it for membership tests.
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

    /// <summary>Returns false if another inbound connection from the IP group would exceed a limit, so that the caller can skip the upgrade.</summary>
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
            group = connection.Inbound ? group : null;
            if (_count >= maxConnections || (group is not null && _inboundByIp.GetValueOrDefault(group) >= maxInboundPerIp))
            {
                return false;
            }

            if (!_peers.TryGetValue(connection.RemotePeer, out var entry))
            {
                _peers.Add(connection.RemotePeer, entry = new Entry());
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

            entry.Epoch = entry.Epoch == 0 && !connection.Limited ? ++_lastEpoch : entry.Epoch;
            _count++;
            _connected = null;
            return true;
        }
    }

    /// <summary>Removes a closed connection.</summary>
    public void Remove(PeerConnection connection)
    {
        lock (_gate)
        {
            if (_peers.TryGetValue(connection.RemotePeer, out var entry) && entry.Connections.Remove(connection))
            {
                _count--;
                _connected = null;
                if (_groups.Remove(connection, out var group) && --_inboundByIp[group] == 0)
                {
                    _inboundByIp.Remove(group);
                }

                if (entry.Connections.Count == 0)
                {
                    _peers.Remove(connection.RemotePeer);
                }
                else if (entry.Connections.TrueForAll(c => c.Limited))
                {
                    entry.Epoch = 0;
                }
            }
        }
    }

    /// <summary>
    /// Returns the best connection to a peer, or null. A limited connection is returned only if it is allowed and no other connection exists.
    /// </summary>
    public PeerConnection? SelectBest(PeerId peer, bool allowLimited = false) =>
        SelectBest(peer, c => !c.Limited) ?? (allowLimited ? SelectBest(peer, _ => true) : null);

    /// <summary>
    /// Returns the oldest usable connection to a peer that matches the filter. While a liveness probe is pending, prefers the connection that received data
    /// most recently, because the rest may be dead.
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
                    anyAwaitingProbe |= connection.HasPendingProbe;
                    best = best is null || (anyAwaitingProbe && connection.LastReceivedAt > best.LastReceivedAt) ? connection : best;
                }
            }

            return best;
        }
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

    /// <summary>Returns whether there is any connection to the peer, including a limited connection.</summary>
    public bool Contains(PeerId peer)
    {
        lock (_gate)
        {
            return _peers.ContainsKey(peer);
        }
    }

    /// <summary>Returns the peer's connection epoch, or 0 if it is not connected.</summary>
    public long GetEpoch(PeerId peer)
    {
        lock (_gate)
        {
            return _peers.TryGetValue(peer, out var entry) ? entry.Epoch : 0;
        }
    }

    private sealed class Entry
    {
        /// <summary>The connection epoch, or 0 while all connections are limited.</summary>
        public long Epoch { get; set; }

        public List<PeerConnection> Connections { get; } = [];
    }
}
