using System.Globalization;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;

namespace Hyperspace.Actors.Cluster.Transport;

/// <summary>Connections between the processes of a peer, each of which shows that it has the peer's <see cref="ClusterCertificate"/>.</summary>
internal static class ClusterConnection
{
    private const int IdleSeconds = 10;
    private const int RepeatSeconds = 5;
    private const int Repeats = 3;

    /// <summary>Connects to a process.</summary>
    /// <param name="address">Where it listens, as HOST:PORT.</param>
    /// <param name="certificate">The peer's.</param>
    /// <param name="protocol">What is to be said over the connection; null: calls of tools. An older process agrees to none.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    /// <exception cref="SocketException">Nobody listens there.</exception>
    /// <exception cref="IOException">The connection broke.</exception>
    /// <exception cref="System.Security.Authentication.AuthenticationException">It is no process of this peer.</exception>
    public static async Task<SslStream> OpenAsync(
        string address,
        X509Certificate2 certificate,
        SslApplicationProtocol? protocol,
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
            KeepAlive(socket);
            tls = new SslStream(new NetworkStream(socket, ownsSocket: true));
            var options = ClusterCertificate.Client(certificate);
            options.ApplicationProtocols = protocol is { } wanted ? [wanted] : null;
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

    /// <summary>Has the system end the connection within half a minute when the other machine is gone, and send what is written at once.</summary>
    public static void KeepAlive(Socket socket)
    {
        socket.NoDelay = true;
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, IdleSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, RepeatSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, Repeats);
    }
}
