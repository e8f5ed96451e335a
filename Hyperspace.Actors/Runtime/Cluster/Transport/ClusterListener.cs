using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Akka.Event;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Cluster.Transport;

/// <summary>
/// Accepts connections from the other processes of a peer. Only clients that present the peer's <see cref="ClusterCertificate"/> complete the handshake.
/// </summary>
internal sealed class ClusterListener : IAsyncDisposable
{
    /// <summary>The maximum duration of a TLS handshake.</summary>
    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan AcceptRetryDelay = TimeSpan.FromMilliseconds(100);
    private readonly Socket _socket;
    private readonly SslServerAuthenticationOptions _tls;
    private readonly Func<SslStream, IPEndPoint, CancellationToken, Task> _serve;
    private readonly TimeProvider _time;
    private readonly ILoggingAdapter _log;
    private readonly SemaphoreSlim _handshakes = new(ClusterLimits.MaxPendingHandshakes);
    private readonly CancellationTokenSource _closing = new();
    private readonly Task _accepting;

    /// <summary>Creates the listener and starts accepting connections.</summary>
    /// <param name="endpoint">The endpoint to listen on.</param>
    /// <param name="tls">The TLS options from <see cref="ClusterCertificate.CreateServerOptions"/>.</param>
    /// <param name="serve">Serves a connection until it closes. The token is canceled when the listener is disposed.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="log">The logger for failed handshakes.</param>
    /// <exception cref="SocketException">The endpoint cannot be bound.</exception>
    public ClusterListener(
        ClusterEndpoint endpoint,
        SslServerAuthenticationOptions tls,
        Func<SslStream, IPEndPoint, CancellationToken, Task> serve,
        TimeProvider time,
        ILoggingAdapter log
    )
    {
        _socket = endpoint.Bind();
        _tls = tls;
        _serve = serve;
        _time = time;
        _log = log;
        _socket.Listen(ClusterLimits.MaxPendingHandshakes);
        Port = ((IPEndPoint)_socket.LocalEndPoint!).Port;
        _accepting = Task.Run(AcceptAsync);
    }

    /// <summary>The port that the listener is bound to.</summary>
    public int Port { get; }

    /// <summary>Closes all connections and waits for their handlers to complete.</summary>
    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await _accepting.ConfigureAwait(false);
        _socket.Dispose();
    }

    private async Task AcceptAsync()
    {
        var connections = new List<Task>();
        while (!_closing.IsCancellationRequested)
        {
            try
            {
                await _handshakes.WaitAsync(_closing.Token).ConfigureAwait(false);
                connections.RemoveAll(connection => connection.IsCompleted);
                connections.Add(ServeAsync(await _socket.AcceptAsync(_closing.Token).ConfigureAwait(false)));
            }
            catch (SocketException)
            {
                // The client disconnected, or the system is temporarily out of sockets.
                _handshakes.Release();
                await Task.Delay(AcceptRetryDelay, _time, _closing.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (OperationCanceledException)
            {
                break;
            }
        }

        await Task.WhenAll(connections).ConfigureAwait(false);
    }

    private async Task ServeAsync(Socket socket)
    {
        var from = (IPEndPoint)socket.RemoteEndPoint!;
        await using var tls = new SslStream(new NetworkStream(socket, ownsSocket: true));
        try
        {
            ClusterConnection.ConfigureSocket(socket);
            using var limit = new TimedCancellation(HandshakeTimeout, _time, _closing.Token);
            await tls.AuthenticateAsServerAsync(_tls, limit.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or SocketException or AuthenticationException or OperationCanceledException)
        {
            _log.Debug("Rejected a connection from {0}, because the remote side did not prove that it is one of this peer's processes: {1}", from, e.Message);
            return;
        }
        finally
        {
            _handshakes.Release();
        }

        await _serve(tls, from, _closing.Token).ConfigureAwait(false);
    }
}
