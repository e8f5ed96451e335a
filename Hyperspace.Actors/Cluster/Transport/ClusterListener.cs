using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Akka.Event;
using Hyperspace.Actors.Configuration;

namespace Hyperspace.Actors.Cluster.Transport;

/// <summary>Takes connections of the other processes of a peer: only who has its <see cref="ClusterCertificate"/> gets past the handshake.</summary>
internal sealed class ClusterListener : IAsyncDisposable
{
    /// <summary>How long a handshake may take.</summary>
    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);
    private readonly Socket _socket;
    private readonly SslServerAuthenticationOptions _tls;
    private readonly Func<SslStream, IPEndPoint, CancellationToken, Task> _serve;
    private readonly TimeProvider _time;
    private readonly ILoggingAdapter _log;
    private readonly SemaphoreSlim _handshakes = new(ClusterLimits.Handshakes);
    private readonly CancellationTokenSource _closing = new();
    private readonly Task _accepting;

    /// <summary>Listens.</summary>
    /// <param name="endpoint">Where.</param>
    /// <param name="tls">Of <see cref="ClusterCertificate.Server"/>.</param>
    /// <param name="serve">Serves a connection until it ends, or its token says that the listener does.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">Told of strangers.</param>
    /// <exception cref="SocketException">The address can't be used.</exception>
    public ClusterListener(
        ClusterEndpoint endpoint,
        SslServerAuthenticationOptions tls,
        Func<SslStream, IPEndPoint, CancellationToken, Task> serve,
        TimeProvider time,
        ILoggingAdapter log
    )
    {
        (_socket, _tls, _serve, _time, _log) = (endpoint.Bind(), tls, serve, time, log);
        _socket.Listen(ClusterLimits.Handshakes);
        Port = ((IPEndPoint)_socket.LocalEndPoint!).Port;
        _accepting = Task.Run(AcceptAsync);
    }

    /// <summary>The port that it has got.</summary>
    public int Port { get; }

    /// <summary>Ends all connections, and waits until they are served.</summary>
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
                // Who came has gone, or there are no more sockets for a moment.
                _handshakes.Release();
                await Task.Delay(Pause, _time, _closing.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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
            ClusterConnection.KeepAlive(socket);
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);
            limit.CancelAfter(HandshakeTimeout);
            await tls.AuthenticateAsServerAsync(_tls, limit.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or SocketException or AuthenticationException or OperationCanceledException)
        {
            _log.Debug("A connection from {0} is no process of this peer: {1}", from, e.Message);
            return;
        }
        finally
        {
            _handshakes.Release();
        }

        await _serve(tls, from, _closing.Token).ConfigureAwait(false);
    }
}
