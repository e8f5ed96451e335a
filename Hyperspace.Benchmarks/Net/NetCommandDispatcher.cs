using System.Diagnostics;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Benchmarks.Net;

/// <summary>
/// Dispatches the commands of the bare peer. This class implements the connection and stream commands itself. Gossip commands are in
/// <see cref="NetGossipCommands"/>, and DHT commands are in <see cref="NetDhtCommands"/>.
/// </summary>
internal sealed class NetCommandDispatcher : IDisposable
{
    private const int MaxCount = 100_000;
    private const int DefaultEchoBytes = 32;
    private const int MaxEchoBytes = 1 << 30;
    private readonly NetPeer _peer;
    private readonly NetGossipCommands _gossip;
    private readonly Dictionary<string, Func<NetRequest, CancellationToken, Task<NetReply>>> _commands;

    public NetCommandDispatcher(NetPeer peer, NetOutput output)
    {
        _peer = peer;
        _gossip = new NetGossipCommands(peer.PubSub, output);
        var dht = new NetDhtCommands(peer.Routing);
        _commands = new(StringComparer.Ordinal)
        {
            ["dial"] = DialAsync,
            ["ping"] = PingAsync,
            ["echo"] = EchoAsync,
            ["perf"] = PerfAsync,
            ["stream"] = StreamAsync,
            ["peers"] = (_, _) => Task.FromResult<NetReply>(new PeersReply([.. _peer.Switch.Connections.GroupBy(c => c.Peer).Select(ToPeerLine)])),
            ["close"] = CloseAsync,
            ["stats"] = (r, _) => Task.FromResult<NetReply>(GetStats(r.Collect)),
            ["score"] = (r, _) => Task.FromResult(_gossip.GetScores(r, _peer.Switch.ConnectedPeers)),
            ["subscribe"] = (r, _) => Task.FromResult(_gossip.Subscribe(r)),
            ["unsubscribe"] = (r, _) => Task.FromResult(_gossip.Unsubscribe(r)),
            ["topic"] = (r, _) => Task.FromResult(_gossip.DescribeTopic(r)),
            ["received"] = (r, _) => Task.FromResult(_gossip.GetReceivedStats(r)),
            ["publish"] = _gossip.PublishAsync,
            ["dht.put"] = dht.PutAsync,
            ["dht.get"] = dht.GetAsync,
            ["dht.provide"] = dht.ProvideAsync,
            ["dht.findProviders"] = dht.FindProvidersAsync,
            ["dht.findPeer"] = dht.FindPeerAsync,
        };
    }

    /// <exception cref="NetRequestException">The request is invalid.</exception>
    public Task<NetReply> RunAsync(NetRequest request, CancellationToken cancellationToken)
    {
        if (!_commands.TryGetValue(request.Cmd ?? "", out var command))
        {
            throw new NetRequestException($"cmd: unknown command '{request.Cmd}'. Use one of: {string.Join(", ", _commands.Keys.Append("quit"))}.");
        }

        return command(request, cancellationToken);
    }

    public void Dispose() => _gossip.Dispose();

    /// <summary>Returns the value of a required field, or throws if it is missing or empty.</summary>
    public static string Require(string? value, string name)
    {
        if (value is not { Length: > 0 })
        {
            throw new NetRequestException($"{name}: this field is required.");
        }

        return value;
    }

    /// <summary>Parses the request's required peer id.</summary>
    public static PeerId RequirePeerId(NetRequest request)
    {
        if (!PeerId.TryParse(Require(request.Peer, "peer"), out var peer))
        {
            throw new NetRequestException($"peer: invalid peer id '{request.Peer}'. Use an id such as 12D3KooW….");
        }

        return peer;
    }

    /// <summary>Returns an integer field's value or its default, or throws if the value is out of range.</summary>
    public static int RequireInRange(int? value, string name, int fallback, int min, int max)
    {
        var number = value ?? fallback;
        if (number < min || number > max)
        {
            throw new NetRequestException($"{name}: expected an integer from {min} to {max}.");
        }

        return number;
    }

    private async Task<NetReply> DialAsync(NetRequest request, CancellationToken cancellationToken)
    {
        if (!Multiaddr.TryParse(Require(request.Ma, "ma"), out var address))
        {
            throw new NetRequestException($"ma: invalid multiaddr '{request.Ma}'. Use an address such as /ip4/127.0.0.1/tcp/7421/p2p/12D3KooW….");
        }

        var start = RealTime.Clock.GetTimestamp();
        var peer = await _peer.Switch.DialAsync(address, cancellationToken);
        return new DialReply(peer.ToString(), RealTime.Clock.GetElapsedTime(start).TotalMilliseconds);
    }

    private async Task<NetReply> PingAsync(NetRequest request, CancellationToken cancellationToken)
    {
        var peer = RequirePeerId(request);
        var count = RequireInRange(request.Count, "count", fallback: 1, min: 1, MaxCount);
        var rtts = new List<double>();
        while (rtts.Count < count)
        {
            var rtt = await _peer.Ping.PingAsync(peer, cancellationToken);
            rtts.Add(rtt.TotalMilliseconds);
        }

        return new RoundTripsReply(rtts, Percentile(rtts, 0.5), Percentile(rtts, 0.99));
    }

    private async Task<NetReply> EchoAsync(NetRequest request, CancellationToken cancellationToken)
    {
        var bytes = RequireInRange(request.Bytes, "bytes", DefaultEchoBytes, min: 0, MaxEchoBytes);
        var count = RequireInRange(request.Count, "count", fallback: 1, min: 1, MaxCount);
        var start = RealTime.Clock.GetTimestamp();
        var rounds = await _peer.Echo.EchoAsync(RequirePeerId(request), bytes, count, cancellationToken);
        var milliseconds = rounds.Select(r => r.TotalMilliseconds).ToList();
        return new EchoReply(
            bytes,
            count,
            RealTime.Clock.GetElapsedTime(start).TotalMilliseconds,
            Percentile(milliseconds, 0.5),
            Percentile(milliseconds, 0.99)
        );
    }

    private async Task<NetReply> PerfAsync(NetRequest request, CancellationToken cancellationToken)
    {
        var result = await _peer.Perf.PerfAsync(RequirePeerId(request), request.Upload, request.Download, cancellationToken);
        return new PerfReply(request.Upload, request.Download, result.Upload.TotalMilliseconds, result.Download.TotalMilliseconds);
    }

    private async Task<NetReply> StreamAsync(NetRequest request, CancellationToken cancellationToken)
    {
        var start = RealTime.Clock.GetTimestamp();
        await using var stream = await _peer.Switch.OpenStreamAsync(RequirePeerId(request), [Require(request.Protocol, "protocol")], cancellationToken);
        return new StreamReply(stream.Protocol, RealTime.Clock.GetElapsedTime(start).TotalMilliseconds);
    }

    private async Task<NetReply> CloseAsync(NetRequest request, CancellationToken cancellationToken)
    {
        await _peer.Switch.DisconnectAsync(RequirePeerId(request)).WaitAsync(cancellationToken);
        return new NetReply();
    }

    private PeerLine ToPeerLine(IGrouping<PeerId, Libp2p.Switch.ConnectionInfo> connections)
    {
        var known = _peer.Switch.Find(connections.Key);
        return new PeerLine(
            connections.Key.ToString(),
            known?.AgentVersion,
            [.. connections.Select(c => new ConnectionLine(c.RemoteAddress.ToString(), c.Inbound ? "inbound" : "outbound", c.Streams))],
            [.. known?.Addresses.Select(a => a.ToString()) ?? []],
            known?.Protocols ?? []
        );
    }

    private StatsReply GetStats(bool collect)
    {
        using var process = System.Diagnostics.Process.GetCurrentProcess();
        var connections = _peer.Switch.Connections;
        var gossip = _peer.PubSub.Counters;
        return new StatsReply(
            process.WorkingSet64,
            GC.GetTotalMemory(collect),
            process.Threads.Count,
            process.HandleCount,
            connections.Count,
            connections.Sum(c => c.Streams),
            _peer.Routing.RoutingTableSize,
            gossip.Delivered,
            gossip.Duplicates,
            gossip.Rejected,
            _peer.PubSub.Dropped
        );
    }

    private static double Percentile(List<double> values, double quantile)
    {
        var sorted = values.Order().ToList();
        return sorted[Math.Min(sorted.Count - 1, (int)(sorted.Count * quantile))];
    }
}
