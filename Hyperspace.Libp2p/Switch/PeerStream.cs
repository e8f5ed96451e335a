using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Hyperspace.Libp2p.Multistream;
using Hyperspace.Libp2p.Traffic;
using Hyperspace.Libp2p.Yamux;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Exposes a Yamux stream as an <see cref="IPeerStream"/>. Received bytes are buffered in a pipe. The receive window reopens only as bytes are read, so a slow
/// reader applies backpressure to the sender.
/// </summary>
internal sealed class PeerStream : IPeerStream, IByteChannel
{
    // Writes to the pipe never block, because the Yamux window bounds its size.
    private static readonly PipeOptions PipeOptions = new(
        pauseWriterThreshold: 0,
        resumeWriterThreshold: 0,
        writerScheduler: PipeScheduler.Inline,
        useSynchronizationContext: false
    );

    private readonly Pipe _pipe = new(PipeOptions);
    private readonly PeerConnection _connection;
    private volatile IOException? _fault;
    private TaskCompletionSource? _windowOpened;
    private MultistreamDialer? _proposal;
    private Task<IOException?>? _negotiation;
    private uint _unreported;
    private ReaderState _reader;
    private bool _received;
    private int _reservedRelayBytes;
    private int _reservedAllowance;
    private volatile RelayUse _relayUse;

    // The bytes exchanged with the caller at which its own relay cap is reached.
    private long _callersRelayLimit = long.MaxValue;
    private StreamTraffic _traffic;

    public PeerStream(PeerConnection connection, YamuxStream state)
    {
        _connection = connection;
        State = state;
        state.Host = this;
        Lease = connection.Strangers.CreateLease(connection);
        state.AutoTuneLimit = Lease is null ? uint.MaxValue : SwitchLimits.MaxStrangerWindow;
    }

    /// <summary>The stream's part of the strangers' pool, or null if the remote peer was trusted when the stream opened.</summary>
    public StrangerPool.Lease? Lease { get; }

    /// <summary>Whether the stream protects its connection from eviction. Set under the connection's lock.</summary>
    public bool IsExempt { get; set; }

    public bool IsFaulted => _fault is not null;

    /// <summary>Whether the stream's data counts toward the relay cap now. A connection can become limited at any time.</summary>
    public bool IsUnderRelayCap => _relayUse != RelayUse.Control && _connection.Limited;

    /// <summary>Whether the stream carries a call of this peer that the relay cap could break off.</summary>
    public bool IsCappedCall => _relayUse == RelayUse.Call && _connection.Limited && !State.Inbound && !IsEndedByRemote;

    private RelayCap Cap => _connection.Meter.RelayCap;

    private RelayParty Party => new(RemotePeer, _connection.IsWithStranger, _relayUse == RelayUse.Call && !State.Inbound);

    private bool IsControlOnly => _connection.Chain is { IsControlOnly: true };

    public PeerId RemotePeer => _connection.RemotePeer;

    public string Protocol { get; internal set; } = "";

    public CancellationToken MoveRequested => _connection.MoveRequested;

    public PeerConnection Connection => _connection;

    /// <summary>The stream's state in the Yamux session. Access it only under the connection's lock.</summary>
    public YamuxStream State { get; }

    /// <summary>Whether the remote peer has closed or reset the stream. Set under the connection's lock.</summary>
    public bool IsEndedByRemote { get; set; }

    /// <summary>
    /// Records that the stream's protocol was proposed without waiting for the remote peer to accept it. The remote peer's response is then read before any
    /// data.
    /// </summary>
    public void SetPendingProposal(string protocol, MultistreamDialer proposal)
    {
        Protocol = protocol;
        _proposal = proposal;
    }

    public ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        _proposal is null ? ReadNextAsync(buffer, cancellationToken) : ReadFirstAsync(buffer, cancellationToken);

    public async ValueTask<bool> WaitForAcceptanceAsync(CancellationToken cancellationToken = default)
    {
        if (_proposal is null)
        {
            return true;
        }

        _negotiation ??= _connection.CompleteNegotiationAsync(this, new NegotiationChannel(this), _proposal);
        var negotiation = _negotiation.WaitAsync(cancellationToken);
        if (!await _connection.WaitForResponseAsync(negotiation).ConfigureAwait(false))
        {
            return false;
        }

        if (await negotiation.ConfigureAwait(false) is { } failure)
        {
            if (_connection.IsUsable || _connection.WasRefused)
            {
                throw failure;
            }

            return false;
        }

        _proposal = null;
        return true;
    }

    public void ExpectBytes(int bytes, bool isSpeculative)
    {
        // A larger window lets a stranger add unread data on top of the message that is already reserved.
        if (bytes > State.TargetWindow && (Lease is null || IsExempt || !_connection.Strangers.IsHalfFull))
        {
            _connection.GrowWindow(this, (uint)bytes, isSpeculative);
        }
    }

    public void Reserve(int bytes)
    {
        if (Lease?.TryHold(bytes) == false)
        {
            throw new StrangerLimitException();
        }
    }

    public void Exempt() => _connection.Exempt(this);

    public void ApplyRelayCap(RelayUse use, int requestBytes, int readBytes = 0)
    {
        _relayUse = use;
        if (IsUnderRelayCap)
        {
            var requestFits = requestBytes + TrafficLimits.RelayCapHeadroom <= Cap.GetRoom(Party);
            if (!requestFits || !SpendRelayCap(readBytes))
            {
                throw FailAtRelayCap(isInsideWrite: false);
            }
        }

        if (IsCappedCall && _connection.GetCappedCalls().Count > TrafficLimits.MaxCappedCalls)
        {
            _relayUse = RelayUse.Control;
            throw new RelayCapException(
                $"Public relays carry at most {TrafficLimits.MaxCappedCalls} concurrent calls to a peer. Retry after a call has ended, or forward a port."
            );
        }

        if (!State.Inbound)
        {
            ReserveAllowance(requestBytes);
        }
    }

    public uint GetRelayRoom() => _connection.Limited ? (uint)Cap.GetRoom(Party with { IsOwnCall = true }) : 0;

    public void SetCallersRelayRoom(uint bytes) => _callersRelayLimit = bytes > 0 && IsUnderRelayCap ? Cap.GetSpent(RemotePeer) + bytes : long.MaxValue;

    public void ReserveRelayCap(int bytes)
    {
        ReserveAllowance(bytes);
        if (!IsUnderRelayCap)
        {
            return;
        }

        // Concurrent results must not all count on the same room.
        using var scope = Cap.ReservationGate.EnterScope();
        if (Cap.GetSpent(RemotePeer) + bytes > _callersRelayLimit)
        {
            throw RelayCap.CreateError(_connection.IsWithStranger, isInbound: false);
        }

        if (!SpendRelayCap(bytes))
        {
            throw FailAtRelayCap(isInsideWrite: false);
        }

        Interlocked.Add(ref _reservedRelayBytes, bytes);
    }

    public bool SpendRelayCap(int bytes)
    {
        var reserved = Math.Clamp(Volatile.Read(ref _reservedRelayBytes), 0, bytes);
        Interlocked.Add(ref _reservedRelayBytes, -reserved);
        return !IsControlOnly && Cap.Spend(Party, bytes - reserved);
    }

    /// <summary>Counts a write toward the <see cref="Relay.RelayAllowance"/>, before its first byte is sent.</summary>
    /// <exception cref="RelayCapException">The bytes do not fit.</exception>
    public void SpendAllowance(int bytes)
    {
        ReserveAllowance(bytes);
        _reservedAllowance -= bytes;
    }

    /// <summary>Resets the stream, unless it can still carry an error to the remote caller, and returns the exception to throw.</summary>
    public RelayCapException FailAtRelayCap(bool isInsideWrite)
    {
        var failure = IsControlOnly
            ? new RelayCapException($"The relay carries no more calls today. {_connection.Chain!.Allowance?.Cause} {RelayCap.Remedy}")
            : RelayCap.CreateError(_connection.IsWithStranger, State.Inbound);
        return Fail(failure, isInsideWrite);
    }

    private void ReserveAllowance(int bytes)
    {
        var missing = Math.Max(0, bytes - _reservedAllowance);
        if (_relayUse != RelayUse.Control && _connection.Chain?.Reserve(missing) is { } failure)
        {
            throw Fail(failure, isInsideWrite: false);
        }

        _reservedAllowance += missing;
    }

    private RelayCapException Fail(RelayCapException failure, bool isInsideWrite)
    {
        _relayUse = RelayUse.Control;
        if (isInsideWrite || !State.Inbound)
        {
            _connection.Reset(this, failure);
        }

        return failure;
    }

    private async ValueTask<int> ReadFirstAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        if (!await WaitForAcceptanceAsync(cancellationToken).ConfigureAwait(false))
        {
            var failure = await _negotiation!.WaitAsync(cancellationToken).ConfigureAwait(false);
            if (failure is not null)
            {
                throw failure;
            }

            _proposal = null;
        }

        return await ReadNextAsync(buffer, cancellationToken).ConfigureAwait(false);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<int> ReadNextAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        if (buffer.IsEmpty)
        {
            return 0;
        }

        _reader.Begin();
        try
        {
            if (!_pipe.Reader.TryRead(out var result))
            {
                result = await _pipe.Reader.ReadAsync(cancellationToken).ConfigureAwait(false);
            }

            var available = result.Buffer;
            if (available.IsEmpty)
            {
                _pipe.Reader.AdvanceTo(available.End);
                ThrowIfFaulted();
                return 0;
            }

            var taken = available.Length > buffer.Length ? available.Slice(0, buffer.Length) : available;
            var count = (int)taken.Length;
            taken.CopyTo(buffer.Span);
            _pipe.Reader.AdvanceTo(taken.End);
            Lease?.TryAdd(streams: 0, bytes: -count);

            // A failure during the negotiation would be taken as proof that the request has not run.
            if (_proposal is null && IsUnderRelayCap && !SpendRelayCap(count))
            {
                // The responses of the other calls would cross the relay only to be dropped.
                _connection.GetCappedCalls().ForEach(call => call.FailAtRelayCap(isInsideWrite: false));
                throw FailAtRelayCap(isInsideWrite: false);
            }

            _unreported += (uint)count;
            if (_unreported >= State.TargetWindow / 4)
            {
                _connection.Consumed(this, _unreported);
                _unreported = 0;
            }

            return count;
        }
        finally
        {
            if (_reader.End())
            {
                _pipe.Reader.Complete();
            }
        }
    }

    public ValueTask WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default) =>
        _connection.Writer.WriteAsync(this, data, isLast: false, cancellationToken);

    public ValueTask WriteLastAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default) =>
        _connection.Writer.WriteAsync(this, data, isLast: true, cancellationToken);

    public ValueTask CloseWriteAsync(CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        _connection.CloseWrite(this);
        return ValueTask.CompletedTask;
    }

    public void CountAs(TrafficAccount? account, TrafficKind kind) => _connection.CountAs(this, account, kind);

    public void Reset() => _connection.Reset(this);

    /// <summary>Returns a disposed stream's slot to the strangers' pool. Called under the connection's lock.</summary>
    public void ReleaseSlotIfDisposed()
    {
        if (State.Discarding)
        {
            Lease?.End();
        }
    }

    public ValueTask DisposeAsync()
    {
        _connection.Release(this);
        if (_reader.Close())
        {
            _pipe.Reader.Complete();
        }

        return ValueTask.CompletedTask;
    }

    /// <summary>Creates the exception for a stream that can no longer be used.</summary>
    public IOException CreateClosedException() => _fault as RelayCapException ?? new IOException(_fault?.Message ?? "The stream is closed.", _fault);

    // The members below are called under the connection's lock.

    public ref StreamTraffic Traffic => ref _traffic;

    public void Receive(ReadOnlySpan<byte> data)
    {
        data.CopyTo(_pipe.Writer.GetSpan(data.Length));
        _pipe.Writer.Advance(data.Length);
        _received = true;
    }

    /// <summary>Wakes the reader if data was received since the last call.</summary>
    public void Publish()
    {
        if (_received)
        {
            _received = false;

            // This completes synchronously, because the pipe has no pause threshold.
            _ = _pipe.Writer.FlushAsync();
        }
    }

    /// <summary>Signals that no more bytes will arrive.</summary>
    public void EndOfInput() => _pipe.Writer.Complete();

    /// <summary>Marks the stream as failed. Bytes that were already received can still be read.</summary>
    public void Fault(IOException reason)
    {
        _fault ??= reason;
        _pipe.Writer.Complete();
        OpenWindow();
    }

    public void OpenWindow()
    {
        _windowOpened?.TrySetResult();
        _windowOpened = null;
    }

    /// <summary>Waits until the send window opens or the stream fails.</summary>
    public Task WaitForWindowAsync() => (_windowOpened ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    /// <summary>Whether the stream has neither failed nor been closed for writing.</summary>
    public bool IsWritable => _fault is null && !State.WriteClosed;

    public void ThrowIfFaulted()
    {
        if (_fault is not null)
        {
            throw CreateClosedException();
        }
    }

    /// <summary>
    /// Gives raw access to the stream, including the negotiation bytes that precede the data. Used to read the remote peer's response to the proposed protocol.
    /// </summary>
    private sealed class NegotiationChannel(PeerStream stream) : IByteChannel
    {
        public ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) => stream.ReadNextAsync(buffer, cancellationToken);

        public ValueTask WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default) => stream.WriteAsync(data, cancellationToken);
    }
}
