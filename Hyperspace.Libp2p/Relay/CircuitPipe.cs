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
        var duration = limit.Duration > TimeSpan.Zero ? limit.Duration : Timeout.InfiniteTimeSpan;
        using var lifetime = new TimedCancellation(duration, time, cancellationToken);
        var forward = CopyAsync(a, b, limit.Bytes, bufferSize, meter, lifetime);
        var backward = CopyAsync(b, a, limit.Bytes, bufferSize, meter, lifetime);
        var ends = await Task.WhenAll(forward, backward).ConfigureAwait(false);

        // Prefer a limit as the reason. When one direction reaches a limit, the other direction only sees a reset.
        var fallback = ends.Contains(CircuitEndReason.Broken) ? CircuitEndReason.Broken : CircuitEndReason.Closed;
        return ends.FirstOrDefault(end => end is CircuitEndReason.ByteLimit or CircuitEndReason.TimeLimit, fallback);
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
        var isClosed = false;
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
                    isClosed = true;
                    return CircuitEndReason.Closed;
                }

                if (meter is not null && !await meter(read, lifetime.Token).ConfigureAwait(false))
                {
                    return CircuitEndReason.ByteLimit;
                }

                var allowed = (int)Math.Min(remaining, (ulong)read);
                remaining -= (ulong)allowed;
                await to.WriteAsync(buffer.AsMemory(0, allowed), lifetime.Token).ConfigureAwait(false);
                if (allowed < read)
                {
                    return CircuitEndReason.ByteLimit;
                }
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            return e is OperationCanceledException && lifetime.TimedOut ? CircuitEndReason.TimeLimit : CircuitEndReason.Broken;
        }
        finally
        {
            if (!isClosed)
            {
                from.Reset();
                to.Reset();
            }

            ArrayPool<byte>.Shared.Return(buffer);
        }
    }
}
