using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Notifies observers of peer connections and disconnections, one call at a time and in order. Under a single lock, each peer's current state is compared with
/// the state last reported.
/// </summary>
/// <param name="epochOf">Returns a peer's connection epoch, or 0 if it is not connected.</param>
/// <param name="find">Returns a peer's peer store entry.</param>
/// <param name="came">Called when a peer is reported as connected, with the number of connected peers.</param>
/// <param name="went">Called when a peer is reported as disconnected, with the reason and the number of connected peers.</param>
/// <param name="logger">The logger for exceptions thrown by observers.</param>
internal sealed class SwitchObservers(
    Func<PeerId, long> epochOf,
    Func<PeerId, PeerRecord?> find,
    Action<PeerRecord, int> came,
    Action<PeerId, string, int> went,
    ILogger logger
)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, long> _told = [];
    private readonly Dictionary<PeerId, long> _identified = [];
    private ISwitchObserver[] _observers = [];

    public IDisposable Add(ISwitchObserver observer)
    {
        lock (_gate)
        {
            _observers = [.. _observers, observer];
            foreach (var peer in _told.Keys.ToArray())
            {
                if (find(peer) is { } record)
                {
                    Call(() => observer.PeerIdentified(record));
                }
            }
        }

        return new Registration(this, observer);
    }

    /// <summary>Handles an Identify result from a connection with the given epoch.</summary>
    public void Identified(PeerRecord record, long epoch, bool changed)
    {
        lock (_gate)
        {
            var current = epochOf(record.Peer);
            if (current == 0 || current != epoch)
            {
                return;
            }

            _identified[record.Peer] = epoch;
            if (_told.TryGetValue(record.Peer, out var told) && told == epoch)
            {
                if (changed)
                {
                    TellAll(o => o.PeerUpdated(record));
                }

                return;
            }

            Refresh(record.Peer, "replaced by another connection");
        }
    }

    /// <summary>Reports any change in a peer's connection state, for example after a connection closes.</summary>
    public void Refresh(PeerId peer, string reason)
    {
        lock (_gate)
        {
            var epoch = epochOf(peer);
            if (_told.TryGetValue(peer, out var told) && told != epoch)
            {
                _told.Remove(peer);
                went(peer, reason, _told.Count);
                TellAll(o => o.PeerDisconnected(peer));
            }

            if (_identified.TryGetValue(peer, out var identified) && identified != epoch)
            {
                _identified.Remove(peer);
            }
            else if (identified != 0 && !_told.ContainsKey(peer) && find(peer) is { } record)
            {
                _told[peer] = epoch;
                came(record, _told.Count);
                TellAll(o => o.PeerIdentified(record));
            }
        }
    }

    private void TellAll(Action<ISwitchObserver> tell)
    {
        foreach (var observer in _observers)
        {
            Call(() => tell(observer));
        }
    }

    private void Call(Action tell)
    {
        try
        {
            tell();
        }
        catch (Exception e)
        {
            // An exception in one observer must not prevent notification of the rest.
            logger.LogError(e, "A switch observer failed");
        }
    }

    private sealed class Registration(SwitchObservers owner, ISwitchObserver observer) : IDisposable
    {
        public void Dispose()
        {
            lock (owner._gate)
            {
                owner._observers = [.. owner._observers.Where(o => !ReferenceEquals(o, observer))];
            }
        }
    }
}
