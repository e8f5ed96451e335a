using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Process;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Host;

public sealed class BackgroundFailureTests
{
    private readonly WarningLog _log = new();
    private readonly InvalidOperationException _bug = new();
    private readonly ObjectDisposedException _shutdown = new("store");

    [Fact]
    public void Owner_logs_a_failure_immediately_but_not_a_shutdown()
    {
        Task.FromException(_bug).LogFailure(_log, "save");
        Task.FromException(_shutdown).LogFailure(_log, "save");
        Assert.Same(_bug, Assert.Single(_log.Errors));
    }

    [Fact]
    public void Failure_without_an_owner_is_logged_when_its_task_is_collected()
    {
        using var logger = new UnobservedTaskLogger(_log);
        Abandon(_bug);
        Abandon(_shutdown);
        GC.Collect();
        GC.WaitForPendingFinalizers();
        Assert.Contains(_bug, _log.Errors);
        Assert.DoesNotContain(_shutdown, _log.Errors);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static void Abandon(Exception error) => _ = Task.FromException(error);

    private sealed class WarningLog : ILogger
    {
        public ConcurrentQueue<Exception?> Errors { get; } = new();

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (IsEnabled(logLevel))
            {
                Errors.Enqueue(exception);
            }
        }
    }
}
