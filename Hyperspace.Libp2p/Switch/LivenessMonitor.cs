using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Probes connections that may be dead, closes the dead connections, and redials the peer.</summary>
internal sealed class LivenessMonitor(Libp2pSwitch host, SwitchOptions options)
{
    private readonly Lock _gate = new();
    private readonly HashSet<PeerId> _suspectedPeers = [];

    /// <summary>Starts checking whether the connections to a peer are still alive. For a healthy connection, the check takes only one ping.</summary>
    public void StartCheck(PeerId peer)
    {
        foreach (var connection in host.Table.GetConnections(peer))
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

        host.Tasks.Run(() => MonitorLivenessAsync(peer));
    }

    private async Task MonitorLivenessAsync(PeerId peer)
    {
        var grace = host.GetConnections(peer).Select(c => c.Liveness.ProbeGrace).DefaultIfEmpty().Max();
        var detector = new DeadConnectionDetector<PeerConnection>(host.Recovery.GetChecksUntilTimeout(peer), grace);
        while (true)
        {
            var probedAt = options.TimeProvider.GetTimestamp();
            await Task.Delay(DeadConnectionDetector<PeerConnection>.CheckInterval, options.TimeProvider, host.Stopped)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            DeadConnectionDetector<PeerConnection>.Verdict verdict;
            lock (_gate)
            {
                verdict = detector.Check(
                    [.. host.Table.GetConnections(peer).Select(c => (c, c.Liveness.HasPendingProbe))],
                    options.TimeProvider.GetElapsedTime(probedAt)
                );
                if (verdict.Done || host.Stopped.IsCancellationRequested)
                {
                    _suspectedPeers.Remove(peer);
                }
            }

            foreach (var dead in verdict.Dead)
            {
                // The requests can continue on another circuit, but not on another connection.
                if (
                    dead is { Chain: { } chain, CarriesRequests: true }
                    && options.TimeProvider.GetElapsedTime(dead.Liveness.LastReceivedAt) < SwitchLimits.SilenceTimeout
                )
                {
                    chain.MarkStalled();
                    continue;
                }

                host.Logger.LogDebug("Closing a dead connection to {Peer} at {Address}", peer, dead.RemoteAddress);
                dead.AbortAsDead();
            }

            if (verdict.Done || host.Stopped.IsCancellationRequested)
            {
                return;
            }

            if (verdict.Dial)
            {
                foreach (var connection in host.GetConnections(peer).ToList())
                {
                    connection.Chain?.MarkStalled();
                }

                host.Tasks.Run(() => host.Dials.RedialAsync(peer));
            }

            foreach (var connection in host.Table.GetConnections(peer))
            {
                _ = connection.ProbeAsync();
            }
        }
    }

    /// <summary>Returns whether the connection responds promptly to a ping. If it does not, the caller should dial a new connection.</summary>
    public async Task<bool> IsResponsiveAsync(PeerConnection connection, CancellationToken cancellationToken)
    {
        StartCheck(connection.RemotePeer);
        var probe = connection.ProbeAsync();
        await probe.WaitAsync(connection.Liveness.ProbeDelay, options.TimeProvider, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        return probe.IsCompleted && connection.IsUsable;
    }

    /// <summary>Opens a stream. Returns null if the connection becomes unresponsive and a better connection is available.</summary>
    public async Task<IPeerStream?> OpenAsync(
        PeerConnection connection,
        IReadOnlyList<string> protocols,
        bool runOnLimited,
        CancellationToken cancellationToken
    )
    {
        var opening = connection.OpenAsync(protocols, cancellationToken);
        var isAnswered = false;
        try
        {
            isAnswered = await WaitForResponseAsync(connection, opening, runOnLimited).ConfigureAwait(false);
            return isAnswered ? await opening.ConfigureAwait(false) : null;
        }
        finally
        {
            if (!isAnswered)
            {
                _ = AbandonAsync(opening);
            }
        }
    }

    /// <summary>
    /// Waits for a task that needs a response on a connection, and probes the peer's connections if the response is late. Returns false if only another
    /// connection responds.
    /// </summary>
    /// <exception cref="IOException">The peer is lost: none of its connections responds.</exception>
    public async ValueTask<bool> WaitForResponseAsync(PeerConnection connection, Task response, bool runOnLimited)
    {
        var time = options.TimeProvider;
        var interval = DeadConnectionDetector<PeerConnection>.CheckInterval;
        var startedAt = time.GetTimestamp();
        for (TimeSpan timeout = connection.Liveness.ProbeDelay, waited = timeout; ; timeout = interval, waited += interval)
        {
            await response.WaitAsync(timeout, time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (response.IsCompleted)
            {
                return true;
            }

            StartCheck(connection.RemotePeer);
            if (
                host.Table.SelectBest(connection.RemotePeer, runOnLimited) is { } other
                && other.Liveness.LastReceivedAt > startedAt
                && time.GetElapsedTime(connection.Liveness.LastReceivedAt, other.Liveness.LastReceivedAt) > 2 * interval
            )
            {
                return false;
            }

            // The intervals are counted instead of measured, so that a pause of this process is not blamed on the peer. Other protocols can afford to wait.
            var limit = PeerResponsiveness.GetLostTimeout(connection.Liveness.RoundTrip);

            // On the same machine, silence means that the machine is busy.
            var isLate = runOnLimited && waited >= limit && !connection.Liveness.IsSameMachine;
            if (
                isLate
                && host.GetConnections(connection.RemotePeer)
                    .All(c => time.GetElapsedTime(c.Liveness.LastReceivedAt) >= waited - connection.Liveness.ProbeDelay)
            )
            {
                throw PeerResponsiveness.CreateLostException(connection.RemotePeer, waited);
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
