using System.Buffers.Binary;
using System.Net.Security;
using System.Threading.Channels;
using Akka.Actor;
using Akka.Remote.Transport;
using Google.Protobuf;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Cluster.Transport;

/// <summary>A connection of the <see cref="ClusterTransport"/>. Each message has a four-byte little-endian length prefix, as in Akka's own transport.</summary>
internal sealed class ClusterAssociation(Address local, Address remote, SslStream tls) : AssociationHandle(local, remote)
{
    // The size of one TLS record, so that small queued messages share a record.
    private const int BufferBytes = 16 * 1024;
    private static readonly TimeSpan FlushTimeout = TimeSpan.FromMilliseconds(200);
    private readonly Channel<ByteString> _sendQueue = Channel.CreateUnbounded<ByteString>(new() { SingleReader = true });
    private readonly TaskCompletionSource _written = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _queuedBytes;

    /// <summary>
    /// Queues a message for sending. Returns false if the bytes already in the queue exceed the maximum message size. Akka then retries the write.
    /// </summary>
    public override bool Write(ByteString payload)
    {
        if (Interlocked.Read(ref _queuedBytes) > ClusterLimits.MaxMessageBytes || !_sendQueue.Writer.TryWrite(payload))
        {
            return false;
        }

        Interlocked.Add(ref _queuedBytes, payload.Length);
        return true;
    }

    [Obsolete("Called only by Akka.")]
    public override void Disassociate() => _ = CloseAsync();

    /// <summary>Waits briefly for queued messages to be sent, then closes the connection.</summary>
    public async Task CloseAsync()
    {
        _sendQueue.Writer.TryComplete();
        await _written.Task.WaitAsync(FlushTimeout, RealTime.Clock).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _closed.TrySetResult();
    }

    /// <summary>Reads and writes messages until the connection closes, then notifies Akka.</summary>
    public async Task RunAsync(CancellationToken closing)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(closing);
        Task[] both = [ReadAsync(stop.Token), WriteAsync(stop.Token)];
        await Task.WhenAny([.. both, _closed.Task]).ConfigureAwait(false);
        _sendQueue.Writer.TryComplete();
        await stop.CancelAsync().ConfigureAwait(false);

        // Akka treats every failure as a disassociation, so the exceptions are ignored.
        await Task.WhenAll(both).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await tls.DisposeAsync().ConfigureAwait(false);
        _ = ReadHandlerSource.Task.ContinueWith(
            akka => akka.Result.Notify(new Disassociated(DisassociateInfo.Unknown)),
            CancellationToken.None,
            TaskContinuationOptions.OnlyOnRanToCompletion,
            TaskScheduler.Default
        );
    }

    private async Task ReadAsync(CancellationToken stop)
    {
        var akka = await ReadHandlerSource.Task.WaitAsync(stop).ConfigureAwait(false);
        var prefix = new byte[sizeof(uint)];
        while (true)
        {
            await tls.ReadExactlyAsync(prefix, stop).ConfigureAwait(false);
            var length = BinaryPrimitives.ReadUInt32LittleEndian(prefix);
            if (length > 2L * ClusterLimits.MaxMessageBytes)
            {
                return;
            }

            var message = new byte[length];
            await tls.ReadExactlyAsync(message, stop).ConfigureAwait(false);
            akka.Notify(new InboundPayload(UnsafeByteOperations.UnsafeWrap(message)));
        }
    }

    private async Task WriteAsync(CancellationToken stop)
    {
        var buffered = new BufferedStream(tls, BufferBytes);
        var prefix = new byte[sizeof(uint)];
        try
        {
            while (await _sendQueue.Reader.WaitToReadAsync(stop).ConfigureAwait(false))
            {
                while (_sendQueue.Reader.TryRead(out var message))
                {
                    BinaryPrimitives.WriteUInt32LittleEndian(prefix, (uint)message.Length);
                    await buffered.WriteAsync(prefix, stop).ConfigureAwait(false);
                    await buffered.WriteAsync(message.Memory, stop).ConfigureAwait(false);
                    Interlocked.Add(ref _queuedBytes, -message.Length);
                }

                await buffered.FlushAsync(stop).ConfigureAwait(false);
            }
        }
        finally
        {
            _written.TrySetResult();
        }
    }
}
