using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <content>Runs Identify on each new connection and pushes local changes to connected peers.</content>
public sealed partial class Libp2pSwitch
{
    private bool _pushRequested;
    private bool _pushing;

    /// <summary>
    /// Raised when an Identify message arrives on any connection, including a limited relay connection. Handlers are called by the code that reads the message,
    /// so they must not block.
    /// </summary>
    internal event Action<PeerConnection, IdentifyMessage>? ConnectionIdentified;

    private async Task IdentifyAsync(PeerConnection connection)
    {
        using var timeout = new CancellationTokenSource(_options.IdentifyTimeout, _options.TimeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, connection.ClosedToken);
        if (!await _identify.IdentifyAsync(connection, linked.Token).ConfigureAwait(false) && !connection.ClosedToken.IsCancellationRequested)
        {
            // Report the peer even though Identify failed, so that observers do not wait forever.
            _observers.OnIdentified(
                _store.GetOrAdd(connection.RemotePeer),
                connection.Limited ? 0 : _connections.GetEpoch(connection.RemotePeer),
                changed: false
            );
        }
    }

    private void OnIdentifyReceived(PeerConnection connection, IdentifyMessage message)
    {
        connection.RemoteProtocols = message.Protocols;
        connection.Clock = ReadRemoteClock(message) ?? connection.Clock;
        RecordObservedAddress(connection, message.ObservedAddress);
        if (message.ListenAddresses.Any(PublicAddress.IsPublic))
        {
            // A nearby peer with a public address forwards records from and to distant peers.
            WidenNetworkScope(AddressScope.Public);
        }

        var accepted = message with { ListenAddresses = Accept(message.ListenAddresses, GetPeerDistance(connection)) };
        var (record, changed) = _store.ApplyIdentify(connection.RemotePeer, accepted);
        _observers.OnIdentified(record, connection.Limited ? 0 : _connections.GetEpoch(connection.RemotePeer), changed);
        var isFirst = !connection.IsIdentified;
        connection.IsIdentified = true;
        if (connection.Limited && (isFirst || changed))
        {
            OnLimitedIdentified(record);
        }

        ConnectionIdentified?.Invoke(connection, message);
    }

    /// <summary>Sends an Identify push to every connected peer. If this method is called again during a push, one more push is sent afterward.</summary>
    private void PushIdentify()
    {
        // A peer that connects later receives the current state through Identify.
        if (_connections.All.Count == 0)
        {
            return;
        }

        lock (_gate)
        {
            _pushRequested = true;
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
                if (!_pushRequested)
                {
                    _pushing = false;
                    return;
                }

                _pushRequested = false;
            }

            // A peer that is not identified yet may already have received the old state.
            var targets = _connections
                .All.Select(c => c.RemotePeer)
                .Distinct()
                .Where(p => _store.Find(p)?.Protocols is not { Count: > 0 } known || known.Contains(IdentifyService.PushProtocol))
                .Select(p => _connections.SelectBest(p, allowLimited: true))
                .OfType<PeerConnection>();
            await Task.WhenAll(targets.Select(c => _identify.PushAsync(c, _stopped))).ConfigureAwait(false);
        }
    }
}
