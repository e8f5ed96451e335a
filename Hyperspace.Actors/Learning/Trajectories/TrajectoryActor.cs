using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// Holds the best runs of one task type in memory (the working set, <see cref="TrajectoryState"/>). The runs are loaded from <see cref="ITrajectoryStore"/> at
/// startup. This actor records local runs and answers queries. Runs from other peers arrive through the parent actor.
/// </summary>
internal sealed partial class TrajectoryActor : HandlerActor, IWithTimers, IWithStash
{
    private const int MaxMatches = 100;
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(5);

    private const int MaxUnrankedRuns = 4_096;

    // Other peers' runs are ranked in batches, because recomputing the derived data costs more than storing a run.
    private static readonly TimeSpan RankInterval = TimeSpan.FromMilliseconds(100);

    private readonly string _taskType;
    private readonly TrajectoryServices _services;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly List<StoredTrajectory> _unrankedRuns = [];
    private readonly List<(IActorRef ReplyTo, object Answer)> _pendingReplies = [];
    private TrajectoryState _state;
    private GoalAttempts _attempts = GoalAttempts.Empty;
    private int _inFlightCount;
    private bool _isStopping;

    public TrajectoryActor(string taskType, TrajectoryServices services, IReadOnlyActorRegistry registry)
    {
        _taskType = taskType;
        _services = services;
        _registry = registry;
        _state = CreateEmptyState();
        Loading();
    }

    public ITimerScheduler Timers { get; set; } = null!;

    public IStash Stash { get; set; } = null!;

    protected override void PreStart() => LoadAsync(_services.Store, _taskType).PipeTo(Self);

    private static async Task<Loaded> LoadAsync(ITrajectoryStore store, string taskType) =>
        new(
            await store.LoadAsync(taskType, TrajectoryLimits.Default).ConfigureAwait(false),
            await store.GetUnfinishedAsync(taskType).ConfigureAwait(false),
            await store.GetAttemptsAsync(taskType).ConfigureAwait(false)
        );

    private void Loading()
    {
        Receive<Loaded>(loaded =>
        {
            _state = _state.AddRange(ReadRuns(loaded.Envelopes));
            _attempts = loaded.Attempts;

            // Send this even if there are no runs, because the parent waits for it.
            Context.Parent.Tell(new TrajectoryMessages.WorkingSetChanged(_state.BestFirst, _state.EstimatedBytes + _attempts.EstimatedBytes));
            Resume(loaded.Unfinished);
            ScheduleAuthorComparison();
            Become(Running);
            Stash.UnstashAll();
        });
        Receive<Status.Failure>(failure => throw new InvalidOperationException($"Failed to load the runs of task type {_taskType}.", failure.Cause));
        ReceiveAny(_ => Stash.Stash());
    }

    private List<StoredTrajectory> ReadRuns(IReadOnlyList<SignedEnvelope> envelopes)
    {
        var runs = new List<StoredTrajectory>(envelopes.Count);
        foreach (var envelope in envelopes)
        {
            Refusal? refusal = null;
            if ((_state.Find(envelope.Id) ?? StoredTrajectory.Read(envelope, _taskType, out refusal)) is { } run)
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
            RankNewRuns();
            var limit = Math.Clamp(query.Limit, 1, MaxMatches);
            var matches = TrajectoryRetrieval
                .Query([.. _state.BestFirst.Where(run => _services.Access.IsTrusted(run) && query.Scope.Includes(run.Audience))], query.Input, limit)
                .Concat(TrajectoryRetrieval.Query(_services.Access.SelectFromStrangers(_state.BestFirst), query.Input, limit));
            Sender.Tell(new TrajectoryMatches(TrajectoryMapper.ToViews(matches.Take(limit))));
        });
        Receive<TrajectoryMessages.RunsStored>(stored => OnRunsStored(stored.Runs));
        Receive<RunWritten>(OnRunWritten);
        Receive<RankDue>(_ => RankNewRuns());
        Receive<TrajectoryMessages.Rank>(rank =>
        {
            RankNewRuns();
            Context.Parent.Forward(rank.Request);
        });
        Receive<TrajectoryMessages.BuildCatalogEntries>(build =>
        {
            RankNewRuns();
            Context.Parent.Forward(build);
        });
        Receive<StopEntity>(_ =>
        {
            _isStopping = true;
            StopWhenDone();
        });
        RegisterPostProcessingHandlers();
        RegisterAgreementHandlers();
        RegisterTrustHandlers();
        RegisterRetractionHandlers();
    }

    private void OnRecord(TrajectoryCommands.Record command)
    {
        var sharing = _services.Access.GetSharing(command);
        if (
            LocalRun.Create(
                command,
                sharing.Audience,
                [.. _state.BestFirst, .. _unrankedRuns],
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

        var recording = new Recording(
            run,
            sharing,
            Sender,
            new RunOrigin(command.ContextId, command.SessionId is "" ? null : SessionId.FromNullable(command.SessionId))
        );
        if (recording.Origin.SessionId is not { } sessionId)
        {
            StoreLocalRun(recording);
            return;
        }

        _inFlightCount++;

        // Check that the session exists, because its contexts are credited with this run.
        CheckSessionAsync(sessionId).PipeTo(Self, Sender, error => new SessionChecked(recording, error));
    }

    private void OnSessionChecked(SessionChecked result)
    {
        _inFlightCount--;
        if (result.Error is { } error)
        {
            UndoAttempt(result.Recording.Local.Run);
            Sender.Tell(error);
        }
        else
        {
            StoreLocalRun(result.Recording);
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
            return await sessions.AskAsync<object>(new SessionCommands.Get(sessionId), SessionTimeout).ConfigureAwait(false) as Refusal;
        }
        catch (AskTimeoutException)
        {
            return new Refusal(
                ErrorCodes.Timeout,
                $"The session did not respond within {SessionTimeout.TotalSeconds} seconds, so the run was not recorded. Try again."
            );
        }
    }

    private void StoreLocalRun(Recording recording)
    {
        Context.Parent.Tell(new TrajectoryMessages.TaskTypeUsed(recording.Sharing.RevealsTaskType));
        _inFlightCount++;

        // The run counts as recorded only after it is written to disk.
        var local = recording.Local;
        _services
            .Store.RecordAsync(_taskType, local.Envelope, local.Run, recording.Origin, local.Body)
            .PipeTo(Self, success: outcome => new RunWritten(recording, outcome));
    }

    private void OnRunWritten(RunWritten written)
    {
        _inFlightCount--;
        var (recording, outcome) = (written.Recording, written.Outcome);
        if (outcome == RunWriteResult.Stored)
        {
            ReportPredictions(recording.Local.Run);
            OnRunsStored([recording.Local.Run]);
        }

        if (outcome is RunWriteResult.Stored or RunWriteResult.AlreadyExists)
        {
            Context.Parent.Tell(new TrajectoryMessages.Publish(recording.Local.Envelope));
            PublishOutline(recording);
            StartPostProcessing(recording.Local.Run, recording.Origin, recording.Sharing.HasOutline, isRepeated: false);
        }
        else
        {
            UndoAttempt(recording.Local.Run);
        }

        // Reply after ranking, so that the caller's next query finds the run. Ranking is queued behind the other runs of the same commit.
        _pendingReplies.Add(
            (
                recording.Caller,
                outcome switch
                {
                    RunWriteResult.Busy => new Refusal(ErrorCodes.RateLimited, "Too many runs are waiting to be written. Try again shortly."),
                    RunWriteResult.Failed => new Refusal(
                        ErrorCodes.JournalFailed,
                        "Failed to store the run, so it was not published. Check the disk or the database, then try again."
                    ),
                    _ => new TrajectoryRecorded(recording.Local.Run.Id, recording.Sharing.Audience, recording.Sharing.HasOutline, recording.Local.Redacted),
                }
            )
        );
        if (_pendingReplies.Count == 1)
        {
            Self.Tell(RankDue.Instance);
        }

        StopWhenDone();
    }

    private void PublishOutline(Recording recording)
    {
        if (RunOutline.Create(recording.Local.Signed, recording.Sharing, _services.Access.Tools) is not { } outline)
        {
            return;
        }

        var envelope = SignedEnvelope.Seal(_services.Identity.Keys, EnvelopeTypes.Trajectory, outline.ToByteArray(), _services.Clock.Next());
        var publish = new TrajectoryMessages.Publish(envelope, outline.TaskType);
        if (recording.Sharing.RevealsTaskType)
        {
            // Stored so that it can be published again after a restart. The store logs a failure.
            _services.Store.AddAsync(_taskType, envelope, StoredTrajectory.Read(envelope, _taskType, out _)!).PipeTo(Context.Parent, success: _ => publish);
        }
        else
        {
            Context.Parent.Tell(publish);
        }
    }

    private void UndoAttempt(StoredTrajectory run)
    {
        if (!run.IsRepair)
        {
            _attempts = _attempts.UndoAttempt(run.Goal, run.IsSuccess);
        }
    }

    private void StopWhenDone()
    {
        if (_isStopping && _inFlightCount == 0)
        {
            RankNewRuns();
            Context.Stop(Self);
        }
    }

    /// <summary>Queues runs that were written to disk, so that they are ranked with the next batch.</summary>
    private void OnRunsStored(IReadOnlyList<StoredTrajectory> runs)
    {
        _unrankedRuns.AddRange(runs);
        if (runs.Any(_services.Access.IsTrusted))
        {
            _services.InvalidateCatalog(_taskType);
        }

        if (_unrankedRuns.Count >= MaxUnrankedRuns)
        {
            RankNewRuns();
        }
        else if (_unrankedRuns.Count > 0 && !Timers.IsTimerActive(nameof(RankDue)))
        {
            Timers.StartSingleTimer(nameof(RankDue), RankDue.Instance, RankInterval);
        }
    }

    /// <summary>Ranks the newly arrived runs and reports any change in the best runs to the parent actor. Then sends the pending replies.</summary>
    private void RankNewRuns()
    {
        Timers.Cancel(nameof(RankDue));
        var next = _state.AddRange(_unrankedRuns);
        _unrankedRuns.Clear();
        if (!ReferenceEquals(next, _state))
        {
            _state = next;
            Context.Parent.Tell(new TrajectoryMessages.WorkingSetChanged(_state.BestFirst, _state.EstimatedBytes + _attempts.EstimatedBytes));
            ScheduleAuthorComparison();
        }

        _pendingReplies.ForEach(waiting => waiting.ReplyTo.Tell(waiting.Answer));
        _pendingReplies.Clear();
    }

    private sealed record Loaded(IReadOnlyList<SignedEnvelope> Envelopes, IReadOnlyList<UnfinishedRun> Unfinished, GoalAttempts Attempts);

    /// <summary>The result of writing a local run to the store.</summary>
    private sealed record RunWritten(Recording Recording, RunWriteResult Outcome);

    /// <summary>A local run that is being recorded, together with the actor to reply to. Also holds the run's context id and session id.</summary>
    private sealed record Recording(LocalRun Local, RunSharing Sharing, IActorRef Caller, RunOrigin Origin);

    /// <summary>The result of checking that a run's session exists on this peer. The refusal is null if it does.</summary>
    private sealed record SessionChecked(Recording Recording, Refusal? Error);

    private sealed class RankDue
    {
        public static RankDue Instance { get; } = new();
    }
}
