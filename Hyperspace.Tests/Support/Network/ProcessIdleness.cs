using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Tests.Network;

/// <summary>
/// Detects that nothing in this process can run until a timer fires. Mailboxes, pipes and background tasks all run on the thread pool, and SQLite's writers
/// count their work in <see cref="DiskWork"/>. A thread that is blocked or preempted stays counted, so the result does not depend on the machine's load.
/// Sockets, child processes and system timers are not visible.
/// </summary>
internal static class ProcessIdleness
{
    private const int CalibrationSamples = 200;

    // The test runner blocks some pool threads for the life of the process.
    private static int _runnerThreads = -1;

    /// <summary>Returns whether the process is idle. Call this method from a single thread outside the pool.</summary>
    public static bool IsIdle()
    {
        if (_runnerThreads < 0)
        {
            _runnerThreads = CountRunnerThreads();
        }

        // Work moves from the disk to the queue to a thread to completion. Reading the counters in that order cannot miss it.
        var completed = ThreadPool.CompletedWorkItemCount;
        if (DiskWork.Pending > 0 || ThreadPool.PendingWorkItemCount > 0)
        {
            return false;
        }

        var busy = CountBusyThreads();
        _runnerThreads = Math.Min(_runnerThreads, busy);
        return busy == _runnerThreads && ThreadPool.CompletedWorkItemCount == completed;
    }

    public static string Describe() =>
        $"{CountBusyThreads() - _runnerThreads} busy pool threads, {ThreadPool.PendingWorkItemCount} queued items, {DiskWork.Pending} disk operations";

    private static int CountRunnerThreads()
    {
        var fewest = int.MaxValue;
        for (var i = 0; i < CalibrationSamples && fewest > 0; i++)
        {
            fewest = Math.Min(fewest, CountBusyThreads());
            Thread.Sleep(1);
        }

        return fewest;
    }

    private static int CountBusyThreads()
    {
        ThreadPool.GetMaxThreads(out var maximum, out _);
        ThreadPool.GetAvailableThreads(out var available, out _);
        return maximum - available;
    }
}
