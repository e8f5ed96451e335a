using System.Collections.ObjectModel;
using System.Net;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// The live connections, several per peer when two peers dialed each other. Each time that a peer becomes connected
/// starts a new epoch, so that observers hear of every going and coming even when they follow each other closely.
/// A peer that only a limited connection leads to does not count as connected: what runs above cannot be used there.
/// </summary>
internal sealed class ConnectionTable(int max, int maxPerPeer, int maxInboundPerIp)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, Entry> _peers = [];
    private readonly Dictionary<IPAddress, int> _inboundByIp = [];
    private readonly Dictionary<PeerConnection, IPAddress> _groups = [];
    private int _count;
    private long _lastEpoch;

    // Null when a peer has come or gone since it was made.
    private ReadOnlySet<PeerId>? _connected;

    /// <summary>Peers with a live connection that is not limited. A set, which is made once for each change: callers look single peers up in it.</summary>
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

    /// <summary>All live connections.</summary>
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

    /// <summary>False when another inbound connection from there would be one too many; saves the upgrade.</summary>
    public bool HasRoomFor(IPAddress? group)
    {
        lock (_gate)
        {
            return _count < max && (group is null || _inboundByIp.GetValueOrDefault(group) < maxInboundPerIp);
        }
    }

    /// <summary>Adds a connection; false when a limit is reached.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="group">The IP group that it counts for when it is inbound, if any.</param>
    public bool TryAdd(PeerConnection connection, IPAddress? group)
    {
        lock (_gate)
        {
            group = connection.Inbound ? group : null;
            if (_count >= max || (group is not null && _inboundByIp.GetValueOrDefault(group) >= maxInboundPerIp))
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

    /// <summary>Removes a connection that ended.</summary>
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

    /// <summary>The best connection to a peer; a limited one only when asked for, and when there is no other.</summary>
    public PeerConnection? Pick(PeerId peer, bool orLimited = false) => Pick(peer, c => !c.Limited) ?? (orLimited ? Pick(peer, _ => true) : null);

    /// <summary>
    /// Of the fitting connections to a peer that take streams the oldest or, while any of them owes an answer, the one that was heard last:
    /// the others may be dead.
    /// </summary>
    public PeerConnection? Pick(PeerId peer, Predicate<PeerConnection> fits)
    {
        lock (_gate)
        {
            if (!_peers.TryGetValue(peer, out var entry))
            {
                return null;
            }

            PeerConnection? best = null;
            var silence = false;
            foreach (var connection in entry.Connections)
            {
                if (connection.IsUsable && fits(connection))
                {
                    silence |= connection.IsSilent;
                    best = best is null || (silence && connection.HeardAt > best.HeardAt) ? connection : best;
                }
            }

            return best;
        }
    }

    /// <summary>A usable connection that this peer dialed to that address.</summary>
    public PeerConnection? DialedTo(Multiaddr address)
    {
        lock (_gate)
        {
            return _peers.Values.SelectMany(e => e.Connections).FirstOrDefault(c => !c.Inbound && c.IsUsable && c.RemoteAddress.Equals(address));
        }
    }

    /// <summary>The connections to a peer.</summary>
    public IReadOnlyList<PeerConnection> Of(PeerId peer)
    {
        lock (_gate)
        {
            return _peers.TryGetValue(peer, out var entry) ? [.. entry.Connections] : [];
        }
    }

    /// <summary>True while there is any connection to the peer, limited or not.</summary>
    public bool Contains(PeerId peer)
    {
        lock (_gate)
        {
            return _peers.ContainsKey(peer);
        }
    }

    /// <summary>The peer's epoch, 0 when it is not connected.</summary>
    public long EpochOf(PeerId peer)
    {
        lock (_gate)
        {
            return _peers.TryGetValue(peer, out var entry) ? entry.Epoch : 0;
        }
    }

    private sealed class Entry
    {
        /// <summary>0 while all connections are limited.</summary>
        public long Epoch { get; set; }

        public List<PeerConnection> Connections { get; } = [];
    }
}
