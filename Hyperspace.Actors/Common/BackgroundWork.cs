using System.Collections.Concurrent;
using System.Globalization;
using Akka.Actor;
using Akka.Event;

namespace Hyperspace.Actors.Common;

/// <summary>How far something is that takes long.</summary>
/// <param name="What">What is done, as "Indexing the documents of /docs".</param>
/// <param name="Done">How much of it is done.</param>
/// <param name="Total">How much there is, as far as that is known; 0: nobody counts.</param>
/// <param name="Said">The last words of the program that does it; empty when there are none.</param>
/// <param name="Elapsed">Since it began.</param>
public sealed record WorkProgress(string What, long Done, long Total, string Said, TimeSpan Elapsed)
{
    /// <summary>One sentence for people.</summary>
    public override string ToString()
    {
        var counted = Total > 0 ? string.Create(CultureInfo.InvariantCulture, $": {Done} of {Total}") : "";
        var said = Said.Length > 0 ? $". It said last: {Said}" : "";
        return string.Create(CultureInfo.InvariantCulture, $"{What}{counted}, {Elapsed.TotalSeconds:0} s so far{said}");
    }
}

/// <summary>
/// What a peer does that others wait for, and how far it is: first indexes, records that it missed, programs that are downloaded. It is listed once it has
/// taken two seconds, and logged from ten seconds on.
/// </summary>
public sealed class BackgroundWork : IExtension
{
    private static readonly TimeSpan ListedAfter = TimeSpan.FromSeconds(2);
    private readonly ConcurrentDictionary<WorkItem, bool> _underway = new();

    private BackgroundWork() { }

    /// <summary>What is under way now, the oldest first.</summary>
    public IReadOnlyList<WorkProgress> Underway =>
        [.. _underway.Keys.Select(item => item.Progress).Where(progress => progress.Elapsed >= ListedAfter).OrderByDescending(progress => progress.Elapsed)];

    /// <summary>That of a peer.</summary>
    public static BackgroundWork Of(ActorSystem peer) => peer.WithExtension<BackgroundWork, Provider>();

    /// <summary>Begins pieces of work whose lines are in the log of a part of the peer.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="part">Names the logger.</param>
    /// <param name="time">The time.</param>
    internal static BeginWork Of(ActorSystem peer, Type part, TimeProvider time)
    {
        var (work, log) = (Of(peer), Logging.GetLogger(peer, part));
        return (what, said) => work.Begin(what, said, time, sentence => log.Info("{0}", sentence));
    }

    /// <summary>Begins a piece of work, which ends when it is disposed.</summary>
    /// <param name="what">What is done, as "Indexing the documents of /docs".</param>
    /// <param name="said">The last words of the program that does it.</param>
    /// <param name="time">The time.</param>
    /// <param name="tell">Receives the lines of the log.</param>
    internal WorkItem Begin(string what, Func<string>? said, TimeProvider time, Action<string> tell)
    {
        var item = new WorkItem(what, said, time, tell, ended => _underway.TryRemove(ended, out _));
        _underway[item] = true;
        return item;
    }

    private sealed class Provider : ExtensionIdProvider<BackgroundWork>
    {
        public override BackgroundWork CreateExtension(ExtendedActorSystem system) => new();
    }
}

/// <summary>Begins a piece of long work; dispose it when it is over.</summary>
/// <param name="what">What is done, as "Indexing the documents of /docs".</param>
/// <param name="said">The last words of the program that does it.</param>
internal delegate WorkItem BeginWork(string what, Func<string>? said = null);

/// <summary>A piece of long work.</summary>
internal sealed class WorkItem : IDisposable
{
    private static readonly TimeSpan FirstLine = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan LaterLines = TimeSpan.FromSeconds(30);
    private readonly string _what;
    private readonly Func<string>? _said;
    private readonly TimeProvider _time;
    private readonly Action<string> _tell;
    private readonly Action<WorkItem> _ended;
    private readonly long _since;
    private readonly ITimer _timer;
    private long _done;
    private long _total;
    private volatile bool _isTold;

    public WorkItem(string what, Func<string>? said, TimeProvider time, Action<string> tell, Action<WorkItem> ended)
    {
        (_what, _said, _time, _tell, _ended, _since) = (what, said, time, tell, ended, time.GetTimestamp());
        _timer = time.CreateTimer(_ => Tell(), null, FirstLine, LaterLines);
    }

    /// <summary>How far it is.</summary>
    public WorkProgress Progress => new(_what, Interlocked.Read(ref _done), Interlocked.Read(ref _total), _said?.Invoke() ?? "", _time.GetElapsedTime(_since));

    /// <summary>It has come so far.</summary>
    public void Report(long done, long total)
    {
        Interlocked.Exchange(ref _done, done);
        Interlocked.Exchange(ref _total, total);
    }

    public void Dispose()
    {
        _timer.Dispose();
        _ended(this);
        if (_isTold)
        {
            _tell(string.Create(CultureInfo.InvariantCulture, $"{_what}: ended after {_time.GetElapsedTime(_since).TotalSeconds:0} s"));
        }
    }

    private void Tell()
    {
        _isTold = true;
        _tell(Progress.ToString());
    }
}
