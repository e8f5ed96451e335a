using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Actors.Configuration;

/// <summary>Where a process listens for other actor systems.</summary>
/// <param name="Host">An address or name of this machine by which they reach it.</param>
/// <param name="Port">A TCP port; 0: a free one.</param>
public sealed record ClusterEndpoint(string Host, int Port)
{
    /// <summary>A socket that has this address, and does not listen yet.</summary>
    /// <exception cref="SocketException">It is no address of this machine, or in use.</exception>
    public Socket Bind()
    {
        var address = IPAddress.TryParse(Host, out var ip) ? ip : Dns.GetHostAddresses(Host)[0];
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(Port <= IPEndPoint.MaxPort ? new IPEndPoint(address, Port) : throw new SocketException((int)SocketError.AddressNotAvailable));
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
