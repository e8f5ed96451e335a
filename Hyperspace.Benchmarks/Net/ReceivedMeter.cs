using System.Buffers.Binary;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Benchmarks.Net;

/// <summary>
/// Counts received messages, and measures the latency of messages that carry a timestamp written by <see cref="Stamp"/>. Timestamps come from the system's
/// monotonic clock, so latencies are valid only between processes on the same machine.
/// </summary>
internal sealed class ReceivedMeter
{
    private const int StampLength = 16;
    private const double NanosecondsPerMillisecond = 1_000_000;
    private readonly Lock _gate = new();
    private LatencyHistogram _latencies = new();
    private long _count;
    private long _bytes;

    private static ReadOnlySpan<byte> Mark => "hs-stamp"u8;

    /// <summary>Overwrites the first 16 bytes with a marker and the current time in nanoseconds. Shorter data is left unchanged.</summary>
    public static void Stamp(Span<byte> data)
    {
        if (data.Length >= StampLength)
        {
            Mark.CopyTo(data);
            BinaryPrimitives.WriteInt64BigEndian(data[Mark.Length..], Nanoseconds());
        }
    }

    public void Add(PubSubMessage message)
    {
        var data = message.Data.Span;
        lock (_gate)
        {
            _count++;
            _bytes += data.Length;
            if (data.Length >= StampLength && data.StartsWith(Mark))
            {
                _latencies.Add((Nanoseconds() - BinaryPrimitives.ReadInt64BigEndian(data[Mark.Length..])) / NanosecondsPerMillisecond);
            }
        }
    }

    public ReceivedReply Read(bool reset)
    {
        lock (_gate)
        {
            var reply = new ReceivedReply(_count, _bytes, _latencies.Percentile(0.5), _latencies.Percentile(0.99), _latencies.MaxMilliseconds);
            if (reset)
            {
                _count = 0;
                _bytes = 0;
                _latencies = new LatencyHistogram();
            }

            return reply;
        }
    }

    private static long Nanoseconds() => (long)(RealTime.Clock.GetTimestamp() * (1e9 / RealTime.Clock.TimestampFrequency));
}
