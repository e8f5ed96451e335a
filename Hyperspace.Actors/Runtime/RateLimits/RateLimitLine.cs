using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.RateLimits;

/// <summary>
/// The requests that wait for one busy server, in the order of their arrival. After a pause, they leave one at a time, so that only about one request per
/// pause is refused. This type is thread-safe.
/// </summary>
internal sealed class RateLimitLine : IDisposable
{
    // A line that the server has just served pauses longer by this fraction, so that the server's other lines overtake it.
    private const double YieldFraction = 0.1;
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MinDelay = TimeSpan.FromMilliseconds(1);

    // A refusal arrives quickly, so a request without an answer after this time is probably running. Each answer shortens the time.
    private static readonly TimeSpan InitialSpacing = TimeSpan.FromMilliseconds(250);

    private readonly Lock _gate = new();
    private readonly LinkedList<Waiter> _waiting = [];
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private TimeSpan _backoff;
    private double _yield;
    private int _answers;
    private DateTimeOffset _pausedUntil;
    private DateTimeOffset _nextAt;

    public RateLimitLine(TimeProvider time)
    {
        _time = time;
        _timer = time.CreateTimer(_ => Advance(), state: null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Limit = new(FaultKind.Busy, time.GetUtcNow());
    }

    /// <summary>The server's latest limit.</summary>
    public RateLimit Limit { get; private set; }

    /// <summary>The time at which the server last answered without being busy.</summary>
    public DateTimeOffset AnsweredAt { get; private set; }

    /// <summary>The number of requests that use the line, which its <see cref="RateLimitQueue"/> maintains.</summary>
    public int Members { get; set; }

    /// <summary>Waits for a turn. Returns false as soon as a pause outlasts the deadline.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task<bool> WaitAsync(DateTimeOffset deadline, bool goesFirst, CancellationToken cancellationToken)
    {
        var waiter = new LinkedListNode<Waiter>(new(deadline));
        lock (_gate)
        {
            if (Limit.RetryAt >= deadline)
            {
                return false;
            }

            if (goesFirst)
            {
                _waiting.AddFirst(waiter);
            }
            else
            {
                _waiting.AddLast(waiter);
            }

            Advance();
        }

        try
        {
            return await waiter.Value.Turn.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            lock (_gate)
            {
                waiter.List?.Remove(waiter);
            }
        }
    }

    /// <summary>Pauses the line after status 429. Without a usable <c>Retry-After</c>, the pause doubles until the server accepts a request.</summary>
    public RateLimit Pause(TimeSpan? retryAfter)
    {
        lock (_gate)
        {
            // Requests that were sent together count as one refusal.
            var now = _time.GetUtcNow();
            if (now >= _pausedUntil)
            {
                _backoff = ExponentialBackoff.GetNext(_backoff, MaxBackoff, InitialBackoff);
                _yield = _answers > 0 ? YieldFraction : 0;
            }

            _answers = 0;
            var pause = retryAfter >= InitialBackoff ? retryAfter.Value : _backoff;
            if (now + pause > Limit.RetryAt)
            {
                Limit = Limit with { RetryAt = now + pause };
                _pausedUntil = Limit.RetryAt + ((pause < MaxBackoff ? pause : MaxBackoff) * _yield);
            }

            foreach (var late in _waiting.Where(waiter => Limit.RetryAt >= waiter.Deadline).ToList())
            {
                _waiting.Remove(late);
                late.Turn.SetResult(false);
            }

            return Limit;
        }
    }

    /// <summary>Lets the next request leave, because the server has answered one without being busy.</summary>
    public void OnAnswered()
    {
        lock (_gate)
        {
            AnsweredAt = _time.GetUtcNow();
            _backoff = AnsweredAt >= _pausedUntil ? TimeSpan.Zero : _backoff;
            _answers++;
            _nextAt = default;
            Advance();
        }
    }

    public void Dispose() => _timer.Dispose();

    private void Advance()
    {
        lock (_gate)
        {
            var now = _time.GetUtcNow();
            if (_waiting.First is { } first && now >= _pausedUntil && now >= _nextAt)
            {
                _waiting.Remove(first);
                first.Value.Turn.SetResult(true);
                _nextAt = now + (InitialSpacing / (1 + _answers));
            }

            if (_waiting.Count > 0)
            {
                _timer.Change((_pausedUntil > _nextAt ? _pausedUntil : _nextAt) - now + MinDelay, Timeout.InfiniteTimeSpan);
            }
        }
    }

    private sealed record Waiter(DateTimeOffset Deadline)
    {
        public TaskCompletionSource<bool> Turn { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
