using System.Net;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;

namespace Hyperspace.Libp2p.Switch;

/// <summary>The route that a connection takes.</summary>
public enum PathKind
{
    /// <summary>Over the internet, without a relay.</summary>
    Direct,

    /// <summary>Within this machine or a private network.</summary>
    Lan,

    /// <summary>Through a relay.</summary>
    Relayed,
}

/// <summary>Describes how a connection reaches the remote peer.</summary>
/// <param name="Kind">The route.</param>
/// <param name="Relay">The relay's peer ID, or null if the connection is not relayed.</param>
/// <param name="IsLimited">Whether the relay limits the connection's data and duration.</param>
public sealed record ConnectionPath(PathKind Kind, PeerId? Relay = null, bool IsLimited = false)
{
    /// <summary>Classifies a connection by its remote address.</summary>
    /// <param name="remote">The remote address.</param>
    /// <param name="isLimited">Whether a relay limits the connection.</param>
    /// <param name="local">
    /// This machine's IP addresses. An IPv6 LAN uses public addresses, so a host on it is recognized only by sharing a /64 prefix with this machine.
    /// </param>
    public static ConnectionPath Classify(Multiaddr remote, bool isLimited, IEnumerable<IPAddress> local)
    {
        ArgumentNullException.ThrowIfNull(remote);
        if (remote.IsRelayed)
        {
            return new ConnectionPath(PathKind.Relayed, CircuitAddress.TryParse(remote, out var circuit) ? circuit.Relay : null, isLimited);
        }

        if (IpGroup.GetIpAddress(remote) is not { } ip)
        {
            return new ConnectionPath(PathKind.Direct);
        }

        var isLan = !PublicAddress.IsPublic(ip) || local.Select(IpGroup.From).Contains(IpGroup.From(ip));
        return new ConnectionPath(isLan ? PathKind.Lan : PathKind.Direct);
    }
}
