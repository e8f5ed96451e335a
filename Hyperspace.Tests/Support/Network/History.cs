using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Network;

/// <summary>The faults, operations and log messages of a test network, in order. Set <c>HYPERSPACE_LOG</c> to record more than warnings.</summary>
internal sealed class History(TimeProvider time)
{
    private readonly ConcurrentQueue<string> _lines = new();
    private readonly long _started = time.GetTimestamp();

    public IReadOnlyCollection<string> Lines => _lines;

    public void Add(string line) => _lines.Enqueue($@"{time.GetElapsedTime(_started):hh\:mm\:ss\.fff} {line}");

    public ILoggerProvider CreateLoggers(string peer) => new PeerLogger(this, peer);

    public override string ToString() => string.Join('\n', _lines);

    private sealed class PeerLogger(History history, string peer) : ILoggerProvider, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            history.Add($"    {peer} {logLevel}: {formatter(state, exception)} {Describe(exception)}");

        public void Dispose() { }

        // The stack trace of an injected fault is noise.
        private static string? Describe(Exception? exception) =>
            exception?.GetBaseException() is Microsoft.Data.Sqlite.SqliteException { SqliteErrorCode: 13 } full ? full.Message : exception?.ToString();
    }
}
