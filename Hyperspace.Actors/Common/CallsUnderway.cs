namespace Hyperspace.Actors.Common;

/// <summary>Calls that are being served: a process that stops ends them before what they need. Safe for concurrent use.</summary>
internal sealed class CallsUnderway
{
    private readonly Lock _gate = new();
    private TaskCompletionSource? _stopped;
    private int _count;

    /// <summary>Counts a call until what this returns is disposed; null when the peer stops.</summary>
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

    /// <summary>Takes no further ones, and waits for those that are being served; false when some are after that time.</summary>
    public async Task<bool> StopAsync(TimeSpan longest, TimeProvider time)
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
            await _stopped.Task.WaitAsync(longest, time).ConfigureAwait(false);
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

    private sealed class Call(CallsUnderway all) : IDisposable
    {
        private CallsUnderway? _all = all;

        public void Dispose() => Interlocked.Exchange(ref _all, null)?.End();
    }
}
