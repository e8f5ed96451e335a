using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>The latest reports of the tasks whose cost a session or an account has not yet charged. Only the session's actor uses an instance.</summary>
internal sealed class TaskReports
{
    private readonly Dictionary<string, SessionCommands.ReportTask> _reports = new(StringComparer.Ordinal);
    private readonly Dictionary<(SessionId, TaskActivity), int> _counts = [];
    private readonly Dictionary<(SessionId Session, string Reason), int> _waitReasons = [];
    private int _expectedTasks;

    /// <summary>Counts the tasks that a client holds back as waiting.</summary>
    public void Apply(SessionCommands.ExpectTasks expected) => _expectedTasks = Math.Max(_expectedTasks, expected.Total);

    /// <summary>Replaces a task's report.</summary>
    public void Apply(SessionCommands.ReportTask report)
    {
        Remove(report.Task);
        _reports[report.Task] = report;
        Count(report, 1);
    }

    /// <summary>Forgets the report of a reservation that a session has completed, if that was a task's.</summary>
    public void OnCompleted(SessionState session, string reservationId)
    {
        Remove(reservationId);

        // A client holds tasks back only while it waits for others.
        if (session.OpenTasks <= _counts.GetValueOrDefault((session.Begun.Id, TaskActivity.Asking)))
        {
            _expectedTasks = 0;
        }
    }

    /// <summary>Returns the counts of a session's finished and open tasks. An open task without a report is waiting.</summary>
    public TaskCounts GetCounts(SessionState session)
    {
        var finished = session.FinishedTasks;
        var others = Enum.GetValues<TaskActivity>().Where(activity => activity != TaskActivity.Waiting).Sum(Get);
        var failed = finished.Failures.Values.Sum(group => group.Count);
        var received = session.OpenTasks + finished.Completed + failed + finished.Canceled;
        var held = session.Ended is null && !session.Begun.Id.IsAccount() ? Math.Max(0, _expectedTasks - received) : 0;
        return new(
            session.OpenTasks - others + held,
            Get(TaskActivity.Running),
            Get(TaskActivity.Asking),
            finished.Completed + Get(TaskActivity.Completed),
            failed + Get(TaskActivity.Failed),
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

    private void Remove(string task)
    {
        if (_reports.Remove(task, out var earlier))
        {
            Count(earlier, -1);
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
