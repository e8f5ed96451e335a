using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Hyperspace.Actors.Runtime.Cluster.Forwarding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Common;

/// <summary>
/// Manages the local API's port, its Unix domain socket and the file that holds its URL. While this process is a follower in a cluster, connections are
/// forwarded to the leader.
/// </summary>
/// <param name="options">The peer's options.</param>
/// <param name="port">The port to listen on, or 0 for any free port.</param>
/// <param name="defaultPort">The default API port, which clients use when no port is specified.</param>
internal sealed class ApiPort(PeerOptions options, int port, int defaultPort = PeerOptions.DefaultApiPort) : IAsyncDisposable
{
    /// <summary>The name of the file that marks this process as a follower in a cluster. The file is in the data directory and holds the process id.</summary>
    public const string StandbyFileName = "standing-by";

    private readonly string _standbyFile = Path.Combine(options.DataDirectory, StandbyFileName);
    private readonly string _urlFile = Path.Combine(options.DataDirectory, PeerLocation.UrlFileName);
    private readonly string _socketFile = LocalConnection.GetSocketPath(options.DataDirectory);
    private ApiRequestForwarder? _forwarder;
    private ApiRequestForwarder? _unixForwarder;
    private ApiRequestForwarder? _defaultPortForwarder;
    private bool _isPortInUse;
    private bool _hasUnixSocket;

    /// <summary>The published URL of the API, or null if this process serves no API yet.</summary>
    public Uri? Url { get; private set; }

    /// <summary>Marks this process as a follower and, if a cluster listen address is configured, starts forwarding API connections to the leader.</summary>
    /// <param name="warn">Receives a warning if the port is unavailable. Failover to this process still works in that case.</param>
    public void StartForwarding(Action<string> warn)
    {
        // Clients that read this directory must not mistake this process for the leader or use a stale URL.
        PrivateFiles.Write(_standbyFile, Encoding.UTF8.GetBytes(Environment.ProcessId.ToString(CultureInfo.InvariantCulture)));
        File.Delete(_urlFile);
        if (options.Database is not { Listen: not null, Status: var status })
        {
            return;
        }

        try
        {
            var socket = Bind();
            _forwarder = new ApiRequestForwarder(socket, status, options.DataDirectory, RealTime.Clock);
            var unix = BindUnixSocket(warn);
            _unixForwarder = unix is null ? null : new ApiRequestForwarder(unix, status, options.DataDirectory, RealTime.Clock);
            PublishUrl(new Uri($"http://{socket.LocalEndPoint}"));
        }
        catch (CommandException e)
        {
            _isPortInUse = true;
            warn($"This process will not serve the API while it is a follower in the cluster. {e.Message}");
        }
    }

    /// <summary>
    /// Returns the listening socket for the API server. As a follower, this process may have used a socket to forward connections to the previous leader. If
    /// so, that socket is reused without being closed.
    /// </summary>
    /// <exception cref="CommandException">The port is unavailable.</exception>
    public async Task<Socket> AcquireSocketAsync()
    {
        File.Delete(_standbyFile);
        if (_forwarder is not null)
        {
            var local = await _forwarder.HandOverAsync();
            AcquireDefaultPort((IPEndPoint)local.LocalEndPoint!);
            return local;
        }

        try
        {
            return Bind();
        }
        catch (CommandException) when (_isPortInUse)
        {
            // Another follower holds the port. Running the peer matters more than the port number, and clients read the URL from the file.
            return Bind(0);
        }
    }

    /// <summary>Returns the Unix domain socket for the API server, or null after a warning. The caller must hold the data directory's lock.</summary>
    public async Task<Socket?> AcquireUnixSocketAsync(IPEndPoint api, Action<string> warn) =>
        _unixForwarder is null ? BindUnixSocket(warn) : await _unixForwarder.HandOverAsync(api);

    /// <summary>Writes the API's URL to the data directory so that clients can find it.</summary>
    public void PublishUrl(Uri url)
    {
        PrivateFiles.Write(_urlFile, Encoding.UTF8.GetBytes(url.ToString()));
        Url = url;
    }

    /// <summary>
    /// Releases the default API port so that the next leader can use it. Applies only if this process listens on the default port in addition to its own port.
    /// </summary>
    public ValueTask ReleaseDefaultPortAsync()
    {
        var forwarder = Interlocked.Exchange(ref _defaultPortForwarder, null);
        return forwarder?.DisposeAsync() ?? ValueTask.CompletedTask;
    }

    /// <summary>Stops forwarding and deletes the socket, the URL file and the follower marker file.</summary>
    public async ValueTask DisposeAsync()
    {
        await ReleaseDefaultPortAsync();
        if (_forwarder is not null)
        {
            await _forwarder.DisposeAsync();
        }

        if (_unixForwarder is not null)
        {
            await _unixForwarder.DisposeAsync();
        }

        if (_hasUnixSocket)
        {
            File.Delete(_socketFile);
        }

        File.Delete(_standbyFile);
        File.Delete(_urlFile);
    }

    // The socket does not listen yet, so nobody can connect before it is restricted, and hooks fail immediately until the server starts.
    private Socket? BindUnixSocket(Action<string> warn)
    {
        try
        {
            return LocalConnection.OpenSocket(options.DataDirectory, (socket, endpoint) =>
            {
                // A killed peer leaves its socket file behind.
                File.Delete(_socketFile);
                socket.Bind(endpoint);
                PrivateFiles.RestrictToOwner(_socketFile);
                _hasUnixSocket = true;
            });
        }
        catch (IOException e)
        {
            warn($"Cannot create the socket {_socketFile} ({e.Message}). Hooks are disabled, and clients use the port. Use a data directory on a local disk.");
            return null;
        }
    }

    /// <summary>
    /// Starts listening on the default API port in addition to this process's own port. This keeps the API reachable for clients that reached the previous
    /// leader on the default port and never try another port.
    /// </summary>
    private void AcquireDefaultPort(IPEndPoint local)
    {
        if (port != defaultPort || local.Port == defaultPort)
        {
            return;
        }

        try
        {
            _defaultPortForwarder = new ApiRequestForwarder(Bind(defaultPort), options.Database!.Status, options.DataDirectory, RealTime.Clock);
            _defaultPortForwarder.ForwardToLocalApi(local);
        }
        catch (CommandException)
        {
            // Another process still holds the port. If it is a follower, it forwards its connections here.
        }
    }

    /// <summary>
    /// Binds the configured API port. In a cluster, several processes can share a machine. A cluster process therefore falls back to a free port if the default
    /// port is already in use. Clients read the actual port from the file that holds the API's URL.
    /// </summary>
    private Socket Bind()
    {
        try
        {
            return Bind(port);
        }
        catch (CommandException) when (port == defaultPort && options.Database?.Cluster is not null)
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
            throw new CommandException($"Cannot listen on API port {port} ({e.Message}). Pass another port with --api-port, or 0 for a free port.");
        }
    }
}
