using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Persistence;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The actor of a payment channel, one per channel and side: <see cref="PayerChannelActor"/> where this peer pays,
/// <see cref="PayeeChannelActor"/> where it is paid. Both commit in groups: commands are decided while a write is under way, and
/// their events are the next write. A reply is sent only after the events that it depends on are on disk.
/// </summary>
/// <typeparam name="TState">The pure state.</typeparam>
internal abstract class PayChannelActor<TState> : JournaledActor, IWithTimers
    where TState : class
{
    private const string DeferredWriteTimer = "lazy";
    private static readonly TimeSpan DeferredWriteDelay = TimeSpan.FromMilliseconds(50);

    // A snapshot holds all remembered requests, so the next one waits for as many events.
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

    protected override object Unwritten => JournalRefusals.Payments;

    /// <summary>What all commands so far have led to; may be ahead of the disk.</summary>
    protected TState State { get; private set; }

    /// <summary>False keeps the entity in memory.</summary>
    protected virtual bool IsIdle => true;

    /// <summary>How many requests the state remembers.</summary>
    protected abstract int RememberedRequests { get; }

    /// <summary>The cluster in which it may move; null: there is none.</summary>
    protected PeerCluster? Cluster { get; } = PeerCluster.Of(Context.System);

    private Func<TState, object> SnapshotOf { get; }

    private Func<TState, object, TState> ApplyTo { get; }

    protected abstract void Recovered();

    /// <summary>It stops, and may go on in another process: tells its region what is to be done there.</summary>
    protected abstract void HandOver();

    protected override void PreStart()
    {
        Cluster?.DeferringEntities.TryAdd(Self, true);
        base.PreStart();
    }

    protected override void PostStop()
    {
        Cluster?.DeferringEntities.TryRemove(Self, out _);
        base.PostStop();
    }

    /// <summary>
    /// Applies an event now, writes it with the next group, and then runs <paramref name="then"/>; without one it runs as soon as all
    /// before it is written.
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

    /// <summary>As above, and the reply to the sender is what the event leads to.</summary>
    protected void CommitAndTell(object? happened, object reply)
    {
        var sender = Sender;
        Commit(happened, () => sender.Tell(reply), sender.Tell);
    }

    /// <summary>Applies an event that can be found out again after a crash; it is written with the next group, or a moment later.</summary>
    protected void CommitLater(object happened)
    {
        Add(happened);
        if (!_isWriting)
        {
            Timers.StartSingleTimer(DeferredWriteTimer, Flush.Instance, DeferredWriteDelay);
        }
    }

    /// <summary>Changes what is not part of the journal.</summary>
    protected void Change(Func<TState, TState> change) => State = change(State);

    /// <summary>Notified after each event is on disk.</summary>
    protected virtual void Written(object happened) { }

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);

        // What was decided on top of it has not happened: the next message finds what the journal has.
        StopForJournal();
    }

    protected override void Refuse()
    {
        foreach (var (_, failed) in _writing.Concat(_after))
        {
            failed(Unwritten);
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
