using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p;

/// <summary>Thrown when the remote peer rejects a stream that was used before its protocol was accepted. No handler has received the stream's data.</summary>
public sealed class StreamRejectedException(string message, Exception? inner = null) : IOException(message, inner);

/// <summary>Thrown when the connections, streams or bytes that all strangers share are used up.</summary>
public sealed class StrangerLimitException() : IOException("The capacity that all strangers share is in use. Retry later, or with fewer concurrent calls.");

/// <summary>A bidirectional, half-closable stream to a peer, with a negotiated protocol. Supports one reader and one writer at a time.</summary>
public interface IPeerStream : IAsyncDisposable
{
    /// <summary>The remote peer's id, authenticated by the secure channel.</summary>
    PeerId RemotePeer { get; }

    /// <summary>The protocol id negotiated by multistream-select.</summary>
    string Protocol { get; }

    /// <summary>
    /// A token that is canceled when the stream's connection has been replaced. A long-lived stream should then be closed and opened
    /// again, because a replaced connection closes only once it is idle.
    /// </summary>
    CancellationToken MoveRequested => CancellationToken.None;

    /// <summary>
    /// Waits until the remote peer accepts the protocol of an optimistically opened stream. Returns false if the stream's connection closes first, or is
    /// unresponsive while another connection responds. It is then unknown whether the data written so far has arrived. This call counts as a read, so it
    /// must not overlap with another read.
    /// </summary>
    /// <exception cref="StreamRejectedException">The remote peer rejected the stream.</exception>
    /// <exception cref="IOException">The remote peer did not respond in time.</exception>
    ValueTask<bool> WaitForAcceptanceAsync(CancellationToken cancellationToken = default) => ValueTask.FromResult(true);

    /// <summary>Enlarges the receive window within the connection's budget, so that a message can arrive without waiting for window updates.</summary>
    /// <param name="bytes">The size of the message.</param>
    /// <param name="isSpeculative">Whether the size is only an upper bound. If so, the request has a lower priority for the connection's budget.</param>
    void ExpectBytes(int bytes, bool isSpeculative) { }

    /// <summary>Declares the bytes that the reader keeps in memory, until the next call or until the stream is disposed. Call this before allocating.</summary>
    /// <exception cref="StrangerLimitException">The remote peer is a stranger, and the strangers' pool is full.</exception>
    void Reserve(int bytes) { }

    /// <summary>Removes the stream from the strangers' pool, and protects its connection from eviction until the stream is disposed.</summary>
    void Exempt() { }

    /// <summary>Reads into the buffer and returns the number of bytes read, or 0 if the remote peer has closed its write side.</summary>
    /// <exception cref="IOException">The stream was reset or the connection was closed.</exception>
    ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default);

    /// <summary>Writes all bytes. Waits while the remote peer's receive window is full (backpressure).</summary>
    /// <exception cref="IOException">The stream was reset or the connection was closed.</exception>
    ValueTask WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default);

    /// <summary>Closes the stream for writing (FIN). The stream stays open for reading.</summary>
    ValueTask CloseWriteAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Writes the final bytes and closes the stream for writing. If the transport supports it, the bytes and the close signal are sent together, so that the
    /// remote peer handles both at once.
    /// </summary>
    /// <exception cref="IOException">The stream was reset or the connection was closed.</exception>
    async ValueTask WriteLastAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default)
    {
        await WriteAsync(data, cancellationToken).ConfigureAwait(false);
        await CloseWriteAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Assigns the stream's traffic to an account, including any bytes not counted yet. Also protects the connection from trimming until the stream is
    /// disposed. Pass a null account if the caller counts the bytes itself.
    /// </summary>
    void CountAs(TrafficAccount? account, TrafficKind kind) { }

    /// <summary>
    /// Starts a request. Its application data counts toward the <see cref="RelayCap"/> whenever the connection is limited, and fails beyond it.
    /// After such a failure, an inbound stream can still write an error.
    /// </summary>
    /// <param name="use">The kind of the request.</param>
    /// <param name="requestBytes">The size of the request.</param>
    /// <param name="readBytes">The part of the request that has already been read.</param>
    /// <exception cref="RelayCapException">The cap does not admit the request.</exception>
    void ApplyRelayCap(RelayUse use, int requestBytes, int readBytes = 0) { }

    /// <summary>Counts the bytes of a later write toward the <see cref="RelayCap"/> now, if the cap applies.</summary>
    /// <exception cref="RelayCapException">The bytes do not fit.</exception>
    void ReserveRelayCap(int bytes) { }

    /// <summary>Returns the bytes that the <see cref="RelayCap"/> leaves for this peer's own call, or 0 if the connection is not limited.</summary>
    uint GetRelayRoom() => 0;

    /// <summary>Makes <see cref="ReserveRelayCap"/> respect the caller's <see cref="GetRelayRoom"/>, which all its calls share. 0 sets no limit.</summary>
    void SetCallersRelayRoom(uint bytes) { }

    /// <summary>Aborts the stream in both directions (RST). This method is idempotent.</summary>
    void Reset();
}
