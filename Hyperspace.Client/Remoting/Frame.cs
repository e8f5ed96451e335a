using System.Text;

namespace Hyperspace.Client.Remoting;

/// <summary>The purpose of a <see cref="Frame"/>. The numbers are part of the wire format.</summary>
internal enum FrameKind : byte
{
    /// <summary>From a client: finds the leader. The body lists the IDs of the calls in flight.</summary>
    Ping = 1,

    /// <summary>From a client: a JSON-RPC request.</summary>
    Call = 2,

    /// <summary>From a client: a JSON-RPC request that accepts notifications.</summary>
    Stream = 3,

    /// <summary>From a client: requests the frame that follows a notification.</summary>
    Pull = 4,

    /// <summary>From a client: ends a call.</summary>
    Cancel = 5,

    /// <summary>From the peer: its sender is the exact address of the process that accepted the connection.</summary>
    Hello = 6,

    /// <summary>From the peer: its sender serves requests.</summary>
    Pong = 7,

    /// <summary>From the peer: a JSON-RPC notification.</summary>
    Notification = 8,

    /// <summary>From the peer: the JSON-RPC response, which ends the call.</summary>
    Response = 9,

    /// <summary>From the peer: the call was not started, because the process is starting or stopping.</summary>
    Unavailable = 10,

    /// <summary>From the peer: the call is unknown, so its request or its response was lost.</summary>
    Lost = 11,

    /// <summary>From the peer: the JSON-RPC response of a call that stays open for the notifications of its subscription.</summary>
    Subscribed = 12,

    /// <summary>From the peer: the call was not started, because its key has too many calls in flight.</summary>
    Busy = 13,
}

/// <summary>
/// The only message between a client and a peer. It travels as a byte array: the kind (1 byte), the call ID (16), the secret's length (1), the secret
/// and the body. Requests carry the token's secret, because Akka.Remote does not reveal which certificate sent a message.
/// </summary>
internal sealed class Frame(FrameKind kind, Guid callId = default, ReadOnlyMemory<byte> body = default, string secret = "")
{
    private const int IdBytes = 16;
    private const int HeaderBytes = IdBytes + 2;

    public FrameKind Kind => kind;

    public Guid CallId => callId;

    public ReadOnlyMemory<byte> Body => body;

    public string Secret => secret;

    public static Frame CreatePing(IEnumerable<Guid> calls) => new(FrameKind.Ping, body: calls.SelectMany(id => id.ToByteArray()).ToArray());

    /// <summary>Decodes a frame, or returns null if the bytes are truncated.</summary>
    public static Frame? Parse(byte[] bytes)
    {
        if (bytes.Length < HeaderBytes || bytes.Length < HeaderBytes + bytes[HeaderBytes - 1])
        {
            return null;
        }

        var length = bytes[HeaderBytes - 1];
        var id = new Guid(bytes.AsSpan(1, IdBytes));
        return new((FrameKind)bytes[0], id, bytes.AsMemory(HeaderBytes + length), Encoding.ASCII.GetString(bytes, HeaderBytes, length));
    }

    /// <summary>Returns the call IDs of a ping.</summary>
    public IEnumerable<Guid> ReadCallIds() =>
        Enumerable.Range(0, Math.Min(body.Length / IdBytes, FrameTransport.MaxCalls)).Select(i => new Guid(body.Span.Slice(i * IdBytes, IdBytes)));

    public byte[] ToBytes() => [(byte)kind, .. callId.ToByteArray(), checked((byte)secret.Length), .. Encoding.ASCII.GetBytes(secret), .. body.Span];
}
