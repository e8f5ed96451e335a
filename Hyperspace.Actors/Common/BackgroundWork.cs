using System.Collections.Concurrent;
using System.Globalization;
using Akka.Actor;
using Akka.Event;

namespace Hyperspace.Actors.Common;

/// <summary>The progress of a long-running operation.</summary>
/// <param name="What">A description of the operation, for example "Indexing the documents of /docs".</param>
/// <param name="Done">The number of units completed.</param>
/// <param name="Total">The total number of units as currently known, or 0 if progress is not counted.</param>
/// <param name="Said">The latest output of the program that performs the operation, or an empty string if there is none.</param>
/// <param name="Elapsed">The time since the operation started.</param>
public sealed record WorkProgress(string What, long Done, long Total, string Said, TimeSpan Elapsed)
{
    /// <summary>Formats the progress as one human-readable line.</summary>
    public override string ToString()
    {
        var counted = Total > 0 ? string.Create(CultureInfo.InvariantCulture, $": {Done} of {Total}") : "";
        var said = Said.Length > 0 ? $". Last output: {Said}" : "";
        return string.Create(CultureInfo.InvariantCulture, $"{What}{counted}, {Elapsed.TotalSeconds:0} s elapsed{said}");
    }
}

/// <summary>
/// Tracks the progress of long-running operations that callers may be waiting for, such as initial indexing, fetching missed records and downloading programs.
/// An operation is listed after two seconds and logged after ten seconds.
/// </summary>
public sealed class BackgroundWork : IExtension
{
    private static readonly TimeSpan ListedAfter = TimeSpan.FromSeconds(2);
    private readonly ConcurrentDictionary<WorkItem, bool> _underway = new();

    private BackgroundWork() { }

    /// <summary>The operations currently in progress, oldest first.</summary>
    public IReadOnlyList<WorkProgress> Underway =>
        [.. _underway.Keys.Select(item => item.Progress).Where(progress => progress.Elapsed >= ListedAfter).OrderByDescending(progress => progress.Elapsed)];

    /// <summary>Returns the tracker of a peer's actor system.</summary>
    public static BackgroundWork Of(ActorSystem peer) => peer.WithExtension<BackgroundWork, Provider>();

    /// <summary>Returns a delegate that starts tracked operations and logs their progress under a component's logger.</summary>
    /// <param name="peer">The peer's actor system.</param>
    /// <param name="part">The type that names the logger.</param>
    /// <param name="time">The time provider.</param>
    internal static BeginWork Of(ActorSystem peer, Type part, TimeProvider time)
    {
        var (work, log) = (Of(peer), Logging.GetLogger(peer, part));
        return (what, said) => work.Begin(what, said, time, sentence => log.Info("{0}", sentence));
    }

    /// <summary>Starts tracking an operation. Dispose the returned item when the operation ends.</summary>
    /// <param name="what">A description of the operation, for example "Indexing the documents of /docs".</param>
    /// <param name="said">Returns the latest output of the program that performs the operation.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="tell">Receives the progress log lines.</param>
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

/// <summary>Starts tracking a long-running operation. Dispose the returned item when the operation ends.</summary>
/// <param name="what">A description of the operation, for example "Indexing the documents of /docs".</param>
/// <param name="said">Returns the latest output of the program that performs the operation.</param>
internal delegate WorkItem BeginWork(string what, Func<string>? said = null);

/// <summary>A long-running operation tracked by <see cref="BackgroundWork"/>.</summary>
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

    /// <summary>The current progress of the operation.</summary>
    public WorkProgress Progress => new(_what, Interlocked.Read(ref _done), Interlocked.Read(ref _total), _said?.Invoke() ?? "", _time.GetElapsedTime(_since));

    /// <summary>Updates the completed and total counts.</summary>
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
            _tell(string.Create(CultureInfo.InvariantCulture, $"{_what}: finished after {_time.GetElapsedTime(_since).TotalSeconds:0} s"));
        }
    }

    private void Tell()
    {
        _isTold = true;
        _tell(Progress.ToString());
    }
}
