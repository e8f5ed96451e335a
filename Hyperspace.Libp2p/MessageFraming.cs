using System.Buffers;
using Google.Protobuf;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p;

/// <summary>
/// Thrown when a message's length prefix is not a valid uvarint or is too large (<see cref="MessageTooLargeException"/>). No further messages can be read from
/// the stream.
/// </summary>
public class MessageFramingException(string message) : ProtocolViolationException(message);

/// <summary>Thrown when a message's length prefix exceeds the reader's maximum message size.</summary>
public sealed class MessageTooLargeException(ulong announced, int limit)
    : MessageFramingException($"Message too large: the length prefix is {announced} bytes; the maximum is {limit}.");

/// <summary>Reads and writes uvarint length-prefixed messages, the framing that most libp2p protocols use.</summary>
public static class MessageFraming
{
    /// <summary>The size above which a message is collected in pooled chunks, so that an unfinished message leaves no garbage.</summary>
    internal const int ChunkSize = 16 * 1024;

    /// <summary>The number of bytes of a message after which progress is reported.</summary>
    internal const int ProgressBytes = 4 * ChunkSize;

    private static readonly ArrayPool<byte> Chunks = ArrayPool<byte>.Create(ChunkSize, maxArraysPerBucket: 768);

    /// <summary>
    /// Reads one message, or returns null if the remote peer closed its write side between messages. The length is validated before any allocation, and the
    /// buffer grows only as bytes arrive.
    /// </summary>
    /// <param name="stream">The stream to read from.</param>
    /// <param name="maxLength">The maximum message size, in bytes.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <exception cref="MessageFramingException">The length prefix is invalid or too large.</exception>
    /// <exception cref="IOException">The stream failed, or ended in the middle of a message (<see cref="EndOfStreamException"/>).</exception>
    public static async ValueTask<byte[]?> ReadMessageAsync(this IPeerStream stream, int maxLength, CancellationToken cancellationToken = default) =>
        await stream.ReadLengthAsync(maxLength, cancellationToken).ConfigureAwait(false) is { } length
            ? await stream.ReadBodyAsync(length, default, null, cancellationToken).ConfigureAwait(false)
            : null;

    /// <summary>Reads the rest of a message whose length and first bytes were already read, and returns the whole message.</summary>
    internal static async ValueTask<byte[]> ReadBodyAsync(
        this IPeerStream stream,
        int length,
        ReadOnlyMemory<byte> head,
        Action? onProgress,
        CancellationToken cancellationToken,
        byte[]? reusable = null
    )
    {
        stream.Reserve(length);
        stream.ExpectBytes(length, isSpeculative: false);
        if (length <= ChunkSize || reusable?.Length == length)
        {
            var whole = reusable?.Length == length ? reusable : new byte[length];
            await FillAsync(whole).ConfigureAwait(false);
            return whole;
        }

        var chunks = new List<byte[]>();
        try
        {
            for (var at = 0; at < length; at += ChunkSize)
            {
                chunks.Add(Chunks.Rent(ChunkSize));
                await FillAsync(chunks[^1].AsMemory(0, Math.Min(ChunkSize, length - at))).ConfigureAwait(false);
                if ((at + ChunkSize) % ProgressBytes == 0)
                {
                    onProgress?.Invoke();
                }
            }

            var message = new byte[length];
            for (var at = 0; at < length; at += ChunkSize)
            {
                chunks[at / ChunkSize].AsSpan(0, Math.Min(ChunkSize, length - at)).CopyTo(message.AsSpan(at));
            }

            return message;
        }
        finally
        {
            chunks.ForEach(static chunk => Chunks.Return(chunk));
        }

        async ValueTask FillAsync(Memory<byte> buffer)
        {
            var read = Math.Min(head.Length, buffer.Length);
            head[..read].CopyTo(buffer);
            head = head[read..];
            while (read < buffer.Length)
            {
                var count = await stream.ReadAsync(buffer[read..], cancellationToken).ConfigureAwait(false);
                read += count > 0 ? count : throw TruncatedMessage();
            }
        }
    }

    /// <summary>Writes one length-prefixed message.</summary>
    public static async ValueTask WriteMessageAsync(this IPeerStream stream, ReadOnlyMemory<byte> message, CancellationToken cancellationToken = default)
    {
        var prefix = Varint.SizeOf((ulong)message.Length);
        var frame = ArrayPool<byte>.Shared.Rent(prefix + message.Length);
        try
        {
            Varint.Write(frame, (ulong)message.Length);
            message.Span.CopyTo(frame.AsSpan(prefix));
            await stream.WriteAsync(frame.AsMemory(0, prefix + message.Length), cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(frame);
        }
    }

    /// <summary>Serializes a protobuf message and its length prefix into one array, so that both can be sent in a single write.</summary>
    public static byte[] ToLengthPrefixed(this IMessage message)
    {
        var size = message.CalculateSize();
        var prefix = Varint.SizeOf((ulong)size);
        var bytes = new byte[prefix + size];
        Varint.Write(bytes, (ulong)size);
        message.WriteTo(bytes.AsSpan(prefix));
        return bytes;
    }

    /// <summary>Reads and validates a length prefix. Returns null if the stream ends before it.</summary>
    internal static async ValueTask<int?> ReadLengthAsync(this IPeerStream stream, int maxLength, CancellationToken cancellationToken)
    {
        stream.Reserve(0);

        // Read byte by byte to avoid consuming data after the message. The bytes are already buffered, so these reads are cheap.
        var prefix = new byte[Varint.MaxLength];
        for (var i = 0; ; i++)
        {
            if (await stream.ReadAsync(prefix.AsMemory(i, 1), cancellationToken).ConfigureAwait(false) == 0)
            {
                if (i != 0)
                {
                    throw TruncatedMessage();
                }

                return null;
            }

            switch (Varint.TryRead(prefix.AsSpan(0, i + 1), out var length, out _))
            {
                case OperationStatus.Done:
                    return length <= (ulong)maxLength ? (int)length : throw new MessageTooLargeException(length, maxLength);
                case OperationStatus.InvalidData:
                    throw new MessageFramingException("Invalid message length prefix: expected a minimally encoded uvarint.");
            }
        }
    }

    internal static EndOfStreamException TruncatedMessage() => new("The stream ended in the middle of a message.");
}
