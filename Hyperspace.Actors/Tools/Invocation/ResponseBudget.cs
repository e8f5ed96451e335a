namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// How much of large answers is on its way to callers, who may read slowly or not at all. Over a limit further calls are refused
/// before anything is run or paid, so that answers that nobody reads can't fill this process's memory. Safe for concurrent use.
/// </summary>
internal sealed class ResponseBudget(long maxBytes = 256 * 1024 * 1024, long maxBytesPerCaller = 64 * 1024 * 1024)
{
    /// <summary>Fewer bytes are not counted.</summary>
    public const int Large = 64 * 1024;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, long> _callers = new(StringComparer.Ordinal);
    private long _bytes;

    /// <summary>True when this caller may ask for nothing more until answers have arrived.</summary>
    public bool IsFullFor(string caller)
    {
        lock (_gate)
        {
            return _bytes >= maxBytes || _callers.GetValueOrDefault(caller) >= maxBytesPerCaller;
        }
    }

    /// <summary>Counts an answer until it is disposed of; null when it is too small to matter.</summary>
    public IDisposable? Count(string caller, int bytes)
    {
        if (bytes < Large)
        {
            return null;
        }

        Add(caller, bytes);
        return new Counted(this, caller, bytes);
    }

    private void Add(string caller, long bytes)
    {
        lock (_gate)
        {
            _bytes += bytes;
            if ((_callers[caller] = _callers.GetValueOrDefault(caller) + bytes) == 0)
            {
                _callers.Remove(caller);
            }
        }
    }

    private sealed class Counted(ResponseBudget owner, string caller, long bytes) : IDisposable
    {
        private long _bytes = bytes;

        public void Dispose() => owner.Add(caller, -Interlocked.Exchange(ref _bytes, 0));
    }
}
