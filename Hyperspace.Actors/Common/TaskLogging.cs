using Akka.Event;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Common;

/// <summary>Extension methods that give an owner to a task that no caller awaits. A discarded task would fail silently.</summary>
public static partial class TaskLogging
{
    /// <summary>Logs a warning if a task fails. Cancellation and disposal are part of a normal shutdown, and are not logged.</summary>
    /// <param name="task">The running task.</param>
    /// <param name="log">The owner's log.</param>
    /// <param name="action">The words that complete "Failed to", for example "save the outcomes".</param>
    public static void LogFailure(this Task task, ILoggingAdapter log, string action) => OnFailure(task, error => log.Warning(error, "Failed to {0}.", action));

    /// <inheritdoc cref="LogFailure(Task, ILoggingAdapter, string)"/>
    public static void LogFailure(this Task task, ILogger log, string action) => OnFailure(task, error => LogFailed(log, error, action));

    private static void OnFailure(Task task, Action<Exception> report) =>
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

    [LoggerMessage(EventId = 3190, Level = Microsoft.Extensions.Logging.LogLevel.Warning, Message = "Failed to {Action}.")]
    private static partial void LogFailed(ILogger logger, Exception exception, string action);
}
