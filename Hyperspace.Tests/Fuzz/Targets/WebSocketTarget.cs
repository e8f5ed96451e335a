using System.Text;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Fuzz;

/// <summary>
/// Fuzzes the WebSocket transport. The first byte selects a request head handled by the listener, a response head validated by the dialer, or a whole
/// connection with a request and frames. The second byte sets the chunk size.
/// </summary>
internal static class WebSocketTarget
{
    private const string Key = "dGhlIHNhbXBsZSBub25jZQ==";
    private const string Request =
        "GET / HTTP/1.1\r\nHost: a:1\r\nUpgrade: websocket\r\nConnection: keep-alive, Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: "
        + Key
        + "\r\n\r\n";

    public static FuzzTarget Create() =>
        new("websocket", Run, Seeds)
        {
            IsExpectedException = e => e is IOException,

            // The HTTP head is read into a buffer of its maximum size, and the platform's WebSocket has its own buffer.
            AllocationConstant = 256 * 1024,
            AllocationPerByte = 512,
            MaxLength = 9000,
            Dictionary =
            [
                .. new[]
                {
                    "\r\n",
                    "\r\n\r\n",
                    "GET / HTTP/1.1",
                    "HTTP/1.1 101 x",
                    "Host: a",
                    "Upgrade: websocket",
                    "Connection: Upgrade",
                    "Sec-WebSocket-Version: 13",
                    "Sec-WebSocket-Key: ",
                    "Sec-WebSocket-Accept: ",
                    Key,
                    ":",
                    ",",
                }.Select(Encoding.ASCII.GetBytes),
                [0x82, 0x80, 0, 0, 0, 0],
                [0x82, 0xfe],
                [0x82, 0xff],
                [0x88, 0x80],
                [0x89, 0x80],
                [0x8a, 0x80],
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        var mode = reader.ReadByte() % 3;
        var chunkSize = reader.ReadByte() + 1;
        switch (mode)
        {
            case 0:
                var (status, fields) = WebSocketUpgrade.CreateResponse(reader.Rest);
                Invariant.Assert(
                    status.Length > 4 && (fields.EndsWith("\r\n", StringComparison.Ordinal) && !fields.Contains("\r\n\r\n", StringComparison.Ordinal)),
                    "The HTTP response head is malformed."
                );
                Invariant.Assert(
                    !status.StartsWith("101", StringComparison.Ordinal) || reader.Rest.EndsWith("\r\n\r\n"u8),
                    "An incomplete request head was accepted for an upgrade."
                );
                break;
            case 1:
                Invariant.Assert(
                    WebSocketUpgrade.Refusal(reader.Rest, Key) is not null
                        || reader.Rest.IndexOf(Encoding.ASCII.GetBytes(WebSocketUpgrade.ComputeAcceptKey(Key))) >= 0,
                    "An upgrade was accepted without a valid Sec-WebSocket-Accept value."
                );
                break;
            default:
                RunConnection(new ByteStream(reader.Rest.ToArray(), chunkSize));
                break;
        }
    }

    private static void RunConnection(ByteStream transport)
    {
        var sent = transport.Remaining;
        using var stream = WebSocketUpgrade.AcceptAsync(transport, default).GetCompletedResult();
        var buffer = new byte[512];
        for (var received = 0; ; )
        {
            var reading = stream.ReadAsync(buffer, default);
            if (!reading.IsCompleted)
            {
                // After a protocol violation, the platform's WebSocket sends a close frame and briefly waits for a reply, which never arrives here.
                return;
            }

            var read = reading.GetCompletedResult();
            received += read;
            Invariant.Assert(received < sent, "The stream returned more bytes than the input can contain.");
            if (read == 0)
            {
                return;
            }
        }
    }

    private static IEnumerable<byte[]> Seeds()
    {
        var request = Encoding.ASCII.GetBytes(Request);
        yield return [0, 0, .. request];
        yield return
        [
            1,
            0,
            .. Encoding.ASCII.GetBytes(
                "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: "
                    + $"{WebSocketUpgrade.ComputeAcceptKey(Key)}\r\n\r\n"
            ),
        ];

        // Masked with zeros: three bytes, a ping, a fragmented message, a close.
        yield return
        [
            2,
            255,
            .. request,
            0x82,
            0x83,
            0,
            0,
            0,
            0,
            1,
            2,
            3,
            0x89,
            0x80,
            0,
            0,
            0,
            0,
            0x02,
            0x81,
            0,
            0,
            0,
            0,
            9,
            0x80,
            0x81,
            0,
            0,
            0,
            0,
            8,
            0x88,
            0x82,
            0,
            0,
            0,
            0,
            3,
            232,
        ];
        yield return [2, 3, .. request, 0x82, 0xfe, 0, 126, 0, 0, 0, 0, .. new byte[126]];
    }
}
