using System.Net;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Ranks a peer's addresses for dialing.</summary>
internal static class DialOrder
{
    /// <summary>
    /// Sorts direct addresses before relayed ones. Within each group, public addresses that go through a proxy come first, because a machine with a proxy often
    /// has no other way out. TCP and then WebSocket follow. Addresses of equal rank keep their order (most recently seen first).
    /// </summary>
    public static IEnumerable<Multiaddr> Sort(IEnumerable<Multiaddr> addresses, IWebProxy? proxy = null) =>
        addresses.OrderBy(address => address.IsRelayed).ThenBy(address => Rank(address, proxy));

    private static int Rank(Multiaddr address, IWebProxy? proxy)
    {
        if (!address.Components.Any(c => c.Protocol is "ws" or "wss" or "tls"))
        {
            return 1;
        }

        if (address.GetScope() == AddressScope.Public && WebSocketProxy.Find(proxy, address) is not null)
        {
            return 0;
        }

        return 2;
    }
}
