using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Cluster.Forwarding;

/// <summary>
/// Listens on the API port of a process that is not the leader, and forwards connections to the leader. Connections wait while there is no leader. If this
/// process becomes the leader, the forwarder hands the socket to the local API server, so the port never closes.
/// </summary>
public sealed class ApiRequestForwarder : IAsyncDisposable
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LeaderPollInterval = TimeSpan.FromSeconds(1);
    private readonly Socket _socket;
    private readonly ProcessStatus _status;
    private readonly TimeProvider _time;
    private readonly X509Certificate2 _certificate;
    private readonly SemaphoreSlim _connectionSlots = new(ForwardingLimits.MaxConnections);
    private readonly SemaphoreSlim _connectSlots = new(ForwardingLimits.MaxConcurrentConnects);
    private readonly CancellationTokenSource _handingOver = new();
    private readonly CancellationTokenSource _closing = new();
    private readonly List<Task> _connections = [];
    private readonly Task _accepting;
    private volatile IPEndPoint? _localApi;
    private bool _isHandedOver;

    /// <summary>Creates the forwarder and starts accepting connections.</summary>
    /// <param name="socket">A socket bound to the API port. The forwarder owns it until <see cref="HandOverAsync"/> is called.</param>
    /// <param name="status">The process status, which provides the leader's address.</param>
    /// <param name="dataDirectory">The data directory that contains the cluster certificate.</param>
    /// <param name="time">The time provider.</param>
    public ApiRequestForwarder(Socket socket, ProcessStatus status, string dataDirectory, TimeProvider time)
    {
        _socket = socket;
        _status = status;
        _time = time;
        _certificate = ClusterCertificate.LoadOrCreate(dataDirectory, time);
        socket.Listen();
        _accepting = AcceptAsync();
    }

    /// <summary>
    /// Stops accepting connections and returns the listening socket, so that this process's own API server can take it over. New connections queue until that
    /// server starts accepting. Accepted connections that were waiting to be forwarded to a leader process go to that server instead.
    /// </summary>
    /// <param name="api">The server's port, if the forwarder listens on a Unix domain socket.</param>
    public async Task<Socket> HandOverAsync(IPEndPoint? api = null)
    {
        await _handingOver.CancelAsync().ConfigureAwait(false);
        await _accepting.ConfigureAwait(false);
        _isHandedOver = true;
        ForwardToLocalApi(api ?? (IPEndPoint)_socket.LocalEndPoint!);
        return _socket;
    }

    /// <summary>Forwards all further connections to this process's own API.</summary>
    public void ForwardToLocalApi(IPEndPoint api) => _localApi = api;

    /// <summary>Stops accepting and closes all forwarded connections.</summary>
    public async ValueTask DisposeAsync()
    {
        await _handingOver.CancelAsync().ConfigureAwait(false);
        await _closing.CancelAsync().ConfigureAwait(false);
        await _accepting.ConfigureAwait(false);
        await Task.WhenAll(_connections).ConfigureAwait(false);
        if (!_isHandedOver)
        {
            _socket.Dispose();
        }

        _certificate.Dispose();
    }

    private async Task AcceptAsync()
    {
        while (!_handingOver.IsCancellationRequested)
        {
            try
            {
                await _connectionSlots.WaitAsync(_handingOver.Token).ConfigureAwait(false);
                var caller = await _socket.AcceptAsync(_handingOver.Token).ConfigureAwait(false);
                _connections.RemoveAll(connection => connection.IsCompleted);
                _connections.Add(ServeAsync(caller));
            }
            catch (SocketException)
            {
                // The client disconnected, or the system is temporarily out of sockets.
                _connectionSlots.Release();
                await Task.Delay(RetryDelay, _time, _handingOver.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }

    private async Task ServeAsync(Socket socket)
    {
        try
        {
            if (socket.AddressFamily != AddressFamily.Unix)
            {
                socket.NoDelay = true;
            }

            await using var caller = new NetworkStream(socket, ownsSocket: true);
            var (server, place) = await ConnectToLeaderAsync(socket).ConfigureAwait(false);
            if (server is null)
            {
                await LeaderUnavailableResponse.SendAsync(caller, place, _closing.Token).ConfigureAwait(false);
                return;
            }

            await using var reached = server;
            using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);

            // A hung leader keeps its connections open even after another process has become the leader.
            await using var leaderPoll = _time.CreateTimer(_ => CancelIfLeaderChanged(place, cancellation), null, LeaderPollInterval, LeaderPollInterval);
            await ForwardedConnection.RelayAsync(caller, server, cancellation.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or SocketException or OperationCanceledException)
        {
            // The client disconnected, or this process is stopping.
        }
        finally
        {
            _connectionSlots.Release();
        }
    }

    private void CancelIfLeaderChanged(string? place, CancellationTokenSource cancellation)
    {
        if (place is not null && (_localApi is not null || (_status.LeaderAddress is { } now && now != place)))
        {
            cancellation.Cancel();
        }
    }

    /// <summary>
    /// Connects to the leader's API, waiting for a leader to be elected if necessary. On success, returns the stream and the leader's address, which is
    /// null if this process is the leader. On failure, returns a null stream and an error message, which is null if there is no leader.
    /// </summary>
    private async Task<(Stream? Server, string? Place)> ConnectToLeaderAsync(Socket caller)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);
        await using var timer = _time.CreateTimer(_ => timeout.Cancel(), null, ForwardingLimits.LeaderWaitTimeout, Timeout.InfiniteTimeSpan);
        string? reason = null;
        while (true)
        {
            var address = _status.LeaderAddress;
            try
            {
                if (_localApi is { } localApi)
                {
                    return (await ForwardedConnection.ConnectAsync(localApi, timeout.Token).ConfigureAwait(false), null);
                }

                if (address is not null && await OpenAsync(timeout.Token).ConfigureAwait(false) is (not null, _) reached)
                {
                    return reached;
                }
            }
            catch (Exception e) when (e is IOException or SocketException or AuthenticationException or OperationCanceledException)
            {
                reason = e is OperationCanceledException ? $"{address} is not responding" : e.Message;
            }

            _closing.Token.ThrowIfCancellationRequested();
            if (timeout.IsCancellationRequested || LeaderUnavailableResponse.IsHealthProbe(caller))
            {
                return (null, address is null ? null : reason);
            }

            await Task.Delay(RetryDelay, _time, timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Connects to the leader, first waiting if too many connection attempts are in progress. Returns a null stream if there is no leader, or if this process
    /// has become the leader.
    /// </summary>
    private async Task<(Stream? Server, string? Place)> OpenAsync(CancellationToken cancellationToken)
    {
        await _connectSlots.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_localApi is not null || _status.LeaderAddress is not { } address)
            {
                return default;
            }

            using var limit = new CancellationTokenSource(ForwardingLimits.ConnectTimeout, _time);
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
            await using var leaderPoll = _time.CreateTimer(_ => CancelIfLeaderChanged(address, timeout), null, LeaderPollInterval, LeaderPollInterval);
            var opening = ForwardedConnection.OpenAsync(address, _certificate, ClusterConnection.ApiProtocol, _status.Name, timeout.Token);
            return (await opening.ConfigureAwait(false), address);
        }
        finally
        {
            _connectSlots.Release();
        }
    }
}
