namespace Hyperspace.Actors.Network.Access;

/// <summary>The slots of a <see cref="FairQueue"/> that are in use, as seen by a caller that wants one more.</summary>
/// <param name="Total">The slots of all callers.</param>
/// <param name="Own">The caller's slots.</param>
/// <param name="Strangers">The slots of all strangers, or null if the caller is trusted.</param>
internal readonly record struct SlotUsage(int Total, int Own, int? Strangers)
{
    /// <summary>The caller's ID.</summary>
    public string Caller { get; init; } = "";

    /// <summary>The slots of all trusted callers.</summary>
    public int Trusted { get; init; }
}

/// <summary>
/// Shares slots between callers. A free slot goes to trusted callers first, then to the caller with the fewest slots, then round-robin. Each caller's requests
/// start in order. Only active callers use memory. This type is thread-safe.
/// </summary>
/// <param name="hasSlot">Returns whether a caller may take a slot.</param>
/// <param name="maxQueued">The maximum number of waiting requests, or null for no limit. Strangers can fill half of the queue.</param>
internal sealed class FairQueue(Func<SlotUsage, bool> hasSlot, int? maxQueued = null)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Caller> _callers = [];
    private int _total;
    private int _strangers;
    private int _queued;
    private long _turn;

    /// <summary>Whether no slot is in use.</summary>
    public bool IsIdle => Running == 0;

    /// <summary>The number of slots that are held.</summary>
    public int Running => Volatile.Read(ref _total);

    /// <summary>The number of requests that wait for a slot.</summary>
    public int Queued => Volatile.Read(ref _queued);

    private IEnumerable<Caller> WaitingCallers => _callers.Values.Where(caller => caller.Waiting.Count > 0);

    /// <summary>Creates slots for <see cref="TryEnter"/>. A caller can take four fifths of the slots that the other callers leave.</summary>
    public static FairQueue WithHeadroom(int capacity) =>
        new(used => used.Own < 4 * (StrangerLimits.GetSlots(capacity, used.Strangers is not null) - used.Total));

    /// <summary>Takes a slot until the result is disposed. Returns null if the caller would have to wait.</summary>
    public IDisposable? TryEnter(string id, bool isStranger)
    {
        lock (_gate)
        {
            var caller = GetCaller(id, isStranger);
            return CanStart(caller) ? Start(caller) : null;
        }
    }

    /// <summary>Waits for a slot, and holds it until the result is disposed. Returns null if the caller has the most requests in a full queue.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async ValueTask<IDisposable?> EnterAsync(string id, bool isStranger, CancellationToken cancellationToken)
    {
        Caller caller;
        TaskCompletionSource<IDisposable?> request;
        lock (_gate)
        {
            if (TryEnter(id, isStranger) is { } slot)
            {
                return slot;
            }

            caller = GetCaller(id, isStranger);
            _callers[id] = caller;
            request = new(TaskCreationOptions.RunContinuationsAsynchronously);
            caller.Waiting.Add(request);
            _queued++;
            if (maxQueued is { } capacity && _queued > StrangerLimits.GetSlots(capacity, caller.IsStranger))
            {
                EvictRequest(caller);
            }
        }

        using var canceling = cancellationToken.Register(() => Reject(caller, request));
        var granted = await request.Task.ConfigureAwait(false);
        if (granted is null)
        {
            cancellationToken.ThrowIfCancellationRequested();
        }

        return granted;
    }

    /// <summary>Returns each caller that holds slots.</summary>
    public List<(string Caller, bool IsStranger, int Slots)> ListHolders()
    {
        lock (_gate)
        {
            return [.. _callers.Values.Where(caller => caller.Slots > 0).Select(caller => (caller.Id, caller.IsStranger, caller.Slots))];
        }
    }

    /// <summary>Starts the waiting requests that may start now. Call it when a slot has become free outside this queue.</summary>
    public void StartWaiting()
    {
        lock (_gate)
        {
            while (_queued > 0 && FindNext() is { } next)
            {
                next.Waiting[0].SetResult(Start(next));
                next.Waiting.RemoveAt(0);
                _queued--;
            }
        }
    }

    /// <summary>Returns the slots that are in use, as a caller sees them.</summary>
    public SlotUsage GetUsage(string id, bool isStranger)
    {
        lock (_gate)
        {
            return GetUsage(GetCaller(id, isStranger));
        }
    }

    /// <summary>Ends all waits without a slot.</summary>
    public void RejectAll()
    {
        lock (_gate)
        {
            foreach (var caller in WaitingCallers.ToList())
            {
                caller.Waiting.ToList().ForEach(request => Reject(caller, request));
            }
        }
    }

    private Caller GetCaller(string id, bool isStranger) => _callers.GetValueOrDefault(id) ?? new Caller(id, isStranger) { Turn = ++_turn };

    private bool CanStart(Caller caller) => hasSlot(GetUsage(caller));

    private SlotUsage GetUsage(Caller caller) =>
        new(_total, caller.Slots, caller.IsStranger ? _strangers : null) { Caller = caller.Id, Trusted = _total - _strangers };

    private Slot Start(Caller caller)
    {
        _callers[caller.Id] = caller;
        AdjustSlots(caller, 1);
        return new Slot(this, caller);
    }

    private void AdjustSlots(Caller caller, int change)
    {
        caller.Slots += change;
        caller.Turn = ++_turn;
        _total += change;
        if (caller.IsStranger)
        {
            _strangers += change;
        }
    }

    // Rejects the newest request of the caller with the longest queue, strangers first. The arriving caller loses a tie, so earlier requests keep their place.
    private void EvictRequest(Caller arriving)
    {
        var evicted = WaitingCallers
            .OrderByDescending(caller => caller.IsStranger)
            .ThenByDescending(caller => caller.Waiting.Count)
            .ThenByDescending(caller => caller == arriving)
            .First();
        Reject(evicted, evicted.Waiting[^1]);
    }

    private void Reject(Caller caller, TaskCompletionSource<IDisposable?> request)
    {
        lock (_gate)
        {
            if (caller.Waiting.Remove(request))
            {
                _queued--;
                request.SetResult(null);
                Dispatch(caller);
            }
        }
    }

    private void Dispatch(Caller leaving)
    {
        if (leaving is { Slots: 0, Waiting: [] })
        {
            _callers.Remove(leaving.Id);
        }

        StartWaiting();
    }

    private Caller? FindNext() =>
        WaitingCallers.Where(CanStart).OrderBy(caller => caller.IsStranger).ThenBy(caller => caller.Slots).ThenBy(caller => caller.Turn).FirstOrDefault();

    private sealed class Caller(string id, bool isStranger)
    {
        public string Id => id;
        public bool IsStranger => isStranger;
        public List<TaskCompletionSource<IDisposable?>> Waiting { get; } = [];
        public int Slots { get; set; }
        public long Turn { get; set; }
    }

    private sealed class Slot(FairQueue queue, Caller caller) : IDisposable
    {
        private bool _isReleased;

        public void Dispose()
        {
            lock (queue._gate)
            {
                if (!_isReleased)
                {
                    _isReleased = true;
                    queue.AdjustSlots(caller, -1);
                    queue.Dispatch(caller);
                }
            }
        }
    }
}
