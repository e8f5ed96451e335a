using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Net.Sockets;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p;

/// <summary>
/// The metrics and traces of the network layer, listed in docs/reference/telemetry.md. Every metric attribute has a fixed set of values, so peer ids never
/// appear in metrics.
/// </summary>
public static class Libp2pTelemetry
{
    /// <summary>The name of the meter and of the activity source.</summary>
    public const string Name = "Hyperspace.Libp2p";

    /// <summary>The <c>rpc.system.name</c> of calls between peers.</summary>
    public const string RpcSystem = "hyperspace";

    /// <summary>The standard attribute name for the cause of a failure.</summary>
    public const string ErrorType = "error.type";

    private static readonly Meter Meter = new(Name);

    // The bucket boundaries from the OpenTelemetry semantic conventions for RPC.
    private static readonly InstrumentAdvice<double> DurationBuckets = new()
    {
        HistogramBucketBoundaries = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10],
    };

    /// <summary>The activity source that traces a call from the caller to the handler.</summary>
    internal static ActivitySource Activities { get; } = new(Name);

    internal static Histogram<double> ClientCalls { get; } =
        Meter.CreateHistogram(
            "rpc.client.call.duration",
            "s",
            "Duration of outbound calls to other peers, from the first byte to the end of the response.",
            null,
            DurationBuckets
        );

    internal static Histogram<double> ServerCalls { get; } =
        Meter.CreateHistogram("rpc.server.call.duration", "s", "Duration of inbound calls from other peers.", null, DurationBuckets);

    internal static Histogram<double> Dials { get; } =
        Meter.CreateHistogram(
            "hyperspace.dial.duration",
            "s",
            "Duration of outbound dials, measured until the connection is secured or the dial fails.",
            null,
            DurationBuckets
        );

    internal static Histogram<double> Lookups { get; } =
        Meter.CreateHistogram("hyperspace.dht.lookup.duration", "s", "Duration of DHT queries.", null, DurationBuckets);

    internal static Counter<long> GossipMessages { get; } =
        Meter.CreateCounter<long>("hyperspace.gossip.messages", "{message}", "New gossip messages received from other peers, by validation result.");

    // Observable, so that each packet only increments a field. The totals are read at collection time.
    internal static ObservableCounter<long> Bytes { get; } =
        Meter.CreateObservableCounter<long>(
            "hyperspace.network.io",
            MeasureBytes,
            "By",
            "Bytes sent to and received from other peers, by protocol, including estimated TCP/IP headers."
        );

    /// <summary>Creates the instruments. An observable instrument is never accessed, so nothing else guarantees that it exists.</summary>
    internal static void EnsureCreated() => GC.KeepAlive(Bytes);

    /// <summary>Returns a short, low-cardinality name for the cause of a failure.</summary>
    internal static string GetErrorType(Exception e) =>
        e switch
        {
            SocketException socket => socket.SocketErrorCode.ToString(),
            DialTimeoutException or OperationCanceledException or TimeoutException => "timeout",
            { InnerException: { } inner } => GetErrorType(inner),
            _ => "_OTHER",
        };

    private static IEnumerable<Measurement<long>> MeasureBytes()
    {
        foreach (var account in TrafficMeter.ProcessTotals)
        {
            yield return Measure(account.Sent, "transmit", account.Label);
            yield return Measure(account.Received, "receive", account.Label);
        }
    }

    private static Measurement<long> Measure(long bytes, string direction, string protocol) =>
        new(bytes, new("network.io.direction", direction), new("hyperspace.protocol", protocol));
}
