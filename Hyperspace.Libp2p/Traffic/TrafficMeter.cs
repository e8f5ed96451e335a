using System.Collections.Concurrent;

namespace Hyperspace.Libp2p.Traffic;

/// <summary>
/// Counts one peer's bytes by protocol, and charges background bytes to its <see cref="Budget"/>. Stream data is counted exactly, before encryption.
/// Handshakes, keep-alives, framing and estimated TCP/IP headers are counted as <c>connection</c>. This type is thread-safe.
/// </summary>
public sealed class TrafficMeter
{
    private const string Other = "other";
    private const int NoiseFrameBytes = 18;
    private const int YamuxFrameBytes = 12;

    private static readonly ConcurrentDictionary<string, TrafficAccount> Totals = new(StringComparer.Ordinal);

    private readonly ConcurrentDictionary<string, TrafficAccount> _accounts = new(StringComparer.Ordinal);
    private readonly TrafficAccount _connection;

    /// <summary>Creates a meter whose budget has no cap.</summary>
    public TrafficMeter(TimeProvider time)
    {
        Budget = new BackgroundBudget(time);
        RelayCap = new RelayCap(time);
        _connection = GetAccount("connection");
    }

    /// <summary>The budget for background traffic.</summary>
    public BackgroundBudget Budget { get; }

    /// <summary>The cap on this peer's own data over limited relay circuits.</summary>
    public RelayCap RelayCap { get; }

    /// <summary>The bytes that this peer has relayed between strangers.</summary>
    public DailyBytes Relayed { get; } = new();

    /// <summary>The accounts, in no particular order.</summary>
    public IEnumerable<TrafficAccount> Accounts => _accounts.Values;

    /// <summary>The sums over all meters of this process, for metrics.</summary>
    internal static IEnumerable<TrafficAccount> ProcessTotals => Totals.Values;

    /// <summary>Returns the account of a label. Never pass a label that a remote peer can choose.</summary>
    internal TrafficAccount GetAccount(string label)
    {
        if (_accounts.TryGetValue(label, out var account))
        {
            return account;
        }

        return _accounts.GetOrAdd(_accounts.Count < TrafficLimits.MaxLabels ? label : Other, static name => new TrafficAccount(
            name,
            Totals.GetOrAdd(name, static total => new TrafficAccount(total, null))
        ));
    }

    /// <summary>Returns the account and kind of a stream's data, or null if the protocol assigns them itself.</summary>
    internal (TrafficAccount Account, TrafficKind Kind)? Classify(string protocol, bool isInbound)
    {
        if (GetLabel(protocol) is not { } label)
        {
            return null;
        }

        return (GetAccount(label), label == Other ? TrafficKind.Exempt : GetBackgroundKind(isInbound));
    }

    /// <summary>Returns the kind of background traffic on a stream or connection.</summary>
    internal static TrafficKind GetBackgroundKind(bool isInbound) => isInbound ? TrafficKind.Served : TrafficKind.Own;

    /// <summary>Counts one message. The budget is also charged with the message's estimated framing and headers.</summary>
    internal void Count(TrafficAccount account, TrafficKind kind, int sent, int received)
    {
        account.Add(sent, received);
        Budget.Charge(kind, GetWireBytes(sent + received));
    }

    /// <summary>Counts the bytes of a stream that ended before its protocol was known.</summary>
    internal void CountUnknown(int sent, int received, bool isInbound) => Count(GetAccount(Other), GetBackgroundKind(isInbound), sent, received);

    /// <summary>Counts a new connection's handshake.</summary>
    internal void CountHandshake(bool isInbound)
    {
        _connection.Add(TrafficLimits.HandshakeBytes, TrafficLimits.HandshakeBytes);
        Budget.Charge(GetBackgroundKind(isInbound), 2 * TrafficLimits.HandshakeBytes);
    }

    /// <summary>Charges a ping and its response to the budget. Their bytes are counted as framing.</summary>
    internal void ChargePing(bool isInbound) => Budget.Charge(GetBackgroundKind(isInbound), 2 * GetWireBytes(0));

    /// <summary>Counts the overhead of a batch of frames. Packet headers are counted only for direct connections.</summary>
    /// <param name="bytes">The size of the frames.</param>
    /// <param name="dataBytes">The part of the size that is stream data.</param>
    /// <param name="isSent">Whether the frames were sent.</param>
    /// <param name="isRelayed">Whether the connection is relayed.</param>
    internal void CountFrames(int bytes, int dataBytes, bool isSent, bool isRelayed)
    {
        // TCP acknowledges about every second packet.
        var headers = isRelayed ? 0 : GetHeaderBytes(bytes);
        var forward = bytes - dataBytes + NoiseFrameBytes + headers;
        var back = headers / 2;
        _connection.Add(isSent ? forward : back, isSent ? back : forward);
    }

    private static int GetHeaderBytes(int bytes) => (1 + (bytes / TrafficLimits.PacketPayloadBytes)) * TrafficLimits.PacketHeaderBytes;

    /// <summary>Returns the size of a message with its framing and estimated packet headers.</summary>
    internal static long GetWireBytes(int bytes) => bytes + YamuxFrameBytes + NoiseFrameBytes + (GetHeaderBytes(bytes) * 3L / 2);

    private static string? GetLabel(string protocol) =>
        protocol switch
        {
            "" or "/hyperspace/rpc/1.0.0" or "/meshsub/1.2.0" or "/meshsub/1.1.0" or "/meshsub/1.0.0" or "/floodsub/1.0.0" => null,
            "/ipfs/id/1.0.0" or "/ipfs/id/push/1.0.0" => "identify",
            "/ipfs/ping/1.0.0" => "ping",
            "/ipfs/kad/1.0.0" => "public-dht",
            "/libp2p/autonat/1.0.0" => "autonat",
            "/libp2p/dcutr" => "hole-punch",
            "/libp2p/circuit/relay/0.2.0/hop" or "/libp2p/circuit/relay/0.2.0/stop" => "relay",
            _ => protocol.Contains("/kad/", StringComparison.Ordinal) ? "dht" : Other,
        };
}
