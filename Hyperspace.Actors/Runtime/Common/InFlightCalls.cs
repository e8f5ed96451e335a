namespace Hyperspace.Actors.Runtime.Common;

/// <summary>
/// Counts in-flight calls, so that shutdown can wait for the calls to complete before stopping the services that they depend on. This type is thread-safe.
/// </summary>
public sealed class InFlightCalls
{
    private readonly Lock _gate = new();
    private TaskCompletionSource? _stopped;
    private int _count;

    /// <summary>Whether new calls are rejected.</summary>
    public bool IsStopping => Volatile.Read(ref _stopped) is not null;

    /// <summary>Counts a call as in flight until the returned object is disposed. Returns null if the peer is stopping.</summary>
    public IDisposable? TryBegin()
    {
        lock (_gate)
        {
            if (_stopped is not null)
            {
                return null;
            }

            _count++;
            return new Call(this);
        }
    }

    /// <summary>Rejects new calls and waits for in-flight calls to complete. Returns false if any are still in flight after the timeout.</summary>
    public async Task<bool> StopAsync(TimeSpan timeout, TimeProvider time)
    {
        lock (_gate)
        {
            _stopped ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            if (_count == 0)
            {
                _stopped.TrySetResult();
            }
        }

        try
        {
            await _stopped.Task.WaitAsync(timeout, time).ConfigureAwait(false);
            return true;
        }
        catch (TimeoutException)
        {
            return false;
        }
    }

    private void End()
    {
        lock (_gate)
        {
            if (--_count == 0)
            {
                _stopped?.TrySetResult();
            }
        }
    }

    private sealed class Call(InFlightCalls owner) : IDisposable
    {
        private InFlightCalls? _owner = owner;

        public void Dispose() => Interlocked.Exchange(ref _owner, null)?.End();
    }
}
