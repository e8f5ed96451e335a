using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>The totals of a session's finished tasks. Their size does not depend on the number of tasks.</summary>
internal sealed record TaskTally
{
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

    /// <summary>Returns a hash of the pattern of a task's error, or null if the task was canceled.</summary>
    public static long? HashReason(TraceStep task) => task.Error == TraceStep.TaskCanceled ? null : Hash(FailurePatterns.Get(GetReason(task)));

    /// <summary>Returns the totals with the cost of a task that does not count.</summary>
    public TaskTally AddCost(TraceStep task) => this with { CostMicro = CostMicro + task.Cost.MicroUnits };

    /// <summary>Returns the totals with one failed or canceled task fewer.</summary>
    public TaskTally Remove(SessionEvents.TaskReplaced task)
    {
        if (task.ReasonHash is not { } hash)
        {
            return this with { Canceled = Math.Max(0, Canceled - 1) };
        }

        // A task without a group of its own is among the other or the erased reasons of its code.
        string[] shared = [ErrorText.Format(task.Code, OtherReasons), ErrorText.Format(task.Code, TraceContent.Erased)];
        var pattern = Failures.Keys.MaxBy(known => (Hash(known) == hash, shared.Contains(known), ErrorText.GetKnownCode(known) == task.Code));
        return pattern is null ? this : RemoveOne(pattern);
    }

    /// <summary>Returns the totals with one more finished task.</summary>
    public TaskTally Add(TraceStep task)
    {
        var charged = AddCost(task);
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
        var pattern = FailurePatterns.Get(ToGroup(task).Reason);
        if (Failures.GetValueOrDefault(pattern) is not { } group)
        {
            return this;
        }

        var reason = ErrorText.Format(ErrorText.GetKnownCode(group.Reason), TraceContent.Erased);
        return RemoveOne(pattern).Put(new(reason, 1, task.Workers));
    }

    private static long Hash(string pattern) => BinaryPrimitives.ReadInt64BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes(pattern)));

    private static string GetReason(TraceStep task) => Truncation.ToLength(ErrorText.ToToolsWords(task.Error ?? ""), SessionLimits.MaxFailureReasonLength);

    private static FailureGroup Merge(FailureGroup known, FailureGroup added) =>
        new(FailurePatterns.Merge(known.Reason, added.Reason), known.Count + added.Count, WorkerLists.Union([known.Workers, added.Workers]));

    private FailureGroup ToGroup(TraceStep task)
    {
        var reason = GetReason(task);
        var hasRoom = Failures.Count < SessionLimits.MaxFailureGroups || Failures.ContainsKey(FailurePatterns.Get(reason));
        return hasRoom ? new(reason, 1, task.Workers) : new(ErrorText.Format(ErrorText.GetKnownCode(reason), OtherReasons), 1, Workers: "");
    }

    private TaskTally RemoveOne(string pattern)
    {
        var group = Failures[pattern];
        return this with { Failures = group.Count > 1 ? Failures.SetItem(pattern, group with { Count = group.Count - 1 }) : Failures.Remove(pattern) };
    }

    // Errors that differ only in their values, such as an item's number, share a group.
    private TaskTally Put(FailureGroup added)
    {
        var pattern = FailurePatterns.Get(added.Reason);
        return this with { Failures = Failures.SetItem(pattern, Failures.TryGetValue(pattern, out var known) ? Merge(known, added) : added) };
    }
}
