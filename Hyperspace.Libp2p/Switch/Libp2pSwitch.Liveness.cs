using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <content>Probes connections that may be dead, closes the dead connections, and redials the peer.</content>
public sealed partial class Libp2pSwitch
{
    private readonly HashSet<PeerId> _suspectedPeers = [];
    private readonly PeerResponsiveness _responsiveness;

    /// <inheritdoc/>
    public TimeSpan? GetRoundTripTime(PeerId peer) => _connections.SelectBest(peer, allowLimited: true)?.RoundTrip ?? _responsiveness.GetRoundTrip(peer);

    /// <inheritdoc/>
    public bool IsUnresponsive(PeerId peer)
    {
        if (_connections.GetConnections(peer) is { Count: > 0 } connections)
        {
            return connections.All(c => c.IsUnresponsive);
        }

        if (_responsiveness.TryStartProbe(peer))
        {
            // The probes have their own backoff.
            _dialer.Backoff.RecordSuccess(peer);
            _tasks.Run(() => RedialAsync(peer));
        }

        return _responsiveness.IsUnresponsive(peer);
    }

    /// <summary>
    /// Returns whether a connected peer announced in the handshake that it accepts optimistic streams. Only this library announces that, so the result
    /// identifies such a peer one round trip before Identify completes.
    /// </summary>
    public bool AcceptsEarlyData(PeerId peer) => _connections.SelectBest(peer, allowLimited: true)?.AcceptsEarlyData == true;

    /// <summary>Starts checking whether the connections to a peer are still alive. For a healthy connection, the check takes only one ping.</summary>
    private void StartLivenessCheck(PeerId peer)
    {
        foreach (var connection in _connections.GetConnections(peer))
        {
            _ = connection.ProbeAsync();
        }

        lock (_gate)
        {
            if (!_suspectedPeers.Add(peer))
            {
                return;
            }
        }

        _tasks.Run(() => MonitorLivenessAsync(peer));
    }

    private async Task MonitorLivenessAsync(PeerId peer)
    {
        var grace = GetConnections(peer).Select(c => c.ProbeGrace).DefaultIfEmpty().Max();
        var detector = new DeadConnectionDetector<PeerConnection>(GetChecksUntilTimeout(peer), grace);
        while (true)
        {
            var probedAt = _options.TimeProvider.GetTimestamp();
            await Task.Delay(DeadConnectionDetector<PeerConnection>.CheckInterval, _options.TimeProvider, _stopped)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            DeadConnectionDetector<PeerConnection>.Verdict verdict;
            lock (_gate)
            {
                verdict = detector.Check(
                    [.. _connections.GetConnections(peer).Select(c => (c, c.HasPendingProbe))],
                    _options.TimeProvider.GetElapsedTime(probedAt)
                );
                if (verdict.Done || _stopped.IsCancellationRequested)
                {
                    _suspectedPeers.Remove(peer);
                }
            }

            foreach (var dead in verdict.Dead)
            {
                _logger.LogDebug("Closing a dead connection to {Peer} at {Address}", peer, dead.RemoteAddress);
                dead.AbortAsDead();
            }

            if (verdict.Done || _stopped.IsCancellationRequested)
            {
                return;
            }

            if (verdict.Dial)
            {
                _tasks.Run(() => RedialAsync(peer));
            }

            foreach (var connection in _connections.GetConnections(peer))
            {
                _ = connection.ProbeAsync();
            }
        }
    }

    private async Task RedialAsync(PeerId peer)
    {
        try
        {
            await DialPeerAsync(peer, _stopped).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            _logger.LogDebug("Failed to redial unresponsive peer {Peer}: {Reason}", peer, e.Message);
        }
    }

    /// <summary>Returns whether the connection responds promptly to a ping. If it does not, the caller should dial a new connection.</summary>
    private async Task<bool> IsResponsiveAsync(PeerConnection connection, CancellationToken cancellationToken)
    {
        StartLivenessCheck(connection.RemotePeer);
        try
        {
            await connection.ProbeAsync().WaitAsync(connection.ProbeDelay, _options.TimeProvider, cancellationToken).ConfigureAwait(false);
            return connection.IsUsable;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }

    /// <summary>Opens a stream. Returns null if the connection becomes unresponsive and a better connection is available.</summary>
    private async Task<IPeerStream?> OpenAsync(
        PeerConnection connection,
        IReadOnlyList<string> protocols,
        bool runOnLimited,
        CancellationToken cancellationToken
    )
    {
        var opening = connection.OpenAsync(protocols, cancellationToken);
        if (await WaitForResponseAsync(connection, opening, runOnLimited).ConfigureAwait(false))
        {
            return await opening.ConfigureAwait(false);
        }

        _ = AbandonAsync(opening);
        return null;
    }

    /// <summary>
    /// Waits for a task that needs a response on a connection, and probes the peer's connections if the response is late. Returns false if only another
    /// connection responds.
    /// </summary>
    private async ValueTask<bool> WaitForResponseAsync(PeerConnection connection, Task response, bool runOnLimited)
    {
        var (time, interval) = (_options.TimeProvider, DeadConnectionDetector<PeerConnection>.CheckInterval);
        var startedAt = time.GetTimestamp();
        for (var timeout = connection.ProbeDelay; ; timeout = interval)
        {
            await response.WaitAsync(timeout, time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (response.IsCompleted)
            {
                return true;
            }

            StartLivenessCheck(connection.RemotePeer);
            if (
                _connections.SelectBest(connection.RemotePeer, runOnLimited) is { } other
                && other.LastReceivedAt > startedAt
                && time.GetElapsedTime(connection.LastReceivedAt, other.LastReceivedAt) > 2 * interval
            )
            {
                return false;
            }
        }
    }

    private static async Task AbandonAsync(Task<PeerStream> opening)
    {
        await ((Task)opening).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (opening.IsCompletedSuccessfully)
        {
            var stream = await opening.ConfigureAwait(false);
            stream.Reset();
            await stream.DisposeAsync().ConfigureAwait(false);
        }
    }
}
