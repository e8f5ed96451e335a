using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Notifies observers when peers connect and disconnect, one call at a time and in order. Changes are detected by comparing each peer's current state with the
/// state that was last reported. A single lock guards this comparison.
/// </summary>
/// <param name="getEpoch">Returns a peer's connection epoch, or 0 if it is not connected.</param>
/// <param name="find">Returns a peer's peer store entry.</param>
/// <param name="onConnected">Called when a peer is reported as connected.</param>
/// <param name="onDisconnected">Called when a peer is reported as disconnected, with the reason.</param>
/// <param name="logger">The logger for exceptions thrown by observers.</param>
internal sealed class SwitchObservers(
    Func<PeerId, long> getEpoch,
    Func<PeerId, PeerRecord?> find,
    Action<PeerRecord> onConnected,
    Action<PeerId, string> onDisconnected,
    ILogger logger
)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, long> _reported = [];
    private readonly Dictionary<PeerId, long> _identified = [];
    private ISwitchObserver[] _observers = [];

    public IDisposable Add(ISwitchObserver observer)
    {
        lock (_gate)
        {
            _observers = [.. _observers, observer];
            foreach (var peer in _reported.Keys.ToArray())
            {
                if (find(peer) is { } record)
                {
                    InvokeSafely(() => observer.PeerIdentified(record));
                }
            }
        }

        return new Registration(this, observer);
    }

    /// <summary>
    /// Handles the result of Identify on a connection. The result is ignored if the peer has since disconnected or reconnected. This is detected with the
    /// epoch, a number that changes each time the peer reconnects.
    /// </summary>
    public void OnIdentified(PeerRecord record, long epoch, bool changed, bool isNewConnection = false)
    {
        lock (_gate)
        {
            var current = getEpoch(record.Peer);
            if (current == 0 || current != epoch)
            {
                return;
            }

            _identified[record.Peer] = epoch;
            if (_reported.TryGetValue(record.Peer, out var reported) && reported == epoch)
            {
                if (changed)
                {
                    NotifyAll(o => o.PeerUpdated(record));
                }

                if (isNewConnection)
                {
                    NotifyAll(o => o.PeerReconnected(record));
                }

                return;
            }

            Refresh(record.Peer, "replaced by another connection");
        }
    }

    /// <summary>Reports that Identify completed with a peer that has only limited connections.</summary>
    public void OnLimited(PeerRecord record)
    {
        lock (_gate)
        {
            NotifyAll(o => o.LimitedPeerIdentified(record));
        }
    }

    /// <summary>Reports any change in a peer's connection state, for example after a connection closes.</summary>
    public void Refresh(PeerId peer, string reason)
    {
        lock (_gate)
        {
            var epoch = getEpoch(peer);
            if (_reported.TryGetValue(peer, out var reported) && reported != epoch)
            {
                _reported.Remove(peer);
                onDisconnected(peer, reason);
                NotifyAll(o => o.PeerDisconnected(peer));
            }

            if (_identified.TryGetValue(peer, out var identified) && identified != epoch)
            {
                _identified.Remove(peer);
            }
            else if (identified != 0 && !_reported.ContainsKey(peer) && find(peer) is { } record)
            {
                _reported[peer] = epoch;
                onConnected(record);
                NotifyAll(o => o.PeerIdentified(record));
            }
        }
    }

    private void NotifyAll(Action<ISwitchObserver> notify)
    {
        foreach (var observer in _observers)
        {
            InvokeSafely(() => notify(observer));
        }
    }

    private void InvokeSafely(Action notify)
    {
        try
        {
            notify();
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
