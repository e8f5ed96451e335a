using System.Buffers.Binary;
using System.Net.Security;
using System.Threading.Channels;
using Akka.Actor;
using Akka.Remote.Transport;
using Google.Protobuf;

namespace Hyperspace.Actors.Cluster.Transport;

/// <summary>A connection of <see cref="ClusterTransport"/>: each message follows its length in four bytes, the lowest first, as in Akka's own.</summary>
internal sealed class ClusterAssociation(Address local, Address remote, SslStream tls) : AssociationHandle(local, remote)
{
    // What a record of TLS holds: small messages that wait share one.
    private const int BufferBytes = 16 * 1024;
    private static readonly TimeSpan Farewell = TimeSpan.FromMilliseconds(200);
    private readonly Channel<ByteString> _waiting = Channel.CreateUnbounded<ByteString>(new() { SingleReader = true });
    private readonly TaskCompletionSource _written = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _waitingBytes;

    /// <summary>False while a large message's worth waits: Akka tries again.</summary>
    public override bool Write(ByteString payload)
    {
        if (Interlocked.Read(ref _waitingBytes) > ClusterLimits.MessageBytes || !_waiting.Writer.TryWrite(payload))
        {
            return false;
        }

        Interlocked.Add(ref _waitingBytes, payload.Length);
        return true;
    }

    [Obsolete("Akka calls it.")]
    public override void Disassociate() => _ = CloseAsync();

    /// <summary>Sends what waits, for a moment, and closes.</summary>
    public async Task CloseAsync()
    {
        _waiting.Writer.TryComplete();
        await _written.Task.WaitAsync(Farewell).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _closed.TrySetResult();
    }

    /// <summary>Runs the connection to its end, of which Akka is told.</summary>
    public async Task RunAsync(CancellationToken closing)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(closing);
        Task[] both = [ReadAsync(stop.Token), WriteAsync(stop.Token)];
        await Task.WhenAny([.. both, _closed.Task]).ConfigureAwait(false);
        _waiting.Writer.TryComplete();
        await stop.CancelAsync().ConfigureAwait(false);

        // However it broke, to Akka it is a connection that has ended.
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
        var (akka, prefix) = (await ReadHandlerSource.Task.WaitAsync(stop).ConfigureAwait(false), new byte[sizeof(uint)]);
        while (true)
        {
            await tls.ReadExactlyAsync(prefix, stop).ConfigureAwait(false);
            if (BinaryPrimitives.ReadUInt32LittleEndian(prefix) is var length && length > 2L * ClusterLimits.MessageBytes)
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
        var (buffered, prefix) = (new BufferedStream(tls, BufferBytes), new byte[sizeof(uint)]);
        try
        {
            while (await _waiting.Reader.WaitToReadAsync(stop).ConfigureAwait(false))
            {
                while (_waiting.Reader.TryRead(out var message))
                {
                    BinaryPrimitives.WriteUInt32LittleEndian(prefix, (uint)message.Length);
                    await buffered.WriteAsync(prefix, stop).ConfigureAwait(false);
                    await buffered.WriteAsync(message.Memory, stop).ConfigureAwait(false);
                    Interlocked.Add(ref _waitingBytes, -message.Length);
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
