using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Reputation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// Holds the working set of one task type: its best runs (<see cref="TrajectoryState"/>), loaded from <see cref="IExperienceStore"/> at startup. This actor
/// records local runs and answers queries. Runs from other peers arrive through its parent.
/// </summary>
internal sealed partial class TrajectoryActor : HandlerActor, IWithTimers, IWithStash
{
    private const int MaxMatches = 100;
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(5);

    private const int MaxArrived = 4_096;

    // Other peers' runs are ranked in batches, because recomputing the derived data costs more than storing a run.
    private static readonly TimeSpan RankInterval = TimeSpan.FromMilliseconds(100);

    private readonly string _taskType;
    private readonly TrajectoryServices _services;
    private readonly ITrust? _trust;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly List<KeptTrajectory> _arrived = [];
    private readonly List<(IActorRef ReplyTo, object Answer)> _answers = [];
    private TrajectoryState _state;
    private GoalAttempts _attempts = GoalAttempts.None;
    private int _pending;
    private bool _stopping;

    public TrajectoryActor(string taskType, TrajectoryServices services, ITrust? trust, IReadOnlyActorRegistry registry)
    {
        _taskType = taskType;
        _services = services;
        _trust = trust;
        _registry = registry;
        _state = NoRuns();
        Loading();
    }

    public ITimerScheduler Timers { get; set; } = null!;

    public IStash Stash { get; set; } = null!;

    protected override void PreStart() => LoadAsync(_services.Store, _taskType).PipeTo(Self);

    private static async Task<Loaded> LoadAsync(IExperienceStore store, string taskType) =>
        new(
            await store.LoadAsync(taskType, TrajectoryLimits.Default).ConfigureAwait(false),
            await store.UnfinishedAsync(taskType).ConfigureAwait(false),
            await store.AttemptsAsync(taskType).ConfigureAwait(false)
        );

    private void Loading()
    {
        Receive<Loaded>(loaded =>
        {
            _state = _state.AddRange(Read(loaded.Envelopes));
            _attempts = loaded.Attempts;

            // Send this even if there are no runs, because the parent waits for it.
            Context.Parent.Tell(new TrajectoryMessages.ExperienceChanged(_state.BestFirst, _state.Footprint + _attempts.Footprint));
            Resume(loaded.Unfinished);
            CompareAuthorsSoon();
            Become(Running);
            Stash.UnstashAll();
        });
        Receive<Status.Failure>(failure => throw new InvalidOperationException($"Failed to load the runs of task type {_taskType}.", failure.Cause));
        ReceiveAny(_ => Stash.Stash());
    }

    private List<KeptTrajectory> Read(IReadOnlyList<SignedEnvelope> envelopes)
    {
        var runs = new List<KeptTrajectory>(envelopes.Count);
        foreach (var envelope in envelopes)
        {
            Refusal? refusal = null;
            if ((_state.Find(envelope.Id) ?? KeptTrajectory.Read(envelope, _taskType, out refusal)) is { } run)
            {
                runs.Add(run);
            }
            else
            {
                _log.Warning("Skipped invalid stored run {0}: {1}", envelope.Id, refusal!.Message);
            }
        }

        return runs;
    }

    private void Running()
    {
        Receive<TrajectoryCommands.Record>(OnRecord);
        Receive<SessionChecked>(OnSessionChecked);
        Receive<TrajectoryCommands.Query>(query =>
        {
            RankArrived();
            Sender.Tell(
                new TrajectoryMatches(TrajectoryWire.ToViews(TrajectoryRetrieval.Query(_state.BestFirst, query.Input, Math.Clamp(query.Limit, 1, MaxMatches))))
            );
        });
        Receive<TrajectoryMessages.RunsStored>(stored => OnStored(stored.Runs));
        Receive<Written>(OnWritten);
        Receive<RankDue>(_ => RankArrived());
        Receive<TrajectoryMessages.Rank>(_ =>
        {
            RankArrived();
            Context.Parent.Tell(new TrajectoryMessages.Ranked());
        });
        Receive<StopEntity>(_ =>
        {
            _stopping = true;
            StopWhenDone();
        });
        Finishing();
        ComparingAuthors();
        Trusting();
    }

    private void OnRecord(TrajectoryCommands.Record command)
    {
        if (
            OwnRun.Make(
                command,
                [.. _state.BestFirst, .. _arrived],
                _attempts,
                _services.Identity.Keys,
                _services.Clock.Next(),
                _services.Time.GetUtcNow(),
                out var refusal
            )
            is not { } run
        )
        {
            Sender.Tell(refusal);
            return;
        }

        if (!run.Run.IsRepair)
        {
            // Count the attempt before the write, because the next run for the same goal may arrive before the write completes.
            _attempts = _attempts.With(run.Run.Goal, new Attempts(run.Run.Tries, run.Run.Successes));
        }

        var recording = new Recording(run, Sender, new RunOrigin(command.ContextId, command.SessionId is "" ? null : SessionId.FromNullable(command.SessionId)));
        if (recording.Origin.SessionId is not { } sessionId)
        {
            KeepOwn(recording);
            return;
        }

        _pending++;

        // Check that the session exists, because its contexts are credited with this run.
        CheckSessionAsync(sessionId).PipeTo(Self, Sender, missing => new SessionChecked(recording, missing));
    }

    private void OnSessionChecked(SessionChecked looked)
    {
        _pending--;
        if (looked.Missing is { } missing)
        {
            UndoAttempt(looked.Recording.Own.Run);
            Sender.Tell(missing);
        }
        else
        {
            KeepOwn(looked.Recording);
        }

        StopWhenDone();
    }

    private async Task<Refusal?> CheckSessionAsync(SessionId sessionId)
    {
        if (!_registry.TryGet<ActorKeys.Sessions>(out var sessions))
        {
            return new Refusal(ErrorCodes.SessionNotFound, "Sessions are not available on this peer. Record the run without a sessionId.");
        }

        try
        {
            return await sessions.Ask<object>(new SessionCommands.Get(sessionId), SessionTimeout).ConfigureAwait(false) as Refusal;
        }
        catch (AskTimeoutException)
        {
            return new Refusal(
                ErrorCodes.Timeout,
                $"The session did not respond within {SessionTimeout.TotalSeconds} seconds, so the run was not recorded. Try again."
            );
        }
    }

    private void KeepOwn(Recording recording)
    {
        Context.Parent.Tell(new TrajectoryMessages.FollowRequested());
        _pending++;

        // The run counts as recorded only after it is written to disk.
        var own = recording.Own;
        _services
            .Store.RecordAsync(_taskType, own.Envelope, own.Run, recording.Origin, own.Body)
            .PipeTo(Self, success: outcome => new Written(recording, outcome));
    }

    private void OnWritten(Written written)
    {
        _pending--;
        var (recording, outcome) = (written.Recording, written.Outcome);
        if (outcome == KeepOutcome.Kept)
        {
            ReportPredictions(recording.Own.Run);
            OnStored([recording.Own.Run]);
        }

        if (outcome is KeepOutcome.Kept or KeepOutcome.Known)
        {
            Context.Parent.Tell(new TrajectoryMessages.Publish(recording.Own.Envelope));
            Conclude(recording.Own.Run, recording.Origin, again: false);
        }
        else
        {
            UndoAttempt(recording.Own.Run);
        }

        // Reply after ranking, so that the caller's next query finds the run. Ranking is queued behind the other runs of the same commit.
        _answers.Add(
            (
                recording.Caller,
                outcome switch
                {
                    KeepOutcome.Busy => new Refusal(ErrorCodes.RateLimited, "Too many runs are waiting to be written. Try again shortly."),
                    KeepOutcome.Failed => new Refusal(
                        ErrorCodes.JournalFailed,
                        "Failed to store the run, so it was not published. Check the disk or the database, then try again."
                    ),
                    _ => new TrajectoryRecorded(recording.Own.Run.Id),
                }
            )
        );
        if (_answers.Count == 1)
        {
            Self.Tell(RankDue.Instance);
        }

        StopWhenDone();
    }

    private void UndoAttempt(KeptTrajectory run)
    {
        if (!run.IsRepair)
        {
            _attempts = _attempts.Without(run.Goal, run.IsSuccess);
        }
    }

    private void StopWhenDone()
    {
        if (_stopping && _pending == 0)
        {
            RankArrived();
            Context.Stop(Self);
        }
    }

    /// <summary>Queues runs that were written to disk for the next batch of ranking.</summary>
    private void OnStored(IReadOnlyList<KeptTrajectory> runs)
    {
        _arrived.AddRange(runs);
        if (_arrived.Count >= MaxArrived)
        {
            RankArrived();
        }
        else if (_arrived.Count > 0 && !Timers.IsTimerActive(nameof(RankDue)))
        {
            Timers.StartSingleTimer(nameof(RankDue), RankDue.Instance, RankInterval);
        }
    }

    /// <summary>Ranks the new runs, reports the updated working set to the parent, and sends the pending replies.</summary>
    private void RankArrived()
    {
        Timers.Cancel(nameof(RankDue));
        var next = _state.AddRange(_arrived);
        _arrived.Clear();
        if (!ReferenceEquals(next, _state))
        {
            _state = next;
            Context.Parent.Tell(new TrajectoryMessages.ExperienceChanged(_state.BestFirst, _state.Footprint + _attempts.Footprint));
            CompareAuthorsSoon();
        }

        _answers.ForEach(waiting => waiting.ReplyTo.Tell(waiting.Answer));
        _answers.Clear();
    }

    private sealed record Loaded(IReadOnlyList<SignedEnvelope> Envelopes, IReadOnlyList<UnfinishedRun> Unfinished, GoalAttempts Attempts);

    /// <summary>The result of writing a local run to the store.</summary>
    private sealed record Written(Recording Recording, KeepOutcome Outcome);

    /// <summary>A local run that is being recorded, with its caller and the context and session that it used.</summary>
    private sealed record Recording(OwnRun Own, IActorRef Caller, RunOrigin Origin);

    /// <summary>The result of looking up a run's session. The refusal is null if the session exists on this peer.</summary>
    private sealed record SessionChecked(Recording Recording, Refusal? Missing);

    private sealed class RankDue
    {
        public static RankDue Instance { get; } = new();
    }
}
