using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Cluster.Forwarding;

/// <summary>
/// The API's port of a process that stands by: its connections are carried to the process that runs the peer, and wait while there is none. The port itself
/// goes to the API's own server when this process takes the peer over, and is open all the time.
/// </summary>
public sealed class ApiForwarder : IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan Look = TimeSpan.FromSeconds(1);
    private readonly Socket _socket;
    private readonly ProcessStatus _status;
    private readonly TimeProvider _time;
    private readonly X509Certificate2 _certificate;
    private readonly SemaphoreSlim _places = new(ForwardingLimits.Connections);
    private readonly SemaphoreSlim _opening = new(ForwardingLimits.Opening);
    private readonly CancellationTokenSource _handingOver = new();
    private readonly CancellationTokenSource _closing = new();
    private readonly List<Task> _connections = [];
    private readonly Task _accepting;
    private volatile IPEndPoint? _own;
    private bool _isHandedOver;

    /// <summary>Takes connections from now on.</summary>
    /// <param name="socket">Bound to the API's port; belongs to this until <see cref="HandOverAsync"/>.</param>
    /// <param name="status">Where the process that runs the peer is.</param>
    /// <param name="dataDirectory">Has the certificate by which the processes of a peer know each other.</param>
    /// <param name="time">The clock.</param>
    public ApiForwarder(Socket socket, ProcessStatus status, string dataDirectory, TimeProvider time)
    {
        (_socket, _status, _time) = (socket, status, time);
        _certificate = ClusterCertificate.LoadOrCreate(dataDirectory, time);
        socket.Listen();
        _accepting = AcceptAsync();
    }

    /// <summary>
    /// Gives the port to this process's own API, whose server must take connections next: new ones queue until then, and those that wait here are carried to
    /// it.
    /// </summary>
    public async Task<Socket> HandOverAsync()
    {
        await _handingOver.CancelAsync().ConfigureAwait(false);
        await _accepting.ConfigureAwait(false);
        _isHandedOver = true;
        CarryTo((IPEndPoint)_socket.LocalEndPoint!);
        return _socket;
    }

    /// <summary>From now on connections are carried to this process's own API.</summary>
    public void CarryTo(IPEndPoint api) => _own = api;

    /// <summary>Ends the connections that came here.</summary>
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
                await _places.WaitAsync(_handingOver.Token).ConfigureAwait(false);
                var caller = await _socket.AcceptAsync(_handingOver.Token).ConfigureAwait(false);
                _connections.RemoveAll(connection => connection.IsCompleted);
                _connections.Add(ServeAsync(caller));
            }
            catch (SocketException)
            {
                // Who came has gone, or there are no more sockets for a moment.
                _places.Release();
                await Task.Delay(Pause, _time, _handingOver.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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
            socket.NoDelay = true;
            await using var caller = new NetworkStream(socket, ownsSocket: true);
            var (server, place) = await ReachAsync(socket).ConfigureAwait(false);
            if (server is null)
            {
                await UnavailableAnswer.SendAsync(caller, place, _closing.Token).ConfigureAwait(false);
                return;
            }

            await using var reached = server;
            using var over = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);

            // A process that hangs keeps its connections, while another one runs the peer.
            await using var moved = _time.CreateTimer(_ => EndIfMoved(place, over), null, Look, Look);
            await ForwardedConnection.CarryAsync(caller, server, over.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or SocketException or OperationCanceledException)
        {
            // Who called has gone, or this process ends.
        }
        finally
        {
            _places.Release();
        }
    }

    private void EndIfMoved(string? place, CancellationTokenSource over)
    {
        if (place is not null && (_own is not null || (_status.ActiveAddress is { } now && now != place)))
        {
            over.Cancel();
        }
    }

    /// <summary>
    /// Connects to whoever runs the peer, as soon as somebody does. Returns where that is, null for this process; or, without a connection, why there is none.
    /// </summary>
    private async Task<(Stream? Server, string? Place)> ReachAsync(Socket caller)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);
        await using var timer = _time.CreateTimer(_ => limit.Cancel(), null, ForwardingLimits.Wait, Timeout.InfiniteTimeSpan);
        string? reason = null;
        while (true)
        {
            var address = _status.ActiveAddress;
            try
            {
                if (_own is { } own)
                {
                    return (await ForwardedConnection.ConnectAsync(own, limit.Token).ConfigureAwait(false), null);
                }

                if (address is not null && await OpenAsync(limit.Token).ConfigureAwait(false) is (not null, _) reached)
                {
                    return reached;
                }
            }
            catch (Exception e) when (e is IOException or SocketException or AuthenticationException or OperationCanceledException)
            {
                reason = e is OperationCanceledException ? $"{address} does not answer" : e.Message;
            }

            _closing.Token.ThrowIfCancellationRequested();
            if (limit.IsCancellationRequested || UnavailableAnswer.IsForProbe(caller))
            {
                return (null, address is null ? null : reason);
            }

            await Task.Delay(Pause, _time, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Connects to the process that runs the peer when it is this caller's turn; null when none does by then.</summary>
    private async Task<(Stream? Server, string? Place)> OpenAsync(CancellationToken cancellationToken)
    {
        await _opening.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_own is not null || _status.ActiveAddress is not { } address)
            {
                return default;
            }

            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            limit.CancelAfter(ForwardingLimits.Connect);
            await using var moved = _time.CreateTimer(_ => EndIfMoved(address, limit), null, Look, Look);
            return (await ForwardedConnection.OpenAsync(address, _certificate, limit.Token).ConfigureAwait(false), address);
        }
        finally
        {
            _opening.Release();
        }
    }
}
