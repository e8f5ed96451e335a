namespace Hyperspace.Libp2p.Multiformats;

/// <summary>Orders a peer's addresses for places that can hold only a few of them, such as a ticket.</summary>
public static class AddressRanking
{
    /// <summary>Returns whether an address starts with a public IP address or a DNS name. For a relayed address, this is the relay's address.</summary>
    public static bool IsGlobal(Multiaddr address)
    {
        ArgumentNullException.ThrowIfNull(address);
        return PublicAddress.IsPublic(address) || address.Components[0] is { Protocol: "dns" or "dns4" or "dns6", Value: not "localhost" };
    }

    /// <summary>
    /// Orders addresses so that a truncated list still covers as many routes (public, each relay, private) as possible. The first address of every route
    /// comes before the second address of any route. Loopback addresses come last.
    /// </summary>
    public static IEnumerable<Multiaddr> Diversify(IEnumerable<Multiaddr> addresses) =>
        addresses
            .Distinct()
            .OrderBy(address => address.IsRelayed && (IsWebSocket(address) || address.Components[0].Protocol != "ip4"))
            .GroupBy(GetRoute)
            .SelectMany(route => route.Select((address, index) => (Address: address, Index: index)))
            .OrderBy(entry => !entry.Address.IsRelayed && PublicAddress.IsLoopback(entry.Address))
            .ThenBy(entry => entry.Index)
            .ThenBy(entry => entry.Address.IsRelayed)
            .ThenBy(entry => !entry.Address.IsRelayed && !IsGlobal(entry.Address))
            .Select(entry => entry.Address);

    private static string GetRoute(Multiaddr address)
    {
        if (address.IsRelayed)
        {
            return $"relay {address.GetValue("p2p")}";
        }

        if (IsGlobal(address))
        {
            return $"{address.Components[0].Protocol} {IsWebSocket(address)}";
        }

        if (PublicAddress.IsLoopback(address))
        {
            return "loopback";
        }

        return "private";
    }

    private static bool IsWebSocket(Multiaddr address) => address.Components.Any(c => c.Protocol is "ws" or "wss");
}
