using Hyperspace.Actors.Network.Access;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// Forwards the connection events of neighbors to an observer. A connected peer that becomes a neighbor, for example by joining a circle, is reported as
/// identified. A peer that stops being a neighbor is reported as disconnected.
/// </summary>
internal sealed class NeighborObservation : ISwitchObserver, IDisposable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, PeerRecord> _connected = [];
    private readonly HashSet<PeerId> _neighbors = [];
    private readonly IPeerDirectory? _members;
    private readonly ISwitchObserver _observer;
    private readonly Func<PeerRecord, bool> _isNeighbor;
    private readonly IDisposable _registration;

    public NeighborObservation(ISwitch network, IPeerDirectory? members, ISwitchObserver observer, Func<PeerRecord, bool> isNeighbor)
    {
        _members = members;
        _observer = observer;
        _isNeighbor = isNeighbor;
        _members?.Changed += OnMembersChanged;
        _registration = network.Observe(this);
    }

    public void PeerIdentified(PeerRecord peer) => PeerUpdated(peer);

    public void PeerUpdated(PeerRecord peer)
    {
        lock (_gate)
        {
            _connected[peer.Peer] = peer;
            if (!ReportTransition(peer) && _neighbors.Contains(peer.Peer))
            {
                _observer.PeerUpdated(peer);
            }
        }
    }

    public void PeerReconnected(PeerRecord peer)
    {
        if (_isNeighbor(peer))
        {
            _observer.PeerReconnected(peer);
        }
    }

    public void LimitedPeerIdentified(PeerRecord peer)
    {
        if (_isNeighbor(peer))
        {
            _observer.LimitedPeerIdentified(peer);
        }
    }

    public void PeerDisconnected(PeerId peer)
    {
        lock (_gate)
        {
            _connected.Remove(peer);
            if (_neighbors.Remove(peer))
            {
                _observer.PeerDisconnected(peer);
            }
        }
    }

    public void Dispose()
    {
        _members?.Changed -= OnMembersChanged;
        _registration.Dispose();
    }

    private void OnMembersChanged()
    {
        lock (_gate)
        {
            foreach (var peer in _connected.Values)
            {
                ReportTransition(peer);
            }
        }
    }

    /// <summary>Notifies the observer if the peer became a neighbor or stopped being one. Returns whether it did.</summary>
    private bool ReportTransition(PeerRecord peer)
    {
        var isNeighbor = _isNeighbor(peer);
        if (!(isNeighbor ? _neighbors.Add(peer.Peer) : _neighbors.Remove(peer.Peer)))
        {
            return false;
        }

        if (isNeighbor)
        {
            _observer.PeerIdentified(peer);
        }
        else
        {
            _observer.PeerDisconnected(peer.Peer);
        }

        return true;
    }
}
