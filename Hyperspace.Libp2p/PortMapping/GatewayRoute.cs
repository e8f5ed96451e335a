using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace Hyperspace.Libp2p.PortMapping;

/// <summary>This machine's default IPv4 route.</summary>
/// <param name="Local">This machine's address on the route.</param>
/// <param name="Router">The default gateway.</param>
/// <param name="InterfaceIndex">The operating system's index of the route's interface.</param>
internal sealed record GatewayRoute(IPAddress Local, IPAddress Router, int InterfaceIndex)
{
    // A documentation address (RFC 5737), which only the default route matches.
    private static readonly IPEndPoint Distant = new(IPAddress.Parse("203.0.113.1"), 9);

    /// <summary>Returns the default route, or null if there is none or it has no gateway, as in a VPN tunnel.</summary>
    public static GatewayRoute? Find()
    {
        try
        {
            // Connecting a UDP socket selects the route and sends nothing.
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(Distant);
            var local = ((IPEndPoint)socket.LocalEndPoint!).Address;
            return (
                from adapter in NetworkInterface.GetAllNetworkInterfaces()
                let properties = adapter.GetIPProperties()
                where properties.UnicastAddresses.Any(a => a.Address.Equals(local))
                from gateway in properties.GatewayAddresses
                where gateway.Address.AddressFamily == AddressFamily.InterNetwork && !gateway.Address.Equals(IPAddress.Any)
                select new GatewayRoute(local, gateway.Address, properties.GetIPv4Properties().Index)
            ).FirstOrDefault();
        }
        catch (Exception e) when (e is SocketException or NetworkInformationException)
        {
            // The machine is offline or has only IPv6.
            return null;
        }
    }
}
