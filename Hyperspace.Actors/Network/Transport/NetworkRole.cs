using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Relay;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>The share of the network's work that this peer takes on. This type does no I/O.</summary>
/// <param name="ServesDht">Whether this peer acts as a DHT server, and therefore as an index peer, as long as it is within its traffic cap.</param>
/// <param name="HasClientLimits">Whether this peer keeps only 16 to 32 connections.</param>
/// <param name="MaxTraffic">The cap on background bytes per day, or null if there is none.</param>
internal readonly record struct NetworkRole(bool ServesDht, bool HasClientLimits, long? MaxTraffic)
{
    /// <summary>Returns the role for a configuration and the state of the network.</summary>
    /// <param name="options">The configuration.</param>
    /// <param name="ipv4">The reachability over IPv4.</param>
    /// <param name="ipv6">The reachability over IPv6.</param>
    /// <param name="isCutOff">Whether the public DHT is unreachable and all connections are local, so that the local peers form a network of their own.</param>
    public static NetworkRole Select(PeerOptions options, Reachability ipv4, Reachability ipv6, bool isCutOff)
    {
        var isLight = options.Profile == PeerProfile.Light;
        if (!options.JoinsNetwork)
        {
            return new NetworkRole(ServesDht: !isLight, HasClientLimits: isLight, NullIfUnlimited(options.MaxTraffic));
        }

        // Many peers have no IPv6, so a peer that is closed over IPv4 would be a server that they cannot dial.
        var isPublicOverIpv6 = ipv6 == Reachability.Public && ipv4 == Reachability.Unknown;
        var isPublic = !isLight && (ipv4 == Reachability.Public || isPublicOverIpv6);
        var isServer = isPublic || options.Profile == PeerProfile.Relay;
        var mayServeDht = !isLight && options.Network == NetworkMode.Public;
        var servesDht = mayServeDht && (isPublic || isCutOff);
        return new NetworkRole(servesDht, HasClientLimits: !isServer, GetTrafficCap(options, isServer, isCutOff));
    }

    private static long? GetTrafficCap(PeerOptions options, bool isServer, bool isCutOff)
    {
        if (options.MaxTraffic is not null)
        {
            return NullIfUnlimited(options.MaxTraffic);
        }

        if (isCutOff)
        {
            return null;
        }

        if (!isServer)
        {
            return TransportLimits.ClientTraffic;
        }

        // A relayed byte is received and sent.
        var relayTraffic = 2 * (options.RelayBudget ?? RelayServiceLimits.DailyBudget);
        return NullIfUnlimited(TransportLimits.ServerTraffic + relayTraffic);
    }

    private static long? NullIfUnlimited(long? cap) => cap == long.MaxValue ? null : cap;
}
