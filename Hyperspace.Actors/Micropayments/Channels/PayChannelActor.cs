using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Persistence;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The base class of <see cref="PayerChannelActor"/> and <see cref="PayeeChannelActor"/>. Each actor manages one side of one channel. The actor keeps handling
/// commands during a journal write, and batches their events into the next write (group commit). A reply is sent only after the events that it depends on are
/// persisted.
/// </summary>
/// <typeparam name="TState">The type of the channel's immutable state.</typeparam>
internal abstract class PayChannelActor<TState> : JournaledActor, IWithTimers
    where TState : class
{
    private const string DeferredWriteTimer = "lazy";
    private static readonly TimeSpan DeferredWriteDelay = TimeSpan.FromMilliseconds(50);

    // A snapshot contains every tracked request, so at least that many events must be written before the next snapshot.
    private readonly SnapshotPolicy _pace = new(ChannelLimits.SnapshotEvery);
    private List<object> _pendingEvents = [];
    private List<(Action Then, Action<object> Failed)> _pendingCallbacks = [];
    private List<(Action Then, Action<object> Failed)> _writingCallbacks = [];
    private bool _isWriting;
    private bool _isStopping;

    protected PayChannelActor(
        string persistenceId,
        TState state,
        Func<TState, object> snapshotOf,
        Func<object, TState> stateOf,
        Func<TState, object, TState> apply
    )
        : base(persistenceId, Journals.Payments)
    {
        (State, SnapshotOf, ApplyTo) = (state, snapshotOf, apply);
        Recover<SnapshotOffer>(offer => State = stateOf(offer.Snapshot));
        Recover<RecoveryCompleted>(_ => OnRecovered());
        Recover<object>(evt =>
        {
            State = apply(State, evt);
            _pace.RecordEvent(evt is ChannelBatch batch ? batch.Events.Count : 1);
        });
        Command<Flush>(_ => Write());
        Command<ReceiveTimeout>(_ =>
        {
            if (!_isWriting && _pendingEvents.Count == 0 && IsIdle)
            {
                OnIdle();
                Context.Parent.Tell(new Passivate(StopEntity.Instance));
            }
        });
        Command<StopEntity>(_ =>
        {
            if (!_isStopping && Cluster is not null)
            {
                OnHandOff();
            }

            _isStopping = true;
            StopWhenWritten();
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply => JournalRefusals.Payments;

    /// <summary>The channel's state, including the effects of every command handled so far. Some of these effects may not be persisted yet.</summary>
    protected TState State { get; private set; }

    /// <summary>Whether the channel has no pending work. The actor can be passivated only while this is true.</summary>
    protected virtual bool IsIdle => true;

    /// <summary>The number of requests that the state tracks.</summary>
    protected abstract int TrackedRequestCount { get; }

    /// <summary>The cluster in which the actor can move between processes, or null if the peer is not clustered.</summary>
    protected PeerCluster? Cluster { get; } = PeerCluster.For(Context.System);

    private Func<TState, object> SnapshotOf { get; }

    private Func<TState, object, TState> ApplyTo { get; }

    protected abstract void OnRecovered();

    /// <summary>Called before an idle actor is passivated. All of its events are persisted.</summary>
    protected virtual void OnIdle() { }

    /// <summary>Forwards pending work to the shard region when the actor stops, so that the work can resume in another process.</summary>
    protected abstract void OnHandOff();

    protected override void PreStart()
    {
        Cluster?.EntitiesWithPendingEvents.TryAdd(Self, true);
        base.PreStart();
    }

    protected override void PostStop()
    {
        Cluster?.EntitiesWithPendingEvents.TryRemove(Self, out _);
        base.PostStop();
    }

    /// <summary>
    /// Applies an event immediately and persists it with the next batch. Then runs the <paramref name="then"/> callback. If the event is null, the callback
    /// runs when all earlier events are persisted.
    /// </summary>
    protected void Commit(object? evt, Action then, Action<object> failed)
    {
        if (evt is not null)
        {
            Add(evt);
        }
        else if (!_isWriting && _pendingEvents.Count == 0)
        {
            then();
            return;
        }

        (_pendingEvents.Count > 0 ? _pendingCallbacks : _writingCallbacks).Add((then, failed));
        Write();
    }

    /// <summary>Persists an event, if there is one, and then sends the reply to the sender.</summary>
    protected void CommitAndReply(object? evt, object reply)
    {
        var sender = Sender;
        Commit(evt, () => sender.Tell(reply), sender.Tell);
    }

    /// <summary>
    /// Applies an event immediately and persists it with the next batch or after a short delay. Use this method only for events that can be reconstructed after
    /// a crash.
    /// </summary>
    protected void CommitDeferred(object evt)
    {
        Add(evt);
        if (!_isWriting)
        {
            Timers.StartSingleTimer(DeferredWriteTimer, Flush.Instance, DeferredWriteDelay);
        }
    }

    /// <summary>Updates the parts of the state that are not persisted.</summary>
    protected void UpdateTransientState(Func<TState, TState> change) => State = change(State);

    /// <summary>Called after an event or a batch is applied and before it is persisted. Not called during recovery.</summary>
    protected virtual void OnEventApplied(object evt, TState before) { }

    /// <summary>Called after each event is persisted.</summary>
    protected virtual void OnEventPersisted(object evt) { }

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);

        // The in-memory state depends on the rejected event. Stop, so that the next message recovers the state from the journal.
        StopAfterJournalFailure();
    }

    protected override void ReplyWriteFailed()
    {
        foreach (var (_, failed) in _writingCallbacks.Concat(_pendingCallbacks))
        {
            failed(WriteFailedReply);
        }

        _writingCallbacks.Clear();
        _pendingCallbacks.Clear();
    }

    private void Add(object evt)
    {
        var before = State;
        State = ApplyTo(before, evt);
        OnEventApplied(evt, before);
        if (evt is ChannelBatch batch)
        {
            _pendingEvents.AddRange(batch.Events);
        }
        else
        {
            _pendingEvents.Add(evt);
        }
    }

    private void Write()
    {
        if (_isWriting || _pendingEvents.Count == 0)
        {
            return;
        }

        var (events, written) = (_pendingEvents, State);
        _isWriting = true;
        (_pendingEvents, _writingCallbacks, _pendingCallbacks) = ([], _pendingCallbacks, []);
        PersistAsync<object>(events.Count == 1 ? events[0] : new ChannelBatch(events), _ =>
        {
            events.ForEach(OnEventPersisted);
            var after = _writingCallbacks;
            (_isWriting, _writingCallbacks) = (false, []);
            _pace.RecordEvent(events.Count);
            if (_pace.IsDue(TrackedRequestCount))
            {
                SaveSnapshot(SnapshotOf(written));
            }

            after.ForEach(a => a.Then());
            StopWhenWritten();
        });
    }

    private void StopWhenWritten()
    {
        Write();
        if (_isStopping && !_isWriting)
        {
            Context.Stop(Self);
        }
    }

    private sealed class Flush
    {
        public static readonly Flush Instance = new();
    }
}
