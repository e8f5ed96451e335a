using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.MulticastDns;

namespace Hyperspace.Tests.Libp2p.MulticastDns;

/// <summary>Configures multicast on the loopback interface with a dedicated port.</summary>
internal static class Multicast
{
    public static readonly IPAddress Group = IPAddress.Parse("224.0.0.251");

    /// <summary>Returns mDNS options that are restricted to loopback. Skips the test if the loopback interface does not support multicast.</summary>
    public static MdnsOptions OnLoopback()
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        socket.Bind(new IPEndPoint(IPAddress.Any, 0));
        var port = ((IPEndPoint)socket.LocalEndPoint!).Port;
        try
        {
            socket.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.AddMembership, new MulticastOption(Group, IPAddress.Loopback));
            socket.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.MulticastInterface, IPAddress.Loopback.GetAddressBytes());
            socket.ReceiveTimeout = 5000;
            socket.SendTo([1], new IPEndPoint(Group, port));
            socket.Receive(new byte[1]);
        }
        catch (SocketException e)
        {
            Skip.If(true, $"Multicast is not available on the loopback interface: {e.Message}");
        }

        return new MdnsOptions
        {
            Port = port,
            LoopbackOnly = true,
            QueryInterval = TimeSpan.FromSeconds(1),
            InterfaceCheckInterval = TimeSpan.FromSeconds(1),
        };
    }
}
