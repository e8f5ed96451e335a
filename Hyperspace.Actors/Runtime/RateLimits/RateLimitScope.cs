namespace Hyperspace.Actors.Runtime.RateLimits;

/// <summary>
/// Lets the HTTP requests of one piece of work wait for a busy server until a deadline, and records what the server did with them. A request outside any scope
/// is sent once. This type is thread-safe.
/// </summary>
/// <remarks>The scope flows with the asynchronous call, because the MCP client library passes nothing else from a call to its request.</remarks>
internal sealed class RateLimitScope : IDisposable
{
    private static readonly AsyncLocal<RateLimitScope?> Ambient = new();
    private static readonly TimeSpan MaxReplyTime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    private readonly RateLimitScope? _outer = Ambient.Value;
    private volatile RateLimit? _limit;
    private volatile bool _hasFailed;
    private int _delivered;

    /// <summary>Begins a scope, which is <see cref="Current"/> until it is disposed.</summary>
    /// <param name="timeout">The time for which the caller waits. The scope's waits end slightly earlier, so that the caller learns the cause.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="stop">Cancels the waits. Later requests, such as a cancellation, are sent once.</param>
    public RateLimitScope(TimeSpan timeout, TimeProvider time, CancellationToken stop)
    {
        Deadline = time.GetUtcNow() + timeout - (timeout / 10 < MaxReplyTime ? timeout / 10 : MaxReplyTime);
        Time = time;
        Stop = stop;
        Partition = _outer?.Partition ?? "";
        Ambient.Value = this;
    }

    public static RateLimitScope? Current => Ambient.Value;

    public DateTimeOffset Deadline { get; }

    public TimeProvider Time { get; }

    public CancellationToken Stop { get; }

    /// <summary>The name of the requests that wait in one line. A server can limit each tool or caller separately, so one must not hold up another.</summary>
    public string Partition { get; init; }

    /// <summary>Receives each limit that a request meets. The callback must not block.</summary>
    public Action<RateLimit>? OnLimited { get; init; }

    /// <summary>Ends the waits of work that has run nothing, because the peer is stopping. A request that may be running is not affected.</summary>
    public CancellationToken Draining { get; init; }

    /// <summary>The latest limit that a request has met, or null.</summary>
    public RateLimit? Limit => _limit;

    /// <summary>Whether a request has ended with status 429.</summary>
    public bool HasFailed => _hasFailed;

    /// <summary>Whether a limit has kept every request from running.</summary>
    public bool HasRunNothing => _limit is not null && Volatile.Read(ref _delivered) == 0;

    /// <summary>Returns whether a limit ends before the deadline.</summary>
    public bool CanWaitFor(RateLimit limit) => limit.IsBusy && limit.RetryAt < Deadline && Time.GetUtcNow() < Deadline;

    /// <summary>Waits briefly for shared work that a limit holds up, such as a handshake. Returns false if the limit outlasts the deadline.</summary>
    public async Task<bool> TryPauseAsync(RateLimit limit, CancellationToken cancellationToken)
    {
        Record(limit);
        if (!CanWaitFor(limit) || Draining.IsCancellationRequested)
        {
            return false;
        }

        await Task.Delay(PollInterval, Time, cancellationToken).ConfigureAwait(false);
        _limit = null;
        return true;
    }

    /// <summary>Forgets the earlier requests, because they only prepared the work.</summary>
    public void Reset()
    {
        _limit = null;
        Volatile.Write(ref _delivered, 0);
    }

    public void Record(RateLimit limit)
    {
        _limit = limit;
        OnLimited?.Invoke(limit);
    }

    /// <summary>Counts a request that may run, unless the work was stopped.</summary>
    /// <exception cref="OperationCanceledException">The work was stopped, and its caller may already have read <see cref="HasRunNothing"/>.</exception>
    public void OnSending()
    {
        Interlocked.Increment(ref _delivered);
        Stop.ThrowIfCancellationRequested();
    }

    /// <summary>Records that a request got status 429, and therefore did not run.</summary>
    public void OnRefused() => Interlocked.Decrement(ref _delivered);

    public void OnFailed() => _hasFailed = true;

    public void Dispose() => Ambient.Value = _outer;
}
