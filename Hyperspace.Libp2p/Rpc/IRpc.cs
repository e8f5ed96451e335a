using Google.Protobuf;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p.Rpc;

/// <summary>An inbound call of <c>/hyperspace/rpc/1.0.0</c>.</summary>
/// <param name="Caller">The calling peer, authenticated by the secure channel.</param>
/// <param name="Method">The method name.</param>
/// <param name="Payload">The request payload.</param>
/// <param name="Deadline">
/// The time at which the caller stops waiting. The handler's token is canceled at this time, or earlier if the caller cancels or disconnects.
/// </param>
public sealed record RpcCall(PeerId Caller, string Method, ReadOnlyMemory<byte> Payload, DateTimeOffset Deadline)
{
    // The length prefix and tags of a frame, and the marker that ends the call.
    private const int FramingBytes = 32;

    internal IPeerStream? Stream { get; init; }

    /// <summary>The bytes that the <see cref="RelayCap"/> leaves for this caller, or <see cref="long.MaxValue"/> if the connection is not limited.</summary>
    public long RelayRoom => Stream?.GetRelayRoom() is > 0 and var room ? room : long.MaxValue;

    /// <summary>Reserves room in the <see cref="RelayCap"/> for the next frame, for a handler that must know whether the frame can have left.</summary>
    /// <exception cref="RpcException">The frame does not fit. The status is <see cref="RpcStatus.ResourceExhausted"/>.</exception>
    public void ReserveFrame(int bytes)
    {
        try
        {
            Stream?.ReserveRelayCap(bytes + FramingBytes);
        }
        catch (RelayCapException e)
        {
            throw new RpcException(RpcStatus.ResourceExhausted, e.Message, e);
        }
    }
}

/// <summary>
/// Handles an RPC method by yielding one frame (unary) or several frames (server streaming). Throw <see cref="RpcException"/> to return an error status.
/// </summary>
public delegate IAsyncEnumerable<ReadOnlyMemory<byte>> RpcHandler(RpcCall call, CancellationToken cancellationToken);

/// <summary>The status code of a failed RPC.</summary>
public enum RpcStatus
{
    /// <summary>The peer is unreachable, or the stream failed before the call completed. The outcome is unknown.</summary>
    Unavailable = 1,

    /// <summary>The deadline passed. The outcome is unknown.</summary>
    DeadlineExceeded = 2,

    /// <summary>The call was canceled.</summary>
    Cancelled = 3,

    /// <summary>The remote peer does not implement the method.</summary>
    Unimplemented = 4,

    /// <summary>The request is invalid.</summary>
    InvalidArgument = 5,

    /// <summary>There are too many concurrent calls, or a frame is too large.</summary>
    ResourceExhausted = 6,

    /// <summary>The handler failed.</summary>
    Internal = 7,

    /// <summary>The remote peer denied the call.</summary>
    PermissionDenied = 8,
}

/// <summary>Thrown when an RPC fails. <see cref="Status"/> identifies the cause.</summary>
public sealed class RpcException(RpcStatus status, string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>The status code of the failure.</summary>
    public RpcStatus Status { get; } = status;

    /// <summary>Whether the request was never sent or its stream was rejected, so the remote peer cannot have executed it.</summary>
    public bool IsUnsent { get; init; }

    /// <summary>Whether the remote peer did not read the request, because too many calls were running. The request can be repeated later.</summary>
    public bool IsBusy { get; init; }

    /// <summary>Whether the remote peer sent this error, so that it is running and reachable.</summary>
    public bool IsFromPeer { get; init; }
}

/// <summary>Direct calls between peers using length-prefixed protobuf frames. Supports unary and server-streaming calls, deadlines and cancellation.</summary>
public interface IRpc
{
    /// <summary>Registers the handler for <paramref name="method"/>.</summary>
    void Handle(string method, RpcHandler handler);

    /// <summary>
    /// Calls a peer and yields the response frames. Throws <see cref="RpcException"/> if the call fails, times out or is rejected. Stopping the enumeration
    /// cancels the call on the remote peer.
    /// </summary>
    IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
        PeerId peer,
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        CancellationToken cancellationToken = default
    );

    /// <summary>
    /// Calls a peer, and also fails with <see cref="RpcStatus.DeadlineExceeded"/> if the caller waits for <paramref name="idleTimeout"/> without progress.
    /// Progress is a complete frame, or 64 KiB sent or received. The callee learns only the deadline.
    /// </summary>
    IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
        PeerId peer,
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        TimeSpan idleTimeout,
        CancellationToken cancellationToken
    ) => CallAsync(peer, method, payload, deadline, cancellationToken);
}

/// <summary>Extension methods for unary calls, which have exactly one response frame.</summary>
public static class RpcUnary
{
    /// <summary>Parses a protobuf message from another peer.</summary>
    /// <exception cref="RpcException">The message is malformed. The status is <see cref="RpcStatus.InvalidArgument"/>.</exception>
    public static T ParsePayload<T>(this MessageParser<T> parser, ReadOnlySpan<byte> payload)
        where T : IMessage<T>
    {
        try
        {
            return parser.ParseFrom(payload);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new RpcException(RpcStatus.InvalidArgument, $"The payload is not a valid {typeof(T).Name}.", e);
        }
    }

    /// <summary>
    /// Calls a remote method and returns its single response frame. This method does not return until the remote peer ends the call. Returning earlier would
    /// cancel any work that the remote handler still does after sending the frame.
    /// </summary>
    /// <exception cref="RpcException">The call failed, or the peer did not return exactly one frame.</exception>
    public static async Task<ReadOnlyMemory<byte>> CallUnaryAsync(
        this IRpc rpc,
        PeerId peer,
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        CancellationToken cancellationToken = default
    )
    {
        ReadOnlyMemory<byte>? response = null;
        await foreach (var frame in rpc.CallAsync(peer, method, payload, deadline, cancellationToken).ConfigureAwait(false))
        {
            response = response is null
                ? frame
                : throw new RpcException(RpcStatus.Internal, $"The peer returned more than one frame for unary method '{method}'.");
        }

        return response ?? throw new RpcException(RpcStatus.Internal, $"The peer completed '{method}' without returning a response.");
    }
}
