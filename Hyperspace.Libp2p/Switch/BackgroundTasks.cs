using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Tracks background tasks and logs their exceptions. The tasks are not awaited until shutdown.</summary>
internal sealed class BackgroundTasks(ILogger logger)
{
    private readonly Lock _gate = new();
    private readonly HashSet<Task> _running = [];
    private bool _closed;

    /// <summary>
    /// Runs work on the thread pool. The work does not inherit the caller's execution context, so it is not part of the caller's trace. Has no effect after
    /// <see cref="DrainAsync"/> is called.
    /// </summary>
    public void Run(Func<Task> work)
    {
        lock (_gate)
        {
            if (_closed)
            {
                return;
            }

            var task = StartWithoutContext(work);
            _running.Add(task);
            _ = RemoveAsync(task);
        }
    }

    /// <summary>Stops accepting work and waits for the running tasks.</summary>
    public Task DrainAsync()
    {
        lock (_gate)
        {
            _closed = true;
            return Task.WhenAll(_running)
                .ContinueWith(static _ => { }, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        }
    }

    private static Task StartWithoutContext(Func<Task> work)
    {
        if (ExecutionContext.IsFlowSuppressed())
        {
            return Task.Run(work);
        }

        using (ExecutionContext.SuppressFlow())
        {
            return Task.Run(work);
        }
    }

    private async Task RemoveAsync(Task task)
    {
        await task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        if (task.Exception is { } fault)
        {
            logger.LogError(fault.InnerException, "A background task of the switch failed");
        }

        lock (_gate)
        {
            _running.Remove(task);
        }
    }
}
