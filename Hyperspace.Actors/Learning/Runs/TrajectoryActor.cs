using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// Holds the best runs of one task type in memory (the working set, <see cref="TrajectoryState"/>). The runs are loaded from <see cref="TrajectoryStore"/> at
/// startup. This actor records local runs and answers queries. The store reports every change to it.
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
    private readonly IReadOnlyActorRegistry _registry;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly List<StoredTrajectory> _unrankedRuns = [];
    private TrajectoryState _state;
    private GoalAttempts _attempts = GoalAttempts.Empty;
    private int _inFlightCount;
    private long _removals;
    private bool _isStopping;

    public TrajectoryActor(string taskType, TrajectoryServices services, IReadOnlyActorRegistry registry)
    {
        _taskType = taskType;
        _services = services;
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
        LoadAsync(_services.Store, _taskType).PipeTo(Self);
    }

    protected override void PostStop() => _services.Store.Changed -= OnStoreChanged;

    private void OnStoreChanged(RunChanges changes)
    {
        if (changes.TaskType == _taskType)
        {
            _self.Tell(changes, ActorRefs.NoSender);
        }
    }

    private static async Task<Loaded> LoadAsync(TrajectoryStore store, string taskType)
    {
        var envelopes = await store.LoadAsync(taskType, TrajectoryLimits.Default).ConfigureAwait(false);
        var unfinished = await store.GetUnfinishedAsync(taskType).ConfigureAwait(false);
        var attempts = await store.GetAttemptsAsync(taskType).ConfigureAwait(false);
        return new Loaded(envelopes, unfinished, attempts);
    }

    private void Loading()
    {
        Receive<Loaded>(loaded =>
        {
            _state = _state.AddRange(ReadRuns(loaded.Envelopes));
            _attempts = loaded.Attempts;

            // Send this even if there are no runs, because the parent waits for it.
            ReportWorkingSet();
            Resume(loaded.Unfinished);
            ScheduleAuthorComparison();
            Become(Running);
            Stash.UnstashAll();
        });
        Receive<Status.Failure>(failure => throw new InvalidOperationException($"Failed to load the runs of task type {_taskType}.", failure.Cause));
        ReceiveAny(_ => Stash.Stash());
    }

    private List<StoredTrajectory> ReadRuns(IReadOnlyList<SignedEnvelope> envelopes) =>
        [.. envelopes.Select(envelope => _state.Find(envelope.Id) ?? StoredTrajectory.Read(envelope)).OfType<StoredTrajectory>()];

    private void Running()
    {
        Receive<TrajectoryCommands.Record>(OnRecord);
        Receive<TrajectoryCommands.Query>(OnQuery);
        Receive<RunChanges>(OnChanges);
        Receive<RunWritten>(OnRunWritten);
        Receive<RankDue>(_ => RankNewRuns());
        Receive<TrajectoryMessages.Rank>(rank =>
        {
            RankNewRuns();
            Context.Parent.Forward(rank.Request);
        });
        Receive<StopEntity>(_ =>
        {
            _isStopping = true;
            StopWhenDone();
        });
        RegisterPostProcessingHandlers();
        RegisterAgreementHandlers();
        RegisterTrustHandlers();
        Receive<TrajectoryCommands.Retract>(command => RetractAsync(command).PipeTo(Sender, Self, reply => reply.ToMessage(), ToRefusal));
        Receive<TrajectoryCommands.Get>(get => _services.Bodies.GetAsync(get).PipeTo(Sender, Self, reply => reply.ToMessage(), ToRefusal));
    }

    private void OnQuery(TrajectoryCommands.Query query)
    {
        RankNewRuns();
        var limit = Math.Clamp(query.Limit, 1, MaxMatches);

        // A search by input looks for examples. Only a plain list includes end users' conversations.
        var runs = _state.BestFirst.Where(run => !run.IsConversation || string.IsNullOrEmpty(query.Input));
        var trusted = runs.Where(run => _services.Access.IsTrusted(run) && query.Scope.Includes(run.Audience));
        var fromTrusted = TrajectoryRetrieval.Query([.. trusted], query.Input, limit, _services.Vectors);
        var fromStrangers = TrajectoryRetrieval.Query(_services.Access.SelectFromStrangers(_state.BestFirst), query.Input, limit);
        Sender.Tell(new TrajectoryMatches(TrajectoryMapper.ToViews(fromTrusted.Concat(fromStrangers).Take(limit))));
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
        StoreAsync(recording, Context.Parent).PipeTo(Self, Sender, outcome => new RunWritten(recording, outcome), e => new RunWritten(recording, ToRefusal(e)));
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

    private async Task<Reply<Publication>> StoreAsync(Recording recording, IActorRef parent)
    {
        // The session must exist, because its contexts are credited with this run.
        var (local, sharing, origin, _) = recording;
        if (origin.SessionId is { } session && await CheckSessionAsync(session).ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        parent.Tell(new TrajectoryMessages.TaskTypeUsed(sharing.RevealsTaskType), _self);
        return await _services.Store.RecordAsync(local, origin, RunOutline.Create(local.Signed, sharing, _services.Access.Tools)).ConfigureAwait(false);
    }

    private static Refusal ToRefusal(Exception e) => new(ErrorCodes.JournalFailed, $"Failed to access the run: {e.Message} Check the disk, then retry.");

    private void OnRunWritten(RunWritten written)
    {
        _inFlightCount--;
        var ((local, sharing, origin, command), outcome) = written;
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
            StartPostProcessing(local.Run, origin, sharing.HasOutline);
            _events.Publish(new RunRecorded(local.Run.Id, command));
            var awaitsMembers = command.AwaitsMembers && sharing.Audience.CircleId is not null;
            var recorded = new TrajectoryRecorded(local.Run.Id, sharing.Audience, sharing.HasOutline, local.Redacted);
            if (awaitsMembers)
            {
                ReplyAfterConfirmation(recorded, outcome.Value);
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

    private void StopWhenDone()
    {
        if (_isStopping && _inFlightCount == 0)
        {
            RankNewRuns();
            Context.Stop(Self);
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

    /// <summary>Ranks the newly arrived runs and reports any change in the best runs to the parent actor.</summary>
    private void RankNewRuns()
    {
        Timers.Cancel(nameof(RankDue));
        var next = _state.AddRange(_unrankedRuns);
        _unrankedRuns.Clear();
        if (!ReferenceEquals(next, _state))
        {
            _state = next;
            ReportWorkingSet();
            ScheduleAuthorComparison();
        }
    }

    private void ReportWorkingSet() =>
        Context.Parent.Tell(new TrajectoryMessages.WorkingSetChanged(_state.BestFirst, _state.EstimatedBytes + _attempts.EstimatedBytes));

    private sealed record Loaded(IReadOnlyList<SignedEnvelope> Envelopes, IReadOnlyList<UnfinishedRun> Unfinished, GoalAttempts Attempts);

    /// <summary>The result of writing a local run to the store.</summary>
    private sealed record RunWritten(Recording Recording, Reply<Publication> Outcome);

    /// <summary>A local run that is being recorded.</summary>
    private sealed record Recording(LocalRun Local, RunSharing Sharing, RunOrigin Origin, TrajectoryCommands.Record Command);

    private sealed class RankDue
    {
        public static RankDue Instance { get; } = new();
    }
}
