using System.Net;
using System.Net.NetworkInformation;
using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Traffic;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// The libp2p switch, which runs Noise and Yamux over TCP or another transport. Register protocols with <see cref="Handle(string, StreamHandler, int)"/>, then
/// call <see cref="StartAsync"/>. If two peers dial each other simultaneously, they may have two connections. New streams are then opened on the older
/// connection, and a direct connection is preferred over a relayed one. A peer counts as disconnected when its last connection closes.
/// </summary>
public sealed partial class Libp2pSwitch : ISwitch, IAsyncDisposable
{
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(10);

    private readonly SwitchOptions _options;
    private readonly ILogger _logger;
    private readonly ConnectionTable _connections;
    private readonly PeerStore _store;
    private readonly SwitchObservers _observers;
    private readonly ProtocolHandlers _handlers;
    private readonly ConnectionUpgrader _upgrader;
    private readonly Dialer _dialer;
    private readonly InboundConnectionLimiter _inboundLimiter;
    private readonly IdentifyService _identify;
    private readonly BackgroundTasks _tasks;
    private readonly PeerConnectionLogger _peerLog;
    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationToken _stopped;
    private readonly Lock _gate = new();
    private readonly TcpTransport _tcp;
    private ITransport[] _transports;
    private int _disposed;

    /// <summary>Creates the switch. Listening does not start until <see cref="StartAsync"/> is called.</summary>
    public Libp2pSwitch(SwitchOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _options = options;
        _stopped = _stopping.Token;
        Traffic = new TrafficMeter(options.TimeProvider);
        Libp2pTelemetry.EnsureCreated();
        _hosts = new HostResolver(options.LookUpHost);
        _tcp = new TcpTransport(options.IsPublic, _hosts) { OnConnecting = ip => Connecting?.Invoke(ip) };
        _transports = [_tcp, new WebSocketTransport(_hosts, options.Proxy, options.TimeProvider) { OnConnecting = _tcp.OnConnecting }];
        _logger = options.LoggerFactory.CreateLogger("Hyperspace.Libp2p.Switch");
        LocalPeer = options.KeyPair.PeerId;
        Strangers = new StrangerPool(peer => !IsStranger(peer), _tags);
        _connections = new ConnectionTable(options.MaxConnections, options.MaxConnectionsPerPeer, options.MaxConnectionsPerIp);
        _store = new PeerStore(options.MaxKnownPeers, options.MaxAddressesPerPeer, options.AddressTtl, options.TimeProvider, _connections.Contains);
        _peerLog = new PeerConnectionLogger(_logger, options.TimeProvider, options.IsLogged);
        _observers = new SwitchObservers(
            _connections.GetEpoch,
            _store.Find,
            record => _peerLog.OnConnected(record, GetRemoteAddress(record.Peer), !HasDialed(record.Peer)),
            _peerLog.OnDisconnected,
            _logger
        );
        _handlers = new ProtocolHandlers(options.NegotiationTimeout, options.TimeProvider, _logger);
        _upgrader = new ConnectionUpgrader(options);
        _responsiveness = new PeerResponsiveness(SwitchLimits.MaxMeasuredPeers, options.TimeProvider);
        _dialer = new Dialer(options, FindDialTransport, _upgrader, IsBehindRelay, IsListeningAt, _stopped);
        _inboundLimiter = new InboundConnectionLimiter(
            new InboundLimits(options.InboundUpgradesPerSecond, options.MaxInboundUpgrades),
            new InboundLimits(options.InboundUpgradesPerSecondPerIp, options.MaxInboundUpgradesPerIp),
            options.TimeProvider
        );
        _tasks = new BackgroundTasks(_logger);
        _identify = new IdentifyService(
            options.KeyPair,
            options.AgentVersion,
            options.TimeProvider,
            GetAddressesFor,
            () => _handlers.Names,
            OnIdentifyReceived,
            _logger
        );
        _trimming = options.TimeProvider.CreateTimer(_ => Trim(), null, options.TrimInterval, options.TrimInterval);
        Handle(IdentifyService.Protocol, _identify.ServeAsync, SwitchLimits.MaxIdentifyStreams, runOnLimited: true);
        Handle(IdentifyService.PushProtocol, _identify.ServePushAsync, SwitchLimits.MaxIdentifyStreams, runOnLimited: true);
    }

    /// <inheritdoc/>
    public PeerId LocalPeer { get; }

    /// <inheritdoc/>
    public IReadOnlyCollection<PeerId> ConnectedPeers => _connections.Peers;

    /// <inheritdoc/>
    public TrafficMeter Traffic { get; }

    /// <inheritdoc/>
    public TimeProvider TimeProvider => _options.TimeProvider;

    /// <summary>Whether this peer is a relay or a public DHT server, which has a larger pool for strangers. The value can be changed at any time.</summary>
    public bool ServesPublic
    {
        get => Strangers.Scale > 1;
        set => Strangers.Scale = value ? SwitchLimits.PublicServerScale : 1;
    }

    internal StrangerPool Strangers { get; }

    /// <summary>A snapshot of the open connections.</summary>
    public IReadOnlyList<ConnectionInfo> Connections =>
        [.. _connections.All.Select(c => new ConnectionInfo(c.RemotePeer, c.RemoteAddress, c.Inbound, c.StreamCount, c.Limited))];

    /// <inheritdoc/>
    public void Handle(string protocol, StreamHandler handler, int maxInboundPerPeer = 32) => Handle(protocol, handler, maxInboundPerPeer, runOnLimited: false);

    /// <inheritdoc/>
    public void Handle(string protocol, StreamHandler handler, int maxInboundPerPeer, bool runOnLimited)
    {
        ArgumentException.ThrowIfNullOrEmpty(protocol);
        ArgumentNullException.ThrowIfNull(handler);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(maxInboundPerPeer);
        if (_handlers.Add(protocol, handler, maxInboundPerPeer, runOnLimited))
        {
            PushIdentify();
        }
    }

    /// <inheritdoc/>
    public void Unhandle(string protocol)
    {
        if (_handlers.Remove(protocol))
        {
            PushIdentify();
        }
    }

    /// <inheritdoc/>
    public Task<IPeerStream> OpenStreamAsync(PeerId peer, IReadOnlyList<string> protocols, CancellationToken cancellationToken = default) =>
        OpenStreamAsync(peer, protocols, runOnLimited: false, cancellationToken);

    /// <inheritdoc/>
    public Task<IPeerStream> OpenStreamAsync(PeerId peer, IReadOnlyList<string> protocols, bool runOnLimited, CancellationToken cancellationToken = default) =>
        OpenStreamAsync(peer, protocols, runOnLimited, messageBytes: null, cancellationToken);

    private async Task<IPeerStream> OpenStreamAsync(
        PeerId peer,
        IReadOnlyList<string> protocols,
        bool runOnLimited,
        int? messageBytes,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(peer);
        ArgumentNullException.ThrowIfNull(protocols);
        ArgumentOutOfRangeException.ThrowIfZero(protocols.Count);
        if (peer == LocalPeer)
        {
            throw new IOException("A peer cannot open a stream to itself.");
        }

        for (var retry = false; ; )
        {
            var connection = messageBytes is { } bytes
                ? await SelectForMessageAsync(peer, bytes, cancellationToken).ConfigureAwait(false)
                : _connections.SelectBest(peer, runOnLimited) ?? await DialPeerAsync(peer, cancellationToken).ConfigureAwait(false);
            if (connection.Limited && !runOnLimited)
            {
                throw new IOException(
                    $"Peer {peer} is reachable only over a limited relay connection, and the protocol {protocols[0]} cannot use such connections."
                );
            }

            connection.LastUsedAt = _options.TimeProvider.GetTimestamp();
            try
            {
                if (await OpenAsync(connection, protocols, runOnLimited, cancellationToken).ConfigureAwait(false) is { } stream)
                {
                    return stream;
                }
            }
            catch (IOException e) when (!retry && !connection.IsUsable)
            {
                retry = true;
                _logger.LogDebug("Connection to {Peer} failed while opening a stream: {Reason}", peer, e.Message);
            }
        }
    }

    /// <inheritdoc/>
    public Task DisconnectAsync(PeerId peer) => Task.WhenAll(_connections.GetConnections(peer).Select(c => c.CloseAsync()));

    /// <inheritdoc/>
    public bool IsStranger(PeerId peer) => _options.IsTrusted?.Invoke(peer) == false;

    /// <inheritdoc/>
    public bool HasDialed(PeerId peer) => GetConnections(peer).Any(c => !c.Inbound);

    /// <inheritdoc/>
    public IReadOnlyList<IPAddress> GetRemoteIps(PeerId peer) =>
        [
            .. GetConnections(peer)
                .Where(c => !c.RemoteAddress.IsRelayed)
                .Select(c => c.RemoteAddress.GetValue("ip4") ?? c.RemoteAddress.GetValue("ip6"))
                .OfType<string>()
                .Select(IPAddress.Parse)
                .Distinct(),
        ];

    /// <inheritdoc/>
    public Multiaddr? GetRemoteAddress(PeerId peer) => _connections.SelectBest(peer, allowLimited: true)?.RemoteAddress;

    /// <inheritdoc/>
    public PeerRecord? Find(PeerId peer) => _store.Find(peer);

    /// <summary>
    /// Returns up to <paramref name="max"/> peers with known addresses, most recently seen first. Persist the result and pass it to <c>AddAddresses</c>
    /// after a restart.
    /// </summary>
    public IReadOnlyList<PeerRecord> GetKnownPeers(int max) => _store.Snapshot(max);

    /// <inheritdoc/>
    public IDisposable Observe(ISwitchObserver observer) => _observers.Add(observer);

    /// <summary>Stops listening, closes every connection with a GoAway, and waits up to 10 s for background work to finish.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
        {
            return;
        }

        NetworkChange.NetworkAddressChanged -= OnAddressChanged;
        NetworkChange.NetworkAvailabilityChanged -= OnAvailabilityChanged;

        // Cancel first, so that the accept loops treat the closing listeners as a shutdown and not as a fault.
        await _stopping.CancelAsync().ConfigureAwait(false);
        StopPathChecks();
        await _trimming.DisposeAsync().ConfigureAwait(false);
        await CloseListenersAsync().ConfigureAwait(false);
        await Task.WhenAll(_connections.All.Select(c => c.CloseAsync())).ConfigureAwait(false);
        try
        {
            await _tasks.DrainAsync().WaitAsync(DrainTimeout, _options.TimeProvider).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            _logger.LogWarning("Shutdown timed out waiting for stream handlers that ignore cancellation");
        }

        _dialer.Dispose();
        _stopping.Dispose();
    }

    /// <summary>
    /// Adds a transport with higher priority than the existing transports. The relay transport must be added with this method, because it depends on the switch
    /// and cannot be created before the switch exists. Call this before listening or dialing with the transport.
    /// </summary>
    internal void AddTransport(ITransport transport)
    {
        lock (_gate)
        {
            _transports = [transport, .. _transports];
        }
    }

    /// <summary>Returns the open connections to a peer.</summary>
    internal IReadOnlyList<PeerConnection> GetConnections(PeerId peer) => _connections.GetConnections(peer);

    /// <summary>Returns the best direct (not relayed) connection to a peer, or null if there is none.</summary>
    internal PeerConnection? FindDirectConnection(PeerId peer) => _connections.SelectBest(peer, c => !c.RemoteAddress.IsRelayed);

    /// <summary>Adds an upgraded connection to the connection table and starts it.</summary>
    private PeerConnection AddConnection(UpgradedConnection upgraded)
    {
        if (_options.IsBlocked?.Invoke(upgraded.RemotePeer) == true)
        {
            Dialer.Discard(upgraded);
            throw new IOException($"The connection with {upgraded.RemotePeer} was rejected because that peer is blocked.");
        }

        var connection = new PeerConnection(
            upgraded,
            _options,
            _logger,
            OnInboundStream,
            c => StartLivenessCheck(c.RemotePeer),
            (c, response) => WaitForResponseAsync(c, response, runOnLimited: true)
        )
        {
            Meter = Traffic,
            Strangers = Strangers,
        };
        Traffic.CountHandshake(upgraded.Inbound);
        var isExempt = RememberIfTrusted(connection) || IsExempt(upgraded.RemoteAddress);
        if (_disposed != 0 || !_connections.TryAdd(connection, isExempt ? null : IpGroup.From(upgraded.RemoteAddress)))
        {
            Dialer.Discard(upgraded);
            throw new IOException(
                $"The connection with {upgraded.RemotePeer} was rejected because a connection limit was reached or this peer's libp2p switch is "
                    + $"shutting down."
            );
        }

        if (!connection.RemoteAddress.IsRelayed)
        {
            WidenNetworkScope(GetDistance(connection));
        }

        _dialer.Backoff.RecordSuccess(upgraded.RemotePeer);
        _responsiveness.OnMeasured(connection.RemotePeer, connection.RoundTrip);
        WatchPath(connection);
        if (connection.Limited)
        {
            RecordLimitedRelay(connection);
        }

        if (_connections.GetConnections(connection.RemotePeer).Count > 1)
        {
            // The peer may have changed networks and silently lost its other connections.
            StartLivenessCheck(connection.RemotePeer);
        }

        _tasks.Run(() => RunAsync(connection));
        _tasks.Run(() => IdentifyAsync(connection));
        if (_disposed != 0)
        {
            // Shutdown started concurrently and may have missed this connection.
            _ = connection.CloseAsync();
        }

        return connection;
    }

    private async Task RunAsync(PeerConnection connection)
    {
        await connection.RunAsync().ConfigureAwait(false);
        _responsiveness.OnMeasured(connection.RemotePeer, connection.RoundTrip);
        if (connection.WasUnresponsive)
        {
            _responsiveness.OnTimedOut(connection.RemotePeer);
        }

        _connections.Remove(connection);
        Strangers.Remove(connection);
        RememberIfTrusted(connection);
        if (connection.IsLost && !_stopped.IsCancellationRequested)
        {
            OnConnectionLost(connection);
        }

        _observers.Refresh(connection.RemotePeer, connection.CloseReason);
    }

    /// <summary>Gives the address of a trusted peer priority in later handshakes. Returns whether the peer is trusted.</summary>
    private bool RememberIfTrusted(PeerConnection connection)
    {
        var isTrusted = _options.IsTrusted?.Invoke(connection.RemotePeer) == true;
        if (isTrusted && IpGroup.GetIpAddress(connection.RemoteAddress) is { } ip)
        {
            _inboundLimiter.Prefer(ip);
        }

        return isTrusted;
    }

    private void OnInboundStream(PeerStream stream)
    {
        stream.Connection.LastUsedAt = _options.TimeProvider.GetTimestamp();
        _tasks.Run(() => _handlers.ServeAsync(stream));
    }
}
