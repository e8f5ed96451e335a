using System.Collections.Concurrent;
using Hyperspace.Client;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Host;

/// <summary>Collects a client's warnings and errors.</summary>
internal sealed class ClientLogCapture : ILogger<HyperspaceClient>
{
    public ConcurrentQueue<(string Message, Exception? Error)> Entries { get; } = [];

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        Entries.Enqueue((formatter(state, exception), exception));
}
