using Akka.Actor;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Judging;

/// <summary>
/// Applies a <see cref="Judgement"/>. It finds the answers of the named work, and passes the score to the three stores that learn from them: the workers'
/// outcomes, the matrix that ranks search results, and the reputations. No other type decides that. This type is thread-safe.
/// </summary>
internal sealed class Judge(TaskServices services)
{
    // Each rated task is loaded from the journal.
    private const int TasksPerBatch = 16;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    /// <summary>Applies a judgement. After a refusal, the caller can repeat it.</summary>
    public Task<Reply<JudgementApplied>> ApplyAsync(Judgement judgement) =>
        (judgement.Work, judgement.Score) switch
        {
            (JudgedWork.OfRun run, var score) => JudgeRunAsync(run, score, judgement.Scope),
            (JudgedWork.OfTask task, { } score) => JudgeTaskAsync(task, score),
            (JudgedWork.OfSession session, { } score) => JudgeSessionAsync(session.SessionId, score, judgement.Scope),
            (JudgedWork.OfCall call, { } score) => RatePeersAsync(new(PeerId: null, SessionId: null, call.RequestId, ToRating(score))),
            (JudgedWork.OfPeer peer, { } score) => JudgePeerAsync(peer.PeerId, score, judgement.Scope),
            (JudgedWork.OfSearchResult result, { } score) => JudgeSearchResultAsync(result, score, judgement.Scope),
            _ => throw new ArgumentException("Only a run can be judged without a score.", nameof(judgement)),
        };

    // Scores range from 0 to 1, and ratings from -1 to 1.
    private static double ToRating(double score) => (2 * score) - 1;

    private static Outcome ToOutcome(string worker, double score, Audience audience) =>
        new(OutcomeKind.Worker, worker, Outcome.ResultOf(score), audience) { Score = score };

    private static RatedWork GetRatedWork(JudgedWork.OfTask task) =>
        task switch
        {
            { IsFromRequest: true } => RatedWork.Request,
            { IsFromReport: true } => RatedWork.Indirect,
            { StepId: null } => RatedWork.Task,
            _ => RatedWork.Step,
        };

    private async Task<Reply<JudgementApplied>> JudgeTaskAsync(JudgedWork.OfTask task, double score)
    {
        var rating = new TaskEvents.Rated(GetRatedWork(task), score, services.Time.GetUtcNow()) { StepId = task.StepId };
        var rated = await RateTaskAsync(task.TaskId, rating).ConfigureAwait(false);
        var refusal = await SaveAsync(rated.Tasks.SelectMany(one => one.Judged), rated.Refusal).ConfigureAwait(false);
        return refusal is null ? new JudgementApplied() : refusal;
    }

    private async Task<Reply<JudgementApplied>> JudgeRunAsync(JudgedWork.OfRun run, double? score, ProjectScope scope)
    {
        var rating = new TaskEvents.Rated(RatedWork.Indirect, score, services.Time.GetUtcNow()) { RunId = run.RunId };
        var (tasks, refusal) = await RateTasksOfRunAsync(run, rating, scope).ConfigureAwait(false);
        var judged = tasks.SelectMany(task => task.Judged).ToList();
        if (run.Calls is { } calls)
        {
            // A worker's answer already counts through its task.
            var observed = await services.AskAsync<ActorKeys.Matrix, RunObserved>(calls, Timeout).ConfigureAwait(false);
            var ofTools = observed.Value?.Judged.ExceptBy(tasks.SelectMany(task => task.Workers), tool => new ToolId(tool.Key)) ?? [];
            judged.AddRange(ofTools.Select(tool => tool.Value with { SessionId = run.SessionId }));
            refusal ??= observed.Refusal;
        }

        refusal = await SaveAsync(judged, refusal, hasOutcomes: tasks.Count > 0).ConfigureAwait(false);
        return refusal is null ? new JudgementApplied() : refusal;
    }

    private async Task<Reply<JudgementApplied>> JudgeSessionAsync(SessionId session, double score, ProjectScope scope)
    {
        var rating = new TaskEvents.Rated(RatedWork.Indirect, score, services.Time.GetUtcNow());
        var (tasks, refusal) = await RateSessionAsync(session, rating, DateTimeOffset.MaxValue, scope).ConfigureAwait(false);
        var workers = tasks.SelectMany(task => task.Workers).Select(worker => worker.GetProvider()).Distinct();
        refusal = await SaveAsync(tasks.SelectMany(task => task.Judged), refusal).ConfigureAwait(false);
        if (refusal is not null)
        {
            return refusal;
        }

        var rate = new ReputationCommands.Rate(PeerId: null, session, RequestId: null, ToRating(score)) { Workers = [.. workers] };
        return await RatePeersAsync(rate).ConfigureAwait(false);
    }

    private async Task<Reply<JudgementApplied>> JudgePeerAsync(string peerId, double score, ProjectScope scope)
    {
        var outcomes = services.Outcomes;
        await outcomes.WaitAsync().ConfigureAwait(false);
        var judged =
            from history in outcomes.List(OutcomeKind.Worker).ToList()
            where history.Reporter == outcomes.Self && peerId != outcomes.Self && new ToolId(history.Subject).GetProvider() == peerId
            where scope.Includes(history.Audience)
            from change in WorkerCredit.CountLatest(outcomes, ToOutcome(history.Subject, score, history.Audience) with { IsPublic = true }, int.MaxValue)
            // The rating of the peer is published itself.
            where !change.Audience.IsPublic
            select change;
        var unsaved = await SaveAsync([.. judged], refusal: null).ConfigureAwait(false);
        if (unsaved is not null)
        {
            return unsaved;
        }

        var rate = new ReputationCommands.Rate(peerId, SessionId: null, RequestId: null, ToRating(score));
        return await RatePeersAsync(rate).ConfigureAwait(false);
    }

    private async Task<Reply<JudgementApplied>> JudgeSearchResultAsync(JudgedWork.OfSearchResult result, double score, ProjectScope scope)
    {
        var feedback = new MatrixCommands.Feedback(result.Id, result.Query, Math.Sign(ToRating(score))) { Sharing = result.Sharing };
        var vote = await services.AskAsync<ActorKeys.Matrix, MatrixVoteRecorded>(feedback, Timeout).ConfigureAwait(false);
        var refusal = vote.Refusal;
        if (refusal is null && result.Id.Contains('/' + WorkerTags.TypePrefix, StringComparison.Ordinal))
        {
            await services.Outcomes.WaitAsync().ConfigureAwait(false);
            var judged = CountVote(result.Id, score, vote.Value!.Sharing.Audience, scope);
            refusal = await SaveAsync(judged, refusal: null).ConfigureAwait(false);
        }

        return refusal is null ? new JudgementApplied(Vote: vote.Value) : refusal;
    }

    // A vote changes no history that more peers receive, and a tenant's changes none of other callers' answers. It is then an outcome of its own.
    private List<ReputationCommands.Judged> CountVote(string worker, double score, Audience audience, ProjectScope scope)
    {
        var outcomes = services.Outcomes;
        var answered = outcomes
            .Find(OutcomeKind.Worker, worker)
            .Where(history => scope.Tenant is null && history.Reporter == outcomes.Self && scope.Includes(history.Audience))
            .Where(history => history.Audience.IsPrivate || audience.IsPublic || history.Audience == audience)
            .Where(history => history.Wire.Latest.Any(occasion => occasion is { Id: not 0, IsError: false }))
            .MaxBy(history => history.Wire.Latest[^1].Day);
        if (answered is not null)
        {
            return WorkerCredit.CountLatest(outcomes, ToOutcome(worker, score, answered.Audience), maxAnswers: 1);
        }

        outcomes.Record(ToOutcome(worker, score, audience) with { Occasion = scope.Tenant is { } tenant ? $"vote {tenant}" : null });
        return [];
    }

    private async Task<Reply<JudgementApplied>> RatePeersAsync(ReputationCommands.Rate rate)
    {
        var rated = await services.AskAsync<ActorKeys.Reputation, PeersRated>(rate, Timeout).ConfigureAwait(false);
        return rated.IsRefused ? rated.Refusal : new JudgementApplied(rated.Value);
    }

    /// <summary>Rates the task that a run names, or else the tasks of the run's session.</summary>
    private async Task<RatedTasks> RateTasksOfRunAsync(JudgedWork.OfRun run, TaskEvents.Rated rating, ProjectScope scope)
    {
        if (run.Task is { } task)
        {
            return await RateTaskAsync(task.TaskId, rating with { Work = GetRatedWork(task), StepId = task.StepId }).ConfigureAwait(false);
        }

        if (run.SessionId is { } session)
        {
            return await RateSessionAsync(session, rating, run.RecordedAt, scope).ConfigureAwait(false);
        }

        return new RatedTasks([], Refusal: null);
    }

    /// <summary>Rates the tasks that a session had completed at a time, newest first.</summary>
    private async Task<RatedTasks> RateSessionAsync(SessionId session, TaskEvents.Rated rating, DateTimeOffset until, ProjectScope scope)
    {
        var list = new TaskCommands.List(session, Limit: int.MaxValue, Status: WorkStatus.Completed) { Scope = scope };
        var listed = await services.AskAsync<ActorKeys.Tasks, TaskList>(list, Timeout).ConfigureAwait(false);
        var ended = listed.Value?.Tasks.Where(task => task.EndedAt?.ToUnixTimeMilliseconds() <= until.ToUnixTimeMilliseconds()) ?? [];
        List<TaskRated> tasks = [];
        var refusal = listed.Refusal;
        foreach (var batch in ended.OrderByDescending(task => task.EndedAt).Chunk(TasksPerBatch))
        {
            var rated = await Task.WhenAll(batch.Select(task => RateTaskAsync(task.Id, rating))).ConfigureAwait(false);
            tasks.AddRange(rated.SelectMany(one => one.Tasks));
            refusal ??= rated.Select(one => one.Refusal).FirstOrDefault(one => one is not null);

            // The older tasks belong to earlier runs too. Without this, each run of a long session would load all of its tasks.
            if (refusal is not null || rated.All(one => one.Tasks is [{ BelongsToOtherRun: true }]))
            {
                break;
            }
        }

        return new(tasks, refusal);
    }

    /// <summary>Rates a task, its nested plans and its reused steps. A task that has expired is an error only if the caller named it.</summary>
    private async Task<RatedTasks> RateTaskAsync(TaskId id, TaskEvents.Rated rating, bool isNested = false)
    {
        var rated = await services.AskAsync<ActorKeys.Tasks, TaskRated>(new RateTask(id, rating), Timeout).ConfigureAwait(false);
        if (rated.IsRefused)
        {
            var isNamed = !isNested && rating is { Work: not RatedWork.Indirect, RunId: null };
            return new([], isNamed || rated.Refusal.Code != ErrorCodes.NotFound ? rated.Refusal : null);
        }

        var all = new RatedTasks([rated.Value], Refusal: null);
        var subtasks = rated.Value.Subtasks.Select(subtask => (Task: subtask, Rating: rating with { StepId = null }));
        var reused = rated.Value.ReusedSteps.Select(step => (Task: rated.Value.ResumedFrom!.Value, Rating: rating with { StepId = step }));
        foreach (var part in subtasks.Concat(reused))
        {
            var nested = await RateTaskAsync(part.Task, part.Rating, isNested: true).ConfigureAwait(false);
            all.Tasks.AddRange(nested.Tasks);
            all = all with { Refusal = all.Refusal ?? nested.Refusal };
        }

        return all;
    }

    /// <summary>Passes on the counted changes, also after a refusal, because a retry would not find them again. Returns the first refusal.</summary>
    private async Task<Refusal?> SaveAsync(IEnumerable<ReputationCommands.Judged> judged, Refusal? refusal, bool hasOutcomes = true)
    {
        // One message for each peer, so that a judgement counts as one run and causes at most one rating. A public rating follows the private changes.
        foreach (var same in judged.GroupBy(one => (one.PeerId, one.Audience, one.SessionId)).OrderBy(same => same.Key.Audience.IsPublic))
        {
            var sum = same.First() with { WrongAnswers = same.Sum(one => one.WrongAnswers), IsCorrection = same.Any(one => one.IsCorrection) };
            services.Registry.Get<ActorKeys.Reputation>().Tell(sum, ActorRefs.NoSender);
        }

        if (!hasOutcomes)
        {
            return refusal;
        }

        var unsaved = await services.Outcomes.SaveAsync().ConfigureAwait(false);
        return refusal ?? unsaved;
    }

    private sealed record RatedTasks(List<TaskRated> Tasks, Refusal? Refusal);
}
