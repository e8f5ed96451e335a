using System.Buffers;

namespace Hyperspace.Libp2p.Relay;

/// <summary>The reason that a circuit ended.</summary>
internal enum CircuitEnd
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

/// <summary>
/// Copies bytes between two streams in both directions. Each direction reads only after its previous write completes, so a slow reader applies backpressure to
/// the sender. Bytes are forwarded up to exactly the data limit, and the first byte beyond it resets both streams.
/// </summary>
internal static class CircuitPipe
{
    /// <summary>Relays bytes until both peers close or a limit is reached. Stream failures are returned as the result, not thrown.</summary>
    public static async Task<CircuitEnd> RunAsync(
        IPeerStream a,
        IPeerStream b,
        RelayLimit limit,
        int bufferSize,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        using var lifetime = new TimedCancellation(limit.Duration > TimeSpan.Zero ? limit.Duration : Timeout.InfiniteTimeSpan, time, cancellationToken);
        var ends = await Task.WhenAll(CopyAsync(a, b, limit.Bytes, bufferSize, lifetime), CopyAsync(b, a, limit.Bytes, bufferSize, lifetime))
            .ConfigureAwait(false);

        // Prefer a limit as the reason. When one direction reaches a limit, the other direction only sees a reset.
        return Array.Find(ends, e => e is CircuitEnd.ByteLimit or CircuitEnd.TimeLimit) is var cause and not CircuitEnd.Closed
            ? cause
            : Array.Find(ends, e => e != CircuitEnd.Closed);
    }

    private static async Task<CircuitEnd> CopyAsync(IPeerStream from, IPeerStream to, ulong maxBytes, int bufferSize, TimedCancellation lifetime)
    {
        var end = CircuitEnd.Broken;
        var budget = new ByteBudget(maxBytes);
        var buffer = ArrayPool<byte>.Shared.Rent(bufferSize);
        try
        {
            while (true)
            {
                var read = await from.ReadAsync(buffer.AsMemory(0, bufferSize), lifetime.Token).ConfigureAwait(false);
                if (read == 0)
                {
                    await to.CloseWriteAsync(lifetime.Token).ConfigureAwait(false);
                    return end = CircuitEnd.Closed;
                }

                var allowed = budget.Take(read);
                await to.WriteAsync(buffer.AsMemory(0, allowed), lifetime.Token).ConfigureAwait(false);
                if (allowed < read)
                {
                    return end = CircuitEnd.ByteLimit;
                }
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            return end = e is OperationCanceledException && lifetime.TimedOut ? CircuitEnd.TimeLimit : CircuitEnd.Broken;
        }
        finally
        {
            if (end != CircuitEnd.Closed)
            {
                from.Reset();
                to.Reset();
            }

            ArrayPool<byte>.Shared.Return(buffer);
        }
    }
}
