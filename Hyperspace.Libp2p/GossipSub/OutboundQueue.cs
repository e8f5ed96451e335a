using System.Threading.Channels;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// The send queue for one peer. Control frames are sent before messages. Control frames and messages have separate byte limits. Under load, messages are
/// dropped first, followed by IHAVE and IWANT frames. GRAFT, PRUNE and subscription frames are dropped last. Drops are counted.
/// </summary>
internal sealed class OutboundQueue(long maxMessageBytes, long maxControlBytes)
{
    private const int MaxUnwanted = 4096;
    private readonly Lock _gate = new();
    private readonly Queue<byte[]> _control = [];
    private readonly Queue<SignedMessage> _messages = [];
    private readonly Channel<bool> _itemsAvailable = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite, SingleReader = true }
    );
    private readonly HashSet<MessageKey> _unwanted = [];
    private TaskCompletionSource? _capacityAvailable;
    private long _messageBytes;
    private long _controlBytes;
    private long _dropped;

    /// <summary>The number of dropped frames.</summary>
    public long Dropped => Interlocked.Read(ref _dropped);

    /// <summary>Whether the message queue is more than half full. Publishers should then await <see cref="WaitForCapacityAsync"/>.</summary>
    public bool IsCongested => Volatile.Read(ref _messageBytes) > maxMessageBytes / 2;

    /// <summary>The size of all queued frames, in bytes.</summary>
    public long Bytes => Volatile.Read(ref _messageBytes) + Volatile.Read(ref _controlBytes);

    public bool Enqueue(SignedMessage message)
    {
        lock (_gate)
        {
            if (_messageBytes > 0 && _messageBytes + message.Encoded.Length > maxMessageBytes)
            {
                _dropped++;
                return false;
            }

            _messages.Enqueue(message);
            _messageBytes += message.Encoded.Length;
        }

        _itemsAvailable.Writer.TryWrite(true);
        return true;
    }

    /// <summary>Queues a complete control frame. <paramref name="isGossip"/> is true if the frame contains only gossip, such as IHAVE or IWANT.</summary>
    public bool Enqueue(byte[] frame, bool isGossip)
    {
        lock (_gate)
        {
            if (_controlBytes + frame.Length > (isGossip ? maxControlBytes / 2 : maxControlBytes))
            {
                _dropped++;
                return false;
            }

            _control.Enqueue(frame);
            _controlBytes += frame.Length;
        }

        _itemsAvailable.Writer.TryWrite(true);
        return true;
    }

    /// <summary>Skips the queued messages that the peer already has (IDONTWANT). Skipped messages do not count as dropped.</summary>
    public void SkipUnwanted(IReadOnlyList<ReadOnlyMemory<byte>> ids)
    {
        lock (_gate)
        {
            for (var i = 0; i < ids.Count && _messages.Count > 0 && _unwanted.Count < MaxUnwanted; i++)
            {
                _unwanted.Add(MessageKey.FromId(ids[i].Span));
            }
        }
    }

    /// <summary>Waits until the queue may have an item to send.</summary>
    public ValueTask<bool> WaitForItemsAsync(CancellationToken cancellationToken) => _itemsAvailable.Reader.ReadAsync(cancellationToken);

    /// <summary>Dequeues the next control frame or message. Returns false if the queue is empty.</summary>
    public bool TryTake(out byte[]? frame, out SignedMessage? message)
    {
        lock (_gate)
        {
            message = null;
            if (_control.TryDequeue(out frame))
            {
                _controlBytes -= frame.Length;
                return true;
            }

            while (_messages.TryDequeue(out message))
            {
                _messageBytes -= message.Encoded.Length;
                if (_unwanted.Count == 0 || !_unwanted.Remove(message.Key))
                {
                    break;
                }
            }

            if (message is null)
            {
                _unwanted.Clear();
            }

            if (_capacityAvailable is { } waiter && !IsCongested)
            {
                _capacityAvailable = null;
                waiter.SetResult();
            }

            return message is not null;
        }
    }

    /// <summary>Waits until <see cref="IsCongested"/> is false.</summary>
    public Task WaitForCapacityAsync()
    {
        lock (_gate)
        {
            if (!IsCongested)
            {
                return Task.CompletedTask;
            }

            _capacityAvailable ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _capacityAvailable.Task;
        }
    }
}
