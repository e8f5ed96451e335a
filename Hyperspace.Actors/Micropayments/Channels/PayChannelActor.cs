using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Persistence;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The base class of <see cref="PayerChannelActor"/> and <see cref="PayeeChannelActor"/>, with one actor per channel and side. The actor uses group commit: it
/// keeps handling commands during a journal write and batches their events into the next write. A reply is sent only after the events that it depends on are
/// persisted.
/// </summary>
/// <typeparam name="TState">The type of the channel's immutable state.</typeparam>
internal abstract class PayChannelActor<TState> : JournaledActor, IWithTimers
    where TState : class
{
    private const string DeferredWriteTimer = "lazy";
    private static readonly TimeSpan DeferredWriteDelay = TimeSpan.FromMilliseconds(50);

    // A snapshot contains every tracked request, so at least that many events must be written before the next snapshot.
    private readonly SnapshotPace _pace = new(ChannelLimits.SnapshotEvery);
    private List<object> _events = [];
    private List<(Action Then, Action<object> Failed)> _after = [];
    private List<(Action Then, Action<object> Failed)> _writing = [];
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
        Recover<RecoveryCompleted>(_ => Recovered());
        Recover<object>(happened =>
        {
            State = apply(State, happened);
            _pace.Wrote(happened is ChannelBatch batch ? batch.Events.Count : 1);
        });
        Command<Flush>(_ => Write());
        Command<ReceiveTimeout>(_ =>
        {
            if (!_isWriting && _events.Count == 0 && IsIdle)
            {
                Context.Parent.Tell(new Passivate(StopEntity.Instance));
            }
        });
        Command<StopEntity>(_ =>
        {
            if (!_isStopping && Cluster is not null)
            {
                HandOver();
            }

            _isStopping = true;
            StopWhenWritten();
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply => JournalRefusals.Payments;

    /// <summary>The state after all commands handled so far. The state can include events that are not persisted yet.</summary>
    protected TState State { get; private set; }

    /// <summary>Whether the channel has no pending work. The actor is not passivated while this is false.</summary>
    protected virtual bool IsIdle => true;

    /// <summary>The number of requests that the state tracks.</summary>
    protected abstract int RememberedRequests { get; }

    /// <summary>The cluster in which the actor can move between processes, or null if the peer is not clustered.</summary>
    protected PeerCluster? Cluster { get; } = PeerCluster.For(Context.System);

    private Func<TState, object> SnapshotOf { get; }

    private Func<TState, object, TState> ApplyTo { get; }

    protected abstract void Recovered();

    /// <summary>Forwards pending work to the shard region when the actor stops, so that the work can resume in another process.</summary>
    protected abstract void HandOver();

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
    /// Applies an event immediately, persists it with the next batch, and then runs <paramref name="then"/>. If the event is null, the callback runs when all
    /// earlier events are persisted.
    /// </summary>
    protected void Commit(object? happened, Action then, Action<object> failed)
    {
        if (happened is not null)
        {
            Add(happened);
        }
        else if (!_isWriting && _events.Count == 0)
        {
            then();
            return;
        }

        (_events.Count > 0 ? _after : _writing).Add((then, failed));
        Write();
    }

    /// <summary>Commits an event, if there is one, and sends the reply to the sender after it is persisted.</summary>
    protected void CommitAndTell(object? happened, object reply)
    {
        var sender = Sender;
        Commit(happened, () => sender.Tell(reply), sender.Tell);
    }

    /// <summary>
    /// Applies an event immediately and persists it with the next batch or after a short delay. Use this method only for events that can be reconstructed after
    /// a crash.
    /// </summary>
    protected void CommitLater(object happened)
    {
        Add(happened);
        if (!_isWriting)
        {
            Timers.StartSingleTimer(DeferredWriteTimer, Flush.Instance, DeferredWriteDelay);
        }
    }

    /// <summary>Updates the parts of the state that are not persisted.</summary>
    protected void Change(Func<TState, TState> change) => State = change(State);

    /// <summary>Called after each event is persisted.</summary>
    protected virtual void Written(object happened) { }

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);

        // The in-memory state depends on the rejected event. Stop, so that the next message recovers the state from the journal.
        StopAfterJournalFailure();
    }

    protected override void ReplyWriteFailed()
    {
        foreach (var (_, failed) in _writing.Concat(_after))
        {
            failed(WriteFailedReply);
        }

        _writing.Clear();
        _after.Clear();
    }

    private void Add(object happened)
    {
        State = ApplyTo(State, happened);
        if (happened is ChannelBatch batch)
        {
            _events.AddRange(batch.Events);
        }
        else
        {
            _events.Add(happened);
        }
    }

    private void Write()
    {
        if (_isWriting || _events.Count == 0)
        {
            return;
        }

        var (events, written) = (_events, State);
        _isWriting = true;
        (_events, _writing, _after) = ([], _after, []);
        PersistAsync<object>(events.Count == 1 ? events[0] : new ChannelBatch(events), _ =>
        {
            events.ForEach(Written);
            var after = _writing;
            (_isWriting, _writing) = (false, []);
            _pace.Wrote(events.Count);
            if (_pace.IsDue(RememberedRequests))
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
