using System.Buffers;

namespace Hyperspace.Libp2p.Relay;

/// <summary>The reason that a circuit ended.</summary>
internal enum CircuitEndReason
{
    /// <summary>Both peers closed the circuit.</summary>
    Closed,

    /// <summary>A peer exceeded the data limit.</summary>
    ByteLimit,

    /// <summary>The circuit reached its duration limit.</summary>
    TimeLimit,

    /// <summary>A stream failed.</summary>
    Broken,
}

/// <summary>Waits until a number of bytes may be forwarded. Returns false if they may not be forwarded at all.</summary>
internal delegate ValueTask<bool> CircuitMeter(int bytes, CancellationToken cancellationToken);

/// <summary>
/// Copies bytes between two streams in both directions. In each direction, the next read starts only after the previous write completes, so a slow receiver
/// slows down the sender. All bytes up to the data limit are forwarded. If any further byte arrives, both streams are reset.
/// </summary>
internal static class CircuitPipe
{
    /// <summary>
    /// Relays bytes until both peers close their streams or a limit is reached. A stream failure is reported in the return value instead of being thrown.
    /// </summary>
    public static async Task<CircuitEndReason> RunAsync(
        IPeerStream a,
        IPeerStream b,
        RelayLimit limit,
        int bufferSize,
        TimeProvider time,
        CircuitMeter? meter,
        CancellationToken cancellationToken
    )
    {
        using var lifetime = new TimedCancellation(limit.Duration > TimeSpan.Zero ? limit.Duration : Timeout.InfiniteTimeSpan, time, cancellationToken);
        var ends = await Task.WhenAll(CopyAsync(a, b, limit.Bytes, bufferSize, meter, lifetime), CopyAsync(b, a, limit.Bytes, bufferSize, meter, lifetime))
            .ConfigureAwait(false);

        // Prefer a limit as the reason. When one direction reaches a limit, the other direction only sees a reset.
        return Array.Find(ends, e => e is CircuitEndReason.ByteLimit or CircuitEndReason.TimeLimit) is var cause and not CircuitEndReason.Closed
            ? cause
            : Array.Find(ends, e => e != CircuitEndReason.Closed);
    }

    private static async Task<CircuitEndReason> CopyAsync(
        IPeerStream from,
        IPeerStream to,
        ulong maxBytes,
        int bufferSize,
        CircuitMeter? meter,
        TimedCancellation lifetime
    )
    {
        var end = CircuitEndReason.Broken;
        var remaining = maxBytes > 0 ? maxBytes : ulong.MaxValue;
        var buffer = ArrayPool<byte>.Shared.Rent(bufferSize);
        try
        {
            while (true)
            {
                var read = await from.ReadAsync(buffer.AsMemory(0, bufferSize), lifetime.Token).ConfigureAwait(false);
                if (read == 0)
                {
                    await to.CloseWriteAsync(lifetime.Token).ConfigureAwait(false);
                    return end = CircuitEndReason.Closed;
                }

                if (meter is not null && !await meter(read, lifetime.Token).ConfigureAwait(false))
                {
                    return end = CircuitEndReason.ByteLimit;
                }

                var allowed = (int)Math.Min(remaining, (ulong)read);
                remaining -= (ulong)allowed;
                await to.WriteAsync(buffer.AsMemory(0, allowed), lifetime.Token).ConfigureAwait(false);
                if (allowed < read)
                {
                    return end = CircuitEndReason.ByteLimit;
                }
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            return end = e is OperationCanceledException && lifetime.TimedOut ? CircuitEndReason.TimeLimit : CircuitEndReason.Broken;
        }
        finally
        {
            if (end != CircuitEndReason.Closed)
            {
                from.Reset();
                to.Reset();
            }

            ArrayPool<byte>.Shared.Return(buffer);
        }
    }
}
