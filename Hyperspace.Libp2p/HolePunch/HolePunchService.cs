using System.Net;
using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.HolePunch;

/// <summary>
/// Opens a direct connection to each peer that is connected through a relay (libp2p/specs relay/DCUtR). The peer that accepted the relayed connection is the
/// initiator. Both peers exchange their external addresses and then dial each other at the same time, which opens both routers.
/// </summary>
public sealed partial class HolePunchService : IAsyncDisposable
{
    private static readonly TimeSpan AddressWait = TimeSpan.FromSeconds(3);

    private readonly Lock _gate = new();
    private readonly Libp2pSwitch _switch;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly BackgroundTasks _tasks;
    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationToken _stopped;
    private readonly Dictionary<PeerId, PunchSession> _sessions = [];
    private readonly KeyedRateLimiter<PeerId> _attemptsPerPeer = new(HolePunchLimits.AttemptsPerMinutePerPeer, 2 * HolePunchLimits.AttemptsPerMinute);
    private readonly KeyedRateLimiter<bool> _attempts = new(HolePunchLimits.AttemptsPerMinute, maxKeys: 1);
    private readonly KeyedRateLimiter<IPAddress> _dialsPerHost = new(HolePunchLimits.DialsPerMinutePerHost, 2 * HolePunchLimits.AttemptsPerMinute);
    private TaskCompletionSource _addressesChanged = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _dials;

    /// <summary>Registers the protocol. Create the service before the switch starts.</summary>
    /// <param name="peers">The switch.</param>
    /// <param name="time">The time provider.</param>
    /// <param name="logger">The logger.</param>
    public HolePunchService(Libp2pSwitch peers, TimeProvider? time = null, ILogger<HolePunchService>? logger = null)
    {
        ArgumentNullException.ThrowIfNull(peers);
        _switch = peers;
        _time = time ?? peers.TimeProvider;
        _logger = logger ?? NullLogger<HolePunchService>.Instance;
        _tasks = new BackgroundTasks(_logger);
        _stopped = _stop.Token;
        peers.FindPunchServer = FindServer;
        peers.ConnectionIdentified += OnConnectionIdentified;
        peers.External.Changed += OnAddressesChanged;
        peers.NetworkChanged += OnAddressesChanged;
        peers.Handle(HolePunchMessages.Protocol, RespondAsync, HolePunchLimits.MaxInboundStreams, runOnLimited: true);
    }

    /// <summary>Stops all hole punches. Established connections stay open.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_stopped.IsCancellationRequested)
        {
            return;
        }

        _switch.FindPunchServer = null;
        _switch.ConnectionIdentified -= OnConnectionIdentified;
        _switch.External.Changed -= OnAddressesChanged;
        _switch.NetworkChanged -= OnAddressesChanged;
        await _stop.CancelAsync().ConfigureAwait(false);
        await _tasks.DrainAsync().ConfigureAwait(false);
        _stop.Dispose();
    }

    private async Task RespondAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        if (((PeerStream)stream).Connection is not { Inbound: false, RemoteAddress.IsRelayed: true })
        {
            throw new HolePunchException("Invalid DCUtR request: only the peer that accepted a relayed connection may start a hole punch.");
        }

        using var timeout = new TimedCancellation(HolePunchLimits.ExchangeTimeout, _time, cancellationToken, _stopped);
        var remote = await HolePunchMessages.ReadAsync(stream, PunchMessageType.Connect, timeout.Token).ConfigureAwait(false);
        var session = TryStartAttempt(stream.RemotePeer) ? JoinAsResponder(stream.RemotePeer) : null;
        if (session is null)
        {
            throw new IOException("The hole punch was rejected because of the rate limit, or because this peer has already started one.");
        }

        try
        {
            var local = await GetOwnEndpointsAsync(timeout.Token).ConfigureAwait(false);
            session.Targets = HolePunchMessages.SelectTargets(remote, _switch.IsPublic);
            await stream.WriteAsync(HolePunchMessages.Encode(PunchMessageType.Connect, local), timeout.Token).ConfigureAwait(false);
            await HolePunchMessages.ReadAsync(stream, PunchMessageType.Sync, timeout.Token).ConfigureAwait(false);
        }
        catch (IOException e)
        {
            session.Failure = e.Message;
            session.End();
            throw;
        }

        // Outlast the initiator's attempt, so that its next attempt continues this session.
        session.EndAfter(2 * HolePunchLimits.AttemptTimeout);
        StartDials(session);
    }

    private PunchSession? JoinAsResponder(PeerId peer)
    {
        lock (_gate)
        {
            var session = _sessions.GetValueOrDefault(peer);
            if (session is null || session.IsInitiator || session.Ended.IsCompleted)
            {
                // With a relayed connection in each direction, both peers initiate and would take the same role. The lower peer id stays the initiator.
                if (session is { Ended.IsCompleted: false } && _switch.LocalPeer.CompareTo(peer) < 0)
                {
                    return null;
                }

                session?.End();
                session = StartSession(peer, isInitiator: false);
            }

            session.EndAfter(HolePunchLimits.ExchangeTimeout);
            return session;
        }
    }

    // Called under the lock.
    private PunchSession StartSession(PeerId peer, bool isInitiator)
    {
        var session = new PunchSession(peer, isInitiator, _switch.GetConnections(peer), _time);
        _sessions[peer] = session;
        _tasks.Run(() => FinishAsync(session));
        return session;
    }

    private async Task FinishAsync(PunchSession session)
    {
        await session.Ended.WaitAsync(_stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        bool isLatest;
        lock (_gate)
        {
            isLatest = _sessions.GetValueOrDefault(session.Peer) == session;
            if (isLatest)
            {
                _sessions.Remove(session.Peer);
            }
        }

        await session.DisposeAsync().ConfigureAwait(false);
        if (isLatest && !_stopped.IsCancellationRequested)
        {
            var succeeded = _switch.FindDirectConnection(session.Peer) is not null;
            var reason = DescribeFailure(session);
            var detail = succeeded ? $"direct connection to {session.Peer}" : $"no direct connection to {session.Peer}: {reason}";
            _logger.LogDebug("Hole punch finished: {Result}", detail);
            _switch.Connectivity.Record(ConnectivityStep.HolePunch, succeeded, detail);
        }
    }

    private static string DescribeFailure(PunchSession session)
    {
        if (session.Failure is { } failure)
        {
            return failure.TrimEnd('.');
        }

        return session.Targets.Count == 0 ? "the peer sent no public TCP address" : $"no response from {string.Join(", ", session.Targets)}";
    }

    private bool TryStartAttempt(PeerId peer)
    {
        lock (_gate)
        {
            var now = _time.GetUtcNow();
            return _attemptsPerPeer.TryTake(peer, now) && _attempts.TryTake(true, now);
        }
    }

    private void StartDials(PunchSession session)
    {
        foreach (var target in session.Targets)
        {
            if (TryStartDial(target))
            {
                _tasks.Run(() => DialAsync(session, target));
            }
        }
    }

    /// <summary>
    /// Applies the per-host rate limit, and returns whether a target may be dialed now. The limit is needed because the remote peer chooses the target,
    /// which may be a third party.
    /// </summary>
    internal bool TryStartDial(IPEndPoint target)
    {
        lock (_gate)
        {
            return _dialsPerHost.TryTake(IpGroup.From(target.Address), _time.GetUtcNow());
        }
    }

    // If an earlier attempt is still dialing the target, this dial fails immediately because the pair of ports is in use.
    private async Task DialAsync(PunchSession session, IPEndPoint target)
    {
        try
        {
            if (Interlocked.Increment(ref _dials) > HolePunchLimits.MaxDials)
            {
                throw new IOException($"The maximum of {HolePunchLimits.MaxDials} concurrent hole punch dials was reached.");
            }

            // Only connecting is canceled with the session. If each peer canceled all but its first handshake, they could keep different connections.
            var raw = await _switch.PunchAsync(target, session.Token).ConfigureAwait(false);
            var (connection, isServer) = session.IsInitiator ? await PunchRole.DetectAsync(raw, _time, _stopped).ConfigureAwait(false) : (raw, false);
            await _switch.AddPunchedAsync(connection, session.Peer, isServer, _stopped).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            _logger.LogDebug("Hole punch dial to {Peer} at {Address} ended: {Reason}", session.Peer, target, e.Message);
        }
        finally
        {
            Interlocked.Decrement(ref _dials);
        }
    }

    private PeerId? FindServer(Multiaddr remote)
    {
        lock (_gate)
        {
            if (_sessions.Count == 0 || TcpSockets.ToEndpoint(remote) is not { } endpoint)
            {
                return null;
            }

            return _sessions.Values.FirstOrDefault(session => !session.IsInitiator && session.Targets.Contains(endpoint))?.Peer;
        }
    }

    private void OnConnectionIdentified(PeerConnection connection, IdentifyMessage message)
    {
        lock (_gate)
        {
            if (!connection.RemoteAddress.IsRelayed)
            {
                // An older direct connection may be dead, which would be why the peer came through a relay.
                if (_sessions.TryGetValue(connection.RemotePeer, out var session) && !session.Existing.Contains(connection))
                {
                    session.End();
                }
            }
            else if (connection.Inbound && message.Protocols.Contains(HolePunchMessages.Protocol))
            {
                // go-libp2p adds the protocol with an Identify push once it knows its own external address.
                if (_upgrading.Add(connection.RemotePeer))
                {
                    _tasks.Run(() => UpgradeAsync(connection.RemotePeer));
                }
            }
        }
    }

    private void OnAddressesChanged() =>
        Interlocked.Exchange(ref _addressesChanged, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

    /// <summary>
    /// Returns this peer's public endpoints. Waits briefly if none is known, because the relay may not have reported this peer's observed address yet.
    /// </summary>
    private async Task<IPEndPoint[]> GetOwnEndpointsAsync(CancellationToken cancellationToken)
    {
        var changed = Volatile.Read(ref _addressesChanged).Task;
        if (GetOwnEndpoints().Length == 0)
        {
            await changed.WaitAsync(AddressWait, _time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (GetOwnEndpoints() is not { Length: > 0 } endpoints)
        {
            throw new IOException("this peer does not know its external address");
        }

        return endpoints;
    }

    private IPEndPoint[] GetOwnEndpoints() =>
        [
            .. _switch
                .External.ObservedAddresses.Select(TcpSockets.ToEndpoint)
                .OfType<IPEndPoint>()
                .Union(GetListenEndpoints().Where(e => _switch.IsPublic(e.Address)))
                .Take(HolePunchLimits.MaxAddresses),
        ];

    private IEnumerable<IPEndPoint> GetListenEndpoints() => _switch.ListenAddresses.Select(TcpSockets.ToEndpoint).OfType<IPEndPoint>();
}
