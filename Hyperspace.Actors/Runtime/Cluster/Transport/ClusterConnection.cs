using System.Globalization;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;

namespace Hyperspace.Actors.Runtime.Cluster.Transport;

/// <summary>Opens connections between the processes of a peer. Both sides authenticate with the peer's <see cref="ClusterCertificate"/>.</summary>
internal static class ClusterConnection
{
    /// <summary>The ALPN protocol id for forwarded API connections.</summary>
    public static readonly SslApplicationProtocol ApiProtocol = new("hyperspace-api/1");

    /// <summary>The ALPN protocol id for the HTTP 402 requests that a follower forwards.</summary>
    public static readonly SslApplicationProtocol PayProtocol = new("hyperspace-pay/1");

    /// <summary>The ALPN protocol id for the requests of remote agents that a follower forwards.</summary>
    public static readonly SslApplicationProtocol AgentProtocol = new("hyperspace-agents/1");

    private const int KeepAliveIdleSeconds = 10;
    private const int KeepAliveIntervalSeconds = 5;
    private const int KeepAliveRetryCount = 3;

    /// <summary>Opens a TLS connection to another process of this peer.</summary>
    /// <param name="address">The address of the process, as HOST:PORT.</param>
    /// <param name="certificate">The peer's cluster certificate.</param>
    /// <param name="protocol">The ALPN protocol to request, or null for Akka.Remote.</param>
    /// <param name="follower">The name of the follower that forwards the connection, or null for Akka.Remote.</param>
    /// <param name="cancellationToken">Cancels the connection attempt.</param>
    /// <exception cref="SocketException">No process is listening at the address.</exception>
    /// <exception cref="IOException">The connection was lost.</exception>
    /// <exception cref="System.Security.Authentication.AuthenticationException">The remote process does not belong to this peer.</exception>
    public static async Task<SslStream> OpenAsync(
        string address,
        X509Certificate2 certificate,
        SslApplicationProtocol? protocol,
        string? follower,
        CancellationToken cancellationToken
    )
    {
        var colon = address.LastIndexOf(':');
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        SslStream? tls = null;
        try
        {
            var port = int.Parse(address.AsSpan(colon + 1), CultureInfo.InvariantCulture);
            await socket.ConnectAsync(address[..colon], port, cancellationToken).ConfigureAwait(false);
            ConfigureSocket(socket);
            tls = new SslStream(new NetworkStream(socket, ownsSocket: true));
            var options = ClusterCertificate.CreateClientOptions(certificate);
            options.ApplicationProtocols = protocol is { } wanted ? [wanted] : null;
            options.TargetHost = follower ?? options.TargetHost;
            await tls.AuthenticateAsClientAsync(options, cancellationToken).ConfigureAwait(false);
            return tls;
        }
        catch
        {
            await (tls?.DisposeAsync() ?? ValueTask.CompletedTask).ConfigureAwait(false);
            socket.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Disables Nagle's algorithm and enables TCP keep-alive, so that the connection closes within 30 seconds if the remote machine goes down.
    /// </summary>
    public static void ConfigureSocket(Socket socket)
    {
        socket.NoDelay = true;
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, KeepAliveIdleSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, KeepAliveIntervalSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, KeepAliveRetryCount);
    }
}
