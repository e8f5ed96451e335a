using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>
/// Takes feedback at the leader: on one of this peer's runs, on a delegated task, or on a member's run. A failure of the store is thrown. This type is
/// thread-safe.
/// </summary>
internal sealed class FeedbackIntake(
    IRunStore store,
    RunInventory runs,
    RunRater rater,
    TaskRecorder tasks,
    PlanSteps plans,
    FeedbackExchange exchange,
    PeerOptions options
)
{
    private const string NoModel =
        "No model can read the correction yet. Set one with 'hyperspace config set reflection-model openai=URL,model=NAME', and restart the peer.";

    private const string NoWorkerModel =
        NoModel
        + " Later tasks need none if their worker is yours or a member's, its middleware has their task type and circle, and they are shared with that circle.";

    /// <summary>Saves feedback with its run, or seals it for the member that has the run.</summary>
    public async Task<Reply<FeedbackSaved>> SubmitAsync(RunFeedback submitted, ProjectScope scope, ILeaderState leader)
    {
        var (workId, stepId) = await plans.ResolveAsync(submitted.RunId).ConfigureAwait(false);
        if (RunKeys.IsTaskId(workId))
        {
            return await RateTaskAsync(submitted with { RunId = workId, StepId = stepId ?? submitted.StepId }, scope, leader).ConfigureAwait(false);
        }

        var run = await runs.FindOwnAsync(submitted.RunId, scope, isLink: submitted.Link is not null).ConfigureAwait(false);
        if (run is null)
        {
            return await exchange.SealAsync(submitted.RunId, RunRater.ToWire(submitted, scope, leader.NextTime()), scope).ConfigureAwait(false);
        }

        return await SaveAsync(run, submitted, scope, leader).ConfigureAwait(false);
    }

    /// <summary>Returns the reason that no model will read a run's corrections, with its remedy, or null.</summary>
    public string? FindObstacle(LoggedRun run, RunContent content) =>
        run switch
        {
            { IsConversation: true } or { Reading: Reading.Forwarded } => null,
            _ when content is { TaskId.Length: > 0, Run.Output: "" } => "The correction teaches nothing, because the task has no answer.",
            _ when options.Learning.MaxReflectionTokens == 0 => "No model reads the correction, because reflection is off. Set 'reflection-tokens' above 0.",
            { TeachesThroughWorker: false } when options.Learning.ReflectionModel is null => content.TaskId.Length > 0 ? NoWorkerModel : NoModel,
            _ => null,
        };

    private static string? Join(string? first, string? second) => first is null || second is null ? first ?? second : $"{first} {second}";

    private async Task<Reply<FeedbackSaved>> RateTaskAsync(RunFeedback submitted, ProjectScope scope, ILeaderState leader)
    {
        var read = await tasks.ReadAsync(submitted.RunId, submitted.StepId, scope, isReview: submitted.Link is not null).ConfigureAwait(false);
        if (read.Value is not { } task)
        {
            return read.Refusal!;
        }

        if (task.Run is null)
        {
            return await JudgeAsync(submitted, scope, task.Notice).ConfigureAwait(false);
        }

        var recorded = await tasks.RecordAsync(task.Run, leader).ConfigureAwait(false);
        if (recorded.Value is not { TrajectoryId: var runId })
        {
            return recorded.Refusal!;
        }

        if (store.Find(RunKeys.GetLocator(runId)) is not { } run)
        {
            const string Gone = "The reward was saved, but not the correction, because the task's run was erased or has expired.";
            return await JudgeAsync(submitted, scope, Gone).ConfigureAwait(false);
        }

        var saved = await SaveAsync(run, submitted with { RunId = runId }, scope, leader).ConfigureAwait(false);
        var hasNotice = submitted.Correction is not null && task.Notice is not null;
        return hasNotice && !saved.IsRefused ? saved.Value with { Notice = task.Notice } : saved;
    }

    private async Task<Reply<FeedbackSaved>> JudgeAsync(RunFeedback submitted, ProjectScope scope, string? notice)
    {
        var judged = await tasks.JudgeAsync(submitted, scope).ConfigureAwait(false);
        return judged.IsRefused ? judged.Refusal : new FeedbackSaved(IsWaiting: false, scope.Private) { Notice = submitted.Correction is null ? null : notice };
    }

    private async Task<Reply<FeedbackSaved>> SaveAsync(LoggedRun run, RunFeedback submitted, ProjectScope scope, ILeaderState leader)
    {
        // No conversation is an example, so the reply to each of their ratings need not say so.
        var saved = await rater.SaveAsync(run, submitted, scope, leader).ConfigureAwait(false);
        if (saved.IsRefused || run.IsConversation || store.FindContent(run.Number) is not { } content)
        {
            return saved;
        }

        // The feed would collect it too, but a flush that follows this reply must find the correction.
        if (run.Reading == Reading.Paired)
        {
            await exchange.CollectAsync(RunKeys.GetLocator(content.WorkerRunId)).ConfigureAwait(false);
        }

        return saved.Value with
        {
            Exclusion = runs.FindExclusion(submitted.RunId),
            Notice = Join(saved.Value.Notice, submitted.Correction is null ? null : FindObstacle(run, content)),
        };
    }
}
