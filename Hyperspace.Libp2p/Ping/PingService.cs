using System.Security.Cryptography;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Libp2p.Ping;

/// <summary>
/// The ping protocol (libp2p/specs ping). The client sends 32 random bytes and the server echoes them. A stream is served until the remote peer closes its
/// write side.
/// </summary>
public sealed class PingService
{
    /// <summary>The protocol id.</summary>
    public const string Protocol = "/ipfs/ping/1.0.0";

    private const int PayloadLength = 32;
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(1);
    private readonly ISwitch _switch;
    private readonly TimeProvider _time;

    /// <summary>Creates the service and registers its protocol handler on <paramref name="peers"/>.</summary>
    public PingService(ISwitch peers, TimeProvider? time = null)
    {
        _switch = peers;
        _time = time ?? peers.TimeProvider;
        peers.Handle(Protocol, ServeAsync, SwitchLimits.MaxPingStreams, runOnLimited: true);
    }

    /// <summary>Pings a peer over a new stream and returns the round-trip time.</summary>
    /// <exception cref="IOException">The peer is unreachable or did not echo the payload.</exception>
    public async Task<TimeSpan> PingAsync(PeerId peer, CancellationToken cancellationToken = default)
    {
        await using var stream = await _switch.OpenStreamAsync(peer, [Protocol], runOnLimited: true, cancellationToken).ConfigureAwait(false);
        var sent = RandomNumberGenerator.GetBytes(PayloadLength);
        var received = new byte[PayloadLength];
        var start = _time.GetTimestamp();
        await stream.WriteAsync(sent, cancellationToken).ConfigureAwait(false);
        var isComplete = await TryReadExactlyAsync(stream, received, cancellationToken).ConfigureAwait(false);
        var elapsed = _time.GetElapsedTime(start);
        if (!isComplete || !received.AsSpan().SequenceEqual(sent))
        {
            throw new IOException($"Ping failed: {peer} did not echo the payload.");
        }

        await CloseAsync(stream, cancellationToken).ConfigureAwait(false);
        return elapsed;
    }

    // A server allows only two ping streams per peer, and counts each until it has closed its own side. Without this wait, it can reset the next ping.
    private async Task CloseAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(CloseTimeout, _time, cancellationToken);
        try
        {
            await stream.CloseWriteAsync(timeout.Token).ConfigureAwait(false);
            await stream.ReadAsync(new byte[1], timeout.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The ping has succeeded. Servers may reset the stream instead of closing it.
            stream.Reset();
        }
    }

    private static async ValueTask<bool> TryReadExactlyAsync(IPeerStream stream, Memory<byte> buffer, CancellationToken cancellationToken)
    {
        while (!buffer.IsEmpty)
        {
            var read = await stream.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
            if (read == 0)
            {
                return false;
            }

            buffer = buffer[read..];
        }

        return true;
    }

    private async Task ServeAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        var buffer = new byte[PayloadLength];
        using var idle = new TimedCancellation(IdleTimeout, _time, cancellationToken);
        while (true)
        {
            idle.Restart(IdleTimeout);
            if (!await TryReadExactlyAsync(stream, buffer, idle.Token).ConfigureAwait(false))
            {
                return;
            }

            await stream.WriteAsync(buffer, idle.Token).ConfigureAwait(false);
        }
    }
}
