using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>The latest reports of the tasks whose cost a session or an account has not yet charged. Only the session's actor uses an instance.</summary>
internal sealed class TaskReports
{
    private readonly Dictionary<string, SessionCommands.ReportTask> _reports = new(StringComparer.Ordinal);
    private readonly Dictionary<(SessionId, TaskActivity), int> _counts = [];
    private readonly Dictionary<(SessionId Session, string Reason), int> _waitReasons = [];

    /// <summary>Replaces a task's report.</summary>
    public void Apply(SessionCommands.ReportTask report)
    {
        Remove(report.Task);
        _reports[report.Task] = report;
        Count(report, 1);
    }

    /// <summary>Forgets a task. Any other ID is ignored.</summary>
    public void Remove(string task)
    {
        if (_reports.Remove(task, out var earlier))
        {
            Count(earlier, -1);
        }
    }

    /// <summary>Returns the counts of a session's finished and open tasks. An open task without a report is waiting.</summary>
    public TaskCounts GetCounts(SessionState session)
    {
        var finished = session.FinishedTasks;
        var others = Enum.GetValues<TaskActivity>().Where(activity => activity != TaskActivity.Waiting).Sum(Get);
        return new(
            session.OpenTasks - others,
            Get(TaskActivity.Running),
            Get(TaskActivity.Asking),
            finished.Completed + Get(TaskActivity.Completed),
            finished.Failures.Values.Sum(group => group.Count) + Get(TaskActivity.Failed),
            finished.Canceled + Get(TaskActivity.Canceled)
        )
        {
            Cost = new(finished.CostMicro, session.Spent.Currency),
            Failures = [.. finished.Failures.Values.OrderByDescending(group => group.Count)],
            WaitReason = _waitReasons.Keys.FirstOrDefault(waiting => waiting.Session == session.Begun.Id).Reason,
        };

        int Get(TaskActivity activity) => _counts.GetValueOrDefault((session.Begun.Id, activity));
    }

    private static void Add<TKey>(Dictionary<TKey, int> counts, TKey key, int change)
        where TKey : notnull
    {
        counts.Remove(key, out var count);
        if (count + change > 0)
        {
            counts[key] = count + change;
        }
    }

    private void Count(SessionCommands.ReportTask report, int change)
    {
        Add(_counts, (report.SessionId, report.Activity), change);
        if (report.WaitReason is { } reason)
        {
            Add(_waitReasons, (report.SessionId, reason), change);
        }
    }
}
