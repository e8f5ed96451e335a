using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Describes the network mode, reachability and paths for <c>status</c> and <c>peers</c>.</summary>
internal static class NetworkText
{
    private const int MaxListedProtocols = 3;

    /// <summary>Describes the network mode.</summary>
    public static string DescribeMode(NetworkStatus network) =>
        network switch
        {
            { LoopbackOnly: true } => $"{network.Mode} (not joined: the peer listens only on loopback)",
            { Mode: "off" } => "off (uses only the addresses that you supply; to join, run 'hyperspace network public' and restart the peer)",
            { Mode: "circles" } => "circles (serves only the members of your circles)",
            _ => network.Mode,
        };

    /// <summary>Describes how other peers reach this peer.</summary>
    public static string DescribeReachability(NetworkStatus network) =>
        network switch
        {
            { Reachability: "public" } => "directly",
            { Relays.Count: > 0 } => DescribeRelays(network),
            { LoopbackOnly: true } => "only from this machine",
            { Reachability: "private" } => "only from the local network (behind a NAT or firewall, without a relay)",
            { Mode: "off" } => "not tested (the network mode is 'off')",
            _ when IsOffline(network) => "unknown (the public network is unreachable)",
            _ => "not tested yet",
        };

    /// <summary>Returns whether a finding explains why a way into the network has failed.</summary>
    public static bool IsJoinFailure(Finding finding) => finding.Part is "DNS" or "bootstrap";

    /// <summary>Returns a warning if an invitation ticket with this peer's addresses would not work from another network, or null otherwise.</summary>
    public static string? GetTicketWarning(NetworkStatus network, IEnumerable<string> addresses)
    {
        const string Local = "Warning: the ticket contains only local addresses, so peers on other networks cannot join with it now.";
        return network switch
        {
            _ when addresses.Select(Multiaddr.Parse).Any(AddressRanking.IsGlobal) => null,
            { LoopbackOnly: true, Mode: "off" } => "Warning: this peer listens only on loopback, so the ticket works only on this machine. To invite other "
                + "machines, restart it with --listen /ip4/0.0.0.0/tcp/7421, and add --network circles unless they are on your local network.",
            { LoopbackOnly: true } => "Warning: this peer listens only on loopback, so the ticket works only on this machine.",
            { Mode: "off" } =>
                $"{Local} The network mode is 'off'. To invite them, run 'hyperspace network public' or 'hyperspace network circles', and restart the peer.",
            _ => $"{Local} This peer has no relay or public address. Run 'hyperspace doctor' for the cause.",
        };
    }

    /// <summary>Describes the network path to a peer that <c>node.peers</c> returned.</summary>
    public static string DescribePath(ConnectedPeer peer)
    {
        if (peer.Relay is not { } relay)
        {
            return peer.Path;
        }

        var kind = peer.Limited ? "relayed (limited)" : "relayed";
        var name = PeerNames.FindOther(relay) ?? $"…{relay[^6..]}";
        return $"{kind} via {name}";
    }

    /// <summary>Describes the network path and round-trip time to a peer that <c>node.peers</c> returned.</summary>
    public static string DescribeConnection(ConnectedPeer peer)
    {
        var latency = peer.LatencyMs is { } ms ? $"{ms:0.#} ms" : "no response";
        return $"{DescribePath(peer)}, {latency}";
    }

    /// <summary>Returns the rows that describe the traffic: the total, the cap and the busiest protocols.</summary>
    public static IEnumerable<Field> DescribeTraffic(TrafficStatus traffic)
    {
        var cap = traffic.MaxBytesPerDay is { } max ? $"capped at {ByteSize.Format(max)} per day" : "no cap";
        var reached = traffic.CapReached ? "; the cap is reached, so background work for strangers is paused (raise --max-traffic, or wait)" : "";
        return
        [
            new("traffic", Describe(traffic.Protocols.Sum(p => p.Sent), traffic.Protocols.Sum(p => p.Received))),
            .. traffic.Protocols.Take(MaxListedProtocols).Select(p => new Field($"  {p.Protocol}", Describe(p.Sent, p.Received))),
            new("background", $"{ByteSize.Format(traffic.BackgroundBytes)} since the start, {cap}{reached}"),
        ];

        static string Describe(long sent, long received) => $"{ByteSize.Format(sent)} sent, {ByteSize.Format(received)} received";
    }

    private static string DescribeRelays(NetworkStatus network)
    {
        var relays = network.Relays.Count == 1 ? "1 relay" : $"{network.Relays.Count} relays";
        var canPunch = network.Steps.Any(step => step is { Step: "natType", Ok: true });
        return canPunch ? $"through {relays}, then directly by hole punching" : $"through {relays}";
    }

    private static bool IsOffline(NetworkStatus network)
    {
        var hasFailed = network.Steps.Any(step => step is { Step: "dns" or "bootstrap", Ok: false });
        return hasFailed && !network.Steps.Any(step => step is { Step: "bootstrap", Ok: true });
    }
}
