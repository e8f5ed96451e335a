using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>
/// Detects lost workers. The calling peer sends heartbeats, and the worker's peer responds even while the work is running. Any response counts as a sign of
/// life, including an error from a peer that does not implement the heartbeat method.
/// </summary>
/// <param name="rpc">The RPC service.</param>
/// <param name="getRoundTrip">Returns the estimated round-trip time to a peer.</param>
/// <param name="isReceiving">Returns whether data still arrives from a peer. A heartbeat can be stuck behind a large result on a slow link.</param>
/// <param name="time">The time provider.</param>
internal sealed class WorkerHeartbeats(IRpc rpc, Func<PeerId, TimeSpan> getRoundTrip, Func<PeerId, bool> isReceiving, TimeProvider time)
{
    // A timeout is waited out in slices, so that a pause of this process uses up only one of them.
    private const int Slices = 8;

    private const int IntervalRoundTrips = 2;
    private const int AgeToIntervalRatio = 8;
    private const int AgeToTimeoutRatio = 4;
    private static readonly TimeSpan LocalRoundTrip = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MaxInterval = TimeSpan.FromSeconds(30);

    private readonly Dictionary<PeerId, Task<bool>> _recent = [];
    private long _recentSince;

    /// <summary>Returns the delay before the next heartbeat. The delay grows with the step's age, so a long step costs little traffic.</summary>
    public static TimeSpan GetInterval(TimeSpan roundTrip, TimeSpan age) =>
        Clamp(Max(roundTrip * IntervalRoundTrips, age / AgeToIntervalRatio), MinInterval, MaxInterval);

    /// <summary>
    /// Returns the timeout of a heartbeat. The timeout grows with the step's age, because replacing the worker of an older step discards more work.
    /// </summary>
    public static TimeSpan GetTimeout(TimeSpan roundTrip, TimeSpan age) =>
        Clamp(
            Max(roundTrip * TaskLimits.HeartbeatRoundTrips, age / AgeToTimeoutRatio),
            roundTrip < LocalRoundTrip ? TaskLimits.MinLocalHeartbeatTimeout : TaskLimits.MinHeartbeatTimeout,
            TaskLimits.MaxHeartbeatTimeout
        );

    /// <summary>Sends heartbeats to a worker. Returns true when the worker is lost, or false if the step ends between two heartbeats.</summary>
    /// <param name="worker">The worker's peer.</param>
    /// <param name="age">The time for which the step has already run.</param>
    /// <param name="cancellationToken">Canceled when the step ends.</param>
    public async Task<bool> WaitUntilLostAsync(PeerId worker, TimeSpan age, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        var respondedAt = started;
        while (true)
        {
            // Nearly every step ends during this delay, and an exception would slow down each of them.
            await Task.Delay(GetInterval(getRoundTrip(worker), GetAge()), time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cancellationToken.IsCancellationRequested)
            {
                return false;
            }

            if (await ProbeAsync(worker, GetAge(), isRoutine: true, cancellationToken).ConfigureAwait(false))
            {
                respondedAt = time.GetTimestamp();
            }
            else if (!isReceiving(worker) || time.GetElapsedTime(respondedAt) >= TaskLimits.MaxHeartbeatTimeout)
            {
                return true;
            }
        }

        TimeSpan GetAge() => age + time.GetElapsedTime(started);
    }

    /// <summary>
    /// Returns whether a peer responds to a heartbeat before the timeout. A failed heartbeat is retried until the timeout, because the connection may
    /// recover.
    /// </summary>
    public Task<bool> IsAliveAsync(PeerId worker, TimeSpan age, CancellationToken cancellationToken) =>
        ProbeAsync(worker, age, isRoutine: false, cancellationToken);

    private async Task<bool> ProbeAsync(PeerId worker, TimeSpan age, bool isRoutine, CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var heartbeat = isRoutine ? JoinAsync(worker, stop.Token) : SendAsync(worker, stop.Token);
        try
        {
            for (var i = 0; i < Slices; i++)
            {
                var slice = Task.Delay(GetTimeout(getRoundTrip(worker), age) / Slices, time, stop.Token);
                var completed = await Task.WhenAny(heartbeat, slice).ConfigureAwait(false);
                if (completed == heartbeat)
                {
                    var hasResponded = await heartbeat.ConfigureAwait(false);
                    if (hasResponded)
                    {
                        return true;
                    }
                }

                // The slice runs out before a retry, so that a heartbeat that fails immediately does not use up all slices.
                await slice.ConfigureAwait(false);
                if (heartbeat.IsCompleted)
                {
                    var hasResponded = await heartbeat.ConfigureAwait(false);
                    if (!hasResponded)
                    {
                        heartbeat = SendAsync(worker, stop.Token);
                    }
                }
            }

            if (!heartbeat.IsCompleted)
            {
                return false;
            }

            return await heartbeat.ConfigureAwait(false);
        }
        finally
        {
            await stop.CancelAsync().ConfigureAwait(false);
        }
    }

    private static TimeSpan Max(TimeSpan a, TimeSpan b) => a > b ? a : b;

    private static TimeSpan Clamp(TimeSpan value, TimeSpan min, TimeSpan max) => value < max ? Max(value, min) : max;

    // All steps at one peer share a heartbeat per interval. If the step that sent it ends first, the others send their own.
    private async Task<bool> JoinAsync(PeerId worker, CancellationToken cancellationToken)
    {
        Task<bool>? shared;
        lock (_recent)
        {
            if (time.GetElapsedTime(_recentSince) >= MinInterval)
            {
                _recent.Clear();
                _recentSince = time.GetTimestamp();
            }

            if (!_recent.TryGetValue(worker, out shared))
            {
                shared = SendAsync(worker, cancellationToken);
                _recent.Add(worker, shared);
            }
        }

        await ((Task)shared).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (shared.IsCanceled)
        {
            return false;
        }

        return await shared.ConfigureAwait(false);
    }

    private async Task<bool> SendAsync(PeerId worker, CancellationToken cancellationToken)
    {
        try
        {
            await rpc.CallUnaryAsync(worker, RpcMethods.TaskHeartbeat, default, TaskLimits.MaxHeartbeatTimeout, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (RpcException e)
        {
            return e is { IsUnsent: false, Status: not (RpcStatus.Unavailable or RpcStatus.DeadlineExceeded) };
        }
    }
}
