using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>The endpoint on which a process listens for other actor systems.</summary>
/// <param name="Host">An IP address or host name of this machine that the other systems can reach.</param>
/// <param name="Port">The TCP port, or 0 to pick a free port.</param>
public sealed record ClusterEndpoint(string Host, int Port)
{
    /// <summary>Creates a socket that is bound to this endpoint but not yet listening.</summary>
    /// <exception cref="SocketException">The address does not belong to this machine or is already in use.</exception>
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
