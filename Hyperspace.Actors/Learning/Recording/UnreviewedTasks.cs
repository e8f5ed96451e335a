using System.Collections.Concurrent;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>Shows reviewers the completed tasks and steps that have no run yet. Looking at a task stores nothing. This type is thread-safe.</summary>
internal sealed class UnreviewedTasks(IRunStore store, TaskRecorder tasks, PlanSteps plans, TrajectoryServices services)
{
    private const int PageSize = 1000;
    private const int MaxUnanswered = 20_000;

    // The list of tasks does not show which ones returned nothing, and each look at a task reads its journal.
    private readonly ConcurrentDictionary<string, bool> _unanswered = [];

    /// <summary>Returns the IDs of a scope's tasks and steps, newest task first. There is at least one page, and a page can be empty.</summary>
    /// <exception cref="IOException">The list of tasks is unavailable.</exception>
    public async IAsyncEnumerable<List<string>> ReadPagesAsync(ProjectScope scope)
    {
        var oldest = services.Time.GetUtcNow() - store.Lifetime;
        var filter = new AnsweredTasks(scope.TaskTypes);
        TaskId? before = null;
        do
        {
            var listed = await tasks.ListAsync(scope, before, PageSize, filter).ConfigureAwait(false);
            var page = listed.Value?.Tasks ?? throw new IOException(listed.Refusal!.Message);
            before = page.Count < PageSize ? null : page[^1].Id;
            List<Work> found = [];
            foreach (var task in page.Where(task => task.EndedAt > oldest))
            {
                found.AddRange(ListWork(task, await plans.ListAsync(task).ConfigureAwait(false)).Where(IsWaiting));

                // Each plan is read from its journal, so a page ends when it has enough steps.
                if (found.Count >= PageSize)
                {
                    before = task.Id;
                    break;
                }
            }

            var recorded = store.SelectRecordedWork(found.Select(work => work.StoredAs)).ToHashSet();
            yield return [.. found.Where(work => !recorded.Contains(work.StoredAs)).Select(work => work.Id)];
        } while (before is not null);

        bool IsWaiting(Work work) => work.TaskType is { } taskType and not TaskTypes.Default && scope.Allows(taskType) && !_unanswered.ContainsKey(work.Id);
    }

    /// <summary>Returns whether a run records a whole plan that is reviewed by its steps. Call <see cref="ReadPagesAsync"/> first.</summary>
    public bool IsReviewedBySteps(RunContent run) => run is { TaskId.Length: > 0, StepId: "" } && plans.IsListed(run.TaskId);

    /// <summary>Returns the ID of a task's or step's run, or else the given ID and whether that names work without a run.</summary>
    public async Task<(string Id, bool IsUnrecorded)> ResolveAsync(string id)
    {
        var (taskId, stepId) = await plans.ResolveAsync(id).ConfigureAwait(false);
        if (!RunKeys.IsTaskId(taskId))
        {
            return (id, false);
        }

        return store.FindTaskRun(taskId, stepId) is { } runId ? (runId, false) : (id, true);
    }

    /// <summary>Returns a task or step as its run would be stored, under the given ID. Returns null if it has no answer or is out of scope.</summary>
    public async Task<ListedRun?> FindAsync(string id, Reviewer reviewer)
    {
        var (taskId, stepId) = await plans.ResolveAsync(id).ConfigureAwait(false);
        var read = await tasks.ReadAsync(taskId, stepId, reviewer.Scope, isReview: true).ConfigureAwait(false);
        if (read.Value is not { EndedAt: { } endedAt } task)
        {
            return null;
        }

        if (task.Run is not { Output.Length: > 0 } run)
        {
            RememberUnanswered(id);
            return null;
        }

        var (shown, _) = await RunShortener
            .SendAsync(run, shortened => Task.FromResult(TrajectoryMapper.FromRecord(shortened, new Redactor(Audience.Private), endedAt)))
            .ConfigureAwait(false);
        return shown.Value is { } text ? new(TrajectoryMapper.ToView(id, services.Self, Audience.Private, text)) : null;
    }

    private static IEnumerable<Work> ListWork(TaskEntry task, IReadOnlyList<AnsweredStep>? steps) =>
        steps?.Select(step => new Work(PlanSteps.GetId(task.Id, step), $"{task.Id.Value}/{step.Id}", step.TaskType))
        ?? (task.Status == WorkStatus.Completed ? [new(task.Id.Value, task.Id.Value, task.TaskType)] : []);

    private void RememberUnanswered(string id)
    {
        if (_unanswered.Count >= MaxUnanswered)
        {
            _unanswered.Clear();
        }

        _unanswered[id] = true;
    }

    private sealed record Work(string Id, string StoredAs, string? TaskType);
}
