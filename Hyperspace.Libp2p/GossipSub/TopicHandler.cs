using System.Threading.Channels;
using Hyperspace.Libp2p.PubSub;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>A subscriber's handler and its bounded queue. Messages are delivered to the handler one at a time.</summary>
internal sealed class TopicHandler : IDisposable
{
    private readonly Channel<PubSubMessage> _queue;
    private readonly Action<TopicHandler> _onDisposed;
    private readonly Action<PubSubMessage> _handler;
    private readonly ILogger? _logger;
    private int _disposed;

    public TopicHandler(string topic, Action<PubSubMessage> handler, int capacity, ILogger? logger, Action<TopicHandler> onDisposed)
    {
        Topic = topic;
        _handler = handler;
        _logger = logger;
        _onDisposed = onDisposed;
        _queue = Channel.CreateBounded<PubSubMessage>(new BoundedChannelOptions(capacity) { SingleReader = true });
        Completion = Task.Run(PumpAsync);
    }

    public string Topic { get; }

    /// <summary>A task that completes after <see cref="Dispose"/> is called and the handler has returned.</summary>
    public Task Completion { get; }

    /// <summary>Queues a message, waiting up to <paramref name="timeout"/> if the queue is full. Returns false if the message was dropped.</summary>
    public async ValueTask<bool> OfferAsync(PubSubMessage message, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        if (_queue.Writer.TryWrite(message))
        {
            return true;
        }

        using var expiry = new CancellationTokenSource(timeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(expiry.Token, cancellationToken);
        try
        {
            await _queue.Writer.WriteAsync(message, linked.Token).ConfigureAwait(false);
            return true;
        }
        catch (ChannelClosedException)
        {
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Unsubscribes the handler and discards its queued messages.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _disposed, 1) == 0)
        {
            _queue.Writer.TryComplete();
            _onDisposed(this);
        }
    }

    private async Task PumpAsync()
    {
        await foreach (var message in _queue.Reader.ReadAllAsync().ConfigureAwait(false))
        {
            if (Volatile.Read(ref _disposed) != 0)
            {
                return;
            }

            try
            {
                _handler(message);
            }
            catch (Exception e)
            {
                // An exception in one handler must not stop later deliveries to it or to other handlers.
                _logger?.LogError(e, "Handler for topic {Topic} failed on a message from {Author}.", message.Topic, message.Author);
            }
        }
    }
}
