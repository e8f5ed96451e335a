using Microsoft.Extensions.Logging;

namespace Hyperspace.Client;

/// <summary>The client's log messages.</summary>
internal static partial class ClientLog
{
    /// <summary>The logger of a client without a host. It writes warnings and errors to standard error.</summary>
    public static ILogger StandardError { get; } = new StandardErrorLogger();

    [LoggerMessage(EventId = 1, Level = LogLevel.Information, Message = "Serving {ToolId}. {Access}")]
    public static partial void Serving(this ILogger logger, string toolId, string access);

    [LoggerMessage(EventId = 2, Level = LogLevel.Warning, Message = "The offer '{Name}' is waiting for its peer. {Reason}")]
    public static partial void OfferWaiting(this ILogger logger, string name, string reason);

    [LoggerMessage(EventId = 3, Level = LogLevel.Error, Message = "The peer ended the offer '{Name}'. {Reason}")]
    public static partial void OfferEnded(this ILogger logger, string name, string reason);

    [LoggerMessage(EventId = 4, Level = LogLevel.Error, Message = "The handler of '{Name}' failed in {WorkId}.")]
    public static partial void HandlerFailed(this ILogger logger, Exception error, string name, string workId);

    [LoggerMessage(EventId = 5, Level = LogLevel.Warning, Message = "The result of '{Name}' in {WorkId} could not be delivered. {Reason}")]
    public static partial void ResultRejected(this ILogger logger, string name, string workId, string reason);

    [LoggerMessage(EventId = 6, Level = LogLevel.Information, Message = "Connected to the Hyperspace peer at {Address}")]
    public static partial void Connected(this ILogger logger, object address);

    [LoggerMessage(EventId = 7, Level = LogLevel.Error, Message = "{Problem}")]
    public static partial void Misconfigured(this ILogger logger, string problem);

    [LoggerMessage(EventId = 8, Level = LogLevel.Warning, Message = "The handler of '{Name}' rejected the input of {WorkId}. {Reason}")]
    public static partial void InputRejected(this ILogger logger, string name, string workId, string reason);

    [LoggerMessage(
        EventId = 9,
        Level = LogLevel.Warning,
        Message = "Session {SessionId} has ended, but its work continues and is paid (tasks: {Tasks}, calls: {Calls}). "
            + "To stop it, run: hyperspace session cancel {SessionId}"
    )]
    public static partial void SessionStillRuns(this ILogger logger, string sessionId, int tasks, int calls);

    [LoggerMessage(EventId = 10, Level = LogLevel.Warning, Message = "Task {TaskId} is blocked: {Reason}")]
    public static partial void TaskBlocked(this ILogger logger, string taskId, string reason);

    [LoggerMessage(EventId = 11, Level = LogLevel.Debug, Message = "The progress of a task is unavailable. {Reason}")]
    public static partial void ProgressUnavailable(this ILogger logger, string reason);

    [LoggerMessage(
        EventId = 12,
        Level = LogLevel.Warning,
        Message = "The peer did not confirm the cancellation, so work may continue. Check 'hyperspace task list'. {Reason}"
    )]
    public static partial void AbortUnconfirmed(this ILogger logger, string reason);

    private sealed class StandardErrorLogger : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Console.Error.WriteLine($"Hyperspace: {formatter(state, exception)} {exception}".TrimEnd());
    }
}
