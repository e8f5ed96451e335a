using Google.Protobuf;
using Hyperspace.Libp2p.Noise;
using Hyperspace.Libp2p.Relay.Wire;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// Carries one Yamux session over successive relay circuits, each with its own Noise session. A segment is kept until it is acknowledged, and is sent again if
/// its circuit ends first. Streams therefore notice neither a relay's limits nor its failure. This type is thread-safe.
/// </summary>
internal sealed class CircuitChain(long id, TimeProvider time) : IFrameChannel
{
    private const string BrokenMessage =
        $"The relay circuit ended, and no other could be opened. The peer is offline, or its relays' budgets are spent. {RelayCap.Remedy}";

    private const int SegmentBytes = 8 * 1024;
    private const int AckBytes = SegmentBytes / 2;
    private const int MinWindow = 64 * 1024;

    // Upper bounds of the bytes that a relay counts besides the data.
    private const int HandshakeBytes = 2048;
    private const int FrameOverhead = 48;

    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ReservationTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan QueueDelay = TimeSpan.FromMilliseconds(250);

    // Guards all mutable state. The auto-properties may be read without it, because each is a single flag or reference.
    private readonly Lock _gate = new();
    private readonly List<Circuit> _circuits = [];
    private readonly Queue<Segment> _unacknowledged = new();
    private readonly PriorityQueue<Segment, ulong> _unsent = new();
    private readonly Dictionary<ulong, ByteString> _arrived = [];
    private readonly TimedCancellation _end = new(Timeout.InfiniteTimeSpan, time);
    private TaskCompletionSource? _changed;
    private TimeSpan _minRoundTrip = TimeSpan.MaxValue;
    private ulong _nextSequence;
    private ulong _received;
    private int _window = 2 * MinWindow;
    private int _unacknowledgedBytes;
    private int _arrivedBytes;
    private int _bytesToAcknowledge;
    private long _reservedBytes;
    private long _reservedAt;
    private long _usedAllowance;
    private bool _hasNewFrames;
    private bool _isClosed;

    public long Id => id;

    /// <summary>Whether the connection has no circuit. It then ends after <see cref="SwitchLimits.SilenceTimeout"/>.</summary>
    public bool IsBroken
    {
        get
        {
            lock (_gate)
            {
                return _circuits.Count == 0;
            }
        }
    }

    /// <summary>Whether nothing has arrived since <see cref="MarkStalled"/>.</summary>
    public bool IsStalled { get; private set; }

    /// <summary>Whether the newest circuit ended before it carried a frame from the remote peer.</summary>
    public bool WasRejected { get; private set; }

    /// <summary>Whether the newest circuit is <see cref="RelayLimit.IsControlOnly"/>.</summary>
    public bool IsControlOnly { get; private set; }

    /// <summary>The newest circuit's allowance, or null if its relay states none.</summary>
    public RelayAllowance? Allowance { get; private set; }

    /// <summary>Whether a message of either peer has exceeded the <see cref="Allowance"/>.</summary>
    public bool LacksRoom { get; private set; }

    // Data in flight would be sent again after the move, and charged twice.
    private bool WantsToMove => LacksRoom && _unacknowledgedBytes < SegmentBytes && !ExpectsMessage;

    // A message that has its room is about to be in flight, unless its stream was reset.
    private bool ExpectsMessage => _reservedBytes >= SegmentBytes && time.GetElapsedTime(_reservedAt) < ReservationTimeout;

    /// <summary>Returns whether a circuit has room for its handshake and several segments.</summary>
    public static bool CanUse(RelayLimit limit) => limit.Bytes is 0 or >= 4 * SegmentBytes;

    /// <exception cref="IOException">The circuit has ended, or the frame is malformed.</exception>
    public static async ValueTask<ChainFrame> ReadFrameAsync(SecureChannel channel, CancellationToken cancellationToken)
    {
        do
        {
            if (channel.TryReadFrame(out var frame))
            {
                return ChainFrame.Parser.ParseFrom(frame);
            }
        } while (await channel.FillAsync(cancellationToken).ConfigureAwait(false));

        throw new EndOfStreamException("The relay circuit has ended.");
    }

    /// <summary>Takes ownership of a circuit to the same authenticated peer. The dialer announces <paramref name="kind"/> in its first frame.</summary>
    public void Add(UpgradedConnection upgraded, ChainFrameKind kind)
    {
        var circuit = new Circuit(upgraded);
        lock (_gate)
        {
            var retained = kind == ChainFrameKind.Replace ? 0 : SwitchLimits.MaxCircuitsPerConnection - 1;
            while (_circuits.Count > retained)
            {
                Remove(_circuits[0]);
            }

            _circuits.Add(circuit);
            IsControlOnly = upgraded.Limit.IsControlOnly;
            Allowance = upgraded.Limit.Allowance;
            LacksRoom = false;
            _usedAllowance = HandshakeBytes;
            _reservedBytes = 0;
            IsStalled = false;
            WasRejected = false;
            _end.Restart(_isClosed ? CloseTimeout : Timeout.InfiniteTimeSpan);
        }

        _ = Task.Run(() => RunAsync(circuit, upgraded.Inbound ? null : new ChainFrame { Kind = kind, Id = id }));
    }

    /// <summary>Waits until another circuit is needed. Opening it takes several round trips, so this happens long before the last one is full.</summary>
    public Task WaitForDemandAsync(CancellationToken cancellationToken) =>
        WaitAsync(
            () => IsStalled || WantsToMove || _circuits is not [.., var last] || Math.Max(last.Sent, last.Received) >= last.Budget / 4,
            cancellationToken
        );

    /// <summary>Reserves room for a whole message, because a partial one would waste the <see cref="Allowance"/>. Returns an error or null.</summary>
    public RelayCapException? Reserve(int bytes)
    {
        lock (_gate)
        {
            if (!IsControlOnly && Allowance?.Validate(bytes, _usedAllowance + _reservedBytes) is { } error)
            {
                LacksRoom = true;
                Notify();
                return error;
            }

            _reservedBytes += bytes;
            _reservedAt = bytes >= SegmentBytes ? time.GetTimestamp() : _reservedAt;
            return null;
        }
    }

    /// <summary>Requests another circuit, because a relay may have failed without closing the current ones.</summary>
    public void MarkStalled() => Update(() => IsStalled = true);

    public int MinimizeBuffers()
    {
        lock (_gate)
        {
            return _arrivedBytes + _unacknowledgedBytes + _circuits.Sum(circuit => circuit.Upgraded.Channel.MinimizeBuffers());
        }
    }

    public bool TryReadFrame(out ReadOnlySpan<byte> plaintext)
    {
        lock (_gate)
        {
            if (!_arrived.Remove(_received, out var data))
            {
                plaintext = default;
                return false;
            }

            plaintext = data.Span;
            _received++;
            _arrivedBytes -= SizeOf(data);
            _bytesToAcknowledge += SizeOf(data);
            Notify();
            return true;
        }
    }

    // Acknowledgments also complete the read, because they prove that the remote peer is alive.
    public async ValueTask<bool> FillAsync(CancellationToken cancellationToken)
    {
        await WaitAsync(() => _hasNewFrames || _isClosed, _end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate)
        {
            if (!_hasNewFrames && !_isClosed)
            {
                throw new IOException(BrokenMessage);
            }

            var hasNewFrames = _hasNewFrames;
            _hasNewFrames = false;
            return hasNewFrames;
        }
    }

    public async ValueTask SendAsync(NoiseFrameWriter frames, CancellationToken cancellationToken)
    {
        foreach (var part in frames.GetPlaintext(SegmentBytes))
        {
            await WaitAsync(() => _unacknowledgedBytes < _window, cancellationToken).ConfigureAwait(false);
            lock (_gate)
            {
                var segment = new Segment(_nextSequence++, ByteString.CopyFrom(part.Span));
                _unacknowledged.Enqueue(segment);
                _unsent.Enqueue(segment, segment.Sequence);
                _unacknowledgedBytes += SizeOf(segment.Data);
                Notify();
            }
        }

        await WaitAsync(() => _unsent.Count == 0, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Ends the connection, and informs the remote peer if a circuit still works.</summary>
    public void Dispose() =>
        Update(() =>
        {
            _isClosed = true;
            _end.Restart(CloseTimeout);
        });

    private static int SizeOf(ByteString data) => data.Length + FrameOverhead;

    private async Task RunAsync(Circuit circuit, ChainFrame? first)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_end.Token);
        Task[] loops = [WriteAsync(circuit, first, stop.Token), ReadAsync(circuit, stop.Token), circuit.Removed.Task];
        await Task.WhenAny(loops).ConfigureAwait(false);
        Update(() => Remove(circuit));
        await stop.CancelAsync().ConfigureAwait(false);

        // Relays end circuits routinely, and every cause has the same remedy: the next circuit.
        await Task.WhenAll(loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Dialer.Discard(circuit.Upgraded);
    }

    private async Task ReadAsync(Circuit circuit, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            var frame = await ReadFrameAsync(circuit.Upgraded.Channel, cancellationToken).ConfigureAwait(false);
            Update(() => Receive(circuit, frame));
        }
    }

    private async Task WriteAsync(Circuit circuit, ChainFrame? first, CancellationToken cancellationToken)
    {
        if (first is not null)
        {
            await circuit.Upgraded.Channel.WriteAsync(first.ToByteArray(), cancellationToken).ConfigureAwait(false);
        }

        var frame = first;
        while (frame?.Kind != ChainFrameKind.Close)
        {
            frame = await TakeFrameAsync(circuit, cancellationToken).ConfigureAwait(false);
            await circuit.Upgraded.Channel.WriteAsync(frame.ToByteArray(), cancellationToken).ConfigureAwait(false);
        }
    }

    private async ValueTask<ChainFrame> TakeFrameAsync(Circuit circuit, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task changed;
            lock (_gate)
            {
                var frame = TakeFrame(circuit);
                if (frame is not null)
                {
                    return frame;
                }

                changed = WhenChangedAsync();
            }

            await changed.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task WaitAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task changed;
            lock (_gate)
            {
                if (condition())
                {
                    return;
                }

                changed = WhenChangedAsync();
            }

            await changed.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private void Update(Action change)
    {
        lock (_gate)
        {
            change();
            Notify();
        }
    }

    // The methods below are called under the lock.

    private Task WhenChangedAsync()
    {
        _changed ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        return _changed.Task;
    }

    private void Notify()
    {
        _changed?.SetResult();
        _changed = null;
    }

    private ChainFrame? TakeFrame(Circuit circuit)
    {
        // Only the oldest circuit with room sends, so that segments rarely overtake each other.
        var isSender = circuit == _circuits.Find(other => !other.IsFull);
        var isFrameDue = _unsent.Count > 0 || _bytesToAcknowledge >= AckBytes || _isClosed;
        if (!isSender || !isFrameDue)
        {
            return null;
        }

        var frame = new ChainFrame { Received = _received, Kind = _isClosed && _unsent.Count == 0 ? ChainFrameKind.Close : ChainFrameKind.Data };
        if (_unsent.TryDequeue(out var segment, out _))
        {
            frame.Sequence = segment.Sequence;
            frame.Data = segment.Data;
            segment.Circuit = circuit;
            segment.SentAt = time.GetTimestamp();
            if (!segment.IsAcknowledged)
            {
                circuit.InFlight++;
            }
        }

        frame.LacksRoom = WantsToMove;
        circuit.Sent += SizeOf(frame.Data);
        _usedAllowance += TrafficMeter.GetWireBytes(SizeOf(frame.Data));
        _reservedBytes = Math.Max(0, _reservedBytes - frame.Data.Length);
        _bytesToAcknowledge = 0;
        Notify();
        return frame;
    }

    private void Receive(Circuit circuit, ChainFrame frame)
    {
        // An honest peer acknowledges only what was sent, and stays within the window.
        var violatesProtocol = frame.Received > _nextSequence || _arrivedBytes > SwitchLimits.MaxCircuitWindow + (2 * SegmentBytes);
        _isClosed |= frame.Kind != ChainFrameKind.Data || violatesProtocol;
        if (_isClosed)
        {
            return;
        }

        _hasNewFrames = true;
        IsStalled = false;
        circuit.Received += SizeOf(frame.Data);
        _usedAllowance += TrafficMeter.GetWireBytes(SizeOf(frame.Data));
        LacksRoom |= frame.LacksRoom && Allowance is not null && circuit == _circuits.LastOrDefault();
        var hasUnreadData = !frame.Data.IsEmpty && frame.Sequence >= _received;
        if (hasUnreadData && _arrived.TryAdd(frame.Sequence, frame.Data))
        {
            _arrivedBytes += SizeOf(frame.Data);
        }

        while (_unacknowledged.TryPeek(out var oldest) && oldest.Sequence < frame.Received)
        {
            Acknowledge(_unacknowledged.Dequeue());
        }

        if (_circuits is [{ IsFull: true, InFlight: 0 } spent, _, ..])
        {
            Remove(spent);
        }
    }

    private void Acknowledge(Segment segment)
    {
        var size = SizeOf(segment.Data);
        segment.IsAcknowledged = true;
        _unacknowledgedBytes -= size;
        segment.Circuit?.InFlight -= 1;

        // The window shrinks when data queues up at the relay, where a small call cannot overtake it. Only large segments are acknowledged immediately.
        if (size >= AckBytes && segment.Circuit is not null)
        {
            var roundTrip = time.GetElapsedTime(segment.SentAt);
            _minRoundTrip = roundTrip < _minRoundTrip ? roundTrip : _minRoundTrip;
            var isQueuing = roundTrip >= _minRoundTrip + QueueDelay;
            var change = isQueuing ? -size / 2 : size;
            _window = Math.Clamp(_window + change, MinWindow, SwitchLimits.MaxCircuitWindow);
        }
    }

    private void Remove(Circuit circuit)
    {
        if (!_circuits.Remove(circuit))
        {
            return;
        }

        foreach (var segment in _unacknowledged.Where(segment => segment.Circuit == circuit))
        {
            segment.Circuit = null;
            _unsent.Enqueue(segment, segment.Sequence);
        }

        // The last acknowledgment may have been lost too.
        _bytesToAcknowledge = AckBytes;
        WasRejected |= circuit.Received == HandshakeBytes && !circuit.IsFull;
        circuit.Removed.SetResult();
        if (_circuits.Count == 0 && !_isClosed)
        {
            _end.Restart(SwitchLimits.SilenceTimeout);
        }
    }

    private sealed record Segment(ulong Sequence, ByteString Data)
    {
        public Circuit? Circuit { get; set; }
        public long SentAt { get; set; }
        public bool IsAcknowledged { get; set; }
    }

    private sealed class Circuit(UpgradedConnection upgraded)
    {
        public UpgradedConnection Upgraded => upgraded;
        public TaskCompletionSource Removed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
        public long Budget => upgraded.Limit.Bytes == 0 ? long.MaxValue : long.CreateSaturating(upgraded.Limit.Bytes);
        public long Sent { get; set; } = HandshakeBytes;
        public long Received { get; set; } = HandshakeBytes;
        public int InFlight { get; set; }
        public bool IsFull => Sent + SegmentBytes + FrameOverhead > Budget;
    }
}
