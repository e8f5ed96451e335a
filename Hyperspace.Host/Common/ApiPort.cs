using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Hyperspace.Actors.Cluster.Forwarding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Client;

namespace Hyperspace.Host.Common;

/// <summary>
/// The port of the local API, and the file that says where it is. While this process stands by, its connections are carried to the one that runs the peer.
/// </summary>
/// <param name="options">The peer's.</param>
/// <param name="port">The port; 0 for a free one.</param>
/// <param name="usualPort">The one that needn't be named.</param>
internal sealed class ApiPort(PeerOptions options, int port, int usualPort = PeerOptions.DefaultApiPort) : IAsyncDisposable
{
    /// <summary>The file in a data directory that has the number of its process while that one stands by.</summary>
    public const string StandbyFileName = "standing-by";

    private readonly string _standbyFile = Path.Combine(options.DataDirectory, StandbyFileName);
    private readonly string _urlFile = Path.Combine(options.DataDirectory, PeerLocation.UrlFileName);
    private ApiForwarder? _forwarder;
    private ApiForwarder? _usual;
    private bool _isTaken;

    /// <summary>Has connections carried to the process that runs the peer, if the processes listen for each other.</summary>
    /// <param name="warn">Told when the port can't be had: the peer can still be taken over by then.</param>
    public void Forward(Action<string> warn)
    {
        // Whoever looks here must not take this process for the one that runs the peer, nor find that one by an address from before.
        PrivateFiles.Write(_standbyFile, Encoding.UTF8.GetBytes(Environment.ProcessId.ToString(CultureInfo.InvariantCulture)));
        File.Delete(_urlFile);
        if (options.Database is not { Listen: not null, Status: var status })
        {
            return;
        }

        try
        {
            var socket = Bind();
            _forwarder = new ApiForwarder(socket, status, options.DataDirectory, TimeProvider.System);
            Show(new Uri($"http://{socket.LocalEndPoint}"));
        }
        catch (CommandException e)
        {
            _isTaken = true;
            warn($"The peer can't be asked here while this process stands by. {e.Message}");
        }
    }

    /// <summary>The socket for the API's own server. It was not closed if it was open.</summary>
    /// <exception cref="CommandException">The port can't be had.</exception>
    public async Task<Socket> TakeAsync()
    {
        File.Delete(_standbyFile);
        if (_forwarder is not null)
        {
            var own = await _forwarder.HandOverAsync();
            TakeUsualPort((IPEndPoint)own.LocalEndPoint!);
            return own;
        }

        try
        {
            return Bind();
        }
        catch (CommandException) when (_isTaken)
        {
            // By another process that stands by: the peer is worth more than its usual port, and programs find this one by the file.
            return Bind(0);
        }
    }

    /// <summary>Tells programs that look into the data directory where the API is.</summary>
    public void Show(Uri url) => PrivateFiles.Write(_urlFile, Encoding.UTF8.GetBytes(url.ToString()));

    /// <summary>Frees the usual port for a successor, if this process has it beside its own.</summary>
    public ValueTask LeaveUsualPortAsync() => Interlocked.Exchange(ref _usual, null)?.DisposeAsync() ?? ValueTask.CompletedTask;

    /// <summary>Ends what is carried; the file is removed.</summary>
    public async ValueTask DisposeAsync()
    {
        await LeaveUsualPortAsync();
        await (_forwarder?.DisposeAsync() ?? ValueTask.CompletedTask);
        File.Delete(_standbyFile);
        File.Delete(_urlFile);
    }

    /// <summary>The process before may have had the usual port, and clients that know no other come there.</summary>
    private void TakeUsualPort(IPEndPoint own)
    {
        if (port != usualPort || own.Port == usualPort)
        {
            return;
        }

        try
        {
            _usual = new ApiForwarder(Bind(usualPort), options.Database!.Status, options.DataDirectory, TimeProvider.System);
            _usual.CarryTo(own);
        }
        catch (CommandException)
        {
            // Another process still has it; one that stands by carries its connections here.
        }
    }

    /// <summary>Processes of a cluster on one machine can't all have the usual port. Programs find a free one by the file.</summary>
    private Socket Bind()
    {
        try
        {
            return Bind(port);
        }
        catch (CommandException) when (port == usualPort && options.Database?.Cluster is not null)
        {
            return Bind(0);
        }
    }

    private static Socket Bind(int port)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));

            // Until a socket listens, another process can bind the same port.
            socket.Listen();
            return socket;
        }
        catch (SocketException e)
        {
            socket.Dispose();
            throw new CommandException($"The API's port {port} cannot be used ({e.Message}); name another with --api-port, or 0 for a free one.");
        }
    }
}
