using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Retention;

/// <summary>
/// Runs one <see cref="RetentionSweep"/> at a time. The state is stored in the default journal, so that it stays consistent with the journal positions
/// after a restore or failover. A sweep first persists an event, unless its last event is still the newest. The sweep therefore never deletes the
/// journal's newest row, whose position SQLite would reuse.
/// </summary>
internal sealed class RetentionActor : JournaledActor
{
    /// <summary>The id of the singleton entity.</summary>
    public const string EntityId = "all";

    /// <summary>The interval between <see cref="Tick"/> messages.</summary>
    public static readonly TimeSpan TickInterval = TimeSpan.FromMinutes(5);

    private readonly PeerStorage _storage;
    private readonly TimeProvider _time;
    private readonly RetentionSweep _sweep;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Queue<IActorRef> _waitingCallers = new();
    private RetentionState? _state;
    private bool _isSweeping;
    private IActorRef _sweepCaller = ActorRefs.Nobody;
    private long? _sweptAt;
    private RetentionMark? _persisted;
    private long _ticks;
    private string? _error;

    public RetentionActor(PeerStorage storage, IReadOnlyActorRegistry registry, TimeProvider time)
        : base("retention", Journals.Default)
    {
        _storage = storage;
        _time = time;
        _sweep = new RetentionSweep(storage, Context.System, registry, time);
        Recover<RetentionState>(state => _state = state);
        Command<Tick>(_ =>
        {
            _ticks++;
            // A deletion takes two sweeps, and some peers never run for an hour.
            if (_ticks <= 2 || _ticks % (long)(RetentionLimits.SweepInterval / TickInterval) == 0)
            {
                Begin(ActorRefs.Nobody);
            }
        });
        Command<Sweep>(_ => Begin(Sender));
        Command<Measured>(OnMeasured);
        Command<Swept>(swept => End(swept, cause: null));
        Command<SweepFailed>(failed => End(new Swept(failed.Cause.Message), failed.Cause));
        Command<GetStatus>(_ => Sender.Tell(new RetentionStatus(_state?.Shortened, _state?.ShortenedLedger, _error)));
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    protected override object WriteFailedReply => new Refusal(ErrorCodes.JournalFailed, "The state of retention could not be persisted. Nothing was deleted.");

    protected override void PostStop()
    {
        while (_waitingCallers.TryDequeue(out var caller))
        {
            caller.Tell(WriteFailedReply);
        }

        _stopping.Cancel();
        _stopping.Dispose();
        base.PostStop();
    }

    private void Begin(IActorRef caller)
    {
        if (_isSweeping)
        {
            if (!caller.IsNobody())
            {
                _waitingCallers.Enqueue(caller);
            }

            return;
        }

        _isSweeping = true;
        _sweepCaller = caller;
        var state = _state;
        Task.Run(() => MeasureAsync(state)).PipeTo(Self, failure: e => new SweepFailed(e));
    }

    private async Task<Measured> MeasureAsync(RetentionState? state)
    {
        state ??= new RetentionState(_time.GetUtcNow());
        var positions = await _sweep.GetPositionsAsync().ConfigureAwait(false);
        var usedBytes = await _sweep.GetUsedBytesAsync().ConfigureAwait(false);
        return new Measured(state, positions, usedBytes);
    }

    private void OnMeasured(Measured measured)
    {
        var options = _storage.Options.Retention;
        var now = _time.GetTimestamp();
        var elapsed = _time.GetElapsedTime(_sweptAt ?? now, now);
        var next = measured.State.Advance(elapsed, _time.GetUtcNow(), measured.Positions, measured.UsedBytes, options);
        _sweptAt = now;

        if (CanSkipPersist(measured.Positions, next.Age))
        {
            Run(next);
            return;
        }

        PersistFor(_sweepCaller, next, written =>
        {
            _persisted = new(written.Age, measured.Positions);
            DeleteMessages(LastSequenceNr - 1);
            Run(written);
        });

        void Run(RetentionState state)
        {
            _state = state;
            var stopping = _stopping.Token;
            Task.Run(() => _sweep.RunAsync(state.GetCutoffs(options), state.Shortened ?? options.Traces, stopping), stopping)
                .PipeTo(Self, success: error => new Swept(error), failure: e => new SweepFailed(e));
        }
    }

    // An idle peer saves its age only daily. After a restart, the unsaved time counts as downtime.
    private bool CanSkipPersist(JournalPositions positions, TimeSpan age)
    {
        if (_persisted is not { } last)
        {
            return false;
        }

        var afterOwnEvent = last.Positions with { Default = last.Positions.Default + 1 };
        var isIdle = positions == afterOwnEvent;
        var unsavedAge = age - last.Age;
        return isIdle && unsavedAge.Days == 0;
    }

    private void End(Swept swept, Exception? cause)
    {
        if (swept.Error is not null)
        {
            Log.Warning(cause, "Failed to delete some old records; will retry: {0}", swept.Error);
        }

        _sweepCaller.Tell(swept);
        _isSweeping = false;
        _error = swept.Error;
        if (_waitingCallers.TryDequeue(out var next))
        {
            Begin(next);
        }
    }

    /// <summary>A periodic message that starts a sweep when one is due.</summary>
    public sealed record Tick;

    /// <summary>A message that runs a sweep now, or after the current sweep finishes. The reply is <see cref="Swept"/>.</summary>
    public sealed record Sweep;

    /// <summary>The result of a sweep, with the first error or null.</summary>
    public sealed record Swept(string? Error);

    /// <summary>Requests the <see cref="RetentionStatus"/>.</summary>
    public sealed record GetStatus;

    private sealed record SweepFailed(Exception Cause);

    private sealed record Measured(RetentionState State, JournalPositions Positions, UsedBytes UsedBytes);
}
