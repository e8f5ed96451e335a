using System.Buffers.Binary;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p.Yamux;

namespace Hyperspace.Fuzz;

/// <summary>
/// Fuzzes a Yamux session. The first byte selects the local role, and the rest is a sequence of steps. A step delivers remote bytes, either raw or as a frame
/// with fields from the input, or performs a local action: open, write, read, close, reset, ping or advance time.
/// </summary>
internal static class YamuxTarget
{
    private const int MaxSteps = 512;

    private static readonly YamuxOptions Options = new()
    {
        MaxInboundStreams = 8,
        AckBacklog = 4,
        MaxWindow = 1 << 20,
        WindowBudget = 1 << 20,
    };

    private static readonly byte[] Zeros = new byte[64 * 1024];

    public static FuzzTarget Create() =>
        new("yamux", Run, Seeds)
        {
            IsExpectedException = e => e is YamuxException,
            MaxLength = 2048,
            AllocationPerByte = 512,
            Dictionary =
            [
                [0, 0, 0, 0, 0, 0, 0, 1],
                [0, 1, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0],
                [0, 1, 0, 2, 0, 0, 0, 1, 0, 4, 0, 0],
                [0, 2, 0, 1, 0, 0, 0, 0, 0, 0, 0, 7],
                [0, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0],
                [0, 4, 0, 0],
                [0, 4, 0, 1],
                [0xff, 0xff, 0xff, 0xff],
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        var host = new CheckingHost();
        var session = new YamuxSession((reader.ReadByte() & 1) == 0, Options, host);
        var now = TimeSpan.FromSeconds(1);
        for (var step = 0; step < MaxSteps && !reader.IsEmpty; step++)
        {
            var action = reader.ReadByte();
            switch (action % 14)
            {
                case 0:
                case 1:
                case 2:
                case 3:
                    ReceiveFrame(session, ref reader, now);
                    break;
                case 4:
                    session.Receive(reader.ReadBytes(reader.ReadByte()), now);
                    break;
                case 5 when !session.GoingAway && session.StreamCount < 64:
                    host.Add(session.Open(now));
                    break;
                case 6 when host.Pick(reader.ReadByte()) is { WriteClosed: false } stream:
                    var window = stream.SendWindow;
                    var written = session.Write(stream, Zeros.AsSpan(0, reader.ReadUInt16()));
                    Invariant.Assert(
                        (uint)written <= window && written <= YamuxLimits.MaxFrameSize,
                        "A write exceeded the remote window or the maximum frame size."
                    );
                    break;
                case 7 when host.Pick(reader.ReadByte()) is { } stream:
                    session.Consumed(stream, host.Take(stream, reader.ReadUInt16() * 16u), now);
                    break;
                case 8 when host.Pick(reader.ReadByte()) is { } stream:
                    session.CloseWrite(stream);
                    break;
                case 9 when host.Pick(reader.ReadByte()) is { } stream:
                    session.Reset(stream);
                    break;
                case 10 when host.Pick(reader.ReadByte()) is { } stream:
                    session.Discard(stream, now);
                    break;
                case 11:
                    session.Ping(now);
                    break;
                case 12:
                    now += TimeSpan.FromMilliseconds(reader.ReadUInt16());
                    session.Tick(now);
                    break;
                case 13 when action > 240:
                    session.GoAway(YamuxGoAway.Normal);
                    break;
            }

            host.Check(session);
        }
    }

    /// <summary>
    /// Delivers one remote frame whose header fields are read from the input and are usually small. The payload of a data frame consists of zeros.
    /// </summary>
    private static void ReceiveFrame(YamuxSession session, ref InputReader reader, TimeSpan now)
    {
        Span<byte> header = stackalloc byte[YamuxHeader.Size];
        header.Clear();
        var shape = reader.ReadByte();
        header[1] = (byte)(shape & 3);
        header[0] = (byte)(shape == 255 ? 1 : 0);
        header[3] = reader.ReadByte();
        var id = (shape & 4) != 0 ? reader.ReadUInt32() : reader.ReadByte();
        BinaryPrimitives.WriteUInt32BigEndian(header[4..], id);
        var length = (shape >> 3 & 3) switch
        {
            0 => reader.ReadByte(),
            1 => reader.ReadUInt16(),
            2 => reader.ReadUInt32(),
            _ => 0u,
        };
        BinaryPrimitives.WriteUInt32BigEndian(header[8..], length);
        session.Receive(header, now);
        if ((shape & 3) == 0 && (shape & 32) == 0)
        {
            // The session ignores the payload's content, so zeros are used.
            session.Receive(Zeros.AsSpan(0, (int)Math.Min(length, (uint)Zeros.Length)), now);
        }
    }

    private static IEnumerable<byte[]> Seeds() =>
        [
            // A remote stream with data and FIN, which is written to, read and closed.
            [0, 0, 1 | 24, 1, 2, 0, 0 | 8, 0, 2, 1, 0, 6, 0, 0, 100, 7, 0, 16, 0, 8, 0, 0, 1 | 24, 4, 2],
            // A local stream that is acknowledged, gets a window update, carries data and is reset.
            [0, 5, 0, 1 | 8, 2, 1, 0x10, 0, 6, 0, 0xff, 0xff, 0, 0, 0, 1, 9, 9, 0],
            // Pings in both directions, a tick and GoAway.
            [1, 11, 0, 2, 2, 0, 0, 0, 2, 1, 0, 7, 12, 0x75, 0x30, 12, 0x75, 0x30, 0, 3, 0, 0, 0],
            // Raw bytes in chunks.
            [1, 4, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 4, 5, 0, 0, 0, 0, 0, 4, 7, 0, 0, 1, 0, 0, 0, 3, 4, 3, 1, 2, 3],
            // Many remote streams.
            [1, .. Enumerable.Range(0, 12).SelectMany(i => new byte[] { 0, 1 | 24, 1, (byte)((2 * i) + 1) })],
        ];

    /// <summary>A Yamux host that checks the order and limits of the session's callbacks.</summary>
    private sealed class CheckingHost : IYamuxHost
    {
        private readonly List<YamuxStream> _streams = [];
        private readonly Dictionary<YamuxStream, uint> _unread = [];
        private readonly HashSet<YamuxStream> _finished = [];

        public void Add(YamuxStream stream) => _streams.Add(stream);

        public YamuxStream? Pick(byte choice) => _streams.Count == 0 ? null : _streams[choice % _streams.Count];

        public uint Take(YamuxStream stream, uint maxBytes)
        {
            var taken = Math.Min(maxBytes, _unread.GetValueOrDefault(stream));
            _unread[stream] = _unread.GetValueOrDefault(stream) - taken;
            return taken;
        }

        public void Check(YamuxSession session)
        {
            Invariant.Assert(session.Streams.Count(s => s.Inbound) <= Options.MaxInboundStreams, "The number of inbound streams exceeds the limit.");
            Invariant.Assert(session.Streams.All(s => !s.IsRemoved), "The session retains a removed stream.");
            Invariant.Assert(
                session.Streams.Sum(s => (long)s.TargetWindow - YamuxOptions.InitialWindow) <= Options.WindowBudget,
                "The receive windows exceed the window budget."
            );
        }

        public void Send(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload)
        {
            var read = YamuxHeader.Read(header);
            Invariant.Assert(payload.Length == (read.Type == YamuxType.Data ? read.Length : 0), "The length in a frame header does not match the payload.");
        }

        public void StreamOpened(YamuxStream stream)
        {
            Invariant.Assert(stream.Inbound && !_streams.Contains(stream), "An opened stream is outbound or already exists.");
            _streams.Add(stream);
        }

        public void StreamAcknowledged(YamuxStream stream) => Invariant.Assert(!stream.Inbound, "The remote peer acknowledged its own stream.");

        public void DataReceived(YamuxStream stream, ReadOnlySpan<byte> data)
        {
            Invariant.Assert(_streams.Contains(stream) && !_finished.Contains(stream), "Data was received for an unknown or finished stream.");
            _unread[stream] = _unread.GetValueOrDefault(stream) + (uint)data.Length;
            Invariant.Assert(_unread[stream] <= stream.TargetWindow, "A stream's unread data exceeds its window.");
        }

        public void RemoteClosed(YamuxStream stream) => Invariant.Assert(_finished.Add(stream), "A stream finished twice.");

        public void StreamReset(YamuxStream stream)
        {
            Invariant.Assert(_streams.Contains(stream) && stream.IsRemoved, "A reset stream is unknown or was not removed.");
            _finished.Add(stream);
        }

        public void WindowOpened(YamuxStream stream) => Invariant.Assert(_streams.Contains(stream), "A window update was reported for an unknown stream.");

        public void RemoteGoingAway(uint reason) { }
    }
}
