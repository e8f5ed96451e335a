using System.Collections.Immutable;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>The ratings that count for a task's answers, and the runs to which the task belongs. This type is immutable.</summary>
internal sealed record TaskRatings
{
    /// <summary>The ratings of a task that nobody has judged.</summary>
    public static TaskRatings None { get; } = new();

    /// <summary>The rating of all steps, or null.</summary>
    public TaskEvents.Rated? OfTask { get; private init; }

    /// <summary>The first run that the task's session recorded after the task, or null. No other run of the session judges the task.</summary>
    public string? SessionRunId { get; private init; }

    private ImmutableDictionary<string, TaskEvents.Rated> OfSteps { get; init; } = ImmutableDictionary<string, TaskEvents.Rated>.Empty;

    /// <summary>Returns the rating that counts for a step, or null.</summary>
    public TaskEvents.Rated? Find(string stepId) => OfSteps.GetValueOrDefault(stepId) ?? OfTask;

    /// <summary>Returns whether a rating comes from a run to which the task does not belong.</summary>
    public bool IsFromOtherRun(TaskEvents.Rated rated) => rated is { Work: RatedWork.Indirect, RunId: { } run } && (SessionRunId ?? run) != run;

    /// <summary>Returns whether a rating replaces the current one. A run always replaces its own verdict, and without one replaces no other.</summary>
    public bool Accepts(TaskEvents.Rated rated)
    {
        var current = rated.StepId is null ? OfTask : OfSteps.GetValueOrDefault(rated.StepId);
        var isSameRun = current is { RunId: { } run } && run == rated.RunId;
        var outranks = rated.Score is not null && (current is null || rated.Work >= current.Work);
        return !IsFromOtherRun(rated) && (isSameRun || outranks);
    }

    /// <summary>Returns whether a rating changes anything, and must therefore be persisted. Outcomes are counted by day, so a new day is a change.</summary>
    public bool IsNew(TaskEvents.Rated rated)
    {
        var current = rated.StepId is null ? OfTask : OfSteps.GetValueOrDefault(rated.StepId);
        var isRepeated = current?.At.UtcDateTime.Date == rated.At.UtcDateTime.Date && current with { At = rated.At } == rated;
        return !isRepeated && Apply(rated) != this;
    }

    /// <summary>Returns the ratings after a new one.</summary>
    public TaskRatings Apply(TaskEvents.Rated rated)
    {
        var startsRun = rated is { Work: RatedWork.Indirect, RunId: not null } && SessionRunId is null;
        var next = startsRun ? this with { SessionRunId = rated.RunId } : this;
        if (!Accepts(rated))
        {
            return next;
        }

        return rated.StepId is null ? next with { OfTask = rated } : next with { OfSteps = OfSteps.SetItem(rated.StepId, rated) };
    }
}
