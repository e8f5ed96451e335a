using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Hyperspace.Actors.Runtime.Cluster.Transport;

namespace Hyperspace.Actors.Runtime.Cluster.Forwarding;

/// <summary>
/// Forwards a client's API connection from a follower process to the leader. Each client connection gets its own TLS connection, which the leader recognizes by
/// the ALPN protocol id. The leader sends one byte to confirm that its API is available. All further bytes are relayed unchanged.
/// </summary>
internal static class ForwardedConnection
{
    private static readonly byte[] ReadyMarker = [1];

    /// <summary>Connects to the leader's API. Returns after the API has accepted the connection.</summary>
    /// <param name="address">The address on which the leader listens for followers.</param>
    /// <param name="certificate">The peer's cluster certificate.</param>
    /// <param name="protocol">Selects the local API or the HTTP 402 endpoint.</param>
    /// <param name="follower">The name of this process, for <see cref="FollowerConnections"/>.</param>
    /// <param name="cancellationToken">Cancels the connection attempt.</param>
    /// <inheritdoc cref="ClusterConnection.OpenAsync" path="/exception"/>
    public static async Task<SslStream> OpenAsync(
        string address,
        X509Certificate2 certificate,
        SslApplicationProtocol protocol,
        string follower,
        CancellationToken cancellationToken
    )
    {
        var tls = await ClusterConnection.OpenAsync(address, certificate, protocol, follower, cancellationToken).ConfigureAwait(false);
        try
        {
            await tls.ReadExactlyAsync(new byte[ReadyMarker.Length], cancellationToken).ConfigureAwait(false);
            return tls;
        }
        catch
        {
            await tls.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Relays a connection from a follower to this process's API.</summary>
    /// <param name="caller">The follower's connection, after the TLS handshake.</param>
    /// <param name="api">The endpoint of the local API, or null if it is unavailable, in which case the follower retries.</param>
    /// <param name="cancellationToken">Closes the connection.</param>
    public static async Task ServeAsync(SslStream caller, IPEndPoint? api, CancellationToken cancellationToken)
    {
        if (api is null)
        {
            return;
        }

        try
        {
            await using var server = await ConnectAsync(api, cancellationToken).ConfigureAwait(false);
            await caller.WriteAsync(ReadyMarker, cancellationToken).ConfigureAwait(false);
            await RelayAsync(caller, server, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or SocketException or OperationCanceledException)
        {
            // This process or the follower is stopping. The client sees its connection close.
        }
    }

    /// <summary>Connects to an API on this machine.</summary>
    /// <exception cref="SocketException">No server is listening on the endpoint.</exception>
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
    /// Relays bytes in both directions until the server closes its side or either connection fails. Each buffer is written before the next is read, so a slow
    /// reader applies backpressure to the sender.
    /// </summary>
    public static async Task RelayAsync(Stream caller, Stream server, CancellationToken cancellationToken)
    {
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var requests = CopyAsync(caller, server);
        await CopyAsync(server, caller).ConfigureAwait(false);
        await cancellation.CancelAsync().ConfigureAwait(false);
        await requests.ConfigureAwait(false);

        async Task CopyAsync(Stream from, Stream to)
        {
            try
            {
                await from.CopyToAsync(to, ForwardingLimits.BufferBytes, cancellation.Token).ConfigureAwait(false);
                await HalfCloseAsync(to).ConfigureAwait(false);
            }
            catch (Exception e) when (e is IOException or SocketException or OperationCanceledException)
            {
                // One connection failed, so abort the other direction too.
                await cancellation.CancelAsync().ConfigureAwait(false);
            }
        }
    }

    /// <summary>Closes the sending side of a stream and leaves the receiving side open.</summary>
    private static async Task HalfCloseAsync(Stream stream)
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
