using Akka.Actor;
using Akka.Persistence;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery.Contexts;

/// <summary>
/// Issues the contexts of one task type. A context is the set of playbook lessons (bullets) and example runs (exemplars) that an agent is given before it
/// attempts a task. The actor records each context, so that the agent's success or failure can later
/// be attributed to those examples.
/// </summary>
internal sealed class ContextActor : JournaledActor
{
    private const int EventsPerSnapshot = 200;
    private const int DefaultBulletCount = 8;

    private static readonly TimeSpan PlaybookTimeout = TimeSpan.FromSeconds(5);

    private readonly TrajectoryServices _services;
    private readonly OutcomeLog _outcomes;
    private readonly BulletRanker _ranker;
    private readonly IActorRef _runs;
    private readonly PlaybookReader _playbook;
    private readonly string _taskType;
    private IReadOnlyList<StoredTrajectory> _rankedRuns = [];
    private ContextState _state = ContextState.Empty;
    private int _pendingPlaybookRequests;
    private bool _isStopping;

    public ContextActor(string taskType, TrajectoryServices services, OutcomeLog outcomes, BulletRanker ranker, PlaybookReader playbook, IActorRef runs)
        : base("learning-" + taskType + "-contexts", Journals.Default)
    {
        _services = services;
        _outcomes = outcomes;
        _ranker = ranker;
        _taskType = taskType;
        _runs = runs;
        _playbook = playbook;

        Recover<ContextHanded>(e => _state = _state.Apply(e));
        Recover<RunEnded>(e => _state = _state.Apply(e));
        Recover<SnapshotOffer>(offer => _state = ContextState.FromSnapshot((ContextSnapshot)offer.Snapshot));

        Command<TrajectoryMessages.WorkingSetChanged>(changed => _rankedRuns = changed.BestFirst);
        Command<TrajectoryCommands.GetContext>(request =>
        {
            _pendingPlaybookRequests++;
            FetchAsync(request).PipeTo(Self, Sender, failure: _ => new PlaybookFetched(request, null));
        });
        Command<PlaybookFetched>(OnPlaybookFetched);
        Command<TrajectoryCommands.GetPlaybook>(get => Task.Run(() => playbook.GetAsync(taskType, get.Scope)).PipeTo(Sender));
        Command<TrajectoryCommands.Record>(OnRecord);
        Command<TrajectoryCommands.Curriculum>(ask =>
            Sender.Tell(new CurriculumView(taskType, Curriculum.SelectGoals(Access.SelectTrusted(_rankedRuns, ask.Scope), _ => 1, ask.Limit)))
        );
        Command<TrajectoryMessages.LocalRunRecorded>(OnLocalRunRecorded);
        Command<TrajectoryMessages.StopRuns>(_ => runs.Tell(StopEntity.Instance));
        Command<StopEntity>(_ => OnStop());
    }

    private LearningAccess Access => _services.Access;

    protected override bool RetainsEvents => false;

    protected override object WriteFailedReply =>
        new Refusal(
            ErrorCodes.JournalFailed,
            "Failed to persist the learning context (the lessons and examples selected for a run). Check the disk or the database, then try again."
        );

    /// <summary>Stops the actor, after answering all pending requests.</summary>
    private void OnStop()
    {
        _isStopping = true;
        if (_pendingPlaybookRequests == 0)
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
            Sender.Tell(new Refusal(ErrorCodes.Timeout, $"The search for lessons did not finish within {PlaybookTimeout.TotalSeconds} seconds. Try again."));
            return;
        }

        var request = fetched.Request;
        var maxBullets = request.Limit <= 0 ? DefaultBulletCount : Math.Min(request.Limit, PlaybookRules.MaxBullets);
        var exemplars = ExemplarRanker.Rank(
            Access.SelectTrusted(_rankedRuns, request.Scope),
            request.Input,
            run => _outcomes.Weigh(OutcomeKind.Exemplar, run.Id, run.Author),
            _services.Vectors
        );
        var bullets = _ranker.Order(fetched.Playbook.Bullets, request.Input);
        var fitted = ContextTokenBudget.Fit(bullets, exemplars, maxBullets, request.TokenBudget, TokenCounter.Count);
        var strangers = fetched.Playbook.PublicBullets;
        var untrusted = ContextTokenBudget.Fit(
            request.IncludesPublic ? _ranker.Order(strangers, request.Input) : [],
            [],
            maxBullets,
            request.TokenBudget - fitted.Tokens,
            TokenCounter.Count
        );
        var views = TrajectoryMapper.ToViews(fitted.Exemplars);
        var now = _services.Time.GetUtcNow().ToUnixTimeMilliseconds();
        var issued = new ContextHanded
        {
            ContextId = $"ctx_{Guid.CreateVersion7():N}",
            SessionId = request.SessionId ?? "",
            Exemplars = { fitted.Exemplars.ToDictionary(run => run.Id, run => run.Audience.Value) },
            HandedMs = (ulong)now,
        };
        Persist(issued, e =>
        {
            _state = _state.Apply(e);
            SaveSnapshotIfDue();
            var deliveries = new DeliveryLog(_outcomes, _services.Time);
            foreach (var shown in fitted.Bullets)
            {
                _outcomes.Record(new Outcome(OutcomeKind.Lesson, shown.Id, OutcomeResult.Used, shown.Audience) { Tokens = TokenCounter.Count(shown.Text) });
                deliveries.Add(shown.Id, new(request.Scope), DeliveryOccasions.Request);
            }

            Sender.Tell(
                new LearningContext(_taskType, fitted.Bullets, views)
                {
                    ContextId = e.ContextId,
                    Tokens = fitted.Tokens + untrusted.Tokens,
                    PublicCount = strangers.Count,
                    PublicBullets = untrusted.Bullets,
                }
            );
        });
    }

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

    // Outcomes are saved before their contexts close. After a crash in between, the run is delivered again and replaces them.
    private void OnLocalRunRecorded(TrajectoryMessages.LocalRunRecorded recorded)
    {
        var contexts = _state.FindUsedBy(recorded.Run, recorded.Origin);
        var done = new TrajectoryMessages.LocalRunCredited(recorded.Run.Id);
        if (contexts.IsEmpty)
        {
            _runs.Tell(done);
            return;
        }

        _outcomes.SaveAsync(ContextState.GetOutcomes(recorded.Run, contexts)).LogFailure(Log, "save the outcomes of lessons");
        Persist(new RunEnded { ContextIds = { contexts.Select(context => context.ContextId) } }, e =>
        {
            _state = _state.Apply(e);
            SaveSnapshotIfDue();
            _runs.Tell(done);
        });
    }

    private async Task<PlaybookFetched> FetchAsync(TrajectoryCommands.GetContext request)
    {
        var playbook = Task.Run(() => _playbook.GetAsync(_taskType, request.Scope)).WaitAsync(PlaybookTimeout, _services.Time);
        await _outcomes.WaitAsync().ConfigureAwait(false);
        return new PlaybookFetched(request, await playbook.ConfigureAwait(false));
    }

    private void SaveSnapshotIfDue() => SaveSnapshotEvery(EventsPerSnapshot, _state.ToSnapshot);

    /// <summary>
    /// A message that pairs an agent's request for lessons and examples with the playbook that was fetched for it. The playbook is null if the playbook actor
    /// did not respond.
    /// </summary>
    private sealed record PlaybookFetched(TrajectoryCommands.GetContext Request, PlaybookView? Playbook);
}
