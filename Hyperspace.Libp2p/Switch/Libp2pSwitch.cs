using System.Net;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Traffic;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// The libp2p switch, which runs Noise and Yamux over TCP or another transport. Register protocols with <see cref="Handle(string, StreamHandler, int)"/>, then
/// call <see cref="StartAsync"/>. If two peers dial each other simultaneously, they may have two connections. New streams are then opened on the older
/// connection, and a direct connection is preferred over a relayed one. A peer counts as disconnected when its last connection closes.
/// </summary>
public sealed class Libp2pSwitch : ISwitch, IAsyncDisposable
{
    private const int NoConnectionYet = -1;

    // Some implementations use nanoseconds as the record sequence number, and some use a counter.
    private const ulong MaxUnixMilliseconds = 253_402_300_799_999;

    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(10);

    private readonly SwitchOptions _options;
    private readonly SwitchObservers _observers;
    private readonly ProtocolHandlers _handlers;
    private readonly ConnectionUpgrader _upgrader;
    private readonly IdentifyService _identify;
    private readonly PeerConnectionLogger _peerLog;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _gate = new();
    private readonly TcpTransport _tcp;
    private readonly HostResolver _hosts;
    private readonly ConnectionManager _trimming;
    private volatile int _networkScope = NoConnectionYet;
    private int _pushRequests;
    private int _disposed;

    /// <summary>Creates the switch. Listening does not start until <see cref="StartAsync"/> is called.</summary>
    public Libp2pSwitch(SwitchOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _options = options;
        Stopped = _stopping.Token;
        Traffic = new TrafficMeter(options.TimeProvider);
        Libp2pTelemetry.EnsureCreated();
        _hosts = new HostResolver(options.LookUpHost);
        _tcp = new TcpTransport(options.IsPublic, _hosts) { OnConnecting = ip => Connecting?.Invoke(ip) };
        Transports = [_tcp, new WebSocketTransport(_hosts, options.Proxy, options.TimeProvider) { OnConnecting = _tcp.OnConnecting }];
        Logger = options.LoggerFactory.CreateLogger("Hyperspace.Libp2p.Switch");
        LocalPeer = options.KeyPair.PeerId;
        Strangers = new StrangerPool(peer => !IsStranger(peer), Tags);
        Table = new ConnectionTable(options.MaxConnections, SwitchLimits.MaxConnectionsPerPeer, options.MaxConnectionsPerIp);
        Store = new PeerStore(options.MaxKnownPeers, options.MaxAddressesPerPeer, options.AddressTtl, options.TimeProvider, Table.Contains);
        _peerLog = new PeerConnectionLogger(Logger, options.TimeProvider, options.IsLogged);
        _observers = new SwitchObservers(
            Table.GetEpoch,
            Store.Find,
            record => _peerLog.OnConnected(record, GetRemoteAddress(record.Peer), !HasDialed(record.Peer)),
            _peerLog.OnDisconnected,
            Logger
        );
        _handlers = new ProtocolHandlers(SwitchLimits.NegotiationTimeout, options.TimeProvider, Logger);
        _upgrader = new ConnectionUpgrader(options);
        Responsiveness = new PeerResponsiveness(SwitchLimits.MaxMeasuredPeers, options.TimeProvider);
        Listeners = new SwitchListeners(this, options, _upgrader);
        Dialer = new Dialer(options, FindDialTransport, _upgrader, IsBehindRelay, Listeners.IsListeningAt, Stopped);
        Dials = new PeerDialer(this, options, _hosts, _peerLog);
        External = new ExternalAddressTracker(this, options, _tcp);
        Liveness = new LivenessMonitor(this, options);
        Recovery = new PathRecovery(this, options, () => NetworkChanged?.Invoke());
        Relayed = new RelayedPaths(this, options, _observers);
        Tasks = new BackgroundTasks(Logger);
        _identify = new IdentifyService(
            options.KeyPair,
            options.AgentVersion,
            options.TimeProvider,
            GetAddressesFor,
            () => _handlers.Names,
            OnIdentifyReceived,
            Logger
        );
        _trimming = new ConnectionManager(this, options);
        Handle(IdentifyService.Protocol, _identify.ServeAsync, SwitchLimits.MaxIdentifyStreams, runOnLimited: true);
        Handle(IdentifyService.PushProtocol, _identify.ServePushAsync, SwitchLimits.MaxIdentifyStreams, runOnLimited: true);
    }

    /// <summary>
    /// Raised when this machine's addresses change, when it wakes from sleep, and when all connections to the internet fail together. Services should discard
    /// their backoff and retry. Handlers must not block.
    /// </summary>
    public event Action? NetworkChanged;

    /// <summary>
    /// Raised when an Identify message arrives on any connection, including a limited relay connection. Handlers are called by the code that reads the message,
    /// so they must not block.
    /// </summary>
    internal event Action<PeerConnection, IdentifyMessage>? ConnectionIdentified;

    /// <summary>Raised before each dial or hole punch, with the resolved IP address. Handlers must not block.</summary>
    internal event Action<IPAddress>? Connecting;

    /// <inheritdoc/>
    public PeerId LocalPeer { get; }

    /// <inheritdoc/>
    public IReadOnlyCollection<PeerId> ConnectedPeers => Table.Peers;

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

    // The components of the switch, and the state that they share.
    internal SwitchListeners Listeners { get; }
    internal ExternalAddressTracker External { get; }
    internal PeerDialer Dials { get; }
    internal Dialer Dialer { get; }
    internal LivenessMonitor Liveness { get; }
    internal PathRecovery Recovery { get; }
    internal RelayedPaths Relayed { get; }
    internal StrangerPool Strangers { get; }
    internal ConnectionTable Table { get; }
    internal PeerStore Store { get; }
    internal PeerResponsiveness Responsiveness { get; }
    internal BackgroundTasks Tasks { get; }
    internal ILogger Logger { get; }
    internal CancellationToken Stopped { get; }
    internal PeerTags Tags { get; } = new();
    internal ITransport[] Transports { get; private set; }
    internal bool IsDisposed => _disposed != 0;

    /// <inheritdoc/>
    public IReadOnlyList<Multiaddr> ListenAddresses => Listeners.ListenAddresses;

    /// <summary>A snapshot of the open connections.</summary>
    public IReadOnlyList<ConnectionInfo> Connections =>
        [.. Table.All.Select(c => new ConnectionInfo(c.RemotePeer, c.RemoteAddress, c.Inbound, c.StreamCount, c.Limited))];

    /// <inheritdoc/>
    public IReadOnlyCollection<PeerId> LimitedPeers => Table.LimitedPeers;

    /// <inheritdoc/>
    public TimeSpan? GetRoundTripTime(PeerId peer) => Table.SelectBest(peer, allowLimited: true)?.Liveness.RoundTrip ?? Responsiveness.GetRoundTrip(peer);

    /// <inheritdoc/>
    public bool IsUnresponsive(PeerId peer)
    {
        if (Table.GetConnections(peer) is { Count: > 0 } connections)
        {
            return connections.All(c => c.Liveness.IsUnresponsive);
        }

        if (Responsiveness.TryStartProbe(peer))
        {
            // The probes have their own backoff.
            Dialer.Backoff.RecordSuccess(peer);
            Tasks.Run(() => Dials.RedialAsync(peer));
        }

        return Responsiveness.IsUnresponsive(peer);
    }

    /// <summary>
    /// Returns whether a connected peer announced in the handshake that it accepts optimistic streams. Only this library announces that, so the result
    /// identifies such a peer one round trip before Identify completes.
    /// </summary>
    public bool AcceptsEarlyData(PeerId peer) => Table.SelectBest(peer, allowLimited: true) is { AcceptsEarlyData: true };

    /// <summary>
    /// Whether this peer keeps only <see cref="SwitchLimits.ClientLowWater"/> to <see cref="SwitchLimits.ClientHighWater"/> connections, instead of the
    /// numbers in its options. The value can be changed at any time.
    /// </summary>
    public bool HasClientLimits { get; set; }

    /// <inheritdoc/>
    public void Tag(PeerId peer, string tag, int value) => Tags.Set(peer, tag, value);

    /// <inheritdoc/>
    public void Protect(PeerId peer, string tag, bool needed) => Tags.Protect(peer, tag, needed);

    /// <inheritdoc/>
    public bool IsTransient(PeerId peer) =>
        !IsProtected(peer)
        && GetConnections(peer)
            .All(c =>
                !c.IsLoopback
                && !c.Traffic.IsInCall
                && !c.Traffic.IsProviderInUse
                && _options.TimeProvider.GetElapsedTime(c.StartedAt) < SwitchLimits.TransientFor
            );

    /// <inheritdoc/>
    public Task<PeerId> DialAsync(Multiaddr address, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(address);
        TrustIfSupplied(address.WithoutPeer(), address.PeerId);
        return DialLearnedAsync(address, cancellationToken);
    }

    /// <inheritdoc/>
    public Task<PeerId> DialLearnedAsync(Multiaddr address, CancellationToken cancellationToken) => Dials.DialLearnedAsync(address, cancellationToken);

    /// <inheritdoc cref="PeerDialer.ResolveAsync"/>
    public Task<IReadOnlyList<Multiaddr>> ResolveAsync(Multiaddr address, CancellationToken cancellationToken = default) =>
        Dials.ResolveAsync(address, cancellationToken);

    /// <inheritdoc cref="SwitchListeners.StartAsync"/>
    public Task StartAsync(CancellationToken cancellationToken = default) => Listeners.StartAsync(cancellationToken);

    /// <inheritdoc cref="SwitchListeners.ListenAsync"/>
    internal Task<ITransportListener> ListenAsync(Multiaddr address, CancellationToken cancellationToken = default) =>
        Listeners.ListenAsync(address, cancellationToken);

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
    public async Task<IPeerStream> OpenStreamAsync(
        PeerId peer,
        IReadOnlyList<string> protocols,
        bool runOnLimited,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(peer);
        ArgumentNullException.ThrowIfNull(protocols);
        ArgumentOutOfRangeException.ThrowIfZero(protocols.Count);
        if (peer == LocalPeer)
        {
            throw new IOException("A peer cannot open a stream to itself.");
        }

        var retry = false;
        while (true)
        {
            var connection = Table.SelectBest(peer, runOnLimited) ?? await DialForStreamAsync(peer, runOnLimited, cancellationToken).ConfigureAwait(false);
            if (connection.Limited && !runOnLimited)
            {
                throw new IOException(
                    $"Peer {peer} is reachable only over a limited relay connection, and the protocol {protocols[0]} cannot use such connections."
                );
            }

            connection.LastUsedAt = _options.TimeProvider.GetTimestamp();
            try
            {
                if (await Liveness.OpenAsync(connection, protocols, runOnLimited, cancellationToken).ConfigureAwait(false) is { } stream)
                {
                    return stream;
                }
            }
            catch (IOException e) when (!retry && !connection.IsUsable)
            {
                // A silent peer has been redialed for as long as this call waited, so another dial would only double the wait.
                if (runOnLimited && connection is { WasUnresponsive: true, IsLoopback: false } && !IsBehindRelay(peer) && Table.SelectBest(peer) is null)
                {
                    throw;
                }

                retry = true;
                Logger.LogDebug("Connection to {Peer} failed while opening a stream: {Reason}", peer, e.Message);
            }
        }
    }

    /// <inheritdoc/>
    public Task DisconnectAsync(PeerId peer) => Task.WhenAll(Table.GetConnections(peer).Select(c => c.CloseAsync()));

    /// <inheritdoc/>
    public bool IsStranger(PeerId peer) => _options.IsTrusted is { } isTrusted && !isTrusted(peer);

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
    public Multiaddr? GetRemoteAddress(PeerId peer) => Table.SelectBest(peer, allowLimited: true)?.RemoteAddress;

    /// <inheritdoc/>
    public PeerRecord? Find(PeerId peer) => Store.Find(peer);

    /// <summary>
    /// Returns up to <paramref name="max"/> peers with known addresses, most recently seen first. Persist the result and pass it to <c>AddAddresses</c>
    /// after a restart.
    /// </summary>
    public IReadOnlyList<PeerRecord> GetKnownPeers(int max) => Store.Snapshot(max);

    /// <inheritdoc/>
    public IDisposable Observe(ISwitchObserver observer) => _observers.Add(observer);

    /// <summary>Stops listening, closes every connection with a GoAway, and waits up to 10 s for background work to finish.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
        {
            return;
        }

        // Cancel first, so that the accept loops treat the closing listeners as a shutdown and not as a fault.
        await _stopping.CancelAsync().ConfigureAwait(false);
        Recovery.Dispose();
        await Listeners.CloseListenersAsync().ConfigureAwait(false);

        // A relayed connection needs the connection to its relay to send its GoAway.
        await Task.WhenAll(Table.All.Where(c => c.IsRelayed).Select(c => c.CloseAsync())).ConfigureAwait(false);
        await Task.WhenAll(Table.All.Select(c => c.CloseAsync())).ConfigureAwait(false);
        try
        {
            await Tasks.DrainAsync().WaitAsync(DrainTimeout, _options.TimeProvider).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            Logger.LogWarning("Shutdown timed out waiting for stream handlers that ignore cancellation");
        }

        Dialer.Dispose();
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
            Transports = [transport, .. Transports];
        }
    }

    /// <summary>Returns the open connections to a peer.</summary>
    internal IReadOnlyList<PeerConnection> GetConnections(PeerId peer) => Table.GetConnections(peer);

    /// <summary>Returns the best direct (not relayed) connection to a peer, or null if there is none.</summary>
    internal PeerConnection? FindDirectConnection(PeerId peer) => Table.SelectBest(peer, c => !c.RemoteAddress.IsRelayed);

    /// <summary>Adds an upgraded connection to the connection table and starts it.</summary>
    internal PeerConnection AddConnection(UpgradedConnection upgraded)
    {
        if (_options.IsBlocked is { } isBlocked && isBlocked(upgraded.RemotePeer))
        {
            Dialer.Discard(upgraded);
            throw new IOException($"The connection with {upgraded.RemotePeer} was rejected because that peer is blocked.");
        }

        var connection = new PeerConnection(upgraded, _options, this);
        Traffic.CountHandshake(upgraded.Inbound);
        var isExempt = Listeners.RememberIfTrusted(connection) || Listeners.IsExempt(upgraded.RemoteAddress);
        if (_disposed != 0 || !Table.TryAdd(connection, isExempt ? null : IpGroup.From(upgraded.RemoteAddress)))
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

        Dialer.Backoff.RecordSuccess(upgraded.RemotePeer);
        Responsiveness.OnMeasured(connection.RemotePeer, connection.Liveness.RoundTrip);
        Recovery.WatchPath(connection);
        Relayed.Start(connection, upgraded);
        _trimming.RunAsync().OnFailure(e => Logger.LogError(e, "Failed to trim the connections."));
        if (Table.GetConnections(connection.RemotePeer).Count > 1)
        {
            // The peer may have changed networks and silently lost its other connections.
            Liveness.StartCheck(connection.RemotePeer);
        }

        Tasks.Run(() => RunAsync(connection));
        Tasks.Run(() => IdentifyAsync(connection));
        if (_disposed != 0)
        {
            // Shutdown started concurrently and may have missed this connection.
            _ = connection.CloseAsync();
        }

        return connection;
    }

    private Task<PeerConnection> DialForStreamAsync(PeerId peer, bool runOnLimited, CancellationToken cancellationToken) =>
        runOnLimited ? Dials.DialOrRecoverAsync(peer, cancellationToken) : Dials.DialPeerAsync(peer, cancellationToken);

    private async Task RunAsync(PeerConnection connection)
    {
        await connection.RunAsync().ConfigureAwait(false);
        Responsiveness.OnMeasured(connection.RemotePeer, connection.Liveness.RoundTrip);
        if (connection.WasUnresponsive)
        {
            Responsiveness.OnTimedOut(connection.RemotePeer);
        }

        Table.Remove(connection);
        Strangers.Remove(connection);
        Listeners.RememberIfTrusted(connection);
        if (connection.IsLost && !Stopped.IsCancellationRequested)
        {
            Recovery.OnConnectionLost(connection);
        }

        _observers.Refresh(connection.RemotePeer, connection.CloseReason);
    }

    internal void OnInboundStream(PeerStream stream)
    {
        stream.Connection.LastUsedAt = _options.TimeProvider.GetTimestamp();
        Tasks.Run(() => _handlers.ServeAsync(stream));
    }

    internal ITransport? FindDialTransport(Multiaddr address) => Array.Find(Transports, t => t.CanDial(address));

    internal bool IsNeighbor(PeerId peer) => _options.NeighborProtocol is { } protocol && Store.Find(peer) is { } known && known.Protocols.Contains(protocol);

    /// <summary>
    /// Connects to a peer at the given addresses or its other known addresses, without waiting for the dial backoff. Any existing connection is sufficient,
    /// including a limited relay connection. Returns the peer's id.
    /// </summary>
    /// <exception cref="IOException">The peer is unreachable.</exception>
    public async Task<PeerId> ConnectAsync(PeerAddresses peer, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(peer);
        AddAddresses(peer.Peer, peer.Addresses);
        if (Table.SelectBest(peer.Peer, allowLimited: true) is null)
        {
            Dialer.Backoff.RecordSuccess(peer.Peer);
            await Dials.DialPeerAsync(peer.Peer, cancellationToken).ConfigureAwait(false);
        }

        return peer.Peer;
    }

    /// <summary>Returns whether a peer has a protection tag.</summary>
    internal bool IsProtected(PeerId peer) => Tags.Get(peer).Protected;

    /// <inheritdoc/>
    public AddressScope NetworkScope
    {
        get
        {
            if (_options.JoinsPublicNetwork)
            {
                return AddressScope.Public;
            }

            if (_networkScope != NoConnectionYet)
            {
                return (AddressScope)_networkScope;
            }

            if (_options.ListenAddresses.All(PublicAddress.IsLoopback))
            {
                return AddressScope.Loopback;
            }

            return AddressScope.Public;
        }
    }

    /// <inheritdoc/>
    public AddressScope GetDistance(PeerId peer) => GetConnections(peer).Select(GetDistance).DefaultIfEmpty(AddressScope.Public).Min();

    /// <inheritdoc/>
    public bool IsUsable(Multiaddr address, AddressScope distance) => !address.IsOversized && _hosts.GetScope(address) >= distance && IsDialable(address);

    /// <inheritdoc/>
    public void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses) => AddAddresses(peer, addresses, NetworkScope);

    /// <inheritdoc/>
    public void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses, AddressScope source)
    {
        if (peer != LocalPeer)
        {
            Store.AddAddresses(peer, Accept(addresses, source));
        }
    }

    internal AddressScope GetDistance(PeerConnection connection) =>
        connection.RemoteAddress.IsRelayed ? AddressScope.Public : _hosts.GetScope(connection.RemoteAddress);

    // The peer's nearest connection counts, because each signed record replaces the previous one. The given connection may have closed already.
    private AddressScope GetPeerDistance(PeerConnection connection) => GetConnections(connection.RemotePeer).Append(connection).Min(GetDistance);

    private List<Multiaddr> Accept(IEnumerable<Multiaddr> addresses, AddressScope source)
    {
        var accepted = addresses.Where(a => IsUsable(a, source) || IsThroughKnownRelay(a)).ToList();
        foreach (var address in accepted)
        {
            _hosts.Trust(address, source);
        }

        return accepted;
    }

    /// <summary>Returns this peer's addresses for a connection's Identify message.</summary>
    private IReadOnlyList<Multiaddr> GetAddressesFor(PeerConnection connection)
    {
        var distance = GetPeerDistance(connection);

        // A peer that uses a private relay may know the other relays on that network. Their addresses are not this peer's own.
        var relayScope = connection.RemoteAddress.GetScope();
        return [.. ListenAddresses.Where(a => a.GetScope() >= distance || (a.IsRelayed && a.GetScope() >= relayScope))];
    }

    /// <summary>
    /// Trusts the host name of an explicitly dialed address. The name is not trusted if the address is already in the peer store, because the caller may
    /// have taken it from there.
    /// </summary>
    internal void TrustIfSupplied(Multiaddr address, PeerId? peer)
    {
        if (peer is null || !HasAddress(peer, address))
        {
            _hosts.Trust(address, AddressScope.Loopback);
        }
    }

    private bool HasAddress(PeerId peer, Multiaddr address) => Store.Find(peer) is { } known && known.Addresses.Contains(address);

    private void WidenNetworkScope(AddressScope scope)
    {
        lock (_gate)
        {
            _networkScope = Math.Max(_networkScope, (int)scope);
        }
    }

    // A relay's own address is checked, because the relay transport accepts any.
    private bool IsDialable(Multiaddr address)
    {
        if (!address.IsRelayed)
        {
            return FindDialTransport(address) is not null;
        }

        if (!CircuitAddress.TryParse(address, out var circuit))
        {
            return false;
        }

        return circuit.RelayAddress is null || FindDialTransport(circuit.RelayAddress) is not null;
    }

    // Such an address names no new host, so peers that share a relay on a private network can still reach each other.
    private bool IsThroughKnownRelay(Multiaddr address) =>
        address.IsRelayed
        && CircuitAddress.TryParse(address, out var circuit)
        && circuit.RelayAddress is { } relay
        && HasAddress(circuit.Relay, relay.WithoutPeer());

    private async Task IdentifyAsync(PeerConnection connection)
    {
        using var timeout = new CancellationTokenSource(_options.IdentifyTimeout, _options.TimeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, connection.ClosedToken);
        var isIdentified = await _identify.IdentifyAsync(connection, linked.Token).ConfigureAwait(false);
        if (!isIdentified && !connection.ClosedToken.IsCancellationRequested)
        {
            // Report the peer even though Identify failed, so that observers do not wait forever.
            _observers.OnIdentified(Store.GetOrAdd(connection.RemotePeer), connection.Limited ? 0 : Table.GetEpoch(connection.RemotePeer), changed: false);
        }
    }

    private void OnIdentifyReceived(PeerConnection connection, IdentifyMessage message)
    {
        connection.RemoteProtocols = message.Protocols;
        connection.Clock = ReadRemoteClock(message) ?? connection.Clock;
        External.RecordObservedAddress(connection, message.ObservedAddress);
        if (message.ListenAddresses.Any(PublicAddress.IsPublic))
        {
            // A nearby peer with a public address forwards records from and to distant peers.
            WidenNetworkScope(AddressScope.Public);
        }

        var accepted = message with { ListenAddresses = Accept(message.ListenAddresses, GetPeerDistance(connection)) };
        var (record, changed) = Store.ApplyIdentify(connection.RemotePeer, accepted);
        var isFirst = !connection.IsIdentified;
        _observers.OnIdentified(record, connection.Limited ? 0 : Table.GetEpoch(connection.RemotePeer), changed, isFirst);
        connection.IsIdentified = true;
        if (connection.Limited && (isFirst || changed))
        {
            Relayed.OnLimitedIdentified(record);
        }

        ConnectionIdentified?.Invoke(connection, message);
    }

    /// <summary>Sends an Identify push to every connected peer. If this method is called again during a push, one more push is sent afterward.</summary>
    internal void PushIdentify()
    {
        // A peer that connects later receives the current state through Identify.
        if (Table.All.Count > 0 && Interlocked.Increment(ref _pushRequests) == 1)
        {
            Tasks.Run(PushIdentifyAsync);
        }
    }

    private async Task PushIdentifyAsync()
    {
        for (var served = Volatile.Read(ref _pushRequests); served > 0; served = Interlocked.Add(ref _pushRequests, -served))
        {
            // A peer that is not identified yet may already have received the old state.
            var targets = Table
                .All.Select(c => c.RemotePeer)
                .Distinct()
                .Where(p => Store.Find(p)?.Protocols is not { Count: > 0 } known || known.Contains(IdentifyService.PushProtocol))
                .Select(p => Table.SelectBest(p, allowLimited: true))
                .OfType<PeerConnection>();
            await Task.WhenAll(targets.Select(c => _identify.PushAsync(c, Stopped))).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// A function that identifies hole-punched connections. Given a remote address, it returns the peer that will act as the server, or null if no such
    /// connection is expected.
    /// </summary>
    internal Func<Multiaddr, PeerId?>? FindPunchServer { get; set; }

    /// <inheritdoc cref="SwitchOptions.IsPublic"/>
    internal bool IsPublic(IPAddress ip) => _options.IsPublic(ip);

    /// <inheritdoc cref="TcpTransport.PunchAsync"/>
    internal Task<RawConnection> PunchAsync(IPEndPoint remote, CancellationToken cancellationToken) => _tcp.PunchAsync(remote, cancellationToken);

    /// <summary>Upgrades and adds a punched connection. Its address is not stored, because an ordinary dial cannot reach it.</summary>
    /// <exception cref="IOException">The upgrade failed, or a connection limit was reached.</exception>
    internal async Task AddPunchedAsync(RawConnection raw, PeerId peer, bool isServer, CancellationToken cancellationToken) =>
        AddConnection(await _upgrader.UpgradeAsync(raw, inbound: isServer, peer, cancellationToken).ConfigureAwait(false));

    internal bool IsBehindRelay(PeerId peer) =>
        GetConnections(peer).Any(c => c.RemoteAddress.IsRelayed) || Store.Find(peer)?.Addresses.Any(a => a.IsRelayed) == true;

    /// <summary>
    /// Checks whether a peer is reachable at an address. Opens a new connection even if one already exists, authenticates the peer, and then closes the new
    /// connection.
    /// </summary>
    /// <exception cref="IOException">The connection failed, or the remote peer has an unexpected id.</exception>
    internal async Task ProbeAsync(Multiaddr address, PeerId expected, CancellationToken cancellationToken)
    {
        var transport = FindDialTransport(address) ?? throw new IOException($"Cannot dial '{address}': unsupported transport.");
        var raw = await transport.DialAsync(address.WithPeer(expected), cancellationToken).ConfigureAwait(false);
        var upgraded = await _upgrader.UpgradeAsync(raw, inbound: false, expected, cancellationToken).ConfigureAwait(false);
        await upgraded.Transport.DisposeAsync().ConfigureAwait(false);
        upgraded.Channel.Dispose();
    }

    /// <summary>The latest result of each step in joining the network and becoming reachable.</summary>
    public ConnectivityReport Connectivity { get; } = new();

    /// <summary>Returns the path of the connection that new streams to a peer use, or null if there is no connection.</summary>
    public ConnectionPath? GetPath(PeerId peer) =>
        Table.SelectBest(peer, allowLimited: true) is { } best ? ConnectionPath.Classify(best.RemoteAddress, best.Limited, LocalAddresses.All) : null;

    /// <summary>
    /// Returns the latest dial failure for an address (with or without <c>/p2p</c>). Returns null if the latest dial succeeded or the failure is no longer
    /// cached.
    /// </summary>
    public DialFailure? GetLastDialFailure(Multiaddr address)
    {
        ArgumentNullException.ThrowIfNull(address);
        return Dialer.Failures.Find(address.WithoutPeer());
    }

    /// <summary>
    /// Returns how far each connected peer's clock is ahead of the local clock. The remote time comes from the signed peer record in an Identify message. This
    /// software uses the current time as that record's sequence number. Other libp2p software may not, so peers that run other software are omitted.
    /// </summary>
    public IReadOnlyDictionary<PeerId, TimeSpan> GetClockSkews()
    {
        var now = _options.TimeProvider.GetUtcNow();
        var differences = new Dictionary<PeerId, TimeSpan>();
        foreach (var connection in Table.All)
        {
            if (connection.Clock is { } clock)
            {
                differences[connection.RemotePeer] = clock.Time + _options.TimeProvider.GetElapsedTime(clock.LocalTimestamp) - now;
            }
        }

        return differences;
    }

    private RemoteClock? ReadRemoteClock(IdentifyMessage message)
    {
        var program = _options.AgentVersion.Split('/')[0] + "/";
        var isSameProgram = message.AgentVersion is { } version && version.StartsWith(program, StringComparison.Ordinal);
        if (!isSameProgram || message.RecordSequence is not { } sequence || sequence > MaxUnixMilliseconds)
        {
            return null;
        }

        return new RemoteClock(DateTimeOffset.FromUnixTimeMilliseconds((long)sequence), _options.TimeProvider.GetTimestamp());
    }
}

/// <summary>A reading of a remote peer's clock.</summary>
/// <param name="Time">The time on the remote clock.</param>
/// <param name="LocalTimestamp">The local monotonic timestamp of the reading, which is unaffected by changes to the system clock.</param>
internal sealed record RemoteClock(DateTimeOffset Time, long LocalTimestamp);
