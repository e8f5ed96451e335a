using Hyperspace.Libp2p.Identify;

namespace Hyperspace.Libp2p.Switch;

/// <content>Runs Identify on each new connection and pushes local changes to connected peers.</content>
public sealed partial class Libp2pSwitch
{
    private bool _pushWanted;
    private bool _pushing;

    /// <summary>
    /// Raised when an Identify message arrives on any connection, including a limited connection. Handlers run on the read path and must not block.
    /// </summary>
    internal event Action<PeerConnection, IdentifyMessage>? ConnectionIdentified;

    private async Task IdentifyAsync(PeerConnection connection)
    {
        using var late = new CancellationTokenSource(_options.IdentifyTimeout, _options.TimeProvider);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, connection.ClosedToken);
        if (!await _identify.IdentifyAsync(connection, either.Token).ConfigureAwait(false) && !connection.ClosedToken.IsCancellationRequested)
        {
            // Report the peer even though Identify failed, so that observers do not wait forever.
            _observers.Identified(_store.Remember(connection.RemotePeer), connection.Limited ? 0 : _connections.EpochOf(connection.RemotePeer), changed: false);
        }
    }

    private void Learn(PeerConnection connection, IdentifyMessage message)
    {
        connection.Clock = ClockOf(message) ?? connection.Clock;
        var (record, changed) = _store.Learn(connection.RemotePeer, message);
        _observers.Identified(record, connection.Limited ? 0 : _connections.EpochOf(connection.RemotePeer), changed);
        ConnectionIdentified?.Invoke(connection, message);
    }

    /// <summary>Sends an Identify push to every connected peer. Changes during a push trigger one more round.</summary>
    private void PushIdentify()
    {
        lock (_gate)
        {
            _pushWanted = true;
            if (_pushing)
            {
                return;
            }

            _pushing = true;
        }

        _tasks.Run(PushIdentifyAsync);
    }

    private async Task PushIdentifyAsync()
    {
        while (true)
        {
            lock (_gate)
            {
                if (!_pushWanted)
                {
                    _pushing = false;
                    return;
                }

                _pushWanted = false;
            }

            var targets = _connections
                .All.Select(c => c.RemotePeer)
                .Distinct()
                .Where(p => _store.Find(p)?.Protocols.Contains(IdentifyService.PushProtocol) == true)
                .Select(p => _connections.Pick(p, orLimited: true))
                .OfType<PeerConnection>();
            await Task.WhenAll(targets.Select(c => _identify.PushAsync(c, _stopped))).ConfigureAwait(false);
        }
    }
}
