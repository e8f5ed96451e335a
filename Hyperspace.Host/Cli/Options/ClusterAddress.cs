using System.Net;
using System.Net.Sockets;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Host.Cli.Options;

/// <summary>Selects the default endpoint on which a cluster process listens for the other processes.</summary>
internal static class ClusterAddress
{
    /// <summary>
    /// Returns an endpoint with a free port, on the network interface that this machine uses to reach the database. The cluster's other processes use the same
    /// database, so they can reach that network too.
    /// </summary>
    public static ClusterEndpoint FromDatabaseRoute(DatabaseUrl database)
    {
        if (database.UsesSocket)
        {
            return FromLocalAddress(IPAddress.Loopback);
        }

        try
        {
            // Connecting a UDP socket sends nothing. The operating system only looks up the route.
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(database.Host, database.Port);
            return FromLocalAddress(((IPEndPoint)socket.LocalEndPoint!).Address);
        }
        catch (Exception e) when (e is SocketException or NotSupportedException or ArgumentException)
        {
            // There is no IPv4 route. If the database is unreachable, connecting to it later reports the error.
            return FromLocalAddress(IPAddress.Loopback);
        }
    }

    /// <summary>Returns an endpoint with a free port on the given local IP address. If that address is public, uses the loopback address instead.</summary>
    public static ClusterEndpoint FromLocalAddress(IPAddress address)
    {
        var host = PublicAddresses.IsPublic(address) ? IPAddress.Loopback : address;
        return new ClusterEndpoint(host.ToString(), 0);
    }
}
