using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <content>Probes connections that may be dead, closes the dead connections, and redials the peer.</content>
public sealed partial class Libp2pSwitch
{
    /// <summary>
    /// How long to wait before suspecting that a connection is dead. If a stream does not open within this time, a ping is sent on its connection. If a ping is
    /// not answered within this time, another connection is tried.
    /// </summary>
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(1);

    private readonly HashSet<PeerId> _suspectedPeers = [];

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
            await connection.ProbeAsync().WaitAsync(ProbeTimeout, _options.TimeProvider, cancellationToken).ConfigureAwait(false);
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
        var timeout = ProbeTimeout;
        while (true)
        {
            await ((Task)opening).WaitAsync(timeout, _options.TimeProvider, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (opening.IsCompleted)
            {
                return await opening.ConfigureAwait(false);
            }

            StartLivenessCheck(connection.RemotePeer);
            timeout = DeadConnectionDetector<PeerConnection>.CheckInterval;
            if (
                _connections.SelectBest(connection.RemotePeer, runOnLimited) is { } other
                && _options.TimeProvider.GetElapsedTime(connection.LastReceivedAt, other.LastReceivedAt)
                    > 2 * DeadConnectionDetector<PeerConnection>.CheckInterval
            )
            {
                _ = AbandonAsync(opening);
                return null;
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
