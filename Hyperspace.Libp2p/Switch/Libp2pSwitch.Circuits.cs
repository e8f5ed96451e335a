using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <content>Finds a path that can carry a message, renews limited circuits, and retires relayed connections that a better connection has replaced.</content>
public sealed partial class Libp2pSwitch
{
    private static readonly TimeSpan PathPollInterval = TimeSpan.FromMilliseconds(50);

    // A relay's limits depend on its budget and its circles, so a relay that was limited is tried again later.
    private static readonly TimeSpan LimitedRelayRetryInterval = TimeSpan.FromMinutes(10);

    // A message that is waiting justifies an earlier attempt, for example after this peer has joined the relay's circle.
    private static readonly TimeSpan LimitedRelayRetryIntervalForMessages = TimeSpan.FromSeconds(15);

    private readonly OrderedDictionary<(PeerId Peer, PeerId Relay), long> _limitedRelays = [];

    /// <inheritdoc/>
    public IReadOnlyCollection<PeerId> LimitedPeers => _connections.LimitedPeers;

    /// <inheritdoc/>
    public Task<IPeerStream> OpenMessageStreamAsync(PeerId peer, string protocol, int messageBytes, CancellationToken cancellationToken = default) =>
        OpenStreamAsync(peer, [protocol], runOnLimited: true, messageBytes, cancellationToken);

    /// <inheritdoc/>
    public async Task<bool> WaitForUnlimitedPathAsync(PeerId peer, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(peer);
        var startedAt = _options.TimeProvider.GetTimestamp();
        _tasks.Run(() => DialUnlimitedRelaysAsync(peer, LimitedRelayRetryIntervalForMessages));
        while (_connections.SelectBest(peer) is null)
        {
            if (_options.TimeProvider.GetElapsedTime(startedAt) >= _options.UnlimitedPathTimeout)
            {
                return false;
            }

            await Task.Delay(PathPollInterval, _options.TimeProvider, cancellationToken).ConfigureAwait(false);
        }

        return true;
    }

    /// <summary>Returns a connection that can carry a message. On a limited circuit, the message's bytes are reserved.</summary>
    private async ValueTask<PeerConnection> SelectForMessageAsync(PeerId peer, int bytes, CancellationToken cancellationToken)
    {
        for (var renewals = 0; ; renewals++)
        {
            var best = _connections.SelectBest(peer, allowLimited: true) ?? await DialOrRecoverAsync(peer, cancellationToken).ConfigureAwait(false);
            if (best.Allowance is not { } allowance)
            {
                return best;
            }

            if (bytes > allowance.MaxMessageBytes || renewals == SwitchLimits.MaxRenewalsPerMessage)
            {
                return await WaitForUnlimitedPathAsync(peer, cancellationToken).ConfigureAwait(false) && _connections.SelectBest(peer) is { } unlimited
                    ? unlimited
                    : throw new PathTooSmallException(bytes, Math.Min(bytes - 1, allowance.MaxMessageBytes));
            }

            if (allowance.TryAdmit(bytes))
            {
                return best;
            }

            try
            {
                await RenewAsync(best, cancellationToken).ConfigureAwait(false);
            }
            catch (IOException e) when (best.IsUsable && allowance.TryReserve(bytes))
            {
                _logger.LogDebug("Using the rest of the circuit to {Peer}, because its renewal failed: {Reason}", peer, e.Message);
                return best;
            }
        }
    }

    private Task<PeerConnection> RenewAsync(PeerConnection worn, CancellationToken cancellationToken) =>
        ShareDialAsync($"renew {worn.RemotePeer}", () => DialCircuitAsync(worn), cancellationToken);

    private async Task<PeerConnection> DialCircuitAsync(PeerConnection worn)
    {
        var (peer, startedAt) = (worn.RemotePeer, _options.TimeProvider.GetTimestamp());

        // Replaced circuits close once their calls have moved. Waiting for that keeps a burst of large messages below the connection limit.
        while (GetConnections(peer).Count > _options.MaxConnectionsPerPeer / 2 && _options.TimeProvider.GetElapsedTime(startedAt) < _options.ConnectTimeout)
        {
            await Task.Delay(PathPollInterval, _options.TimeProvider, _stopped).ConfigureAwait(false);
        }

        return _connections.SelectBest(peer, allowLimited: true) is { } current && current != worn
            ? current
            : AddDialedConnection(await _dialer.DialAnyAsync(peer, GetRelayAddresses(peer)).ConfigureAwait(false));
    }

    /// <summary>Opens circuits through the peer's other relays until one of them has no limits.</summary>
    private async Task DialUnlimitedRelaysAsync(PeerId peer, TimeSpan retryInterval)
    {
        try
        {
            for (var i = 0; i < SwitchLimits.MaxRelaysPerUpgrade && _connections.SelectBest(peer) is null; i++)
            {
                Multiaddr[] untried = [.. GetRelayAddresses(peer).Where(address => !IsKnownAsLimited(peer, address, retryInterval))];
                if (untried.Length == 0)
                {
                    return;
                }

                await ShareDialAsync(
                        $"upgrade {peer}",
                        async () => AddDialedConnection(await _dialer.DialAnyAsync(peer, untried).ConfigureAwait(false)),
                        _stopped
                    )
                    .ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            _logger.LogDebug("Failed to reach {Peer} through another relay: {Reason}", peer, e.Message);
        }
    }

    private IEnumerable<Multiaddr> GetRelayAddresses(PeerId peer) => (_store.Find(peer)?.Addresses ?? []).Where(address => address.IsRelayed);

    private static PeerId? GetRelay(Multiaddr address) => CircuitAddress.TryParse(address, out var circuit) ? circuit.Relay : null;

    private bool IsKnownAsLimited(PeerId peer, Multiaddr address, TimeSpan retryInterval)
    {
        lock (_gate)
        {
            return GetRelay(address) is not { } relay
                || (_limitedRelays.TryGetValue((peer, relay), out var seenAt) && _options.TimeProvider.GetElapsedTime(seenAt) < retryInterval);
        }
    }

    private void RecordLimitedRelay(PeerConnection circuit)
    {
        if (GetRelay(circuit.RemoteAddress) is not { } relay)
        {
            return;
        }

        lock (_gate)
        {
            _limitedRelays[(circuit.RemotePeer, relay)] = _options.TimeProvider.GetTimestamp();
            if (_limitedRelays.Count > _options.MaxConnections)
            {
                _limitedRelays.RemoveAt(0);
            }
        }
    }

    private void OnLimitedIdentified(PeerRecord peer)
    {
        if (_connections.SelectBest(peer.Peer) is not null)
        {
            return;
        }

        _observers.OnLimited(peer);
        if (IsNeighbor(peer.Peer))
        {
            _tasks.Run(() => DialUnlimitedRelaysAsync(peer.Peer, LimitedRelayRetryInterval));
        }
    }

    /// <summary>Retires a connection if another one has replaced it, and renews a neighbor's limited circuit before it runs out.</summary>
    private void MaintainPath(PeerConnection connection)
    {
        var peer = connection.RemotePeer;
        if (!connection.IsUsable)
        {
            _tasks.Run(connection.CloseIfDrainedAsync);
            return;
        }

        // A new connection starts a ping on the older ones, so a dead connection does not replace its own successor.
        if (GetConnections(peer).Any(other => other is { IsIdentified: true, IsUsable: true, HasPendingProbe: false } && other.Replaces(connection)))
        {
            connection.Retire();
        }
        else if (connection.Allowance is { NeedsRenewal: true } allowance)
        {
            if (allowance.IsExpiring)
            {
                connection.RequestMove();
            }

            // The side that dialed renews. The other side steps in late, and only for a peer that it needs.
            var isNeeded = _tags.Get(peer).Protected;
            var isDue = connection.Inbound ? isNeeded && allowance.IsExpiring : isNeeded || connection.IsProviderInUse || HasFewNeighbors();
            if (isDue && IsNeighbor(peer) && _connections.SelectBest(peer, allowLimited: true) == connection)
            {
                _tasks.Run(() => RenewInBackgroundAsync(connection));
            }
        }
    }

    private bool HasFewNeighbors() => ConnectedPeers.Concat(LimitedPeers).Count(IsNeighbor) <= SwitchLimits.MaxRenewedPeers;

    private async Task RenewInBackgroundAsync(PeerConnection worn)
    {
        try
        {
            await RenewAsync(worn, _stopped).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            _logger.LogDebug("Failed to renew the circuit to {Peer}: {Reason}", worn.RemotePeer, e.Message);
        }
    }
}
