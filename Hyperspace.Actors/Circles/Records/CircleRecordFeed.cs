using System.Threading.Channels;
using Hyperspace.Actors.Identity;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Circles.Records;

/// <summary>Delivers stored circle records to one consumer. See <see cref="Access.ICircleRecords.Subscribe"/> for the guarantees.</summary>
internal sealed partial class CircleRecordFeed(
    CircleRecordStore store,
    string? consumer,
    IReadOnlyList<string> types,
    Func<IReadOnlyList<SignedEnvelope>, CancellationToken, Task> handler,
    TimeProvider time,
    ILogger logger
) : IDisposable
{
    private const int BatchSize = 64;

    // With this many failed records, the consumer itself is failing, so further records wait.
    private const int MaxFailedRecords = 1024;
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(5);
    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly CancellationTokenSource _stopping = new();
    private readonly SortedSet<long> _failed = [];
    private long? _position;
    private long _failedBatchEnd;

    /// <summary>Whether the delivery has been stopped.</summary>
    public bool IsStopped => _stopping.IsCancellationRequested;

    /// <summary>Signals that the store may have new records.</summary>
    public void Notify() => _signal.Writer.TryWrite(true);

    /// <summary>Delivers records until the feed is disposed.</summary>
    public async Task RunAsync()
    {
        var backoff = InitialBackoff;
        Task? retry = null;
        while (await _signal.Reader.WaitToReadAsync().ConfigureAwait(false) && _signal.Reader.TryRead(out _) && !IsStopped)
        {
            var isRetryDue = retry is { IsCompleted: true };
            retry = isRetryDue ? null : retry;
            if (await TryDeliverAllAsync(isRetryDue).ConfigureAwait(false))
            {
                backoff = InitialBackoff;
            }
            else if (retry is null)
            {
                retry = Task.Delay(backoff, time, _stopping.Token);
                _ = retry.ContinueWith(_ => Notify(), TaskScheduler.Default);
                backoff = backoff * 2 < MaxBackoff ? backoff * 2 : MaxBackoff;
            }
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _stopping.Cancel();
        _signal.Writer.TryComplete();
    }

    /// <summary>Delivers the pending records. Returns false if any delivery must be retried.</summary>
    private async Task<bool> TryDeliverAllAsync(bool retriesFailed)
    {
        try
        {
            foreach (var position in retriesFailed ? _failed.ToList() : [])
            {
                // The store returns a later record if the failed record has been replaced or deleted.
                var (records, found) = store.Read(types, position - 1, 1);
                if (found != position || await TryHandleAsync(records).ConfigureAwait(false) is null)
                {
                    _failed.Remove(position);
                    SavePosition();
                }
            }

            while (!IsStopped && store.Exists && _failed.Count < MaxFailedRecords && await DeliverBatchAsync().ConfigureAwait(false)) { }

            return _failed.Count == 0;
        }
        catch (Exception e)
        {
            if (!IsStopped)
            {
                LogDeliveryFailed(logger, types[0], e.Message);
            }

            return false;
        }
    }

    private async Task<bool> DeliverBatchAsync()
    {
        var position = _position ??= consumer is null ? 0 : store.GetPosition(consumer);

        // The records of a failed batch are delivered singly, so that one bad record does not hold back the others.
        var isSingle = position < _failedBatchEnd;
        var (records, next) = store.Read(types, position, isSingle ? 1 : BatchSize);
        if (await TryHandleAsync(records).ConfigureAwait(false) is { } error)
        {
            if (!isSingle)
            {
                _failedBatchEnd = next;
                return true;
            }

            LogDeliveryFailed(logger, records[0].Type, error.Message);
            _failed.Add(next);
        }

        _position = next;
        if (records.Count > 0)
        {
            SavePosition();
        }

        return next > position;
    }

    private async Task<Exception?> TryHandleAsync(IReadOnlyList<SignedEnvelope> records)
    {
        try
        {
            await (records.Count == 0 ? Task.CompletedTask : handler(records, _stopping.Token)).ConfigureAwait(false);
            return null;
        }
        catch (Exception e) when (!IsStopped)
        {
            return e;
        }
    }

    // The saved position stays before the first failed record, so that a restart delivers it again.
    private void SavePosition()
    {
        if (consumer is not null)
        {
            store.SavePosition(consumer, _failed.Count > 0 ? _failed.Min - 1 : _position!.Value);
        }
    }

    [LoggerMessage(EventId = 3101, Level = LogLevel.Warning, Message = "Failed to process circle records of type {Type}: {Error} Retrying.")]
    private static partial void LogDeliveryFailed(ILogger logger, string type, string error);
}
