namespace Hyperspace.Host.Cli.Common;

/// <summary>Shows a progress message with the elapsed time once an operation has taken two seconds. Disposing the indicator erases the line.</summary>
internal sealed class Waiting : IDisposable
{
    private const string Erase = "\r\u001b[K";
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Step = TimeSpan.FromSeconds(1);
    private readonly Lock _gate = new();
    private readonly TextWriter _terminal;
    private readonly TimeProvider _time;
    private readonly long _since;
    private readonly ITimer _timer;
    private readonly string _what;
    private bool _isShown;
    private bool _isOver;

    private Waiting(string what, TextWriter terminal, TimeProvider time)
    {
        (_what, _terminal, _time, _since) = (what, terminal, time, time.GetTimestamp());
        _timer = time.CreateTimer(_ => Show(), null, Patience, Step);
    }

    /// <summary>Starts a progress indicator on stderr, or returns null if stderr is not a terminal.</summary>
    /// <param name="what">The message to show, such as "Starting the peer".</param>
    public static Waiting? For(string what) => Console.IsErrorRedirected ? null : For(what, Console.Error, TimeProvider.System);

    /// <summary>Starts a progress indicator with the specified writer and time provider.</summary>
    internal static Waiting For(string what, TextWriter terminal, TimeProvider time) => new(what, terminal, time);

    public void Dispose()
    {
        _timer.Dispose();
        lock (_gate)
        {
            _isOver = true;
            if (_isShown)
            {
                _terminal.Write(Erase);
            }
        }
    }

    private void Show()
    {
        lock (_gate)
        {
            if (!_isOver)
            {
                _isShown = true;
                _terminal.Write($"{Erase}{_what}: {_time.GetElapsedTime(_since).TotalSeconds:0} s");
            }
        }
    }
}
