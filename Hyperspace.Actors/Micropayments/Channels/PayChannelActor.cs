using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The base class of <see cref="PayerChannelActor"/> and <see cref="PayeeChannelActor"/>. It connects one <see cref="ChannelMachine{TState}"/> to the
/// mailbox, the journal and a timer, and keeps handling commands during a write.
/// </summary>
/// <typeparam name="TState">The type of the channel's immutable state.</typeparam>
internal abstract class PayChannelActor<TState> : JournaledActor, IWithTimers
{
    // A snapshot contains every tracked request, so at least that many events must be written before the next snapshot.
    private readonly SnapshotPolicy _pace = new(ChannelLimits.SnapshotEvery);
    private readonly PeerCluster? _cluster = PeerCluster.For(Context.System);
    private readonly Func<TState, object> _toSnapshot;
    private readonly TimeProvider _time;
    private long _timestamp;
    private TimeSpan _lastCommand;
    private TimeSpan _nextLedgerNotice;
    private TimeSpan _wakeAt = TimeSpan.MaxValue;
    private bool _isStopping;

    protected PayChannelActor(string id, ChannelMachine<TState> machine, TimeProvider time, Func<TState, object> toSnapshot, Func<object, TState> toState)
        : base(id, Journals.Payments)
    {
        Machine = machine;
        _time = time;
        _timestamp = time.GetTimestamp();
        _toSnapshot = toSnapshot;
        Recover<SnapshotOffer>(offer => machine.State = toState(offer.Snapshot));
        Recover<RecoveryCompleted>(_ => Run(OnRecovered));
        Recover<object>(evt =>
        {
            machine.Replay(evt);
            _pace.RecordEvent(evt is ChannelBatch batch ? batch.Events.Count : 1);
        });
        Command<Resume>(resume => Run(resume.Action));
        Command<StopEntity>(_ => Run(() => _isStopping = true));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    public ChannelMachine<TState> Machine { get; }

    protected TState State => Machine.State;

    protected override object WriteFailedReply => JournalRefusals.Payments;

    /// <summary>The commands that have no reply yet, oldest first.</summary>
    protected LinkedList<(object Command, IActorRef Sender)> Unanswered { get; } = new();

    /// <summary>Whether the channel has no background work. The actor is passivated only while this is true.</summary>
    protected abstract bool IsIdle { get; }

    /// <summary>The time without a command after which an idle actor is passivated.</summary>
    protected abstract TimeSpan IdleTimeout { get; }

    /// <summary>The number of requests that the state tracks.</summary>
    protected abstract int TrackedRequestCount { get; }

    /// <summary>Returns a flow that resumes inside the actor with a task's result, or with the result that describes its exception.</summary>
    public Flow<T> AwaitAsync<T>(Task<T> task, Func<Exception, T> failure)
    {
        var flow = new Flow<T>();
        task.PipeTo(Self, success: result => new Resume(() => flow.Complete(result)), failure: e => new Resume(() => flow.Complete(failure(e))));
        return flow;
    }

    protected abstract void OnRecovered();

    /// <summary>Called after each input, when the machine has no more work to do.</summary>
    protected virtual void OnSettled() { }

    /// <summary>Called after each event is persisted, before any reply that depends on it.</summary>
    protected virtual void OnEventPersisted(object evt) { }

    /// <summary>Called before an idle actor is passivated. All of its events are persisted.</summary>
    protected virtual void OnIdle() { }

    /// <summary>Forwards pending work to the shard region when the actor stops, so that the work can resume in another process.</summary>
    protected abstract void OnHandOff();

    /// <summary>Registers the handler of a command. The flow's result is the reply, and a command without a flow has no reply.</summary>
    protected void Serve<TCommand>(Func<TCommand, Flow<object>?> handle)
        where TCommand : notnull => Command<TCommand>(command => Run(() => _ = ReplyAsync(command, handle(command))));

    protected override void PreStart()
    {
        _cluster?.EntitiesWithPendingEvents.TryAdd(Self, true);
        base.PreStart();
    }

    protected override void PostStop()
    {
        _cluster?.EntitiesWithPendingEvents.TryRemove(Self, out _);
        base.PostStop();
    }

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr)
    {
        base.OnPersistRejected(cause, @event, sequenceNr);

        // The in-memory state depends on the rejected event. Stop, so that the next message recovers the state from the journal.
        StopAfterJournalFailure();
    }

    /// <summary>Removes the unanswered commands of a type, and passes each to an action with its sender.</summary>
    protected void Drain<TCommand>(Action<TCommand, IActorRef> action)
    {
        foreach (var call in Unanswered.Where(call => call.Command is TCommand).ToList())
        {
            Unanswered.Remove(call);
            action((TCommand)call.Command, call.Sender);
        }
    }

    private async Flow ReplyAsync(object command, Flow<object>? reply)
    {
        _lastCommand = Machine.Clock;
        if (reply is not null)
        {
            var call = Unanswered.AddLast((command, Sender));
            var message = await reply;
            call.List?.Remove(call);
            call.Value.Sender.Tell(message);
        }
    }

    private void Run(Action input)
    {
        var now = _time.GetTimestamp();
        Machine.Clock += _time.GetElapsedTime(_timestamp, now);
        _timestamp = now;
        input();
        if (_isStopping && Machine.CommitAsync().IsCompleted)
        {
            if (_cluster is not null)
            {
                OnHandOff();
            }

            Context.Stop(Self);
            return;
        }

        if (Machine.Settle() is { } events)
        {
            var written = State;
            PersistAsync(events is [var only] ? only : new ChannelBatch(events), _ => Run(() => OnWritten(events, written)));
        }

        OnSettled();

        // The timer restarts only for an earlier deadline, not for each voucher.
        var next = TimeSpan.FromTicks(Math.Min(Machine.NextDeadline.Ticks, (_lastCommand + IdleTimeout).Ticks));
        if (next < _wakeAt)
        {
            _wakeAt = next;
            Timers.StartSingleTimer(nameof(Wake), new Resume(Wake), next > Machine.Clock ? next - Machine.Clock : TimeSpan.Zero);
        }
    }

    private void Wake()
    {
        Machine.Clock = _wakeAt > Machine.Clock ? _wakeAt : Machine.Clock;
        _wakeAt = TimeSpan.MaxValue;
        if (Machine.Clock >= _lastCommand + IdleTimeout)
        {
            _lastCommand = Machine.Clock;
            if (Machine.Written.IsCompleted && Unanswered.Count == 0 && IsIdle)
            {
                OnIdle();
                Context.Parent.Tell(new Passivate(StopEntity.Instance));
            }
        }
    }

    private void OnWritten(List<object> events, TState written)
    {
        events.ForEach(ChannelFaults.HitAfter);
        events.ForEach(OnEventPersisted);
        _pace.RecordEvent(events.Count);
        if (_pace.TryBeginSnapshot(TrackedRequestCount))
        {
            SaveSnapshot(_toSnapshot(written));
        }

        if (Machine.Clock >= _nextLedgerNotice)
        {
            _nextLedgerNotice = Machine.Clock + (ChannelLimits.LedgerDelay / 2);
            Context.System.EventStream.Publish(new LedgerCommands.Start());
        }

        Machine.EndWrite();
    }

    private sealed record Resume(Action Action) : INoSerializationVerificationNeeded, Akka.Event.IDeadLetterSuppression;
}
