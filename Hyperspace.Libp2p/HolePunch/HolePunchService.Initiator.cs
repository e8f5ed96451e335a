using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Libp2p.HolePunch;

/// <content>The initiator, which starts rounds of attempts for as long as an inbound relayed connection is the only path to its peer.</content>
public sealed partial class HolePunchService
{
    private const int RetryDelayFactor = 5;

    private static readonly string[] Protocols = [HolePunchMessages.Protocol];
    private static readonly TimeSpan InitialRetryDelay = TimeSpan.FromSeconds(5);

    // The measured round trip includes any time that the remote peer waited for its own address.
    private static readonly TimeSpan MaxSyncDelay = TimeSpan.FromSeconds(1);

    private readonly HashSet<PeerId> _upgrading = [];

    // Behind a symmetric NAT, only a peer that accepts connections from any port is reachable. One attempt determines that.
    private bool IsSymmetric => _switch.External.Addresses is [{ Nat: NatType.Symmetric }];

    /// <summary>
    /// Returns the retry delay after a number of failed rounds. The delay grows quickly, because routers remember a failed attempt for about two minutes.
    /// </summary>
    internal static TimeSpan GetRetryDelay(int failures, bool isSymmetric)
    {
        if (isSymmetric && failures > 1)
        {
            return HolePunchLimits.MaxRetryDelay;
        }

        var seconds = InitialRetryDelay.TotalSeconds * Math.Pow(RetryDelayFactor, failures - 1);
        return TimeSpan.FromSeconds(Math.Min(seconds, HolePunchLimits.MaxRetryDelay.TotalSeconds));
    }

    // The backoff belongs to the peer, not to a circuit, because limited circuits are replaced every two minutes.
    private async Task UpgradeAsync(PeerId peer)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(_stopped);
        var failures = 0;
        var changed = Task.CompletedTask;
        var backoff = Task.CompletedTask;
        while (FindCircuitOrStop(peer) is { } relayed)
        {
            using var closed = CancellationTokenSource.CreateLinkedTokenSource(relayed.ClosedToken, _stopped);
            if (_switch.FindDirectConnection(peer) is { } direct)
            {
                using var either = CancellationTokenSource.CreateLinkedTokenSource(direct.ClosedToken, closed.Token);
                await Task.Delay(Timeout.InfiniteTimeSpan, _time, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                failures = 0;
                backoff = Task.CompletedTask;
            }
            else if (!backoff.IsCompleted)
            {
                await backoff.WaitAsync(closed.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            else
            {
                if (changed.IsCompleted)
                {
                    failures = 0;
                }

                changed = Volatile.Read(ref _addressesChanged).Task;
                await RunRoundAsync(relayed, closed.Token).ConfigureAwait(false);

                // A round that lost its circuit is repeated on the next one without a delay.
                if (relayed.IsUsable)
                {
                    failures++;
                    backoff = Task.WhenAny(changed, Task.Delay(GetRetryDelay(failures, IsSymmetric), _time, ended.Token));
                }
            }
        }

        await ended.CancelAsync().ConfigureAwait(false);
    }

    private PeerConnection? FindCircuitOrStop(PeerId peer)
    {
        lock (_gate)
        {
            var newest = _stopped.IsCancellationRequested
                ? null
                : _switch.GetConnections(peer).LastOrDefault(c => c is { Inbound: true, IsUsable: true, RemoteAddress.IsRelayed: true });
            if (newest is null)
            {
                _upgrading.Remove(peer);
            }

            return newest;
        }
    }

    private async Task RunRoundAsync(PeerConnection relayed, CancellationToken cancellationToken)
    {
        PunchSession session;
        lock (_gate)
        {
            if (_sessions.GetValueOrDefault(relayed.RemotePeer) is { Ended.IsCompleted: false })
            {
                return;
            }

            session = StartSession(relayed.RemotePeer, isInitiator: true);
        }

        try
        {
            for (var attempt = 0; attempt < HolePunchLimits.MaxAttempts; attempt++)
            {
                await SynchronizeAsync(relayed, session, cancellationToken).ConfigureAwait(false);

                // The dials do not need the relayed connection, so they continue if it closes.
                StartDials(session);
                await session.Ended.WaitAsync(HolePunchLimits.AttemptTimeout, _time, _stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (session.Ended.IsCompleted || session.Targets.Count == 0 || IsSymmetric || _switch.FindDirectConnection(session.Peer) is not null)
                {
                    break;
                }
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            session.Failure = e is IOException ? e.Message : "the relayed connection closed or did not respond";
        }
        finally
        {
            session.End();
        }
    }

    /// <summary>Exchanges addresses and returns at the time when the remote peer starts dialing.</summary>
    private async Task SynchronizeAsync(PeerConnection relayed, PunchSession session, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(HolePunchLimits.ExchangeTimeout, _time, cancellationToken);
        var local = await GetOwnEndpointsAsync(timeout.Token).ConfigureAwait(false);
        if (!TryStartAttempt(session.Peer))
        {
            throw new IOException("the rate limit for hole punches was reached");
        }

        await using var stream = await relayed.OpenAsync(Protocols, timeout.Token).ConfigureAwait(false);
        var sentAt = _time.GetTimestamp();
        await stream.WriteAsync(HolePunchMessages.Encode(PunchMessageType.Connect, local), timeout.Token).ConfigureAwait(false);
        var remote = await HolePunchMessages.ReadAsync(stream, PunchMessageType.Connect, timeout.Token).ConfigureAwait(false);
        var oneWay = _time.GetElapsedTime(sentAt) / 2;
        session.Targets = HolePunchMessages.SelectTargets(remote, _switch.IsPublic);
        await stream.WriteAsync(HolePunchMessages.Encode(PunchMessageType.Sync, []), timeout.Token).ConfigureAwait(false);
        await Task.Delay(oneWay < MaxSyncDelay ? oneWay : MaxSyncDelay, _time, _stopped).ConfigureAwait(false);
    }
}
