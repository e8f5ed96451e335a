using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// The entity that holds the best runs of one task type in memory (the working set, <see cref="TrajectoryState"/>). It loads them from
/// <see cref="TrajectoryStore"/>, which then reports every change. This actor records local runs and answers queries.
/// </summary>
internal sealed partial class TrajectoryActor : HandlerActor, IWithTimers, IWithStash
{
    private const int MaxMatches = 1000;
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(5);

    private const int MaxUnrankedRuns = 4_096;

    // A run counts as waiting if no member confirms it within this time.
    private static readonly TimeSpan ConfirmationTimeout = TimeSpan.FromSeconds(1);

    // Other peers' runs are ranked in batches, because recomputing the derived data costs more than storing a run.
    private static readonly TimeSpan RankInterval = TimeSpan.FromMilliseconds(100);

    private readonly IActorRef _self = Context.Self;
    private readonly EventStream _events = Context.System.EventStream;
    private readonly string _taskType;
    private readonly TrajectoryServices _services;
    private readonly ContextLog _contexts;
    private readonly IActorRef _followed;
    private readonly IActorRef _memoryBudget;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly List<StoredTrajectory> _unrankedRuns = [];
    private TrajectoryState _state;
    private GoalAttempts _attempts = GoalAttempts.Empty;
    private int _inFlightCount;
    private long _removals;

    public TrajectoryActor(
        string taskType,
        TrajectoryServices services,
        ContextLog contexts,
        IActorRef followed,
        IActorRef memoryBudget,
        IReadOnlyActorRegistry registry
    )
    {
        _taskType = taskType;
        _services = services;
        _contexts = contexts;
        _followed = followed;
        _memoryBudget = memoryBudget;
        _registry = registry;

        // Read before any run is ranked, so that a change during the load is noticed.
        _trustVersion = services.Access.Directory.Version;
        _state = CreateEmptyState();
        Loading();
    }

    public ITimerScheduler Timers { get; set; } = null!;

    public IStash Stash { get; set; } = null!;

    protected override void PreStart()
    {
        _services.Store.Changed += OnStoreChanged;
        LoadAsync().PipeTo(Self);
    }

    protected override void PostStop() => _services.Store.Changed -= OnStoreChanged;

    private void OnStoreChanged(RunChanges changes)
    {
        if (changes.TaskType == _taskType)
        {
            _self.Tell(changes, ActorRefs.NoSender);
        }
    }

    private async Task<Loaded> LoadAsync()
    {
        var envelopes = await _services.Store.LoadAsync(_taskType, TrajectoryLimits.Default).ConfigureAwait(false);
        var attempts = await _services.Store.GetAttemptsAsync(_taskType).ConfigureAwait(false);
        List<StoredTrajectory> credited = [];
        foreach (var (envelope, origin) in await _services.Store.GetUnfinishedAsync(_taskType).ConfigureAwait(false))
        {
            // The previous process may have stopped before it listed the task type.
            _followed.Tell(new TaskTypeUsed(_taskType, envelope.Audience.IsPublic), _self);
            var run = StoredTrajectory.Read(envelope)!;
            if (!(await CreditAsync(run, origin).ConfigureAwait(false)).HasFailed)
            {
                credited.Add(run);
            }
        }

        return new Loaded(envelopes, credited, attempts);
    }

    private void Loading()
    {
        Receive<Loaded>(loaded =>
        {
            _state = _state.AddRange(ReadRuns(loaded.Envelopes));
            _attempts = loaded.Attempts;
            ReportUse();

            // Whether an outline was allowed is not stored, so none is assumed.
            loaded.Unfinished.ForEach(run => ReportToolOutcomes(run, hasOutline: false));
            ScheduleAuthorComparison();
            Become(Running);
            Stash.UnstashAll();
        });
        Receive<Status.Failure>(failure =>
        {
            _log.Error(failure.Cause, "Failed to load the runs of task type {0}. The next request retries.", _taskType);
            Passivate();
            Become(() => Failed(ToRefusal(failure.Cause)));
            Stash.UnstashAll();
        });
        ReceiveAny(_ => Stash.Stash());
    }

    private void Failed(Refusal refusal)
    {
        RegisterPassivationHandlers();
        Receive<TrajectoryMessages.Resume>(_ => { });
        Receive<ITaskTypeMessage>(_ => Sender.Tell(refusal));
        Receive<RunChanges>(_ => { });
    }

    private List<StoredTrajectory> ReadRuns(IReadOnlyList<SignedEnvelope> envelopes) =>
        [.. envelopes.Select(envelope => _state.Find(envelope.Id) ?? StoredTrajectory.Read(envelope)).OfType<StoredTrajectory>()];

    private void Running()
    {
        ReceiveRequest<TrajectoryCommands.Record>(OnRecord);
        ReceiveRequest<TrajectoryCommands.Query>(OnQuery);
        ReceiveRequest<TrajectoryCommands.Retract>(command => RetractAsync(command).PipeTo(Sender, Self, reply => reply.ToMessage(), ToRefusal));
        ReceiveRequest<TrajectoryCommands.Get>(get => _services.Bodies.GetAsync(get).PipeTo(Sender, Self, reply => reply.ToMessage(), ToRefusal));
        ReceiveRequest<TrajectoryMessages.GetWorkingSet>(_ =>
        {
            RankNewRuns();
            Sender.Tell(new TrajectoryMessages.WorkingSet(_state.BestFirst));
        });
        Receive<TrajectoryMessages.Resume>(_ => { });
        Receive<RunChanges>(OnChanges);
        Receive<RunWritten>(OnRunWritten);
        Receive<RankDue>(_ => RankNewRuns());

        // If this write is lost, the run is processed again after a restart, which is harmless.
        Receive<RunObserved>(observed => _services.Store.FinishAsync(observed.RunId).LogFailure(_log, "finish a run"));
        RegisterPassivationHandlers();
        RegisterAgreementHandlers();
        RegisterTrustHandlers();
    }

    private void OnQuery(TrajectoryCommands.Query query)
    {
        RankNewRuns();
        var limit = Math.Clamp(query.Limit, 1, MaxMatches);

        // A search by input looks for examples. Only a plain list shows every run as it was recorded.
        var isList = string.IsNullOrEmpty(query.Input);
        var runs = _state.BestFirst.Where(run => isList || run is { IsConversation: false, IsRisky: false }).ToList();
        var trusted = runs.FindAll(run => _services.Access.IsTrusted(run) && query.Scope.Includes(run.Audience));
        var fromTrusted = TrajectoryRetrieval.Query(trusted, query.Input, limit, _services.Vectors);
        var fromStrangers = TrajectoryRetrieval.Query(_services.Access.SelectFromStrangers(runs), query.Input, limit);
        var views = TrajectoryMapper.ToViews(fromTrusted.Concat(fromStrangers).Take(limit));
        Sender.Tell(new TrajectoryMatches([.. views.Select(run => isList ? run : ExampleRules.Mask(run, query.Input))]));
    }

    private void OnRecord(TrajectoryCommands.Record command)
    {
        var sharing = _services.Access.GetSharing(command);
        var run = LocalRun.Create(
            command,
            sharing.Audience,
            [.. _state.BestFirst, .. _unrankedRuns],
            _attempts,
            _services.Identity.Keys,
            _services.Clock.Next(),
            _services.Time.GetUtcNow(),
            out var refusal,
            sharing.OmitsResults
        );
        if (run is null)
        {
            Sender.Tell(refusal);
            return;
        }

        if (!run.Run.IsRepair)
        {
            // Count the attempt before the write, because the next run for the same goal may arrive before the write completes.
            _attempts = _attempts.With(run.Run.Goal, new Attempts(run.Run.Tries, run.Run.Successes));
        }

        var origin = new RunOrigin(command.ContextId, command.SessionId is "" ? null : SessionId.FromNullable(command.SessionId));
        var recording = new Recording(run, sharing, origin, command);
        _inFlightCount++;
        StoreAsync(recording).PipeTo(Self, Sender, outcome => new RunWritten(recording, outcome), e => new RunWritten(recording, ToRefusal(e)));
    }

    private async Task<Refusal?> CheckSessionAsync(SessionId sessionId)
    {
        if (!_registry.TryGet<ActorKeys.Sessions>(out var sessions))
        {
            return new Refusal(ErrorCodes.SessionNotFound, "Sessions are not available on this peer. Record the run without a sessionId.");
        }

        try
        {
            return await sessions
                    .AskAsync<object>(new SessionCommands.Get(sessionId) { Scope = ProjectScope.Unrestricted }, SessionTimeout)
                    .ConfigureAwait(false) as Refusal;
        }
        catch (AskTimeoutException)
        {
            return new Refusal(
                ErrorCodes.Timeout,
                $"The session did not respond within {SessionTimeout.TotalSeconds} seconds, so the run was not recorded. Try again."
            );
        }
    }

    private async Task<Reply<Stored>> StoreAsync(Recording recording)
    {
        // The session must exist, because its contexts are credited with this run.
        var (local, sharing, origin, _) = recording;
        if (origin.SessionId is { } session && await CheckSessionAsync(session).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        if (origin.ContextId is { } context && await _contexts.ValidateAsync(_taskType, context).ConfigureAwait(false) is { } invalid)
        {
            return invalid;
        }

        _followed.Tell(new TaskTypeUsed(_taskType, sharing.RevealsTaskType), _self);
        var outline = RunOutline.Create(local.Signed, sharing, _services.Access.Tools);
        var published = await _services.Store.RecordAsync(local, origin, outline).ConfigureAwait(false);
        return published.IsRefused ? published.Refusal : new Stored(published.Value, await CreditAsync(local.Run, origin).ConfigureAwait(false));
    }

    // The run is already stored, so a failure must not become the reply.
    private async Task<Credit> CreditAsync(StoredTrajectory run, RunOrigin origin)
    {
        try
        {
            return new(await _contexts.CreditAsync(run, origin).ConfigureAwait(false), HasFailed: false);
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            _log.Warning("Failed to credit the context of run {0}. This is retried when its task type is next loaded. Check the disk: {1}", run.Id, e.Message);
            return new(null, HasFailed: true);
        }
    }

    /// <summary>Reports the results of a run's calls to the matrix. The run stays marked as unfinished until the matrix has stored them.</summary>
    private void ReportToolOutcomes(StoredTrajectory run, bool hasOutline)
    {
        if (_registry.TryGet<ActorKeys.Matrix>(out var matrix) && LocalRun.GetToolOutcomes(run, run.Parse()) is { Count: > 0 } outcomes)
        {
            matrix.Tell(new MatrixCommands.Observe(outcomes, hasOutline || run.Audience.IsPublic));
        }
        else
        {
            _services.Store.FinishAsync(run.Id).LogFailure(_log, "finish a run");
        }
    }

    private static Refusal ToRefusal(Exception e) => new(ErrorCodes.JournalFailed, $"Failed to access the run: {e.Message} Check the disk, then retry.");

    private void OnRunWritten(RunWritten written)
    {
        _inFlightCount--;
        var ((local, sharing, _, command), outcome) = written;
        if (outcome.IsRefused)
        {
            UndoAttempt(local.Run);
            Sender.Tell(outcome.Refusal);
        }
        else
        {
            // Reply after ranking, so that the caller's next request finds the run.
            RankNewRuns();
            ReportPredictions(local.Run);
            var (publication, credit) = outcome.Value;
            if (!credit.HasFailed)
            {
                ReportToolOutcomes(local.Run, sharing.HasOutline);
            }

            _events.Publish(new RunRecorded(local.Run.Id, command with { Exposure = command.Exposure ?? credit.Exposure }));
            var awaitsMembers = command.AwaitsMembers && sharing.Audience.CircleId is not null;
            var recorded = new TrajectoryRecorded(local.Run.Id, sharing.Audience, sharing.HasOutline, local.Redacted);
            if (awaitsMembers)
            {
                ReplyAfterConfirmation(recorded, publication);
            }
            else
            {
                Sender.Tell(recorded with { IsWaiting = false }, Self);
            }
        }

        StopWhenDone();
    }

    private void ReplyAfterConfirmation(TrajectoryRecorded recorded, Publication publication) =>
        publication
            .Confirmations.WaitAsync(ConfirmationTimeout, _services.Time)
            .PipeTo(Sender, Self, count => recorded with { IsWaiting = count == 0 }, _ => recorded with { IsWaiting = true });

    private async Task<Reply<Retracted>> RetractAsync(TrajectoryCommands.Retract command)
    {
        var run = await _services.Store.FindAsync(command.Id).ConfigureAwait(false);
        if (
            run is null
            || run.Author != _services.Identity.PeerId
            || !command.Scope.Includes(run.Audience)
            || StoredTrajectory.Read(run, _taskType, out _) is not { Retracts: null }
        )
        {
            return new Refusal(
                ErrorCodes.NotFound,
                $"This peer has no run of its own with the id {command.Id} for task type {_taskType}. Only its author can retract a run."
            );
        }

        var retraction = await _services.Store.RetractAsync(run, _taskType).ConfigureAwait(false);
        if (retraction.Refusal is { } refusal)
        {
            return refusal;
        }

        _services.SharedList?.EraseRecords([run.Id]);
        _events.Publish(new RunRetracted(run.Id));
        return new Retracted([run.Audience]);
    }

    private void UndoAttempt(StoredTrajectory run)
    {
        if (!run.IsRepair)
        {
            _attempts = _attempts.UndoAttempt(run.Goal, run.IsSuccess);
        }
    }

    /// <summary>Drops removed runs immediately, and queues new runs for the next ranking.</summary>
    private void OnChanges(RunChanges changes)
    {
        if (changes.Removed.ToHashSet() is { Count: > 0 } removed)
        {
            _removals++;
            _unrankedRuns.RemoveAll(run => removed.Contains(run.Id));
            Rerank([.. _state.BestFirst.Where(run => !removed.Contains(run.Id))]);
        }

        _unrankedRuns.AddRange(changes.Added);
        if (_unrankedRuns.Count >= MaxUnrankedRuns)
        {
            RankNewRuns();
        }
        else if (_unrankedRuns.Count > 0 && !Timers.IsTimerActive(nameof(RankDue)))
        {
            Timers.StartSingleTimer(nameof(RankDue), RankDue.Instance, RankInterval);
        }
    }

    /// <summary>Ranks the newly arrived runs.</summary>
    private void RankNewRuns()
    {
        Timers.Cancel(nameof(RankDue));
        var next = _state.AddRange(_unrankedRuns);
        _unrankedRuns.Clear();
        if (!ReferenceEquals(next, _state))
        {
            _state = next;
            ReportGrowth();
            ScheduleAuthorComparison();
        }
    }

    private sealed record Loaded(IReadOnlyList<SignedEnvelope> Envelopes, List<StoredTrajectory> Unfinished, GoalAttempts Attempts);

    /// <summary>The result of writing a local run to the store.</summary>
    private sealed record RunWritten(Recording Recording, Reply<Stored> Outcome);

    private sealed record Stored(Publication Publication, Credit Credit);

    private sealed record Credit(LessonExposure? Exposure, bool HasFailed);

    /// <summary>A local run that is being recorded.</summary>
    private sealed record Recording(LocalRun Local, RunSharing Sharing, RunOrigin Origin, TrajectoryCommands.Record Command);

    private sealed class RankDue
    {
        public static RankDue Instance { get; } = new();
    }
}
