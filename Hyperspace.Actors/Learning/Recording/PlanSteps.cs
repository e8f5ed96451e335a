using System.Globalization;
using System.Text.RegularExpressions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>
/// Names the steps by which a plan is reviewed and exported, as in <c>task_…-step-7</c>. A step's own ID can be any text, so the name has its position. This
/// type is thread-safe.
/// </summary>
internal sealed partial class PlanSteps(TaskRecorder tasks)
{
    private const int MaxCachedSteps = 100_000;

    // An ended plan never changes, and each look at one reads its journal.
    private readonly Lock _gate = new();
    private readonly Dictionary<TaskId, IReadOnlyList<AnsweredStep>?> _cache = [];
    private int _cachedSteps;

    /// <summary>Returns the ID under which a reviewer rates a step.</summary>
    public static string GetId(TaskId task, AnsweredStep step) => string.Create(CultureInfo.InvariantCulture, $"{task.Value}-step-{step.Position}");

    /// <summary>Returns the steps that stand for a task, or null if the task stands for itself.</summary>
    /// <exception cref="IOException">The task did not respond.</exception>
    public async Task<IReadOnlyList<AnsweredStep>?> ListAsync(TaskEntry task) =>
        task is { StepCount: > 1, EndedAt: not null } ? await ListAsync(task.Id).ConfigureAwait(false) : null;

    /// <summary>Returns whether a task was listed by its steps.</summary>
    public bool IsListed(string taskId)
    {
        lock (_gate)
        {
            return _cache.GetValueOrDefault(new(taskId)) is not null;
        }
    }

    /// <summary>Returns the task and the step that an ID names. Any other ID is returned without a step. The caller checks the task's scope.</summary>
    public async Task<(string Id, string? StepId)> ResolveAsync(string id)
    {
        if (IdFormat().Match(id) is not { Success: true } match)
        {
            return (id, null);
        }

        var task = new TaskId(match.Groups["task"].Value);
        var steps = await ListAsync(task).ConfigureAwait(false);
        var position = int.Parse(match.Groups["position"].ValueSpan, CultureInfo.InvariantCulture);
        return steps?.FirstOrDefault(step => step.Position == position) is { } found ? (task.Value, found.Id) : (id, null);
    }

    /// <inheritdoc cref="ListAsync(TaskEntry)"/>
    public async Task<IReadOnlyList<AnsweredStep>?> ListAsync(TaskId id)
    {
        lock (_gate)
        {
            if (_cache.TryGetValue(id, out var known))
            {
                return known;
            }
        }

        var read = await tasks.ReadAsync(id.Value, stepId: null, ProjectScope.Unrestricted, isReview: false).ConfigureAwait(false);
        if (read.Value is not { EndedAt: not null } task)
        {
            return read.Refusal is { Code: not ErrorCodes.NotFound } failure ? throw new IOException(failure.Message) : [];
        }

        lock (_gate)
        {
            if (_cachedSteps >= MaxCachedSteps)
            {
                _cache.Clear();
                _cachedSteps = 0;
            }

            _cachedSteps += 1 + (task.Steps?.Count ?? 0);
            return _cache[id] = task.Steps;
        }
    }

    [GeneratedRegex(@"^(?<task>task_[0-9a-f]{32})-step-(?<position>[0-9]{1,6})\z")]
    private static partial Regex IdFormat();
}
