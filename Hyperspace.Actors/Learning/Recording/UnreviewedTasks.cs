using System.Collections.Concurrent;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>Shows reviewers the completed tasks that have no run yet. Looking at a task stores nothing. This type is thread-safe.</summary>
internal sealed class UnreviewedTasks(IRunStore store, TaskRecorder tasks, TrajectoryServices services)
{
    private const int PageSize = 1000;
    private const int MaxUnanswered = 20_000;

    // The list of tasks does not show which ones returned nothing, and each look at a task reads its journal.
    private readonly ConcurrentDictionary<string, bool> _unanswered = [];

    /// <summary>Returns the IDs of a scope's tasks, newest first.</summary>
    /// <param name="scope">The reviewer's scope.</param>
    /// <param name="limit">The number of IDs after which the search ends.</param>
    /// <param name="maxSearched">The number of the latest completed tasks that are searched.</param>
    /// <exception cref="IOException">The list of tasks is unavailable.</exception>
    public async Task<List<string>> ListAsync(ProjectScope scope, int limit, int maxSearched)
    {
        var recorded = new Lazy<HashSet<string>>(() => [.. store.ListRecordedTasks(2 * maxSearched)]);
        var oldest = services.Time.GetUtcNow() - store.Lifetime;
        List<string> found = [];
        TaskId? before = null;
        for (var searched = 0; searched < maxSearched && found.Count < limit; searched += PageSize)
        {
            var listed = await tasks.ListCompletedAsync(scope, before, PageSize).ConfigureAwait(false);
            var page = listed.Value?.Tasks ?? throw new IOException(listed.Refusal!.Message);
            found.AddRange(page.Where(IsWaiting).Select(task => task.Id.Value));
            if (page.Count < PageSize)
            {
                break;
            }

            before = page[^1].Id;
        }

        return found;

        bool IsWaiting(TaskEntry task) =>
            task.TaskType is { } taskType and not TaskTypes.Default
            && scope.Allows(taskType)
            && task.EndedAt > oldest
            && !recorded.Value.Contains(task.Id.Value)
            && !_unanswered.ContainsKey(task.Id.Value);
    }

    /// <summary>Returns a task as its run would be stored, under the task's ID. Returns null if it has no answer, or the reviewer may not see it.</summary>
    public async Task<ListedRun?> FindAsync(string taskId, Reviewer reviewer)
    {
        var read = await tasks.ReadAsync(taskId, stepId: null, reviewer.Scope, isReview: true).ConfigureAwait(false);
        if (read.Value is not { EndedAt: { } endedAt } task)
        {
            return null;
        }

        if (task.Run is not { Output.Length: > 0 } run)
        {
            RememberUnanswered(taskId);
            return null;
        }

        var (shown, _) = await RunShortener
            .SendAsync(run, shortened => Task.FromResult(TrajectoryMapper.FromRecord(shortened, new Redactor(Audience.Private), endedAt)))
            .ConfigureAwait(false);
        return shown.Value is { } text ? new(TrajectoryMapper.ToView(taskId, services.Self, Audience.Private, text)) : null;
    }

    private void RememberUnanswered(string taskId)
    {
        if (_unanswered.Count >= MaxUnanswered)
        {
            _unanswered.Clear();
        }

        _unanswered[taskId] = true;
    }
}
