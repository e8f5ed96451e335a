using System.Buffers;
using System.Text;
using Google.Protobuf;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc.Wire;

namespace Hyperspace.Libp2p.Rpc;

/// <summary>Encodes and decodes RPC frames. This type does no I/O.</summary>
internal static class RpcFrames
{
    public const uint Version = 1;

    /// <summary>
    /// The number of bytes that a frame may contain in addition to its payload. This allows for the protobuf tags and lengths, the method name and the trace
    /// context.
    /// </summary>
    public const int Overhead = 1024;

    private const int MaxErrorLength = 256;
    private const int MaxTraceLength = 128;

    public static byte[] EncodeRequest(
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        string? traceparent,
        ulong callId = 0,
        uint repeatedAfterMs = 0,
        uint relayRoom = 0
    ) =>
        new Request
        {
            Version = Version,
            Method = method,
            Payload = UnsafeByteOperations.UnsafeWrap(payload),
            DeadlineMs = (ulong)Math.Ceiling(deadline.TotalMilliseconds),
            Traceparent = traceparent is { Length: <= MaxTraceLength } ? traceparent : "",
            CallId = callId,
            RepeatedAfterMs = repeatedAfterMs,
            RelayRoom = (uint)Math.Max(0, relayRoom - payload.Length - Overhead),
        }.ToLengthPrefixed();

    public static byte[] EncodePayload(ReadOnlyMemory<byte> payload) => new Response { Payload = UnsafeByteOperations.UnsafeWrap(payload) }.ToLengthPrefixed();

    /// <summary>Returns the bytes that precede the payload in <see cref="EncodePayload"/>, so that a large payload can be sent without a copy.</summary>
    public static byte[] EncodePayloadHeader(int payloadLength)
    {
        var fieldHeader = 1 + Varint.SizeOf((ulong)payloadLength);
        var frameLength = (ulong)(fieldHeader + payloadLength);
        var prefix = Varint.SizeOf(frameLength);
        var header = new byte[prefix + fieldHeader];
        Varint.Write(header, frameLength);
        header[prefix] = (byte)WireFormat.MakeTag(Response.PayloadFieldNumber, WireFormat.WireType.LengthDelimited);
        Varint.Write(header.AsSpan(prefix + 1), (ulong)payloadLength);
        return header;
    }

    /// <exception cref="InvalidProtocolBufferException">The frame is malformed.</exception>
    public static Response ParseResponse(byte[] bytes) =>
        ProtobufSlices.Parse<Response>(bytes, Response.PayloadFieldNumber, static (r, slice) => r.Payload = UnsafeByteOperations.UnsafeWrap(slice));

    public static byte[] EncodeError(RpcStatus status, string message, bool isBusy = false) =>
        new Response
        {
            Error = new Error
            {
                Status = (uint)status,
                Message = Truncate(message),
                Busy = isBusy,
            },
        }.ToLengthPrefixed();

    public static byte[] EncodeDuplicate() => new Response { Duplicate = new Duplicate() }.ToLengthPrefixed();

    public static byte[] EncodeEnd() => new Response { End = new End() }.ToLengthPrefixed();

    /// <summary>Returns the method from a request's first bytes, or null unless they contain the version followed by the whole method.</summary>
    public static string? PeekMethod(ReadOnlySpan<byte> head)
    {
        if (head is not [0x08, (byte)Version, 0x12, .. var rest])
        {
            return null;
        }

        if (Varint.TryRead(rest, out var length, out var prefix) != OperationStatus.Done || length > (ulong)(rest.Length - prefix))
        {
            return null;
        }

        return Encoding.UTF8.GetString(rest.Slice(prefix, (int)length));
    }

    /// <summary>Parses and validates a request. Does not check that the method exists.</summary>
    /// <exception cref="RpcException">The request is invalid. The exception holds the status to return to the caller.</exception>
    public static Request ParseRequest(byte[] bytes, RpcOptions options)
    {
        Request request;
        try
        {
            request = ProtobufSlices.Parse<Request>(bytes, Request.PayloadFieldNumber, static (r, slice) => r.Payload = UnsafeByteOperations.UnsafeWrap(slice));
        }
        catch (InvalidProtocolBufferException)
        {
            throw new RpcException(RpcStatus.InvalidArgument, "Invalid RPC request: malformed protobuf message.");
        }

        if (request.Version != Version)
        {
            throw new RpcException(RpcStatus.Unimplemented, $"RPC version {request.Version} is not supported. Use version {Version}.");
        }

        if (request.Method.Length == 0 || request.Method.Length > RpcLimits.MaxMethodLength)
        {
            throw new RpcException(RpcStatus.InvalidArgument, $"Invalid method name: expected 1 to {RpcLimits.MaxMethodLength} characters.");
        }

        if (request.Payload.Length > options.MaxRequestBytes)
        {
            throw new RpcException(RpcStatus.ResourceExhausted, $"The request exceeds the maximum of {options.MaxRequestBytes} bytes.");
        }

        return request;
    }

    /// <summary>Returns the time allowed for a request, capped at the maximum deadline.</summary>
    public static TimeSpan GetTimeout(Request request, RpcOptions options)
    {
        var limit = options.GetMaxDeadline(request.Method);
        return request.DeadlineMs == 0 || request.DeadlineMs > limit.TotalMilliseconds ? limit : TimeSpan.FromMilliseconds(request.DeadlineMs);
    }

    /// <summary>
    /// Converts an error frame to an exception. The error message is truncated because it is untrusted. An unknown status code is reported as Internal.
    /// </summary>
    public static RpcException ToException(Error error)
    {
        var status = Enum.IsDefined((RpcStatus)error.Status) ? (RpcStatus)error.Status : RpcStatus.Internal;
        return new RpcException(status, Truncate(error.Message)) { IsBusy = error.Busy, IsFromPeer = true };
    }

    private static string Truncate(string message) => message.Length <= MaxErrorLength ? message : message[..MaxErrorLength];
}
