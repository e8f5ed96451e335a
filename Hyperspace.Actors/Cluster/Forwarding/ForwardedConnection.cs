using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Hyperspace.Actors.Cluster.Transport;

namespace Hyperspace.Actors.Cluster.Forwarding;

/// <summary>
/// A connection to the local API of the process that runs the peer, made at one that stands by. It has a TLS connection of its own between the two, which the
/// protocol (ALPN) tells from those for tools. One byte says that the API is there; all that follows is the caller's and the API's own.
/// </summary>
internal static class ForwardedConnection
{
    /// <summary>Names it in the handshake.</summary>
    public static readonly SslApplicationProtocol Protocol = new("hyperspace-api/1");

    private static readonly byte[] Reached = [1];

    /// <summary>Connects to the API; when this returns, it has taken the connection.</summary>
    /// <param name="address">Where the process that runs the peer listens for others.</param>
    /// <param name="certificate">The peer's.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    /// <inheritdoc cref="ClusterConnection.OpenAsync" path="/exception"/>
    public static async Task<SslStream> OpenAsync(string address, X509Certificate2 certificate, CancellationToken cancellationToken)
    {
        var tls = await ClusterConnection.OpenAsync(address, certificate, Protocol, cancellationToken).ConfigureAwait(false);
        try
        {
            if (tls.NegotiatedApplicationProtocol != Protocol)
            {
                throw new IOException("It is of an older version, which serves its API on its own machine only.");
            }

            await tls.ReadExactlyAsync(new byte[Reached.Length], cancellationToken).ConfigureAwait(false);
            return tls;
        }
        catch
        {
            await tls.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Gives a connection that another process made to the API of this one.</summary>
    /// <param name="caller">The connection, after its handshake.</param>
    /// <param name="api">Where the API is; null: there is none, and the caller tries again.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public static async Task ServeAsync(SslStream caller, IPEndPoint? api, CancellationToken cancellationToken)
    {
        if (api is null)
        {
            return;
        }

        try
        {
            await using var server = await ConnectAsync(api, cancellationToken).ConfigureAwait(false);
            await caller.WriteAsync(Reached, cancellationToken).ConfigureAwait(false);
            await CarryAsync(caller, server, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or SocketException or OperationCanceledException)
        {
            // This process ends, or the other one has. The caller sees that its connection is over.
        }
    }

    /// <summary>Connects to an API of this machine.</summary>
    /// <exception cref="SocketException">There is none.</exception>
    public static async Task<NetworkStream> ConnectAsync(IPEndPoint api, CancellationToken cancellationToken)
    {
        var socket = new Socket(api.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(api, cancellationToken).ConfigureAwait(false);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Carries what a caller and a server say, until the server has ended or one of the connections breaks. Nothing is read before what came before it was
    /// taken, so a slow reader holds up its sender.
    /// </summary>
    public static async Task CarryAsync(Stream caller, Stream server, CancellationToken cancellationToken)
    {
        using var over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var requests = CopyAsync(caller, server);
        await CopyAsync(server, caller).ConfigureAwait(false);
        await over.CancelAsync().ConfigureAwait(false);
        await requests.ConfigureAwait(false);

        async Task CopyAsync(Stream from, Stream to)
        {
            try
            {
                await from.CopyToAsync(to, ForwardingLimits.BufferBytes, over.Token).ConfigureAwait(false);
                await EndAsync(to).ConfigureAwait(false);
            }
            catch (Exception e) when (e is IOException or SocketException or OperationCanceledException)
            {
                // What is left of a broken connection is of no use to the other side.
                await over.CancelAsync().ConfigureAwait(false);
            }
        }
    }

    /// <summary>Says that nothing more comes; the other direction goes on.</summary>
    private static async Task EndAsync(Stream stream)
    {
        if (stream is SslStream tls)
        {
            await tls.ShutdownAsync().ConfigureAwait(false);
        }
        else if (stream is NetworkStream plain)
        {
            plain.Socket.Shutdown(SocketShutdown.Send);
        }
    }
}
