using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>
/// Turns rated runs into lessons and counts, by a reflection and its audit. A run stays unread until both have succeeded, so a restart or a failed
/// request loses nothing.
/// </summary>
/// <param name="taskType">The task type.</param>
/// <param name="store">The runs.</param>
/// <param name="playbook">The lessons.</param>
/// <param name="dailyTokens">The tokens that all reflectors share.</param>
/// <param name="time">The clock.</param>
/// <param name="startedAt">The time at which this process started.</param>
internal sealed class FeedbackProposer(
    string taskType,
    IRunStore store,
    FeedbackPlaybook playbook,
    long dailyTokens,
    TimeProvider time,
    DateTimeOffset startedAt
) : ILessonProposer
{
    // A playbook leaves this share of its own spending to the others, so it can use about 70 % of the day's tokens.
    private const double Courtesy = 0.25;

    // With fewer accepted runs than this share, reviewers rate only mistakes.
    private const double MinAcceptedShare = 0.1;
    private const int MaxReasons = 4;

    // Adapters ask after every run.
    private static readonly TimeSpan PlanInterval = TimeSpan.FromSeconds(5);

    private readonly Dictionary<PlaybookKey, Request> _auditing = [];
    private readonly Dictionary<(string? Model, ReflectionTopic? Topic, string? TokenId), DateTimeOffset> _idle = [];
    private readonly HashSet<PlaybookKey> _unannounced = [];
    private HashSet<PlaybookKey>? _playbooks;

    private long NowMs => time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Notes that a playbook has feedback.</summary>
    public void Observe(PlaybookKey key) => _playbooks?.Add(key);

    /// <summary>Returns the time until the configured model's next attempt after a fault, or null if none is planned.</summary>
    public TimeSpan? GetRetryDelay() =>
        (_playbooks ?? [])
            .Select(store.GetReflection)
            .SelectMany(progress => progress.Refused.Select(run => run.RetryMs).Append(progress.RetryMs))
            .Where(retryMs => retryMs > NowMs)
            .Min(retryMs => (TimeSpan?)TimeSpan.FromMilliseconds(Math.Max(0, retryMs - NowMs)));

    /// <summary>Takes back all that rests on a run's earlier feedback.</summary>
    public async Task<Reply<RunRated>> WithdrawAsync(RunRated change)
    {
        if (_auditing.GetValueOrDefault(change.Run.Playbook)?.Runs.Any(run => run.Number == change.Run.Number) == true)
        {
            _auditing.Remove(change.Run.Playbook);
        }

        await playbook.WithdrawAsync(change).ConfigureAwait(false);
        return change;
    }

    /// <summary>Ends the waits after faults in a scope's playbooks.</summary>
    public async Task RetryAsync(ProjectScope scope)
    {
        _idle.Clear();
        foreach (var key in store.ListPlaybooks(taskType).Where(key => scope.Includes(key.Audience)))
        {
            var progress = store.GetReflection(key);
            GetRetries(progress).Reset();
            await store.SetReflectionAsync(key, progress).ConfigureAwait(false);
        }
    }

    /// <summary>Returns a playbook's progress once after each new problem, and otherwise null.</summary>
    public string? TakeNotice(PlaybookKey key) => _unannounced.Remove(key) ? $"{taskType}: {store.GetProgress(key).Describe().Replace('\n', ' ')}" : null;

    /// <inheritdoc/>
    public async Task<ModelRequest?> PlanAsync(ReflectingModel model, IReadOnlySet<object> busy)
    {
        _idle.Where(idle => idle.Value <= time.GetUtcNow()).ToList().ForEach(idle => _idle.Remove(idle.Key));
        var adapter = (model.Name, model.Topic, model.Scope.TokenId);
        if (model.IsBackground && _idle.ContainsKey(adapter))
        {
            return null;
        }

        var keys = model.Topic is { } topic ? [new(taskType, topic.Audience)] : _playbooks ??= [.. store.ListPlaybooks(taskType)];
        foreach (var key in keys.Where(key => !busy.Contains(key)))
        {
            var progress = store.GetReflection(key);
            var request = await PlanAsync(key, model, progress).ConfigureAwait(false);
            if (request is not null)
            {
                return request with
                {
                    MaxTokens = progress.MaxAnswerTokens > 0 ? progress.MaxAnswerTokens : request.MaxTokens,
                    ReservedShare = model.Job is null ? Courtesy * progress.Tokens / dailyTokens : 0,
                };
            }
        }

        _idle[adapter] = time.GetUtcNow() + PlanInterval;
        return null;
    }

    /// <inheritdoc/>
    public async Task<ReflectionEnded?> CompleteAsync(ModelRequest request, ModelReply reply)
    {
        var open = (Request)request;
        var result = open.Result;
        var key = result.Batch.First.Playbook;
        var before = store.GetReflection(key);
        var progress = new ReflectionProgress(before) { TimeMs = NowMs, Tokens = before.Tokens + reply.Tokens };
        var retries = GetRetries(progress);
        var fault = reply.Fault ?? (open.Read(reply.Answer!) ? null : ModelFault.Unreadable);
        var ended = new ReflectionEnded([], fault is null ? [] : [fault.Result]);
        if (fault is not null)
        {
            if (!retries.Fail(fault, open, open.DueRuns))
            {
                _auditing.Remove(key);
            }
        }
        else if (result.Unaudited.Count > 0)
        {
            _auditing[key] = open;
            retries.Succeed(open.Runs, isRead: false);
        }
        else
        {
            _auditing.Remove(key);
            ended = await playbook.SaveAsync(result).ConfigureAwait(false);
            AddResults(progress, result.Trace(ended.Lessons));
            await store.MarkReadAsync(open.Runs).ConfigureAwait(false);
            retries.Succeed(open.Runs, isRead: true);
            progress = new(progress)
            {
                Result = Describe(open, ended),
                Fruitless = ended.Lessons.Count > 0 ? 0 : progress.Fruitless + 1,
                ComparedMs = ended.Lessons.Count > 0 && result.Batch.First.Reading != Reading.Done ? open.PlannedMs : NowMs + 1,
            };
        }

        if (progress.Result != before.Result && (ended.Rejected.Count > 0 || ended.Lessons.Any(lesson => lesson.Stage.Kind == StageKind.Held)))
        {
            _unannounced.Add(key);
        }

        await store.SetReflectionAsync(key, progress).ConfigureAwait(false);
        return ended;
    }

    private static void AddResults(ReflectionProgress progress, IEnumerable<ReadRun> results)
    {
        var latest = results.UnionBy(progress.Runs, run => run.Number).Take(RunLogLimits.MaxReadRuns).ToList();
        progress.Runs.Clear();
        progress.Runs.AddRange(latest);
    }

    private static string Describe(Request request, ReflectionEnded ended)
    {
        var waiting = ended
            .Lessons.Where(lesson => !lesson.IsDelivered)
            .Select(lesson => $"A lesson waits: {lesson.Stage.Explanation ?? lesson.Stage.ReasonName}.");
        var reasons = ended.Rejected.Concat(waiting).Distinct().Take(MaxReasons);
        var counts = $"Runs read: {request.Runs.Count(run => run.Reading != Reading.Done)}. New lessons: {ended.Lessons.Count}.";
        return string.Join(' ', (ended.Lessons.Count > 0 ? reasons : reasons.DefaultIfEmpty("The model found no new convention.")).Prepend(counts));
    }

    private FeedbackRetries GetRetries(ReflectionProgress progress) => new(progress, NowMs, startedAt.ToUnixTimeMilliseconds());

    private async Task<Request?> PlanAsync(PlaybookKey key, ReflectingModel model, ReflectionProgress progress)
    {
        var retries = GetRetries(progress);
        var rated = Enum.GetValues<Reading>().Where(reading => reading is not (Reading.Done or Reading.Paired or Reading.Forwarded)).SelectMany(List).ToList();

        // A rating from a member whose clock is fast must not end every wait.
        var ratings = rated.Concat(store.ListRated(key, model.Name, Reading.Done, limit: 1));
        var ratedMs = ratings.Select(run => run.RatedMs).Where(time => time <= NowMs).DefaultIfEmpty().Max();
        if (retries.IsWaiting(ratedMs))
        {
            return null;
        }

        if (_auditing.TryGetValue(key, out var reflection) && reflection.Runs.All(run => MayRead(model, run)))
        {
            var (prompt, count) = FeedbackPrompts.AuditLessons(reflection.Result.Unaudited, reflection.Result.Batch.Origins, retries.MaxPromptTokens);
            return reflection with { Prompt = prompt, AuditedCount = count };
        }

        var planner = new FeedbackPlanner((double)progress.Tokens / dailyTokens, progress.Fruitless, model.IsBackground, time.GetUtcNow())
        {
            IsForJob = model.Job is not null,
        };
        var unread = rated.FindAll(run => !retries.IsSetAside(run));
        var batches = unread
            .GroupBy(GetKind)
            .Select(planner.SelectDue)
            .Where(due => due.Count > 0)
            .OrderBy(due => (due[0].Reading, !due[0].IsReviewed))
            .ToList();
        if (batches.Count == 0 && planner.HasSpareTokens && playbook.MayHaveDuplicates(key, progress.ComparedMs))
        {
            var read = List(Reading.Done).Where(run => run is { IsReviewed: true, HasOutsideText: false } && !retries.IsSetAside(run));
            batches = [.. read.Take(1).Select(run => new List<LoggedRun> { run })];
        }

        var refused = retries.FindDue(rated, ratedMs);
        if ((batches.Count == 0 && refused is null) || !await playbook.IsOpenAsync(key).ConfigureAwait(false))
        {
            return null;
        }

        // After a fault, another caller's runs get their turn.
        var due = batches.Count == 0 ? [] : batches[progress.Faults % batches.Count];
        var (maxRuns, others) = progress.MaxRuns > 0 ? (progress.MaxRuns, null) : (FeedbackLimits.MaxBatchRuns, unread);
        return await ComposeAsync([.. due.Take(maxRuns)], others, model, retries).ConfigureAwait(false)
            ?? await ComposeAsync(refused is null ? [] : [refused], unread: null, model, retries).ConfigureAwait(false);

        IEnumerable<LoggedRun> List(Reading reading) => ListRated(key, model, reading);

        Kind GetKind(LoggedRun run) => Kind.Of(run, model);
    }

    /// <summary>Returns the request for due runs. Without the other unread runs, it shows none for comparison.</summary>
    private async Task<Request?> ComposeAsync(List<LoggedRun> due, List<LoggedRun>? unread, ReflectingModel model, FeedbackRetries retries)
    {
        var loaded = Load(due);
        if (loaded.Count == 0)
        {
            return null;
        }

        var lessons = await playbook.ListAsync(loaded).ConfigureAwait(false);
        var isCheckable = lessons.Exists(lesson => lesson.Basis is { } basis && (due[0].IsReviewed || basis.RestsOnUsers));
        if (due[0].Reading == Reading.Acceptance && !isCheckable)
        {
            return null;
        }

        var others = unread is null ? [] : LoadOthers(due, unread, model);
        var batch = new FeedbackBatch(loaded, [.. others.OrderByDescending(run => run.Logged.Number)], lessons, retries.MaxPromptTokens, model.JobPrompt);
        return new Request(new(batch), NowMs, batch.Runs.Count(loaded.Contains));
    }

    private List<RatedRun> LoadOthers(List<LoggedRun> due, List<LoggedRun> unread, ReflectingModel model)
    {
        var kind = Kind.Of(due[0], model);
        var read = ListRated(due[0].Playbook, model, Reading.Done);
        var rated = unread.Where(run => run.Reading == Reading.Acceptance).Concat(read).Where(run => Kind.Of(run, model) == kind).ToList();
        var others = Load(rated.ExceptBy(due.Select(run => run.Number), run => run.Number));

        // Where only mistakes are rated, a good lesson would collect only the runs against it.
        if (kind.IsReviewed && rated.Count(run => !run.IsFaulted) < MinAcceptedShare * (rated.Count + due.Count))
        {
            var preceding = store.ListPreceding(due.MaxBy(run => run.Number)!, FeedbackLimits.MaxRuns).Where(run => MayRead(model, run));
            var unrated = preceding.Where(run => run is { Feedback: [], IsHeldOut: false } && Kind.Of(run, model) with { IsReviewed = true } == kind);
            others.AddRange(Load(unrated).Where(run => run.Content.Lessons.Count > 0));
        }

        return others;
    }

    private IEnumerable<LoggedRun> ListRated(PlaybookKey key, ReflectingModel model, Reading reading) =>
        store.ListRated(key, model.Job is null ? model.Name : null, reading, FeedbackLimits.MaxRuns).Where(run => MayRead(model, run));

    // A person chose a job's model for their own tasks, and not for a tenant's runs or for another agent's conversations.
    private bool MayRead(ReflectingModel model, LoggedRun run) =>
        run switch
        {
            _ when model.Job is null => model.MayRead(run),
            { TokenId: not null } => false,
            { IsConversation: true } => run.Model == model.Name,
            _ => store.FindContent(run.Number) is { TaskId.Length: > 0 },
        };

    private List<RatedRun> Load(IEnumerable<LoggedRun> runs) =>
        [.. runs.Select(run => store.FindContent(run.Number) is { } content ? new RatedRun(run, content) : null).OfType<RatedRun>()];

    /// <summary>End users' feedback and outside text hold every lesson of their prompt, and the configured model may charge the runs' token.</summary>
    private readonly record struct Kind(bool IsReviewed, bool IsOutside, string? Payer)
    {
        public static Kind Of(LoggedRun run, ReflectingModel model) => new(run.IsReviewed, run.HasOutsideText, model.Name is null ? run.TokenId : null);
    }

    /// <summary>A reflection, or the audit of a number of its lessons.</summary>
    private sealed record Request(FeedbackValidator Result, long PlannedMs, int DueRuns, int AuditedCount = 0)
        : ModelRequest(
            Result.Batch.First.Playbook,
            Result.Batch.First.Playbook.Audience,
            Result.Batch.Prompt,
            FeedbackLimits.MaxAnswerTokens,
            [.. Result.Batch.Runs.Select(run => run.Logged)]
        )
    {
        public bool Read(string answer) => AuditedCount > 0 ? Result.ReadAudit(answer, AuditedCount) : Result.ReadReflection(answer);
    }
}
