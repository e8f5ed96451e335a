namespace Hyperspace.Libp2p;

/// <summary>
/// The data and time that a relay allows one circuit, and how much of each is used. The relay resets the circuit at either limit, so a sender reserves the
/// bytes of a message before it writes the message. This type is thread-safe.
/// </summary>
public sealed class CircuitAllowance
{
    // Upper bounds of the bytes that the relay counts but the connection does not see.
    private const int HandshakeBytes = 1024;
    private const int NoiseFrameBytes = 18;

    // The negotiation, headers and final frames of a stream.
    private const int MessageOverheadBytes = 256;

    private readonly Lock _gate = new();
    private readonly TimeSpan _duration;
    private readonly long _bytes;
    private readonly TimeProvider _time;
    private readonly long _openedAt;
    private long _sent = HandshakeBytes;
    private long _received = HandshakeBytes;
    private long _reserved;

    /// <param name="duration">The maximum duration from now, or zero for no limit.</param>
    /// <param name="bytes">The maximum number of bytes in each direction, or 0 for no limit.</param>
    /// <param name="time">The time provider.</param>
    internal CircuitAllowance(TimeSpan duration, ulong bytes, TimeProvider time)
    {
        _duration = duration > TimeSpan.Zero ? duration : TimeSpan.MaxValue;
        _bytes = bytes is 0 or > long.MaxValue ? long.MaxValue : (long)bytes;
        (_time, _openedAt) = (time, time.GetTimestamp());
    }

    /// <summary>The size of the largest message that a new circuit with the same limits can carry, in bytes.</summary>
    public int MaxMessageBytes => (int)Math.Min(int.MaxValue, _bytes / 4 * 3);

    /// <summary>Whether three quarters of the data or the time are used, so that a new circuit should replace this one.</summary>
    internal bool NeedsRenewal
    {
        get
        {
            lock (_gate)
            {
                return ElapsedShare >= 0.75 || Math.Max(_sent + _reserved, _received) >= _bytes / 4 * 3;
            }
        }
    }

    /// <summary>Whether seven eighths of the time are used, so that the remaining streams must move to another connection.</summary>
    internal bool IsExpiring => ElapsedShare >= 0.875;

    // The last eighth carries pings, Identify and the frames that move calls to the next circuit.
    private long UsableBytes => _bytes / 8 * 7;

    private double ElapsedShare => _time.GetElapsedTime(_openedAt) / _duration;

    /// <summary>Reserves the bytes of a message that is about to be sent. Returns false if the circuit can no longer carry the message.</summary>
    public bool TryReserve(int bytes)
    {
        var needed = (long)bytes + MessageOverheadBytes;
        lock (_gate)
        {
            var fits = _sent + _reserved + needed <= UsableBytes;
            _reserved += fits ? needed : 0;
            return fits;
        }
    }

    /// <summary>
    /// Reserves the bytes of a new stream's message. Returns false if the circuit needs renewal, or if either direction has too little data allowance left
    /// for the message.
    /// </summary>
    internal bool TryAdmit(int bytes)
    {
        lock (_gate)
        {
            return !NeedsRenewal && _received + bytes + MessageOverheadBytes <= UsableBytes && TryReserve(bytes);
        }
    }

    /// <summary>Counts an outgoing frame, and subtracts its size from the reserved bytes.</summary>
    internal void OnSent(int bytes)
    {
        lock (_gate)
        {
            _sent += bytes + NoiseFrameBytes;
            _reserved = Math.Max(0, _reserved - bytes - NoiseFrameBytes);
        }
    }

    /// <summary>Counts an incoming frame.</summary>
    internal void OnReceived(int bytes)
    {
        lock (_gate)
        {
            _received += bytes + NoiseFrameBytes;
        }
    }
}
