using Akka.Event;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Extension methods that give an owner to a task that no caller awaits. A discarded task would fail silently.</summary>
public static partial class TaskLogging
{
    /// <summary>Logs a warning if a task fails. Cancellation and disposal are part of a normal shutdown, and are not logged.</summary>
    /// <param name="task">The running task.</param>
    /// <param name="log">The owner's log.</param>
    /// <param name="action">The words that complete "Failed to", for example "save the outcomes".</param>
    public static void LogFailure(this Task task, ILoggingAdapter log, string action) => task.OnFailure(error => log.Warning(error, "Failed to {0}.", action));

    /// <inheritdoc cref="LogFailure(Task, ILoggingAdapter, string)"/>
    public static void LogFailure(this Task task, ILogger log, string action) => task.OnFailure(error => LogFailed(log, error, action));

    [LoggerMessage(EventId = 3190, Level = Microsoft.Extensions.Logging.LogLevel.Warning, Message = "Failed to {Action}.")]
    private static partial void LogFailed(ILogger logger, Exception exception, string action);
}
