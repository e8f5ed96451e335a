using System.Buffers;
using System.Security.Cryptography;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Libp2p.Echo;

/// <summary>
/// A diagnostic echo protocol. The server sends back every byte that it receives. When the client stops writing and closes its side of the stream, the server
/// does the same. The protocol has no specification; js-libp2p's examples include a similar one.
/// </summary>
public sealed class EchoService
{
    /// <summary>The protocol id.</summary>
    public const string Protocol = "/hyperspace/echo/1.0.0";

    private const int ChunkSize = 64 * 1024;
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);
    private readonly ISwitch _switch;
    private readonly TimeProvider _time;

    /// <summary>Creates the service and registers its protocol handler on <paramref name="peers"/>.</summary>
    public EchoService(ISwitch peers, TimeProvider? time = null)
    {
        ArgumentNullException.ThrowIfNull(peers);
        _switch = peers;
        _time = time ?? peers.TimeProvider;
        peers.Handle(Protocol, ServeAsync, SwitchLimits.MaxEchoStreams);
    }

    /// <summary>
    /// Opens a stream and runs <paramref name="rounds"/> rounds, each of which sends random bytes and waits for the echo. Then closes the write side and waits
    /// for the remote peer to do the same.
    /// </summary>
    /// <param name="peer">The peer that echoes the bytes.</param>
    /// <param name="bytes">The number of bytes per round. May be 0.</param>
    /// <param name="rounds">The number of sequential round trips.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    /// <returns>The duration of each round trip.</returns>
    /// <exception cref="IOException">The peer is unreachable, or the echo differs from the sent data in content or length.</exception>
    public async Task<IReadOnlyList<TimeSpan>> EchoAsync(PeerId peer, int bytes, int rounds = 1, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(bytes);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(rounds);
        await using var stream = await _switch.OpenStreamAsync(peer, [Protocol], cancellationToken).ConfigureAwait(false);
        try
        {
            return await EchoAsync(stream, bytes, rounds, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            // Reset the stream so that the remote peer stops echoing.
            stream.Reset();
            throw;
        }
    }

    private async Task<IReadOnlyList<TimeSpan>> EchoAsync(IPeerStream stream, int bytes, int rounds, CancellationToken cancellationToken)
    {
        var sent = RandomNumberGenerator.GetBytes(bytes);
        var durations = new List<TimeSpan>();
        for (var round = 1; round <= rounds; round++)
        {
            var start = _time.GetTimestamp();

            // Read and write concurrently. Writing alone would deadlock once the windows are full in both directions.
            var readBack = ReadBackAsync(stream, sent, cancellationToken);
            await stream.WriteAsync(sent, cancellationToken).ConfigureAwait(false);
            if (round == rounds)
            {
                await stream.CloseWriteAsync(cancellationToken).ConfigureAwait(false);
            }

            await readBack.ConfigureAwait(false);
            durations.Add(_time.GetElapsedTime(start));
        }

        if (await stream.ReadAsync(new byte[1], cancellationToken).ConfigureAwait(false) != 0)
        {
            throw new IOException($"Echo failed: {stream.RemotePeer} returned more bytes than were sent.");
        }

        return durations;
    }

    private static async Task ReadBackAsync(IPeerStream stream, ReadOnlyMemory<byte> sent, CancellationToken cancellationToken)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(ChunkSize);
        try
        {
            for (var read = 0; read < sent.Length; )
            {
                var count = await stream.ReadAsync(buffer.AsMemory(0, Math.Min(ChunkSize, sent.Length - read)), cancellationToken).ConfigureAwait(false);
                if (count == 0)
                {
                    throw new IOException($"Echo failed: {stream.RemotePeer} returned only {read} of {sent.Length} bytes.");
                }

                if (!buffer.AsSpan(0, count).SequenceEqual(sent.Span.Slice(read, count)))
                {
                    throw new IOException($"Echo failed: {stream.RemotePeer} returned different bytes than were sent.");
                }

                read += count;
            }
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
            while (true)
            {
                idle.Restart(IdleTimeout);
                var count = await stream.ReadAsync(buffer, idle.Token).ConfigureAwait(false);
                if (count == 0)
                {
                    return;
                }

                await stream.WriteAsync(buffer.AsMemory(0, count), idle.Token).ConfigureAwait(false);
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }
}
