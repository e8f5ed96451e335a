using System.Buffers.Binary;
using Google.Protobuf;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp.Standby.Wire;

namespace Hyperspace.Actors.Tools.Mcp.Standby;

/// <summary>
/// A connection between two processes of the same peer. Messages are sent as frames of limited size. Each side sends a heartbeat every 2 seconds. The
/// connection closes on an error, or if nothing arrives within the <see cref="ToolLimits.StandbySilence"/> timeout.
/// </summary>
internal sealed class StandbyLink : IAsyncDisposable
{
    private const int Prefix = sizeof(int);
    private static readonly TimeSpan Beat = TimeSpan.FromSeconds(2);
    private static readonly StandbyFrame Here = new();
    private readonly Stream _stream;
    private readonly TimeProvider _time;
    private readonly SemaphoreSlim _writing = new(1, 1);
    private readonly CancellationTokenSource _over = new();
    private readonly Task _beating;
    private long _heardAt;

    /// <summary>Creates a link that takes ownership of the stream.</summary>
    public StandbyLink(Stream stream, TimeProvider time)
    {
        (_stream, _time, _heardAt) = (stream, time, time.GetTimestamp());
        _beating = BeatAsync();
    }

    /// <summary>Returns whether a frame is within the size limit.</summary>
    public static bool Fits(StandbyFrame frame) => frame.CalculateSize() <= ToolLimits.StandbyFrameBytes;

    /// <summary>Reads the next frame, skipping heartbeats. Returns null if the connection has closed or the other side sent an invalid frame.</summary>
    public async Task<StandbyFrame?> ReadAsync()
    {
        var prefix = new byte[Prefix];
        try
        {
            while (await FillAsync(prefix).ConfigureAwait(false))
            {
                var length = BinaryPrimitives.ReadInt32BigEndian(prefix);
                if (length is < 0 or > ToolLimits.StandbyFrameBytes)
                {
                    break;
                }

                var bytes = new byte[length];
                if (!await FillAsync(bytes).ConfigureAwait(false))
                {
                    break;
                }

                if (StandbyFrame.Parser.ParseFrom(bytes) is { PartCase: not StandbyFrame.PartOneofCase.None } frame)
                {
                    return frame;
                }
            }
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException or OperationCanceledException)
        {
            // The connection failed or the frame is malformed. Report the connection as closed.
        }

        await _over.CancelAsync().ConfigureAwait(false);
        return null;
    }

    /// <summary>Sends a frame, which must be within the size limit. A failure closes the connection, and <see cref="ReadAsync"/> then returns null.</summary>
    public async Task SendAsync(StandbyFrame frame)
    {
        var bytes = new byte[Prefix + frame.CalculateSize()];
        BinaryPrimitives.WriteInt32BigEndian(bytes, bytes.Length - Prefix);
        frame.WriteTo(bytes.AsSpan(Prefix));
        try
        {
            await _writing.WaitAsync(_over.Token).ConfigureAwait(false);
            try
            {
                await _stream.WriteAsync(bytes, _over.Token).ConfigureAwait(false);
            }
            finally
            {
                _writing.Release();
            }
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException or OperationCanceledException)
        {
            await _over.CancelAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Closes the connection.</summary>
    public void Close() => _over.Cancel();

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _over.CancelAsync().ConfigureAwait(false);
        await _beating.ConfigureAwait(false);
        await _stream.DisposeAsync().ConfigureAwait(false);
    }

    private async ValueTask<bool> FillAsync(Memory<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            var read = await _stream.ReadAsync(buffer, _over.Token).ConfigureAwait(false);
            if (read == 0)
            {
                return false;
            }

            Volatile.Write(ref _heardAt, _time.GetTimestamp());
            buffer = buffer[read..];
        }

        return true;
    }

    private async Task BeatAsync()
    {
        var sending = Task.CompletedTask;
        using var timer = new PeriodicTimer(Beat, _time);
        try
        {
            while (await timer.WaitForNextTickAsync(_over.Token).ConfigureAwait(false))
            {
                if (_time.GetElapsedTime(Volatile.Read(ref _heardAt)) > ToolLimits.StandbySilence)
                {
                    await _over.CancelAsync().ConfigureAwait(false);
                }
                else if (sending.IsCompleted)
                {
                    // Not awaited, because the other side may have stopped reading.
                    sending = SendAsync(Here);
                }
            }
        }
        catch (OperationCanceledException)
        {
            await sending.ConfigureAwait(false);
        }
    }
}
