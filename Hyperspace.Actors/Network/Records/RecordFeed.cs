using System.Collections.Concurrent;
using System.Threading.Channels;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Records;

/// <summary>A batch of changes to a view. Apply the removals first: a record whose audience changed is in both lists. A change can arrive twice.</summary>
/// <param name="Removed">The IDs of the records that were replaced, deleted, evicted or excluded. The view may not have all of them.</param>
/// <param name="Added">The new records, in storage order. They are verified and accepted, but their payloads are not validated.</param>
internal sealed record RecordChanges(IReadOnlyList<string> Removed, IReadOnlyList<SignedEnvelope> Added);

/// <summary>Keeps one view equal to the store. See <see cref="RecordExchange.Subscribe"/> for the guarantees. Dispose the feed to stop it.</summary>
internal sealed partial class RecordFeed(
    RecordStore store,
    IReadOnlyList<string> types,
    Func<RecordChanges, CancellationToken, Task> handler,
    TimeProvider time,
    ILogger logger
) : IDisposable
{
    private const int BatchSize = 256;

    // With this many failed records, the view itself is failing, so further records wait.
    private const int MaxFailedRecords = 1024;

    private static readonly TimeSpan InitialBackoff = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(1);

    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly CancellationTokenSource _stopping = new();

    // The IDs for which the view may differ from the store. The queue is no longer than the view and the store together.
    private readonly ConcurrentQueue<string> _stale = new();
    private readonly HashSet<string> _failed = [];
    private TaskCompletionSource<bool> _nextPass = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _position;
    private long _deliveredVersion = -1;
    private volatile bool _isFailing;

    /// <summary>The feed's first envelope type if its last delivery failed, or null.</summary>
    public string? FailingType => _isFailing && !IsStopped ? types[0] : null;

    /// <summary>Whether the feed has been stopped.</summary>
    public bool IsStopped => _stopping.IsCancellationRequested;

    /// <summary>Returns the IDs and audiences of the records that a view on disk already has. Null for a view that starts empty.</summary>
    public Func<Task<IReadOnlyDictionary<string, Audience>>>? GetKnownAsync { private get; set; }

    /// <summary>Waits until the handler has received every change that was committed before this call. The result is false if a delivery failed.</summary>
    public Task<bool> WaitAsync()
    {
        if (Volatile.Read(ref _deliveredVersion) == store.Version && !IsStopped)
        {
            return Task.FromResult(true);
        }

        var pass = Volatile.Read(ref _nextPass).Task;
        return _signal.Writer.TryWrite(true) ? pass : Task.FromResult(false);
    }

    /// <summary>Notes the effects of a transaction.</summary>
    public void Notify(RecordCommit commit)
    {
        var deleted = commit.Deleted.FindAll(row => row.Position <= Volatile.Read(ref _position) && types.Contains(row.Type));
        foreach (var row in deleted)
        {
            _stale.Enqueue(row.Id);
        }

        if (deleted.Count > 0 || commit.Added.Exists(row => types.Contains(row.Type)))
        {
            _signal.Writer.TryWrite(true);
        }
    }

    /// <summary>Delivers changes until the feed is disposed.</summary>
    public async Task RunAsync()
    {
        var backoff = InitialBackoff;
        var retry = Task.CompletedTask;
        do
        {
            var pass = Interlocked.Exchange(ref _nextPass, new(TaskCreationOptions.RunContinuationsAsynchronously));
            var version = store.Version;
            var isComplete = await TryDeliverAllAsync(retriesFailed: retry.IsCompleted).ConfigureAwait(false);
            if (isComplete)
            {
                backoff = InitialBackoff;
            }
            else if (retry.IsCompleted)
            {
                retry = Task.Delay(backoff, time, _stopping.Token);
                _ = retry.ContinueWith(_ => _signal.Writer.TryWrite(true), TaskScheduler.Default);
                backoff = ExponentialBackoff.GetNext(backoff, MaxBackoff);
            }

            _isFailing = !isComplete;
            Volatile.Write(ref _deliveredVersion, isComplete ? version : -1);
            pass.SetResult(isComplete);
        } while (await _signal.Reader.WaitToReadAsync().ConfigureAwait(false) && _signal.Reader.TryRead(out _) && !IsStopped);

        _nextPass.SetResult(false);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _stopping.Cancel();
        _signal.Writer.TryComplete();
    }

    private async Task<bool> TryDeliverAllAsync(bool retriesFailed)
    {
        try
        {
            if (GetKnownAsync is not null)
            {
                CompareWith(await GetKnownAsync().ConfigureAwait(false));
            }

            if (retriesFailed)
            {
                await RetryAsync([.. _failed]).ConfigureAwait(false);
            }

            var hasMore = true;
            while (hasMore && !IsStopped && _failed.Count < MaxFailedRecords)
            {
                hasMore = await DeliverBatchAsync().ConfigureAwait(false);
            }

            return _failed.Count == 0 && !IsStopped;
        }
        catch (Exception e)
        {
            LogDeliveryFailed(logger, IsStopped ? LogLevel.Debug : LogLevel.Warning, types[0], e.Message);
            return false;
        }
    }

    private void CompareWith(IReadOnlyDictionary<string, Audience> known)
    {
        // Every deletion during the comparison is noted.
        Volatile.Write(ref _position, long.MaxValue);
        var stored = store.List(types);
        var different = stored.Where(row => known.GetValueOrDefault(row.Id) != row.Audience).Select(row => row.Id);
        var deleted = known.Keys.Except(stored.Select(row => row.Id));
        foreach (var id in deleted.Concat(different).ToList())
        {
            _stale.Enqueue(id);
        }

        _position = stored.LastOrDefault()?.Position ?? 0;
        GetKnownAsync = null;
    }

    private async Task<bool> DeliverBatchAsync()
    {
        var start = _position;
        var stale = new List<string>();
        var added = _stale.Count < BatchSize ? store.ReadAfter(types, ref _position, BatchSize) : [];
        while (stale.Count < BatchSize && _stale.TryDequeue(out var id))
        {
            stale.Add(id);
        }

        if (stale.Count + added.Count > 0)
        {
            var error = await TryHandleAsync(stale, added).ConfigureAwait(false);
            if (error is not null)
            {
                await RetryAsync([.. stale.Union(added.Select(record => record.Id))]).ConfigureAwait(false);
            }
        }

        return stale.Count > 0 || _position > start;
    }

    // Records are retried singly, so that one bad record does not hold back the others.
    private async Task RetryAsync(List<string> ids)
    {
        Exception? last = null;
        foreach (var id in ids)
        {
            var error = await TryHandleAsync([id], []).ConfigureAwait(false);
            if (error is null)
            {
                _failed.Remove(id);
            }
            else
            {
                _failed.Add(id);
                last = error;
            }
        }

        if (last is not null)
        {
            LogDeliveryFailed(logger, LogLevel.Warning, types[0], last.Message);
        }
    }

    private async Task<Exception?> TryHandleAsync(List<string> stale, List<SignedEnvelope> added)
    {
        try
        {
            List<SignedEnvelope> current = [.. stale.Distinct().Select(store.Find).OfType<SignedEnvelope>(), .. added.ExceptBy(stale, record => record.Id)];
            await handler(new RecordChanges(stale, current), _stopping.Token).ConfigureAwait(false);
            return null;
        }
        catch (Exception e) when (!IsStopped)
        {
            return e;
        }
    }

    [LoggerMessage(EventId = 3101, Message = "Failed to process records of type {Type}: {Error} Retrying.")]
    private static partial void LogDeliveryFailed(ILogger logger, LogLevel level, string type, string error);
}
