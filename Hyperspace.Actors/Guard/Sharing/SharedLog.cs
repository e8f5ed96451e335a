using System.Runtime.InteropServices;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>
/// Logs the data that has left this peer. The sending thread only increments a counter or copies the message. Parsing, redaction and disk access happen
/// later, in batches. This type is thread-safe.
/// </summary>
public sealed partial class SharedLog : IHttpTrafficLog, ISharedListEraser, IDisposable
{
    private readonly Lock _pendingGate = new();
    private readonly Lock _storeGate = new();
    private readonly SharedLogStore _store;
    private readonly PeerId _self;
    private readonly IPeerDirectory _directory;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly ITimer _timer;
    private Batch _pending = new();
    private bool _isDisposed;
    private long _expiredHour = -1;

    internal SharedLog(SharedLogStore store, PeerId self, IPeerDirectory directory, TimeProvider time, ILogger logger)
    {
        _store = store;
        _self = self;
        _directory = directory;
        _time = time;
        _logger = logger;
        _timer = time.CreateTimer(_ => Flush(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The time after which the next write or query erases the text of a call.</summary>
    internal TimeSpan Retention { get; init; } = TimeSpan.MaxValue;

    /// <summary>Returns the matching entries, newest first, including those that were not written yet.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public IReadOnlyList<SharedEntry> List(SharedFilter filter)
    {
        lock (_storeGate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            Flush();
            try
            {
                Expire();
                return _store.List(filter);
            }
            catch (Exception e) when (e is SqliteException or UnauthorizedAccessException or DatabaseException)
            {
                throw new IOException(e.Message, e);
            }
        }
    }

    /// <inheritdoc/>
    public void RecordRequest(string method, Uri url, ReadOnlyMemory<byte> body, bool hasPayment)
    {
        var name = $"{method} {url.AbsolutePath}{(url.Query.Length > 0 ? "?…" : "")}";
        Record(new Route(hasPayment ? Medium.HttpPayment : Medium.HttpRequest, name, Recipient.ForUrl(url.GetOrigin())), body.ToArray());
    }

    /// <inheritdoc/>
    public void RecordSale() => Count(new Route(Medium.HttpSale, "", Recipient.ForUrl("HTTP clients")));

    /// <summary>Lists lessons that a task carries to a peer outside their audience. Unlike the calls, all of them are listed.</summary>
    public void RecordLessons(string peerId, string taskType, IEnumerable<string> texts)
    {
        foreach (var text in texts)
        {
            Count(new Route(Medium.TaskLesson, $"{taskType}: {text}", Recipient.ForPeer(peerId)));
        }
    }

    /// <inheritdoc/>
    public void EraseRecords(IReadOnlyList<string> ids) => Erase(ids, []);

    /// <inheritdoc/>
    public void EraseLessons(string taskType, IReadOnlyList<string> texts) =>
        Erase([], [.. texts.Select(text => RecordSummaries.DescribeLesson(new() { TaskType = taskType, Text = text }).Text)]);

    /// <summary>Writes the pending entries and closes the file.</summary>
    public void Dispose()
    {
        lock (_storeGate)
        {
            if (_isDisposed)
            {
                return;
            }

            // Recording stops first. A message that arrived during the last write would be written to the closed file.
            lock (_pendingGate)
            {
                _isDisposed = true;
                _timer.Dispose();
            }

            Flush();
            _store.Dispose();
        }
    }

    /// <summary>Counts a message without looking at its content.</summary>
    internal void Count(Route route) => Add(route, maxListed: 0, payload: default, request: default);

    /// <summary>Records a message with its content. If the current batch has reached its limits, the message is only counted.</summary>
    /// <remarks>The bytes are read at the next write, so they must not change.</remarks>
    internal void Record(Route route, ReadOnlyMemory<byte> payload, ReadOnlyMemory<byte> request = default) =>
        Add(
            route,
            route.Medium is Medium.Gossip or Medium.Circle or Medium.Index ? SharingLimits.MaxRecordsPerWrite : SharingLimits.MaxCallsPerWrite,
            payload,
            request
        );

    private void Add(Route route, int maxListed, ReadOnlyMemory<byte> payload, ReadOnlyMemory<byte> request)
    {
        var now = _time.GetUtcNow();
        lock (_pendingGate)
        {
            if (_isDisposed)
            {
                return;
            }

            var batch = _pending;
            if (batch.Counters.Count >= SharingLimits.MaxPendingCounters && !batch.Counters.ContainsKey(route))
            {
                route = new Route(route.Medium, "", route.To with { Name = "various" });
                maxListed = 0;
            }

            ref var counter = ref CollectionsMarshal.GetValueRefOrAddDefault(batch.Counters, route, out _);
            if (counter.Listed < maxListed && batch.Bytes + payload.Length + request.Length <= SharingLimits.MaxPendingBytes)
            {
                counter.Listed++;
                batch.Bytes += payload.Length + request.Length;
                batch.Messages.Add(new OutboundMessage(route, now, payload, request));
            }
            else
            {
                if (counter.Unlisted == 0)
                {
                    counter.FirstAt = now;
                }

                counter.Unlisted++;
                counter.At = now;
            }

            var isUrgent = maxListed > 0 || route.Medium == Medium.TaskLesson || batch.Counters.Count > SharingLimits.MaxPendingCounters / 2;
            var delay = SharingLimits.RoutineWriteDelay;
            if (isUrgent)
            {
                delay = SharingLimits.ContentWriteDelay;
            }
            else if (counter.Unlisted == 1 && !RouteSummaries.IsRoutine(route))
            {
                delay = SharingLimits.CounterWriteDelay;
            }

            if (delay < batch.WriteDelay)
            {
                batch.WriteDelay = delay;
                _timer.Change(delay, Timeout.InfiniteTimeSpan);
            }
        }
    }

    private void Erase(IReadOnlyList<string> ids, IReadOnlyList<string> summaries)
    {
        lock (_storeGate)
        {
            if (_isDisposed)
            {
                return;
            }

            Flush();
            try
            {
                _store.Erase(ids, summaries);
            }
            catch (Exception e) when (e is SqliteException or IOException or UnauthorizedAccessException or DatabaseException)
            {
                LogEraseFailed(_logger, SharedLogStore.FileName, e.Message);
            }
        }
    }

    private void Flush()
    {
        lock (_storeGate)
        {
            Batch batch;
            lock (_pendingGate)
            {
                batch = _pending;
                _pending = new Batch();
            }

            if (batch.Counters.Count == 0)
            {
                return;
            }

            try
            {
                _store.Add(ToEntries(batch));
                Expire();
            }
            catch (Exception e) when (e is SqliteException or IOException or UnauthorizedAccessException or DatabaseException)
            {
                LogWriteFailed(_logger, SharedLogStore.FileName, batch.Counters.Values.Sum(counter => counter.Listed + counter.Unlisted), e.Message);
            }
        }
    }

    private void Expire()
    {
        var nowMs = _time.GetUtcNow().ToUnixTimeMilliseconds();
        if (nowMs / TimeSpan.MillisecondsPerHour != _expiredHour)
        {
            _expiredHour = nowMs / TimeSpan.MillisecondsPerHour;
            _store.Expire(nowMs - (long)Retention.TotalMilliseconds);
        }
    }

    private List<SharedEntry> ToEntries(Batch batch)
    {
        var listed =
            from message in batch.Messages
            from summary in MessageSummaries.Describe(message, _self, _directory.IsTrusted(message.Route.To.Name))
            group message.At by (Summary: summary, message.Route.To) into times
            select new SharedEntry(times.Key.Summary.Kind, times.Key.To, times.Key.Summary.Id, times.Key.Summary.Text, times.Min(), times.Max(), times.Count());
        var onlyCounted =
            from pair in batch.Counters
            where pair.Value.Unlisted > 0
            let summary = RouteSummaries.Describe(pair.Key)
            select new SharedEntry(summary.Kind, pair.Key.To, summary.Id, summary.Text, pair.Value.FirstAt, pair.Value.At, pair.Value.Unlisted);
        return [.. listed, .. onlyCounted];
    }

    [LoggerMessage(EventId = 3701, Level = LogLevel.Warning, Message = "Failed to write {File}, so 'hyperspace shared' omits {Count} messages: {Error}")]
    private static partial void LogWriteFailed(ILogger logger, string file, long count, string error);

    [LoggerMessage(EventId = 3702, Level = LogLevel.Warning, Message = "Failed to erase deleted text from {File}: {Error}")]
    private static partial void LogEraseFailed(ILogger logger, string file, string error);

    private record struct Counter(int Listed, long Unlisted, DateTimeOffset FirstAt, DateTimeOffset At);

    private sealed class Batch
    {
        public Dictionary<Route, Counter> Counters { get; } = [];

        public List<OutboundMessage> Messages { get; } = [];

        public long Bytes { get; set; }

        public TimeSpan WriteDelay { get; set; } = TimeSpan.MaxValue;
    }
}
