using System.Globalization;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>A run, or a completed task that has no run yet. Its reward is null without feedback.</summary>
public sealed record ExportedRun(string TaskType, string Input, string Answer, DateTimeOffset RecordedAt)
{
    /// <summary>The run's ID, or null for a task that has no run.</summary>
    public string? RunId { get; init; }

    /// <summary>The task's ID, or null if the run is no task.</summary>
    public string? TaskId { get; init; }

    /// <summary>The ID of the worker's run that received the task's feedback, or null.</summary>
    public string? WorkerRunId { get; init; }

    /// <summary>The mean reward of the raters who decide, or null.</summary>
    public double? Reward { get; init; }

    /// <summary>Whether reviewers rated the run. Otherwise only end users did, or nobody.</summary>
    public bool IsReviewed { get; init; }

    /// <summary>The latest correction of the raters who decide, or null.</summary>
    public string? Correction { get; init; }

    /// <summary>The feedback of the reviewers who have a link or a rater's ID.</summary>
    public IReadOnlyList<Feedback> Reviews { get; init; } = [];

    /// <summary>The step of the task that the run records, or null for the whole task.</summary>
    public string? StepId { get; init; }

    /// <summary>Whether the text may lack a part, as a member's copy without its tools' results does.</summary>
    internal bool IsPartial { get; init; }

    /// <summary>The answer that a reviewer accepted, or their correction of a failed one. Practice approves what it learns, so end users supply none.</summary>
    public string? Expected
    {
        get
        {
            var expected = Verdict.Accepts(Reward) switch
            {
                true => Answer,
                false => CorrectionParts.Parse(Correction ?? "").Answer,
                null => null,
            };
            return IsReviewed && !IsPartial && IsWhole(Input) && IsWhole(expected) ? expected : null;
        }
    }

    private static bool IsWhole(string? text) => !string.IsNullOrWhiteSpace(text) && !RunShortener.IsTruncated(text);
}

/// <summary>A page of an export, which can be empty, and the cursor of the next page, or null after the last.</summary>
public sealed record ExportedPage(IReadOnlyList<ExportedRun> Runs, string? Next);

/// <summary>
/// Pages through the tasks that have no run, this peer's runs, and the copies of trusted peers' runs. In that order, a task that is rated meanwhile is not
/// missed. This type is thread-safe.
/// </summary>
public sealed class RunExporter
{
    private const int PageSize = 200;
    private const int ConcurrentTasks = 16;

    private readonly IRunStore _store;
    private readonly RunInventory _runs;
    private readonly RunCopies _copies;
    private readonly TaskRecorder _tasks;
    private readonly PlanSteps _plans;

    internal RunExporter(IRunStore store, RunInventory runs, RunCopies copies, TaskRecorder tasks, PlanSteps plans)
    {
        _store = store;
        _runs = runs;
        _copies = copies;
        _tasks = tasks;
        _plans = plans;
    }

    /// <summary>Returns the page at a cursor, or the first page for null. It can be limited to the runs with <see cref="ExportedRun.Reviews"/>.</summary>
    public async Task<Reply<ExportedPage>> ReadAsync(ProjectScope scope, string? taskType, string? cursor, bool isReviewed)
    {
        await _copies.WaitAsync().ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        return cursor?.Split(':') switch
        {
            null when isReviewed => await ReadRunsAsync(scope, taskType, long.MaxValue, isReviewed).ConfigureAwait(false),
            null => await ReadTasksAsync(scope, taskType, before: null).ConfigureAwait(false),
            ["tasks", var id] when RunKeys.IsTaskId(id) => await ReadTasksAsync(scope, taskType, new TaskId(id)).ConfigureAwait(false),
            ["steps", var id, var text] when RunKeys.IsTaskId(id) && int.TryParse(text, CultureInfo.InvariantCulture, out var offset) => await ReadStepsAsync(
                    scope,
                    taskType,
                    new(id),
                    offset
                )
                .ConfigureAwait(false),
            ["runs", var text] when long.TryParse(text, CultureInfo.InvariantCulture, out var before) => await ReadRunsAsync(
                    scope,
                    taskType,
                    before,
                    isReviewed
                )
                .ConfigureAwait(false),
            ["copies", var text] when int.TryParse(text, CultureInfo.InvariantCulture, out var offset) => ReadCopies(scope, taskType, offset),
            _ => new Refusal(ErrorCodes.InvalidParams, "Invalid cursor. Pass the 'next' of the previous page, or omit it."),
        };
    }

    private async Task<Reply<ExportedPage>> ReadTasksAsync(ProjectScope scope, string? taskType, TaskId? before)
    {
        var listed = await _tasks.ListAsync(scope, before, PageSize).ConfigureAwait(false);
        if (listed.Value?.Tasks is not { } page)
        {
            return listed.Refusal!;
        }

        var next = page.Count < PageSize ? $"runs:{long.MaxValue}" : $"tasks:{page[^1].Id.Value}";
        List<(TaskId, string?)> work = [];
        foreach (var task in page)
        {
            // A plan can have more steps than a page holds.
            if (await _plans.ListAsync(task).ConfigureAwait(false) is not null)
            {
                next = $"steps:{task.Id.Value}:0";
                break;
            }

            // A task without a type of its own can have its worker's.
            work.AddRange(task.Status == WorkStatus.Completed && IsWanted(task.TaskType, taskType) ? [(task.Id, null)] : []);
        }

        return await ReadUnratedAsync(work, scope, taskType, next).ConfigureAwait(false);
    }

    private async Task<Reply<ExportedPage>> ReadStepsAsync(ProjectScope scope, string? taskType, TaskId plan, int offset)
    {
        var steps = await _plans.ListAsync(plan).ConfigureAwait(false) ?? [];
        var page = steps.Where(step => IsWanted(step.TaskType, taskType)).Skip(offset).Take(PageSize).Select(step => (plan, (string?)step.Id)).ToList();
        var next = page.Count < PageSize ? $"tasks:{plan.Value}" : $"steps:{plan.Value}:{offset + PageSize}";
        return await ReadUnratedAsync(page, scope, taskType, next).ConfigureAwait(false);
    }

    private async Task<Reply<ExportedPage>> ReadUnratedAsync(List<(TaskId Task, string? StepId)> work, ProjectScope scope, string? taskType, string next)
    {
        List<ExportedRun> runs = [];
        foreach (var chunk in work.Where(one => _store.FindTaskRun(one.Task.Value, one.StepId) is null).Chunk(ConcurrentTasks))
        {
            var replies = await Task.WhenAll(chunk.Select(one => _tasks.ReadAsync(one.Task.Value, one.StepId, scope, isReview: true))).ConfigureAwait(false);
            if (replies.Select(reply => reply.Refusal).FirstOrDefault(refusal => refusal is { Code: not ErrorCodes.NotFound }) is { } failure)
            {
                return failure;
            }

            runs.AddRange(replies.Select(reply => FromTask(reply.Value)).OfType<ExportedRun>().Where(run => IsWanted(run.TaskType, taskType)));
        }

        return new ExportedPage(runs, next);
    }

    private async Task<Reply<ExportedPage>> ReadRunsAsync(ProjectScope scope, string? taskType, long before, bool isReviewed)
    {
        var page = _store.ListBefore(before, taskType, PageSize);

        // An unrated task stands for its own worker's run.
        var runs =
            from run in page
            where run.IsIn(scope) && run is not { IsConversation: true, Reading: Reading.Paired }
            let reviews = run.AllFeedback.Where(item => item is { IsReviewer: true } and not { Link: "", Rater.IsEmpty: true }).ToList()
            where !isReviewed || reviews.Count > 0
            let content = _store.FindContent(run.Number)
            where content is not null
            select new ExportedRun(run.Playbook.TaskType, content.Run.Input, content.Run.Output, run.RecordedAt)
            {
                RunId = content.Id,
                TaskId = content.TaskId.Length > 0 ? content.TaskId : null,
                StepId = content.StepId.Length > 0 ? content.StepId : null,
                WorkerRunId = content.WorkerRunId.Length > 0 ? content.WorkerRunId : null,
                Reward = run.Reward,
                IsReviewed = run.IsReviewed,
                Correction = run.Corrections.FirstOrDefault(),
                Reviews = isReviewed ? reviews : [],
            };
        List<ExportedRun> restored = [];
        foreach (var run in runs)
        {
            var whole = await RestoreAsync(run, scope).ConfigureAwait(false);
            if (whole.IsRefused)
            {
                return whole.Refusal;
            }

            restored.Add(whole.Value);
        }

        var afterLast = isReviewed ? null : "copies:0";
        return new ExportedPage(restored, page.Count < PageSize ? afterLast : $"runs:{page[^1].Number}");
    }

    // A run stores only the start of a long text. Its task has all of it, until the task expires.
    private async Task<Reply<ExportedRun>> RestoreAsync(ExportedRun run, ProjectScope scope)
    {
        if (run.TaskId is null || !(RunShortener.IsTruncated(run.Input) || RunShortener.IsTruncated(run.Answer)))
        {
            return run;
        }

        var read = await _tasks.ReadAsync(run.TaskId, run.StepId, scope, isReview: true).ConfigureAwait(false);
        if (read.Refusal is { Code: not ErrorCodes.NotFound } failure)
        {
            return failure;
        }

        return FromTask(read.Value) is { } task ? run with { Input = task.Input, Answer = task.Answer } : run;
    }

    private ExportedPage ReadCopies(ProjectScope scope, string? taskType, int offset)
    {
        var page = _copies.List(taskType).Where(copy => _runs.IsTrusted(copy, scope)).Skip(offset).Take(PageSize).ToList();
        var runs =
            from header in page
            let copy = _runs.FindExample(header.Id)
            where copy is not null && copy.IsIn(scope) && scope.Allows(copy.TaskType)
            let text = copy.Parse()
            select new ExportedRun(copy.TaskType, text.Input, text.Output, TrajectoryMapper.ToView(copy).RecordedAt)
            {
                RunId = copy.Id,
                Reward = copy.Reward,
                IsReviewed = text.IsReviewed,
                IsPartial = copy.Exclusion is not null || !text.BodyHash.IsEmpty,
            };
        return new([.. runs], page.Count < PageSize ? null : $"copies:{offset + PageSize}");
    }

    private static ExportedRun? FromTask(TaskRun? task) =>
        task is { Run: { Task: { } recorded } run, EndedAt: { } endedAt }
            ? new(run.TaskType, Redact(run.Input), Redact(run.Output), endedAt) { TaskId = recorded.TaskId.Value, StepId = recorded.StepId }
            : null;

    private static bool IsWanted(string? taskType, string? wanted) => wanted is null || taskType is null || taskType == wanted;

    private static string Redact(string? text) => Redactor.Apply(text ?? "", Audience.Private);
}
