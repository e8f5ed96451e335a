using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Relay;

/// <summary>Selects the addresses of a relay that are worth announcing.</summary>
internal static class RelayAddresses
{
    // Other peers read only the first few addresses of a peer, and these must cover two relays.
    private const int MaxAnnounced = 3;

    /// <summary>Returns whether an address is direct and has a public IP address or a DNS name.</summary>
    public static bool IsGlobal(Multiaddr address) => !address.IsRelayed && AddressRanking.IsGlobal(address);

    /// <summary>Returns whether an address requires IPv6.</summary>
    public static bool IsIPv6(Multiaddr address) => address.Components[0].Protocol is "ip6" or "dns6";

    /// <summary>
    /// Returns the configured address and the first global address of each kind: TCP over IPv4, TCP over IPv6 and WebSocket (preferably with TLS). Private
    /// addresses are returned only if the relay has no global address.
    /// </summary>
    public static IEnumerable<Multiaddr> Select(Multiaddr? configured, IEnumerable<Multiaddr> reported)
    {
        Multiaddr[] all = [.. reported];
        var global = Array.FindAll(all, IsGlobal);
        var usable =
            global.Length > 0 || (configured is not null && IsGlobal(configured))
                ? global.OrderBy(a => Has(a, "ws") && !Has(a, "tls")).DistinctBy(GetTransport)
                : all.OrderBy(PublicAddress.IsLoopback);
        return (configured is null ? usable : usable.Prepend(configured)).Distinct().Take(MaxAnnounced);
    }

    private static string GetTransport(Multiaddr address)
    {
        if (Has(address, "ws") || Has(address, "wss"))
        {
            return "ws";
        }

        return IsIPv6(address) ? "ip6" : "ip4";
    }

    private static bool Has(Multiaddr address, string protocol) => address.Components.Any(c => c.Protocol == protocol);
}
