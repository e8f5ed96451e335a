using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>
/// Limits the refunded work of this process by making callers wait. Each caller has a breaker for each tool. Identities are free, so the
/// strangers whose calls do not mostly succeed also share one rate for each tool. This type is thread-safe.
/// </summary>
/// <remarks>Nothing is stored or shared in a cluster, because a pause lasts seconds.</remarks>
internal sealed class RefundThrottle(Predicate<string> isStranger, TimeProvider time)
{
    /// <summary>The refusal for a call that must wait.</summary>
    public static readonly Refusal Paused = new(
        ErrorCodes.RateLimited,
        "Many recent calls to this tool failed, so the provider accepts calls slowly. Nothing was charged. Check the arguments, and try again shortly."
    );

    // A turn costs a new identity nothing, so reserved turns must not keep later callers out for long.
    private static readonly TimeSpan MaxTurnDelay = QueueLimits.StandstillTimeout / 2;
    private static readonly TimeSpan Burst = QueueLimits.StrangerRefundBurst * QueueLimits.StrangerRefundInterval;

    // A success can end a pause early.
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private readonly Dictionary<(PayerId Caller, string Tool), Caller> _callers = [];
    private readonly Dictionary<string, TimeSpan> _strangersWaitUntil = [];
    private readonly long _createdAt = time.GetTimestamp();

    private TimeSpan Now => time.GetElapsedTime(_createdAt);

    /// <summary>Returns the time for which a caller must still wait, which is not positive if it may call.</summary>
    public TimeSpan GetDelay(PayerId caller, string tool)
    {
        lock (_gate)
        {
            var known = _callers.GetValueOrDefault((caller, tool));
            var own = known is { Breaker.IsOpen: true } ? known.Breaker.ProbeAt : default;
            var shared = SharesRate(caller, known) ? _strangersWaitUntil.GetValueOrDefault(tool) : default;
            shared = known?.TurnAt < shared ? known.TurnAt.Value : shared;
            return (own > shared ? own : shared) - Now;
        }
    }

    /// <summary>Waits until a caller may make one call. A stranger reserves its turn, so that later failures of others do not extend the wait.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task WaitAsync(PayerId caller, string tool, CancellationToken cancellationToken)
    {
        while (!TryReserveTurn(caller, tool))
        {
            await Task.Delay(PollInterval, time, cancellationToken).ConfigureAwait(false);
        }

        var until = GetDelay(caller, tool) + Now;
        while (GetDelay(caller, tool) > TimeSpan.Zero && until - Now is { Ticks: > 0 } left)
        {
            await Task.Delay(left < PollInterval ? left + TimeSpan.FromMilliseconds(1) : PollInterval, time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Records that a call starts. Returns false if it must wait instead.</summary>
    public bool TryStart(PayerId caller, string tool)
    {
        lock (_gate)
        {
            var mayStart = GetDelay(caller, tool) <= TimeSpan.Zero;
            if (mayStart && _callers.TryGetValue((caller, tool), out var known))
            {
                known.RunningTurns += known.TurnAt is null ? 0 : 1;
                known.TurnAt = null;
                known.Breaker.OnStarted(Now);
            }

            return mayStart;
        }
    }

    /// <summary>Counts a paid call that ran. A rejected input is refunded too, but does not pause its caller's other work.</summary>
    public void Record(PayerId caller, string tool, TurnOutcome outcome)
    {
        lock (_gate)
        {
            var now = Now;
            var known = GetCaller(caller, tool);
            var hadTurn = known.RunningTurns > 0;
            known.RunningTurns -= hadTurn ? 1 : 0;
            if (outcome == TurnOutcome.Served)
            {
                if (hadTurn && _strangersWaitUntil.ContainsKey(tool))
                {
                    _strangersWaitUntil[tool] -= QueueLimits.StrangerRefundInterval;
                }

                known.Breaker.OnSucceeded(now, now);
                known.Balance = Math.Min(known.Balance + 1, QueueLimits.StrangerRefundBurst);
                return;
            }

            if (outcome == TurnOutcome.Failed)
            {
                known.Breaker.OnFailed(now, now);
            }

            if (!hadTurn && SharesRate(caller, known))
            {
                SpendSharedRate(tool, now);
            }

            known.Balance = Math.Max(known.Balance - 1, 0);
        }
    }

    /// <summary>Counts the refund of a result that was never sent, and takes back its success.</summary>
    public void RecordUnsent(PayerId caller, string tool)
    {
        lock (_gate)
        {
            var known = GetCaller(caller, tool);
            known.Balance = Math.Max(known.Balance - 1, 0);
            Record(caller, tool, TurnOutcome.Rejected);
        }
    }

    private bool SharesRate(PayerId caller, Caller? known) => known is not { Balance: > 0 } && isStranger(caller.Value);

    // A turn spends the shared rate in advance, and a success returns it.
    private bool TryReserveTurn(PayerId caller, string tool)
    {
        lock (_gate)
        {
            var now = Now;
            var known = GetCaller(caller, tool);
            var next = _strangersWaitUntil.GetValueOrDefault(tool);
            if (known.TurnAt is not null || !SharesRate(caller, known))
            {
                return true;
            }

            if (next > now + MaxTurnDelay)
            {
                return false;
            }

            known.TurnAt = next;
            SpendSharedRate(tool, now);
            return true;
        }
    }

    private void SpendSharedRate(string tool, TimeSpan now)
    {
        foreach (var recovered in _strangersWaitUntil.Where(entry => entry.Value < now - Burst).ToList())
        {
            _strangersWaitUntil.Remove(recovered.Key);
        }

        _strangersWaitUntil[tool] = _strangersWaitUntil.GetValueOrDefault(tool, now - Burst) + QueueLimits.StrangerRefundInterval;
    }

    private Caller GetCaller(PayerId caller, string tool)
    {
        if (!_callers.TryGetValue((caller, tool), out var known))
        {
            // New identities must not displace paying callers.
            if (_callers.Count == QueueLimits.MaxRememberedCallers)
            {
                _callers.Remove(_callers.MinBy(entry => (entry.Value.Balance > 0, entry.Value.SeenAt)).Key);
            }

            known = _callers[(caller, tool)] = new();
        }

        known.SeenAt = Now;
        return known;
    }

    private sealed class Caller
    {
        public CircuitBreaker Breaker { get; } = new(QueueLimits.RefundsBeforePause);

        /// <summary>The number of recent successes that no later refund has offset.</summary>
        public int Balance { get; set; }

        /// <summary>The time of the turn that the caller has reserved in the strangers' shared rate, or null.</summary>
        public TimeSpan? TurnAt { get; set; }

        /// <summary>The number of running calls that started with a reserved turn.</summary>
        public int RunningTurns { get; set; }

        public TimeSpan SeenAt { get; set; }
    }
}
