using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Libp2p.Transports;

/// <summary>A UDP socket in one link-local multicast group on one interface. It shares its port with other programs and ignores unicast packets.</summary>
internal sealed class MulticastSocket : IDisposable
{
    private const int HopLimit = 255;

    private readonly Socket _socket;
    private readonly IPEndPoint _group;
    private readonly IPEndPoint _any;
    private readonly int _interfaceIndex;

    /// <summary>Joins a group.</summary>
    /// <exception cref="SocketException">The port is unavailable, or the interface does not support multicast.</exception>
    public MulticastSocket(IPEndPoint group, int interfaceIndex)
    {
        var isIPv4 = group.AddressFamily == AddressFamily.InterNetwork;
        var level = isIPv4 ? SocketOptionLevel.IP : SocketOptionLevel.IPv6;
        _interfaceIndex = interfaceIndex;
        _group = isIPv4 ? group : new IPEndPoint(new IPAddress(group.Address.GetAddressBytes(), interfaceIndex), group.Port);
        _any = new IPEndPoint(isIPv4 ? IPAddress.Any : IPAddress.IPv6Any, group.Port);
        _socket = new Socket(group.AddressFamily, SocketType.Dgram, ProtocolType.Udp) { Blocking = false };
        try
        {
            _socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
            _socket.SetSocketOption(level, SocketOptionName.PacketInformation, true);

            // Binding to the group leaves unicast packets to the system's own responder. Windows does not allow it.
            _socket.Bind(OperatingSystem.IsLinux() ? _group : _any);
            _socket.SetSocketOption(level, SocketOptionName.MulticastTimeToLive, HopLimit);
            _socket.SetSocketOption(level, SocketOptionName.MulticastLoopback, true);
            _socket.SetSocketOption(level, SocketOptionName.MulticastInterface, isIPv4 ? IPAddress.HostToNetworkOrder(interfaceIndex) : interfaceIndex);
            _socket.SetSocketOption(
                level,
                SocketOptionName.AddMembership,
                isIPv4 ? new MulticastOption(group.Address, interfaceIndex) : new IPv6MulticastOption(group.Address, interfaceIndex)
            );
        }
        catch
        {
            _socket.Dispose();
            throw;
        }
    }

    /// <summary>Sends a packet to the group without blocking.</summary>
    /// <exception cref="SocketException">The interface is down, or the send buffer is full.</exception>
    public void Send(byte[] packet) => _socket.SendTo(packet, _group);

    /// <summary>Receives one packet. Returns null if the packet was unusable or was not sent to the group on this interface.</summary>
    public async Task<(int Length, IPAddress Source)?> ReceiveAsync(byte[] buffer, CancellationToken cancellationToken)
    {
        try
        {
            var received = await _socket.ReceiveMessageFromAsync(buffer, SocketFlags.None, _any, cancellationToken).ConfigureAwait(false);
            var packet = received.PacketInformation;
            var isForGroup = packet.Address is { } target && target.GetAddressBytes().AsSpan().SequenceEqual(_group.Address.GetAddressBytes());
            return isForGroup && packet.Interface == _interfaceIndex ? (received.ReceivedBytes, ((IPEndPoint)received.RemoteEndPoint).Address) : null;
        }
        catch (SocketException)
        {
            // Windows reports oversized packets and ICMP errors here. The socket remains usable.
            return null;
        }
    }

    public void Dispose() => _socket.Dispose();
}
