using System.Runtime.CompilerServices;
using Hyperspace.Actors.Tools.Runners;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>
/// Bridges the restart of a tool's HTTP server, which shows only when a call cannot connect. That call is already accepted, so it keeps connecting. Meanwhile
/// the server's slots are absent, and later calls wait unpaid. This type is thread-safe.
/// </summary>
internal sealed class ServerRestarts(TimeProvider time)
{
    private static readonly TimeSpan ConnectInterval = TimeSpan.FromMilliseconds(250);

    // The timestamp at which each server's outage began, or 0. A server that has never responded is not restarting, and has no entry.
    private readonly ConditionalWeakTable<SlotPool, StrongBox<long>> _outages = [];

    /// <summary>Runs a call, and repeats it while it cannot connect, for up to <see cref="QueueLimits.RestartTimeout"/> of an outage.</summary>
    public async Task<ToolRunResult> RunAsync(SlotPool server, Func<Task<ToolRunResult>> call, CancellationToken cancellationToken)
    {
        var run = await call().ConfigureAwait(false);
        var isWaiting = false;
        try
        {
            while (run.IsUnsent && MayBeRestarting(server))
            {
                isWaiting = true;
                server.Update(isAbsent: true);
                await Task.Delay(ConnectInterval, time, cancellationToken).ConfigureAwait(false);
                var repeated = call();

                // A call that is not refused promptly has connected, and the others must not wait for its result.
                await ((Task)repeated).WaitAsync(ConnectInterval, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                server.Update(isAbsent: repeated.IsCompleted);
                run = await repeated.ConfigureAwait(false);
            }
        }
        finally
        {
            if (isWaiting)
            {
                server.Update(isAbsent: false);
            }
        }

        if (!run.IsUnsent)
        {
            _outages.GetOrCreateValue(server).Value = 0;
        }

        return run;
    }

    private bool MayBeRestarting(SlotPool server)
    {
        if (!_outages.TryGetValue(server, out var since))
        {
            return false;
        }

        var began = Interlocked.CompareExchange(ref since.Value, time.GetTimestamp(), 0);
        return began == 0 || time.GetElapsedTime(began) < QueueLimits.RestartTimeout;
    }
}
