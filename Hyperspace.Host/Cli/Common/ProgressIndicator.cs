using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Shows a progress message with the elapsed time once an operation has taken two seconds. Disposing the indicator erases the line.</summary>
internal sealed class ProgressIndicator : IDisposable
{
    public const string EraseLine = "\r\u001b[K";
    private static readonly TimeSpan InitialDelay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(1);
    private readonly Lock _gate = new();
    private readonly TextWriter _terminal;
    private readonly TimeProvider _time;
    private readonly long _startedAt;
    private readonly ITimer _timer;
    private bool _isShown;
    private bool _isDisposed;

    private ProgressIndicator(string message, TextWriter terminal, TimeProvider time)
    {
        Message = message;
        _terminal = terminal;
        _time = time;
        _startedAt = time.GetTimestamp();
        _timer = time.CreateTimer(_ => Show(), null, InitialDelay, RefreshInterval);
    }

    /// <summary>The message that the next refresh shows.</summary>
    public string Message { get; set; }

    /// <summary>Starts a progress indicator on stderr, or returns null if stderr is not a terminal or the message is empty.</summary>
    /// <param name="message">The message to show, such as "Starting the peer".</param>
    public static ProgressIndicator? Start(string message) =>
        Terminal.IsErrorRedirected || message.Length == 0 ? null : Start(message, Terminal.Error, RealTime.Clock);

    /// <summary>Starts a progress indicator with the specified writer and time provider.</summary>
    internal static ProgressIndicator Start(string message, TextWriter terminal, TimeProvider time) => new(message, terminal, time);

    public void Dispose()
    {
        _timer.Dispose();
        lock (_gate)
        {
            _isDisposed = true;
            if (_isShown)
            {
                _terminal.Write(EraseLine);
            }
        }
    }

    private void Show()
    {
        lock (_gate)
        {
            if (!_isDisposed)
            {
                _isShown = true;
                _terminal.Write($"{EraseLine}{Message}: {_time.GetElapsedTime(_startedAt).TotalSeconds:0} s");
            }
        }
    }
}
