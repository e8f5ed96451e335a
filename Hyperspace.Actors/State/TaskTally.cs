using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>The totals of a session's finished tasks. Their size does not depend on the number of tasks.</summary>
internal sealed partial record TaskTally
{
    private const string Varies = "…";
    private const string OtherReasons = "Other reasons.";

    public static TaskTally Empty { get; } = new();

    public int Completed { get; init; }

    public int Canceled { get; init; }

    /// <summary>The cost of the tasks less refunds, in micro-units.</summary>
    public ulong CostMicro { get; init; }

    /// <summary>The failed tasks, by the pattern of their errors.</summary>
    public ImmutableSortedDictionary<string, FailureGroup> Failures { get; private init; } =
        ImmutableSortedDictionary.Create<string, FailureGroup>(StringComparer.Ordinal);

    /// <summary>Returns totals that hold only some groups of failed tasks.</summary>
    public static TaskTally FromGroups(IEnumerable<FailureGroup> groups) => groups.Aggregate(Empty, (tally, group) => tally.Put(group));

    /// <summary>Returns the totals with one more finished task.</summary>
    public TaskTally Add(TraceStep task)
    {
        var charged = this with { CostMicro = CostMicro + task.Cost.MicroUnits };
        return task switch
        {
            { Ok: true } => charged with { Completed = Completed + 1 },
            { Error: TraceStep.TaskCanceled } => charged with { Canceled = Canceled + 1 },
            _ => charged.Put(ToGroup(task)),
        };
    }

    /// <summary>Returns the totals without the error of a failed task. A group that other tasks share has no value that is only this task's.</summary>
    public TaskTally EraseReason(TraceStep task)
    {
        var pattern = GetPattern(ToGroup(task).Reason);
        if (Failures.GetValueOrDefault(pattern) is not { } group)
        {
            return this;
        }

        var others = group.Count > 1 ? Failures.SetItem(pattern, group with { Count = group.Count - 1 }) : Failures.Remove(pattern);
        var reason = ErrorText.Format(ErrorText.GetKnownCode(group.Reason), TraceContent.Erased);
        return (this with { Failures = others }).Put(new(reason, 1, task.Workers));
    }

    private static string GetPattern(string reason) => Values().Replace(reason, Varies);

    private static FailureGroup Merge(FailureGroup known, FailureGroup added)
    {
        // Reasons with one pattern have the same number of values.
        var others = new Queue<string>(Values().Matches(added.Reason).Select(value => value.Value));
        var reason = Values().Replace(known.Reason, value => others.TryDequeue(out var other) && other == value.Value ? other : Varies);
        return new(reason, known.Count + added.Count, WorkerLists.Union([known.Workers, added.Workers]));
    }

    // Quoted text, a word with a digit other than an HTTP status, or a value that has been replaced.
    [GeneratedRegex("""(?<!\w)'[^']*'|"[^"]*"|(?<![\w-]|HTTP |status )[\w-]*\d[\w-]*(\.\d+)*|…""")]
    private static partial Regex Values();

    private FailureGroup ToGroup(TraceStep task)
    {
        var reason = Truncation.ToLength(ErrorText.ToToolsWords(task.Error ?? ""), SessionLimits.MaxFailureReasonLength);
        var hasRoom = Failures.Count < SessionLimits.MaxFailureGroups || Failures.ContainsKey(GetPattern(reason));
        return hasRoom ? new(reason, 1, task.Workers) : new(ErrorText.Format(ErrorText.GetKnownCode(reason), OtherReasons), 1, Workers: "");
    }

    // Errors that differ only in their values, such as an item's number, share a group.
    private TaskTally Put(FailureGroup added)
    {
        var pattern = GetPattern(added.Reason);
        return this with { Failures = Failures.SetItem(pattern, Failures.TryGetValue(pattern, out var known) ? Merge(known, added) : added) };
    }
}
