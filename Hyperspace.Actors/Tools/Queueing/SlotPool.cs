using System.Runtime.CompilerServices;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>
/// The slots of one backend: the programs that serve a tool or task type, an MCP or HTTP server, or a model server. A call takes its slot before its payment
/// is examined. This type is thread-safe.
/// </summary>
/// <remarks>
/// A grant costs its caller nothing, so all strangers share one budget of time for grants that no accepted call uses. While that budget is spent, strangers
/// are only notified of a free slot, and the first call takes it.
/// </remarks>
internal sealed class SlotPool
{
    /// <summary>The refusal for a call that finds no free slot.</summary>
    public static readonly Refusal Busy = new(ErrorCodes.RateLimited, "The provider has no free slot. Nothing was charged. Try again later.");

    /// <summary>The refusal for a call to a tool whose program is not connected.</summary>
    public static readonly Refusal Absent = new(
        ErrorCodes.PeerUnreachable,
        "No program serves this tool at the moment. Nothing was charged. Try again later, or use another provider."
    );

    private readonly Lock _gate = new();
    private readonly List<Grant> _grants = [];
    private readonly Func<SlotUsage, int> _getAllowance;
    private readonly TimeProvider _time;
    private readonly long _createdAt;
    private TimeSpan _budgetFullAt;
    private volatile bool _isAbsent;

    /// <param name="getAllowance">Returns the number of slots that a caller may hold now, including those that it holds.</param>
    /// <param name="time">The time provider.</param>
    public SlotPool(Func<SlotUsage, int> getAllowance, TimeProvider time)
    {
        _getAllowance = getAllowance;
        _time = time;
        _createdAt = time.GetTimestamp();
        Queue = new FairQueue(used => !_isAbsent && used.Own < getAllowance(used), QueueLimits.MaxQueuedPerBackend);
    }

    /// <summary>The response for a name that has no slots. It is the same for a missing tool as for one outside the caller's audience.</summary>
    public static SlotStatus Unlimited => new() { State = SlotState.Open, Free = QueueLimits.MaxLocalCalls };

    public FairQueue Queue { get; }

    /// <summary>Returns the number of a caller's calls that run in the cluster's other processes.</summary>
    public Func<string, int> CountElsewhere { get; init; } = _ => 0;

    private TimeSpan Now => _time.GetElapsedTime(_createdAt);

    /// <summary>Applies a change of the backend's capacity.</summary>
    public void Update(bool isAbsent)
    {
        if (_isAbsent != isAbsent)
        {
            // The waiting callers enter again, and learn the new state.
            _isAbsent = isAbsent;
            Queue.StartWaiting();
            Queue.RejectAll();
        }

        Queue.StartWaiting();
    }

    /// <summary>Takes the caller's oldest grant or a free slot, without waiting.</summary>
    public Reply<Slot> Take(string caller, bool isStranger)
    {
        if (_isAbsent)
        {
            return Absent;
        }

        if (Remove(grant => grant.Caller == caller) is { } granted)
        {
            granted.Taken.SetResult();
            return granted.Slot;
        }

        return Queue.TryEnter(caller, isStranger) is { } slot ? new Slot(slot) : Busy;
    }

    /// <summary>Waits for a slot on behalf of an HTTP buyer, which has no queue of its own.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task<Reply<Slot>> WaitAsync(string caller, bool isStranger, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var deadline = Now + timeout;
        while (deadline - Now is { Ticks: > 0 } left)
        {
            var wasAbsent = _isAbsent;
            using var stop = new TimedCancellation(
                wasAbsent && left > QueueLimits.RestartTimeout ? QueueLimits.RestartTimeout : left,
                _time,
                cancellationToken
            );
            var entering = Queue.EnterAsync(caller, isStranger, stop.Token).AsTask();
            await ((Task)entering).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!entering.IsCanceled)
            {
                var slot = await entering.ConfigureAwait(false);
                if (slot is not null)
                {
                    return new Slot(slot);
                }
            }

            cancellationToken.ThrowIfCancellationRequested();
            if (wasAbsent == _isAbsent)
            {
                break;
            }
        }

        return _isAbsent ? Absent : Busy;
    }

    /// <summary>Serves one slot request. The sequence ends without a grant if the backend's queue is full.</summary>
    public async IAsyncEnumerable<SlotStatus> RequestAsync(string caller, bool isStranger, [EnumeratorCancellation] CancellationToken stop)
    {
        var held = Queue.TryEnter(caller, isStranger);
        while (held is null)
        {
            var wasAbsent = _isAbsent;
            yield return new SlotStatus { State = wasAbsent ? SlotState.Absent : SlotState.Busy };
            if (wasAbsent == _isAbsent)
            {
                held = await Queue.EnterAsync(caller, isStranger, stop).ConfigureAwait(false);
            }

            if (held is null && wasAbsent == _isAbsent)
            {
                yield break;
            }
        }

        var used = Queue.GetUsage(caller, isStranger);
        var own = (uint)(used.Own + CountElsewhere(caller));
        var free = Math.Max(0, _getAllowance(used) - used.Own);
        if (TryGrant(caller, isStranger, held, capacity: used.Total + free) is not { } grant)
        {
            held.Dispose();
            yield return new SlotStatus
            {
                State = SlotState.Open,
                Held = own - 1,
                Free = (uint)free + 1,
            };
            yield break;
        }

        // The grant also expires if the caller does not read it.
        using var expiry = new TimedCancellation(QueueLimits.GrantLifetime, _time, stop);
        using var expiring = expiry.Token.Register(() => Revoke(grant));
        try
        {
            yield return new SlotStatus
            {
                State = SlotState.Granted,
                Held = own,
                Free = (uint)free,
            };
            await grant.Taken.Task.WaitAsync(expiry.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        finally
        {
            Revoke(grant);
        }
    }

    private Grant? TryGrant(string caller, bool isStranger, IDisposable held, int capacity)
    {
        lock (_gate)
        {
            var grantedAt = Now;
            if (isStranger && _budgetFullAt - grantedAt > QueueLimits.GrantLifetime)
            {
                return null;
            }

            _grants.Add(new Grant(caller, new Slot(held, isStranger ? () => SpendBudget((Now - grantedAt) / capacity) : null)));
            return _grants[^1];
        }
    }

    private void SpendBudget(TimeSpan unused)
    {
        lock (_gate)
        {
            _budgetFullAt = (_budgetFullAt > Now ? _budgetFullAt : Now) + (unused / QueueLimits.MaxUnusedGrantShare);
        }
    }

    private void Revoke(Grant grant) => Remove(other => other == grant)?.Slot.Dispose();

    private Grant? Remove(Predicate<Grant> match)
    {
        lock (_gate)
        {
            return _grants.Find(match) is { } grant && _grants.Remove(grant) ? grant : null;
        }
    }

    private sealed record Grant(string Caller, Slot Slot)
    {
        public TaskCompletionSource Taken { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}

/// <summary>A slot of a <see cref="SlotPool"/>, which is held until it is disposed.</summary>
internal sealed class Slot(IDisposable? held, Action? onUnused = null) : IDisposable
{
    private Action? _onUnused = onUnused;

    /// <summary>The slot of a tool whose calls are not limited.</summary>
    public static Slot None { get; } = new(null);

    /// <summary>Records that the call and its payment were accepted.</summary>
    public void MarkUsed() => _onUnused = null;

    public void Dispose()
    {
        Interlocked.Exchange(ref _onUnused, null)?.Invoke();
        held?.Dispose();
    }
}
