using System.Collections.Immutable;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>The activity of a task's nested plans, by their task IDs. A step with a nested plan counts as working even while that plan waits.</summary>
internal sealed record NestedPlans(ImmutableHashSet<string> Running, ImmutableDictionary<string, string> WaitReasons)
{
    public static NestedPlans None { get; } = new([], ImmutableDictionary<string, string>.Empty);

    /// <summary>Returns the plans after a report.</summary>
    public NestedPlans Apply(SessionCommands.ReportTask report) =>
        new(
            report.Activity == TaskActivity.Running ? Running.Add(report.Task) : Running.Remove(report.Task),
            report.WaitReason is { } reason ? WaitReasons.SetItem(report.Task, reason) : WaitReasons.Remove(report.Task)
        );
}
