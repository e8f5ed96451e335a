using System.Collections.Concurrent;
using System.Globalization;
using Akka.Actor;
using Akka.Event;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>The progress of a long-running operation.</summary>
/// <param name="Description">A description of the operation, for example "Indexing the documents of /docs".</param>
/// <param name="Done">The number of units completed.</param>
/// <param name="Total">The total number of units as currently known, or 0 if progress is not counted.</param>
/// <param name="LastOutput">The latest output of the program that performs the operation, or an empty string if there is none.</param>
/// <param name="Elapsed">The time since the operation started.</param>
public sealed record WorkProgress(string Description, long Done, long Total, string LastOutput, TimeSpan Elapsed)
{
    /// <summary>Formats the progress as one human-readable line.</summary>
    public override string ToString()
    {
        var counted = Total > 0 ? string.Create(CultureInfo.InvariantCulture, $": {Done} of {Total}") : "";
        var lastOutput = LastOutput.Length > 0 ? $". Last output: {LastOutput}" : "";
        return string.Create(CultureInfo.InvariantCulture, $"{Description}{counted}, {Elapsed.TotalSeconds:0} s elapsed{lastOutput}");
    }
}

/// <summary>
/// Tracks the progress of long-running operations that callers may be waiting for, such as initial indexing, fetching missed records and downloading programs.
/// An operation appears in the progress list after two seconds, and in the log after ten seconds.
/// </summary>
public sealed class BackgroundWork : IExtension
{
    private static readonly TimeSpan ListingDelay = TimeSpan.FromSeconds(2);
    private readonly ConcurrentDictionary<WorkItem, bool> _inProgress = new();

    private BackgroundWork() { }

    /// <summary>The operations currently in progress, oldest first.</summary>
    public IReadOnlyList<WorkProgress> InProgress =>
        [.. _inProgress.Keys.Select(item => item.Progress).Where(progress => progress.Elapsed >= ListingDelay).OrderByDescending(progress => progress.Elapsed)];

    /// <summary>Returns the instance that belongs to a peer's actor system.</summary>
    public static BackgroundWork For(ActorSystem peer) => peer.WithExtension<BackgroundWork, Provider>();

    /// <summary>Returns a delegate that starts tracking an operation. The operation's progress is written to the given component's logger.</summary>
    /// <param name="peer">The peer's actor system.</param>
    /// <param name="component">The type that names the logger.</param>
    /// <param name="time">The time provider.</param>
    internal static BeginWork For(ActorSystem peer, Type component, TimeProvider time)
    {
        var work = For(peer);
        var log = Logging.GetLogger(peer, component);
        return (description, lastOutput) => work.Begin(description, lastOutput, time, message => log.Info("{0}", message));
    }

    /// <summary>Starts tracking an operation. Dispose the returned item when the operation ends.</summary>
    /// <param name="description">A description of the operation, for example "Indexing the documents of /docs".</param>
    /// <param name="lastOutput">Returns the latest output of the program that performs the operation.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="log">Receives the progress log lines.</param>
    internal WorkItem Begin(string description, Func<string>? lastOutput, TimeProvider time, Action<string> log)
    {
        var item = new WorkItem(description, lastOutput, time, log, ended => _inProgress.TryRemove(ended, out _));
        _inProgress[item] = true;
        return item;
    }

    private sealed class Provider : ExtensionIdProvider<BackgroundWork>
    {
        public override BackgroundWork CreateExtension(ExtendedActorSystem system) => new();
    }
}

/// <summary>Starts tracking a long-running operation. Dispose the returned item when the operation ends.</summary>
/// <param name="description">A description of the operation, for example "Indexing the documents of /docs".</param>
/// <param name="lastOutput">Returns the latest output of the program that performs the operation.</param>
internal delegate WorkItem BeginWork(string description, Func<string>? lastOutput = null);

/// <summary>A long-running operation tracked by <see cref="BackgroundWork"/>.</summary>
internal sealed class WorkItem : IDisposable
{
    private static readonly TimeSpan FirstLogDelay = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(30);
    private readonly string _description;
    private readonly Func<string>? _lastOutput;
    private readonly TimeProvider _time;
    private readonly Action<string> _log;
    private readonly Action<WorkItem> _onEnded;
    private readonly long _startedAt;
    private readonly ITimer _timer;
    private long _done;
    private long _total;
    private volatile bool _hasLogged;

    public WorkItem(string description, Func<string>? lastOutput, TimeProvider time, Action<string> log, Action<WorkItem> ended)
    {
        _description = description;
        _lastOutput = lastOutput;
        _time = time;
        _log = log;
        _onEnded = ended;
        _startedAt = time.GetTimestamp();
        _timer = time.CreateTimer(_ => LogProgress(), null, FirstLogDelay, LogInterval);
    }

    /// <summary>The current progress of the operation.</summary>
    public WorkProgress Progress =>
        new(_description, Interlocked.Read(ref _done), Interlocked.Read(ref _total), _lastOutput?.Invoke() ?? "", _time.GetElapsedTime(_startedAt));

    /// <summary>Updates the completed and total counts.</summary>
    public void Report(long done, long total)
    {
        Interlocked.Exchange(ref _done, done);
        Interlocked.Exchange(ref _total, total);
    }

    public void Dispose()
    {
        _timer.Dispose();
        _onEnded(this);
        if (_hasLogged)
        {
            _log(string.Create(CultureInfo.InvariantCulture, $"{_description}: finished after {_time.GetElapsedTime(_startedAt).TotalSeconds:0} s"));
        }
    }

    private void LogProgress()
    {
        _hasLogged = true;
        _log(Progress.ToString());
    }
}
