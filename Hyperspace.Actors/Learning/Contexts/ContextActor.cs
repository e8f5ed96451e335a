using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Akka.Event;
using Akka.Persistence;
using Google.Protobuf;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>
/// Issues the contexts of one task type. A context is the set of playbook lessons (bullets) and example runs (exemplars) that an agent is given before it
/// attempts a task. This actor is a persistent child of <see cref="TaskTypeActor"/>. It records each context, so that the agent's success or failure can later
/// be attributed to those examples. This actor stores the success counts for examples, signs
/// them and sends them to the audience of each example.
/// </summary>
internal sealed class ContextActor : JournaledActor, IWithTimers
{
    private const int EventsPerSnapshot = 200;
    private const int DefaultBulletCount = 8;

    private static readonly TimeSpan PlaybookTimeout = TimeSpan.FromSeconds(5);

    // Counters change with every run, so they are signed in batches.
    private static readonly TimeSpan SignInterval = TimeSpan.FromSeconds(2);

    private readonly LearningServices _services;
    private readonly IActorRef _runs;
    private readonly IActorRef _playbook;
    private readonly string _self;
    private IReadOnlyList<StoredTrajectory> _rankedRuns = [];
    private readonly List<string> _reflectedRunIds = [];
    private List<ExemplarCreditRecord> _credits = [];
    private long _uncountedExemplars;
    private ContextState _state;
    private int _pendingPlaybookRequests;
    private bool _isStopping;

    public ContextActor(string taskType, LearningServices services, IActorRef runs, IActorRef playbook)
        : base("learning-" + taskType + "-contexts", Journals.Default)
    {
        _services = services;
        _runs = runs;
        _playbook = playbook;
        _self = services.Trajectories.Identity.PeerId.ToString();
        _state = ContextState.Empty(taskType);

        Recover<ContextHanded>(e => _state = _state.Apply(e));
        Recover<RunEnded>(e => _state = _state.Apply(e));
        Recover<ExemplarsCounted>(e => _state = _state.Apply(e));
        Recover<SnapshotOffer>(offer => _state = ContextState.FromSnapshot((ContextSnapshot)offer.Snapshot, taskType));

        Command<TrajectoryMessages.WorkingSetChanged>(changed =>
        {
            _rankedRuns = changed.BestFirst;

            // Signing needs each exemplar's audience. After a restart, the runs can arrive later than the first attempt.
            ScheduleSigning();
        });
        Command<TrajectoryCommands.GetContext>(request =>
        {
            _pendingPlaybookRequests++;
            FetchAsync(request).PipeTo(Self, Sender, failure: _ => new PlaybookFetched(request, null, []));
        });
        Command<PlaybookFetched>(OnPlaybookFetched);
        Command<TrajectoryCommands.Record>(OnRecord);
        Command<TrajectoryCommands.Curriculum>(ask =>
            Sender.Tell(new CurriculumView(taskType, Curriculum.SelectGoals(Access.SelectTrusted(_rankedRuns, ask.Scope), _ => 1, ask.Limit)))
        );
        Command<TrajectoryMessages.LocalRunRecorded>(OnLocalRunRecorded);
        Command<TrajectoryMessages.LocalRunReflected>(reflected =>
        {
            // Persisted with the next run. Until then, the only cost is a little memory.
            if (_state.FindIssuedBullets(reflected.TrajectoryId) is not null)
            {
                _reflectedRunIds.Add(reflected.TrajectoryId);
            }
        });
        Command<SignCredits>(_ => PublishCreditsAsync(_state, _rankedRuns).PipeTo(Self, failure: e => new SigningFailed(e.Message)));
        Command<SigningFailed>(failed => Log.Warning("Failed to publish exemplar credits; retrying after the next run: {0}", failed.Reason));
        Command<FlushExemplarCount>(_ => PersistExemplarCount(null));
        Command<TrajectoryMessages.StopRuns>(_ => runs.Tell(StopEntity.Instance));
        Command<StopEntity>(_ => OnStop());
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private LearningAccess Access => _services.Trajectories.Access;

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "Failed to persist the learning context (the lessons and examples selected for a run). Check the disk or the database, then try again."
        );

    /// <summary>Stops the actor, after answering all pending requests and persisting the number of new example runs.</summary>
    private void OnStop()
    {
        _isStopping = true;
        if (_uncountedExemplars > 0)
        {
            PersistExemplarCount(null);

            // Processed after the pending event is persisted.
            Self.Tell(StopEntity.Instance);
        }
        else if (_pendingPlaybookRequests == 0)
        {
            Context.Stop(Self);
        }
    }

    private void OnPlaybookFetched(PlaybookFetched fetched)
    {
        _pendingPlaybookRequests--;
        if (_isStopping)
        {
            // Processed after the event below is persisted.
            Self.Tell(StopEntity.Instance);
        }

        if (fetched.Playbook is null)
        {
            Sender.Tell(new Refusal(ErrorCodes.Timeout, $"The playbook did not respond within {PlaybookTimeout.TotalSeconds} seconds. Try again."));
            return;
        }

        _credits = fetched.Credits;
        var (request, versions) = (fetched.Request, _state.Versions);
        var stable = versions.UsesStable(_state.IssuedCount);
        var maxBullets = request.Limit <= 0 ? DefaultBulletCount : Math.Min(request.Limit, PlaybookRules.MaxBullets);
        var exemplars = RankExemplars(_rankedRuns, request.Scope, request.Input, run => versions.Allows(run.Id, stable));
        var bullets = _services.Ranker.Order(fetched.Playbook.Bullets, request.Input);
        var fitted = ContextTokenBudget.Fit(bullets, exemplars, maxBullets, request.TokenBudget, TokenCounter.Count);
        var strangers = fetched.Playbook.PublicBullets;
        var untrusted = ContextTokenBudget.Fit(
            request.IncludesPublic ? _services.Ranker.Order(strangers, request.Input) : [],
            [],
            maxBullets,
            request.TokenBudget - fitted.Tokens,
            TokenCounter.Count
        );
        var views = TrajectoryMapper.ToViews(fitted.Exemplars);
        var now = _services.Trajectories.Time.GetUtcNow().ToUnixTimeMilliseconds();
        var issued = new ContextHanded
        {
            ContextId = CreateContextId(now),
            SessionId = request.SessionId ?? "",
            BulletIds = { fitted.Bullets.Select(bullet => bullet.Id) },
            Exemplars = { views.Select(view => ContextState.ToBytes(view.TrajectoryId)) },
            Version = versions.Version,
            Stable = stable,
            HandedMs = (ulong)now,
        };
        Persist(issued, e =>
        {
            _state = _state.Apply(e);
            SaveSnapshotIfDue();
            Sender.Tell(
                new LearningContext(_state.TaskType, fitted.Bullets, views)
                {
                    ContextId = e.ContextId,
                    Tokens = fitted.Tokens + untrusted.Tokens,
                    PublicCount = strangers.Count,
                    PublicBullets = untrusted.Bullets,
                }
            );
        });
    }

    private IReadOnlyList<Exemplar> RankExemplars(
        IReadOnlyList<StoredTrajectory> runs,
        ProjectScope scope,
        string? input,
        Func<StoredTrajectory, bool> isAllowed
    )
    {
        // A former member's circle runs stay trusted.
        var trusted = Access.SelectTrusted(runs, scope);
        var authors = trusted.Select(run => run.Author).ToHashSet(StringComparer.Ordinal);
        var scorer = new ExemplarScorer(
            _self,
            _credits.ToLookup(credit => credit.TrajectoryId),
            author => authors.Contains(author) || Access.Directory.IsTrusted(author) ? 1 : 0,
            _state.Counters
        );
        return ExemplarRanker.Rank(trusted, input, scorer, isAllowed);
    }

    private string CreateContextId(long now) =>
        "ctx_" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{_self}\n{_state.TaskType}\n{_state.IssuedCount}\n{now}")), 0, 8);

    /// <summary>
    /// Forwards a run to the actor that records runs, after checking the run's context id. That id identifies the lessons and examples that the agent was
    /// given. The run is rejected if the id is unknown or was already used by another run.
    /// </summary>
    private void OnRecord(TrajectoryCommands.Record command)
    {
        if (_state.ValidateContextId(command.ContextId ?? "") is { } refusal)
        {
            Sender.Tell(refusal);
        }
        else
        {
            _runs.Forward(command);
        }
    }

    private void OnLocalRunRecorded(TrajectoryMessages.LocalRunRecorded recorded)
    {
        // A redelivered run must not close contexts a second time.
        if (_state.FindIssuedBullets(recorded.Run.Id) is not null || _state.CreateRunEndedEvent(recorded.Run, recorded.Origin) is not { } ended)
        {
            Finish();
            return;
        }

        ended.Reflected.AddRange(_reflectedRunIds.Select(ContextState.ToBytes));
        _reflectedRunIds.Clear();
        Persist(ended, e =>
        {
            _state = _state.Apply(e);
            SaveSnapshotIfDue();
            ScheduleSigning();
            Finish();
        });

        void Finish()
        {
            Context.Parent.Tell(new TrajectoryMessages.LocalRunReflected(recorded.Run.Id));
            if (!recorded.IsRepeated)
            {
                CountExemplar(recorded.Run);
            }
        }
    }

    /// <summary>
    /// Increments the count of local example runs, if the given run qualifies as an example. When the count reaches a threshold, it is persisted immediately
    /// and a new version of the set of examples is saved. Other increments are persisted in batches. If a crash loses them, the next version is merely saved
    /// later.
    /// </summary>
    private void CountExemplar(StoredTrajectory run)
    {
        if (!run.IsExemplar)
        {
            return;
        }

        _uncountedExemplars++;
        if (_state.ReachesCheckpoint(_uncountedExemplars))
        {
            PersistExemplarCount(run);
        }
        else if (!Timers.IsTimerActive(nameof(FlushExemplarCount)))
        {
            Timers.StartSingleTimer(nameof(FlushExemplarCount), FlushExemplarCount.Instance, SignInterval);
        }
    }

    private void PersistExemplarCount(StoredTrajectory? newest)
    {
        var counted = _state.CreateCountEvent(_uncountedExemplars, () => GetGrowingSet(newest));
        _uncountedExemplars = 0;
        Persist(counted, e =>
        {
            _state = _state.Apply(e);
            SaveSnapshotIfDue();
        });
    }

    /// <summary>
    /// Returns the ids of all runs that currently serve as examples. The list begins with the best example of each distinct task. It includes the run
    /// <paramref name="newest"/> even if that run is not yet among the runs held in memory.
    /// </summary>
    private IEnumerable<string> GetGrowingSet(StoredTrajectory? newest)
    {
        IReadOnlyList<StoredTrajectory> runs =
            newest is null || _rankedRuns.Any(run => run.Id == newest.Id) ? _rankedRuns : [.. _rankedRuns.Append(newest).Order(StoredTrajectory.BestFirst)];
        return RankExemplars(runs, ProjectScope.Unrestricted, null, _ => true).Select(exemplar => exemplar.Run.Id);
    }

    private void ScheduleSigning()
    {
        if (!Timers.IsTimerActive(nameof(SignCredits)) && !_state.Counters.IsEmpty)
        {
            Timers.StartSingleTimer(nameof(SignCredits), SignCredits.Instance, SignInterval);
        }
    }

    /// <summary>Publishes the counters that exceed their signed versions, each to the audience of its exemplar.</summary>
    private async Task PublishCreditsAsync(ContextState state, IReadOnlyList<StoredTrajectory> runs)
    {
        var (records, stored) = (_services.Trajectories.Records, await _services.Trajectories.Store.GetCreditsAsync(state.TaskType).ConfigureAwait(false));
        var signed = stored.Where(credit => credit.Author == _self).ToDictionary(credit => credit.TrajectoryId, credit => credit.Retrieved);
        foreach (var run in runs.Where(run => state.Counters.GetValueOrDefault(run.Id).Retrieved > signed.GetValueOrDefault(run.Id)))
        {
            if (Access.GetFeedbackAudience(run.Audience) is { IsPrivate: false } audience && records.CanWrite(audience))
            {
                var payload = ExemplarCreditRecord.ToWire(state.TaskType, [new(run.Id, state.Counters[run.Id])]).ToByteArray();
                var reply = await records
                    .PublishAsync(records.Sign(EnvelopeTypes.ExemplarCredits, payload, audience, "credit/" + run.Id))
                    .ConfigureAwait(false);
                if (reply.IsRefused)
                {
                    throw new IOException(reply.Refusal.Message);
                }
            }
        }
    }

    private async Task<PlaybookFetched> FetchAsync(TrajectoryCommands.GetContext request)
    {
        var playbook = _playbook.AskAsync<PlaybookView>(new TrajectoryCommands.GetPlaybook(request.TaskType) { Scope = request.Scope }, PlaybookTimeout);
        var credits = await _services.Trajectories.Store.GetCreditsAsync(request.TaskType).ConfigureAwait(false);
        return new PlaybookFetched(request, await playbook.ConfigureAwait(false), credits);
    }

    private void SaveSnapshotIfDue() => SaveSnapshotEvery(EventsPerSnapshot, _state.ToSnapshot);

    /// <summary>
    /// A message that pairs an agent's request for lessons and examples with the playbook that was fetched for it. The playbook is null if the playbook actor
    /// did not respond.
    /// </summary>
    private sealed record PlaybookFetched(TrajectoryCommands.GetContext Request, PlaybookView? Playbook, List<ExemplarCreditRecord> Credits);

    private sealed record SigningFailed(string Reason);

    private sealed class FlushExemplarCount
    {
        public static FlushExemplarCount Instance { get; } = new();
    }

    private sealed class SignCredits
    {
        public static SignCredits Instance { get; } = new();
    }
}
