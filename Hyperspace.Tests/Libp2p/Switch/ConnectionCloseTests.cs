using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Libp2p.Switch;

public class ConnectionCloseTests
{
    [Fact]
    public async Task Data_arriving_while_a_connection_closes_logs_no_error()
    {
        var (errors, data) = (new ErrorLog(), new byte[512]);
        for (var i = 0; i < 20; i++)
        {
            await using var sender = await TestSwitch.StartAsync();
            await using var closing = await TestSwitch.StartAsync(options => options with { LoggerFactory = errors });
            var reading = new TaskCompletionSource();
            closing.Switch.Handle("/test/sink", async (stream, stop) =>
            {
                for (var (buffer, total) = (new byte[64 * 1024], 0); await stream.ReadAsync(buffer, stop) is > 0 and var read; total += read)
                {
                    _ = total > 100_000 && reading.TrySetResult();
                }
            });
            await sender.Switch.DialAsync(closing.Address);
            var stream = await sender.Switch.OpenStreamAsync(closing.PeerId, ["/test/sink"]);
            var sending = Task.Run(async () =>
            {
                for (var sent = 0; sent < 10_000_000; sent++)
                {
                    await stream.WriteAsync(data);
                }
            });
            await reading.Task.WaitAsync(TestSwitch.Timeout);
            await closing.Switch.DisposeAsync();
            await Assert.ThrowsAnyAsync<IOException>(() => sending.WaitAsync(TestSwitch.Timeout));
        }

        Assert.Empty(errors.Lines);
    }

    private sealed class ErrorLog : ILoggerFactory, ILogger
    {
        public ConcurrentQueue<string> Lines { get; } = new();

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Error;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (IsEnabled(logLevel))
            {
                Lines.Enqueue($"{formatter(state, exception)} {exception}");
            }
        }

        public void Dispose() { }
    }
}
