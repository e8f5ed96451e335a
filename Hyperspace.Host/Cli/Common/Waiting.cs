namespace Hyperspace.Host.Cli.Common;

/// <summary>Tells a person that something still goes on, and for how long, once it has taken two seconds; the line goes when it is done.</summary>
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

    /// <summary>Begins to wait, for a person at a terminal only.</summary>
    /// <param name="what">What is waited for, as "The peer is starting".</param>
    public static Waiting? For(string what) => Console.IsErrorRedirected ? null : For(what, Console.Error, TimeProvider.System);

    /// <summary>As above, where and by which clock is said.</summary>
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
