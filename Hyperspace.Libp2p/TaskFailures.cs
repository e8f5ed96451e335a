namespace Hyperspace.Libp2p;

/// <summary>Observes tasks that no caller awaits.</summary>
public static class TaskFailures
{
    /// <summary>Reports a task's exception. Cancellation and disposal are part of a normal shutdown, and are not reported.</summary>
    public static void OnFailure(this Task task, Action<Exception> report) =>
        _ = task.ContinueWith(
            failed =>
            {
                if (failed.Exception?.InnerException is { } error and not (OperationCanceledException or ObjectDisposedException))
                {
                    report(error);
                }
            },
            CancellationToken.None,
            TaskContinuationOptions.OnlyOnFaulted | TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default
        );
}
