namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The state, unwritten events and waiting flows of one side of a channel. Events apply immediately, and are written in batches (group commit). This type
/// does no I/O. For each input, its driver sets <see cref="Clock"/>, passes the input, and calls <see cref="Settle"/>.
/// </summary>
internal class ChannelMachine<TState>(TState state, Func<TState, object, TState> apply)
{
    private static readonly TimeSpan DeferredWriteDelay = TimeSpan.FromMilliseconds(50);

    private readonly List<(Func<bool> Condition, TimeSpan Deadline, Flow Flow)> _waits = [];
    private Batch? _pending;
    private Batch? _writing;

    /// <summary>The state, including unwritten events. Set it only during recovery, or to change values that are not persisted.</summary>
    public TState State { get; set; } = state;

    /// <summary>The monotonic time of the current input.</summary>
    public TimeSpan Clock { get; set; }

    /// <summary>The time at which <see cref="Settle"/> must be called even without an input, or <see cref="TimeSpan.MaxValue"/>.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            var writeDue = _writing is null && _pending is not null ? _pending.Due : TimeSpan.MaxValue;
            return _waits.Aggregate(writeDue, (earliest, wait) => wait.Deadline < earliest ? wait.Deadline : earliest);
        }
    }

    /// <summary>Completes when all events so far are written. Never completes after a failed write, which ends the machine.</summary>
    public Flow Written => _pending ?? _writing ?? Flow.Completed;

    public IEnumerable<object> UnwrittenEvents => [.. _writing?.Events ?? [], .. _pending?.Events ?? []];

    /// <summary>Applies an event from the journal.</summary>
    public void Replay(object evt) => State = apply(State, evt);

    /// <summary>Applies an event, which is written with the next commit or after a short delay. A crash must be able to lose the event.</summary>
    public virtual void Append(object? evt)
    {
        if (evt is not null)
        {
            Replay(evt);
            _pending ??= new Batch { Due = Clock + DeferredWriteDelay };
            _pending.Events.AddRange(evt is ChannelBatch batch ? batch.Events : [evt]);
        }
    }

    /// <summary>Applies an event, if there is one, and completes when all events so far are written.</summary>
    public Flow CommitAsync(object? evt = null)
    {
        Append(evt);
        _pending?.Due = Clock;
        return Written;
    }

    /// <summary>Returns a reply once the events that it may depend on are written.</summary>
    public async Flow<object> ReplyAsync(object reply, object? evt = null)
    {
        await CommitAsync(evt);
        return reply;
    }

    /// <summary>Completes when a condition holds after an input, or when the timeout has passed.</summary>
    public Flow UntilAsync(Func<bool> condition, TimeSpan? timeout = null)
    {
        if (condition())
        {
            return Flow.Completed;
        }

        var deadline = timeout is null ? TimeSpan.MaxValue : Clock + timeout.Value;
        var flow = new Flow();
        _waits.Add((condition, deadline, flow));
        return flow;
    }

    public Flow DelayAsync(TimeSpan delay) => UntilAsync(static () => false, delay);

    /// <summary>Runs the work that is due. Returns the events to write atomically before <see cref="EndWrite"/> is called, or null.</summary>
    public List<object>? Settle()
    {
        while (true)
        {
            Advance();
            var due = _waits.FindIndex(wait => wait.Deadline <= Clock || wait.Condition());
            if (due < 0)
            {
                break;
            }

            var flow = _waits[due].Flow;
            _waits.RemoveAt(due);
            flow.Complete();
        }

        if (_writing is not null || _pending is null || _pending.Due > Clock)
        {
            return null;
        }

        _writing = _pending;
        _pending = null;
        return _writing.Events;
    }

    /// <summary>Resumes the flows that wait for the last batch.</summary>
    public void EndWrite()
    {
        var written = _writing!;
        _writing = null;
        written.Complete();
    }

    /// <summary>Starts the flows that the state calls for. A restart therefore needs no separate code to resume them.</summary>
    protected virtual void Advance() { }

    private sealed class Batch : Flow
    {
        public List<object> Events { get; } = [];

        public TimeSpan Due { get; set; }
    }
}
