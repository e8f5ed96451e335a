using System.Net;
using System.Net.Sockets;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;

namespace Hyperspace.Host.Cli.Options;

/// <summary>Where a process of a cluster listens for the others when nobody has said (ADR-0058).</summary>
internal static class ClusterAddress
{
    /// <summary>A free port at the address by which this machine reaches the database, as the others do.</summary>
    public static ClusterEndpoint Towards(DatabaseUrl database)
    {
        try
        {
            // Nothing is sent: the system only looks up its route.
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(database.Host, database.Port);
            return At(((IPEndPoint)socket.LocalEndPoint!).Address);
        }
        catch (Exception e) when (e is SocketException or NotSupportedException or ArgumentException)
        {
            // No route over IPv4. If there is none at all, connecting to the database says why.
            return At(IPAddress.Loopback);
        }
    }

    /// <summary>A free port at an address of this machine; on loopback where that one is public.</summary>
    public static ClusterEndpoint At(IPAddress address) => new((PublicAddresses.IsPublic(address) ? IPAddress.Loopback : address).ToString(), 0);
}
