namespace Hyperspace.Actors.Tools.Sales;

/// <summary>
/// Limits the total size of large responses that are still being sent. Without this limit, slow or stalled callers could exhaust this process's memory. While
/// the limit is exceeded, new calls are refused before anything is run or paid. All strangers count as one caller, and not toward the total.
/// This type is thread-safe.
/// </summary>
internal sealed class UnsentResponseLimiter(long maxBytes = 256 * 1024 * 1024, long maxBytesPerCaller = 64 * 1024 * 1024)
{
    /// <summary>The size, in bytes, from which a response counts as large.</summary>
    public const int LargeThresholdBytes = 64 * 1024;

    private const string Strangers = "";

    private readonly Lock _gate = new();
    private readonly Dictionary<string, long> _callers = new(StringComparer.Ordinal);
    private long _bytes;

    /// <summary>A predicate that returns whether a caller is a stranger.</summary>
    public Func<string, bool> IsStranger { get; init; } = _ => false;

    /// <summary>Returns whether the caller's new calls must be refused until pending responses are delivered.</summary>
    public bool IsFullFor(string caller)
    {
        lock (_gate)
        {
            return _bytes >= maxBytes || _callers.GetValueOrDefault(IsStranger(caller) ? Strangers : caller) >= maxBytesPerCaller;
        }
    }

    /// <summary>
    /// Counts a response toward the limit on total response size until the returned object is disposed. Returns null if the response is too small to track.
    /// </summary>
    public IDisposable? Track(string caller, int bytes)
    {
        if (bytes < LargeThresholdBytes)
        {
            return null;
        }

        if (IsStranger(caller))
        {
            caller = Strangers;
        }

        Add(caller, bytes);
        return new TrackedResponse(this, caller, bytes);
    }

    private void Add(string caller, long bytes)
    {
        lock (_gate)
        {
            _bytes += caller is Strangers ? 0 : bytes;
            if ((_callers[caller] = _callers.GetValueOrDefault(caller) + bytes) == 0)
            {
                _callers.Remove(caller);
            }
        }
    }

    private sealed class TrackedResponse(UnsentResponseLimiter owner, string caller, long bytes) : IDisposable
    {
        private long _bytes = bytes;

        public void Dispose() => owner.Add(caller, -Interlocked.Exchange(ref _bytes, 0));
    }
}
