using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Ranks a peer's addresses for dialing.</summary>
internal static class DialOrder
{
    /// <summary>Sorts addresses: TCP first, then WebSocket, then relay. Addresses of equal rank keep their order (most recently seen first).</summary>
    public static IEnumerable<Multiaddr> Sort(IEnumerable<Multiaddr> addresses) => addresses.OrderBy(Rank);

    private static int Rank(Multiaddr address) =>
        address.IsRelayed ? 2
        : address.Components.Any(c => c.Protocol is "ws" or "wss" or "tls") ? 1
        : 0;
}
