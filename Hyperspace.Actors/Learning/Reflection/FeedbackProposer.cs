using Google.Protobuf;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>
/// Turns rated runs into candidate lessons, and checks the circle's candidates on this peer's runs (ADR-0096). All progress but a pending audit is stored.
/// </summary>
/// <param name="taskType">The task type.</param>
/// <param name="log">The runs.</param>
/// <param name="view">The lessons.</param>
/// <param name="records">Stores and publishes this peer's checks.</param>
/// <param name="selector">Finds the lessons that people wrote.</param>
/// <param name="writer">Signs new lessons.</param>
/// <param name="time">The clock.</param>
internal sealed class FeedbackProposer(
    string taskType,
    IRunStore log,
    LessonView view,
    RecordExchange records,
    LessonSelector selector,
    LessonWriter writer,
    TimeProvider time
) : ILessonProposer
{
    private const string Unreadable = """The answer is not JSON of the form {"lessons":[…]}.""";

    // An accepted run rarely makes a request due, so planning waits for several.
    private const int AcceptedRunsPerPlan = 10;

    private static readonly TimeSpan MaxQuiet = TimeSpan.FromMinutes(1);

    private readonly Dictionary<PlaybookKey, AuditRequest> _audits = [];
    private readonly Dictionary<PlaybookKey, Quiet> _quiet = [];
    private HashSet<PlaybookKey>? _playbooks;

    /// <summary>Feedback can use any number of tokens, so it leaves some for lessons about errors.</summary>
    public double ReservedShare => 0.1;

    /// <summary>Notes that a playbook may have work.</summary>
    public void Wake(PlaybookKey key) => _quiet.Remove(key.ToOwner());

    /// <summary>Notes a change of a run's feedback. Returns whether <see cref="ReviseAsync"/> must follow.</summary>
    public bool Observe(RunRated change)
    {
        var key = change.Run.Playbook;
        _playbooks?.Add(key);
        if (change.IsErased && _audits.GetValueOrDefault(key)?.Batch.Exists(run => run.Logged.Number == change.Run.Number) == true)
        {
            _audits.Remove(key);
        }

        if (_quiet.TryGetValue(key.ToOwner(), out var quiet) && (change.Run.Verdict is { IsAccepted: false } || ++quiet.AcceptedRuns >= AcceptedRunsPerPlan))
        {
            Wake(key);
        }

        return change.Before is not null && change.Before != change.Run.Verdict;
    }

    /// <summary>Corrects this peer's checks after a run's verdict has changed, or the run was erased.</summary>
    public async Task<Reply<RunRated>> ReviseAsync(RunRated change)
    {
        var checks = OwnChecks.Load(records, change.Run.Playbook);
        return checks.Revise(change) && await PublishAsync(change.Run.Playbook, checks).ConfigureAwait(false) is { } refusal ? refusal : change;
    }

    /// <inheritdoc/>
    public async Task<ModelRequest?> PlanAsync(ReflectingModel model, IReadOnlySet<object> busy)
    {
        ModelRequest? request = null;
        var keys = model.Topic is { } topic ? [new(taskType, topic.Audience)] : _playbooks ??= [.. log.ListPlaybooks(taskType)];
        foreach (var key in keys.Where(key => !busy.Contains(key)))
        {
            request ??= await PlanAsync(key, model).ConfigureAwait(false);
        }

        return request;
    }

    /// <inheritdoc/>
    public Task<ReflectionEnded?> CompleteAsync(ModelRequest request, string answer) =>
        request switch
        {
            ReflectionRequest reflection => ValidateAsync(reflection, answer),
            AuditRequest audit => SaveLessonsAsync(audit, answer),
            _ => SaveCheckAsync((CheckRequest)request, answer),
        };

    // Asking again costs nothing until the playbook changes.
    private async Task<ModelRequest?> PlanAsync(PlaybookKey key, ReflectingModel model)
    {
        if (!_quiet.TryGetValue(key.ToOwner(), out var quiet) || time.GetUtcNow() - quiet.Since >= MaxQuiet)
        {
            quiet = new Quiet(time.GetUtcNow());
            _quiet[key.ToOwner()] = quiet;
        }

        if (quiet.Models.Contains((key.Audience, model.Name)))
        {
            return null;
        }

        var request = await FindRequestAsync(key, model).ConfigureAwait(false);
        if (request is null)
        {
            quiet.Models.Add((key.Audience, model.Name));
        }

        return request;
    }

    private async Task<ModelRequest?> FindRequestAsync(PlaybookKey key, ReflectingModel model)
    {
        if (_audits.TryGetValue(key, out var audit) && model.MayRead(audit.Runs[0]))
        {
            return audit;
        }

        var runs = log.ListRated(key, model.Name, FeedbackLimits.MaxRuns).Where(model.MayRead).ToList();
        if (runs.Count == 0 || !records.CanWrite(key.Audience) || !await view.WaitAsync().ConfigureAwait(false) || view.IsPaused(key))
        {
            return null;
        }

        var lessons = view.Read(state => ListLessons(state, key));
        var checks = OwnChecks.Load(records, key);

        // The configured model may charge the token that recorded the runs.
        foreach (var paid in runs.GroupBy(run => model.Name is null ? run.TokenId : null))
        {
            var planner = new FeedbackPlanner([.. paid], lessons, checks, time.GetUtcNow());
            var reflection = await RequestReflectionAsync(key, lessons, planner.SelectBatch()).ConfigureAwait(false);
            if ((reflection ?? RequestCheck(key, planner)) is { } request)
            {
                return request;
            }
        }

        return null;
    }

    // A new lesson can repeat a current one, so the audience must have had those. A stranger's text reaches no prompt.
    private List<KnownLesson> ListLessons(LessonState state, PlaybookKey key) =>
        [
            .. from lesson in view.ListFromFeedback(key)
            let isRejected = lesson.Stage.Has(StageReasons.Rejected)
            where lesson.Origin < Contracts.Wire.TextOrigin.Web
            where key.Audience.IsPrivate || isRejected || lesson.GetAudiences().Contains(key.Audience)
            orderby lesson.LearntAt descending, lesson.Id
            select new KnownLesson(lesson.Id, lesson.Text, lesson.Stage.Kind)
            {
                Basis = state.GetReports(lesson.Id)[0].Lesson!.Basis ?? new(),
                IsRejected = isRejected,
            },
        ];

    private List<RatedRun> Load(IEnumerable<LoggedRun> runs)
    {
        var length = 0;
        var loaded = runs.Select(run => log.FindContent(run.Number) is { } content ? new RatedRun(run, content) : null).OfType<RatedRun>();
        return [.. loaded.TakeWhile(run => (length += FeedbackPrompts.Measure(run)) <= FeedbackLimits.MaxPromptLength)];
    }

    private async Task<ModelRequest?> RequestReflectionAsync(PlaybookKey key, List<KnownLesson> lessons, List<LoggedRun> selected)
    {
        var batch = Load(selected).OrderBy(run => run.Logged.Number).ToList();
        if (batch.Count == 0)
        {
            return null;
        }

        var reader = new LessonReader(ProjectScope.Unrestricted) { AnswersTo = key.Audience };
        var general = await selector.SelectAsync(reader, new Occasion.Reflection(key.TaskType, [])).ConfigureAwait(false);
        var written = general
            .Select(selected => selected.Lesson)
            .Where(lesson => lesson.Audience.Owner == key.Audience.Owner)
            .Take(FeedbackLimits.MaxKnownLessons / 4)
            .Select(lesson => new KnownLesson(lesson.Id, lesson.Text, lesson.Stage.Kind));
        var known = written
            .Concat(lessons.OrderBy(lesson => lesson.IsRejected ? StageKind.Active : lesson.Stage))
            .Take(FeedbackLimits.MaxKnownLessons)
            .ToList();
        return new ReflectionRequest(key, known, batch);
    }

    private async Task<ReflectionEnded?> ValidateAsync(ReflectionRequest reflection, string answer)
    {
        var (key, known, batch) = reflection;
        var validator = new FeedbackValidator(known, batch);
        var proposals = ModelAnswer.Parse<FeedbackPrompts.Proposal>(answer);
        var audit = new AuditRequest(key, validator.Review(proposals ?? []), batch);
        if (audit.Lessons.Count > 0)
        {
            _audits[key] = audit;
        }
        else
        {
            await log.MarkReflectedAsync(batch.ConvertAll(run => run.Logged)).ConfigureAwait(false);
        }

        return new ReflectionEnded([], proposals is null ? [Unreadable] : validator.Rejected) { IsUnreadable = proposals is null };
    }

    private async Task<ReflectionEnded?> SaveLessonsAsync(AuditRequest audit, string answer)
    {
        var key = audit.Key;
        _audits.Remove(key);
        var validator = new FeedbackValidator([], audit.Batch);
        var lessons = validator.ApplyAudit(audit.Lessons, ModelAnswer.Parse<FeedbackPrompts.Judgement>(answer) ?? []);
        var batch = audit.Batch.ConvertAll(run => run.Logged);

        // First, because a lesson without this entry would be checked on the runs that proposed it.
        var checks = OwnChecks.Load(records, key);
        var ids = lessons.ConvertAll(lesson => PlaybookRules.ComputeBulletId(key.TaskType, PlaybookSections.Feedback, lesson.Text));
        ids.ForEach(id => checks.AddProposal(id, batch));
        if (await PublishAsync(key, checks, ids).ConfigureAwait(false) is { } refusal)
        {
            throw new IOException(refusal.Message);
        }

        var commands = lessons.Select(lesson => new PlaybookMessages.Propose(
            new ReflectionTopic(key.TaskType, key.Audience, lesson.Runs[0].Content.Project),
            lesson.Text,
            (batch[0].HasOutsideText ? new(lesson.Basis) { HeldReason = DerivedLesson.OutsideText } : lesson.Basis).ToByteArray(),
            [.. lesson.Runs.Select(run => run.Logged.Locator)]
        ));
        var ended = await writer.SaveAllAsync(commands, validator.Rejected).ConfigureAwait(false);
        await log.MarkReflectedAsync(batch).ConfigureAwait(false);
        return ended;
    }

    private ModelRequest? RequestCheck(PlaybookKey key, FeedbackPlanner planner)
    {
        var (lessons, selected) = planner.SelectCheck();
        var runs = Load(selected);
        if (runs.Count == 0)
        {
            return null;
        }

        var own = OwnChecks.Load(records, key);
        lessons.RemoveAll(lesson => own.Get(lesson.Id).Through >= runs[^1].Logged.RatedMs);
        return new CheckRequest(key, lessons, runs);
    }

    private async Task<ReflectionEnded?> SaveCheckAsync(CheckRequest check, string answer)
    {
        var (key, lessons, runs) = check;
        if (ModelAnswer.Parse<FeedbackPrompts.Judgement>(answer) is not { } judgements)
        {
            return null;
        }

        var changed = judgements.OfType<FeedbackPrompts.Judgement>().SelectMany(entry => entry.Runs ?? [], (entry, run) => (entry.Lesson, run)).ToHashSet();
        var checks = OwnChecks.Load(records, key);
        foreach (var (runIndex, shown) in runs.Index())
        {
            // The verdict may have changed while the model worked.
            var run = shown.Logged with { Feedback = log.Find(shown.Logged.Locator)?.Feedback ?? [] };
            foreach (var (lessonIndex, lesson) in lessons.Index().Where(lesson => lesson.Item.IsJudgedBy(run)))
            {
                checks.Add(lesson.Id, run, changed.Contains((lessonIndex + 1, runIndex + 1)), hadLesson: shown.Content.Lessons.Contains(lesson.Id));
            }
        }

        return await PublishAsync(key, checks).ConfigureAwait(false) is { } refusal ? throw new IOException(refusal.Message) : new ReflectionEnded([], []);
    }

    private async Task<Refusal?> PublishAsync(PlaybookKey key, OwnChecks checks, params IEnumerable<string> proposed)
    {
        var current = view.GetPlaybook(key).Selections.Keys.Concat(proposed).ToHashSet();
        return (await records.PublishOwnAsync(EnvelopeTypes.LessonChecks, key, checks.ToRecord(key.TaskType, current)).ConfigureAwait(false)).Refusal;
    }

    /// <summary>The models for which a playbook had no request since a time.</summary>
    private sealed record Quiet(DateTimeOffset Since)
    {
        public HashSet<(Audience Audience, string? Model)> Models { get; } = [];

        public int AcceptedRuns { get; set; }
    }

    private abstract record Request(PlaybookKey Key, string Prompt, List<RatedRun> Batch)
        : ModelRequest(Key, Key.Audience, Prompt, FeedbackLimits.MaxAnswerTokens, Batch.ConvertAll(run => run.Logged));

    private sealed record ReflectionRequest(PlaybookKey Key, List<KnownLesson> Known, List<RatedRun> Batch)
        : Request(Key, FeedbackPrompts.Reflect(Known, Batch), Batch);

    private sealed record AuditRequest(PlaybookKey Key, List<FeedbackLesson> Lessons, List<RatedRun> Batch)
        : Request(Key, FeedbackPrompts.AuditLessons(Lessons), Batch);

    private sealed record CheckRequest(PlaybookKey Key, List<KnownLesson> Lessons, List<RatedRun> Batch)
        : Request(Key, FeedbackPrompts.CheckLessons(Lessons, Batch), Batch);
}
