using System.Buffers;
using System.Buffers.Binary;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Libp2p.Perf;

/// <summary>The timings of a <see cref="PerfService"/> run.</summary>
/// <param name="Upload">The time from the request to the server's first response, which is sent after it has read the whole upload.</param>
/// <param name="Download">The time from the server's first response to its last byte.</param>
public sealed record PerfResult(TimeSpan Upload, TimeSpan Download);

/// <summary>Thrown when the remote peer's perf request is invalid.</summary>
public sealed class PerfException(string message) : ProtocolViolationException(message);

/// <summary>
/// The perf protocol (libp2p/specs perf). The client first sends the number of bytes that it wants to download, as a big-endian u64. It then uploads any number
/// of bytes and closes its write side. The server reads the upload, sends the requested number of bytes and closes the stream.
/// </summary>
public sealed class PerfService
{
    /// <summary>The protocol id.</summary>
    public const string Protocol = "/perf/1.0.0";

    /// <summary>The maximum number of bytes that the server sends on one stream (1 TiB).</summary>
    public const ulong MaxDownloadBytes = 1UL << 40;

    private const int ChunkSize = 64 * 1024;
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);
    private static readonly byte[] Zeros = new byte[ChunkSize];
    private readonly ISwitch _switch;
    private readonly TimeProvider _time;

    /// <summary>
    /// Creates the service and registers its protocol handler on <paramref name="peers"/>. Use the service only for diagnostics, because it lets any connected
    /// peer saturate the network link.
    /// </summary>
    public PerfService(ISwitch peers, TimeProvider? time = null)
    {
        ArgumentNullException.ThrowIfNull(peers);
        _switch = peers;
        _time = time ?? peers.TimeProvider;
        peers.Handle(Protocol, ServeAsync, SwitchLimits.MaxPerfStreams);
    }

    /// <summary>Measures an upload followed by a download over a new stream.</summary>
    /// <param name="peer">The server.</param>
    /// <param name="upload">The number of bytes to send.</param>
    /// <param name="download">The number of bytes to request.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <exception cref="IOException">The peer is unreachable or sent the wrong number of bytes.</exception>
    public async Task<PerfResult> PerfAsync(PeerId peer, ulong upload, ulong download, CancellationToken cancellationToken = default)
    {
        await using var stream = await _switch.OpenStreamAsync(peer, [Protocol], cancellationToken).ConfigureAwait(false);
        try
        {
            return await PerfAsync(stream, upload, download, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            // Reset the stream so that the remote peer stops the transfer.
            stream.Reset();
            throw;
        }
    }

    private async Task<PerfResult> PerfAsync(IPeerStream stream, ulong upload, ulong download, CancellationToken cancellationToken)
    {
        var start = _time.GetTimestamp();
        var request = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(request, download);
        await stream.WriteAsync(request, cancellationToken).ConfigureAwait(false);
        await SendAsync(stream, upload, idle: null, cancellationToken).ConfigureAwait(false);
        await stream.CloseWriteAsync(cancellationToken).ConfigureAwait(false);
        var buffer = ArrayPool<byte>.Shared.Rent(ChunkSize);
        try
        {
            var count = await stream.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
            var uploaded = _time.GetTimestamp();
            ulong received = 0;
            while (count > 0)
            {
                received += (ulong)count;
                count = await stream.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
            }

            if (received != download)
            {
                throw new IOException($"Perf download failed: {stream.RemotePeer} sent {received} bytes; expected {download}.");
            }

            return new PerfResult(_time.GetElapsedTime(start, uploaded), _time.GetElapsedTime(uploaded));
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    private async Task ServeAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        using var idle = new TimedCancellation(IdleTimeout, _time, cancellationToken);
        var buffer = ArrayPool<byte>.Shared.Rent(ChunkSize);
        try
        {
            idle.Restart(IdleTimeout);
            var requested = await ReadDownloadSizeAsync(stream, buffer, idle.Token).ConfigureAwait(false);
            if (requested > MaxDownloadBytes)
            {
                throw new PerfException($"The requested perf download is {requested} bytes; the maximum is {MaxDownloadBytes}.");
            }

            // Discard the upload.
            do
            {
                idle.Restart(IdleTimeout);
            } while (await stream.ReadAsync(buffer, idle.Token).ConfigureAwait(false) > 0);

            await SendAsync(stream, requested, idle, idle.Token).ConfigureAwait(false);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    private static async Task<ulong> ReadDownloadSizeAsync(IPeerStream stream, byte[] buffer, CancellationToken cancellationToken)
    {
        var read = 0;
        while (read < sizeof(ulong))
        {
            var count = await stream.ReadAsync(buffer.AsMemory(read, sizeof(ulong) - read), cancellationToken).ConfigureAwait(false);
            if (count <= 0)
            {
                throw new PerfException("The perf stream ended before the client specified how many bytes to download.");
            }

            read += count;
        }

        return BinaryPrimitives.ReadUInt64BigEndian(buffer);
    }

    private static async Task SendAsync(IPeerStream stream, ulong bytes, TimedCancellation? idle, CancellationToken cancellationToken)
    {
        while (bytes > 0)
        {
            idle?.Restart(IdleTimeout);
            var count = (int)Math.Min(bytes, ChunkSize);
            await stream.WriteAsync(Zeros.AsMemory(0, count), cancellationToken).ConfigureAwait(false);
            bytes -= (ulong)count;
        }
    }
}
