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
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);
    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly CancellationTokenSource _stopping = new();
    private long? _position;

    /// <summary>Whether the delivery has been stopped.</summary>
    public bool IsStopped => _stopping.IsCancellationRequested;

    /// <summary>Signals that the store may have new records.</summary>
    public void Notify() => _signal.Writer.TryWrite(true);

    /// <summary>Delivers records until the feed is disposed.</summary>
    public async Task RunAsync()
    {
        var backoff = InitialBackoff;
        while (await _signal.Reader.WaitToReadAsync().ConfigureAwait(false) && _signal.Reader.TryRead(out _))
        {
            try
            {
                while (!IsStopped && store.Exists && await DeliverBatchAsync().ConfigureAwait(false))
                {
                    backoff = InitialBackoff;
                }
            }
            catch (Exception e)
            {
                if (IsStopped)
                {
                    return;
                }

                LogDeliveryFailed(logger, types[0], e.Message);
                await Task.Delay(backoff, time, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                backoff = backoff * 2 < MaxBackoff ? backoff * 2 : MaxBackoff;
                Notify();
            }
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _stopping.Cancel();
        _signal.Writer.TryComplete();
    }

    private async Task<bool> DeliverBatchAsync()
    {
        _position ??= consumer is null ? 0 : store.GetPosition(consumer);
        var (records, next) = store.Read(types, _position.Value, BatchSize);
        if (records.Count > 0)
        {
            await handler(records, _stopping.Token).ConfigureAwait(false);
            if (consumer is not null)
            {
                store.SavePosition(consumer, next);
            }
        }

        var hasAdvanced = next > _position;
        _position = next;
        return hasAdvanced;
    }

    [LoggerMessage(EventId = 3101, Level = LogLevel.Warning, Message = "Failed to process circle records of type {Type}: {Error} Retrying.")]
    private static partial void LogDeliveryFailed(ILogger logger, string type, string error);
}
