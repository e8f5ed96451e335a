using System.Net.NetworkInformation;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Transports;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Detects network changes, dead relays and sleep, even if the operating system reports nothing, and redials the lost neighbors.</summary>
internal sealed class PathRecovery(Libp2pSwitch host, SwitchOptions options, Action onNetworkChanged) : IDisposable
{
    // An idle peer only has to ping its relays, which is due on every second check.
    private const int IdleIntervals = 13;

    // An unanswered request is noticed on the third check.
    private const int ChecksAfterActivity = 3;

    // A network change has several steps, and each raises an event.
    private static readonly TimeSpan NetworkChangeDebounceDelay = TimeSpan.FromMilliseconds(250);

    // A little less than three checks, so that the ping is sent on the third check.
    private static readonly TimeSpan KeepAliveIdleTime = TimeSpan.FromSeconds(2.5);

    // A connection that fails this early was probably rejected, and redialing would only repeat that.
    private static readonly TimeSpan MinLifetimeForRedial = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan[] RedialDelays = [.. ((double[])[0.25, 1, 1, 1, 2, 2, 4, 8, 16, 32]).Select(TimeSpan.FromSeconds)];

    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, long> _recovering = [];
    private ITimer? _pathChecks;
    private SleepDetector? _sleep;
    private volatile HashSet<PeerId> _sentinels = [];
    private volatile bool _hasLeftMachine;
    private bool _wasSentinelSilent;
    private int _checksLeft = ChecksAfterActivity;
    private bool _isIdle;
    private TimeSpan _idleInterval;
    private int _networkChangePending;
    private string? _interfaceAddresses;
    private long? _inCallAt;

    /// <summary>Raised at each check while a relay of this peer is silent, and once afterward. Handlers must not block.</summary>
    public event Action? SentinelSilent;

    /// <summary>Whether the checks have started.</summary>
    public bool IsActive => _pathChecks is not null;

    /// <summary>Subscribes to the operating system's reports of network changes.</summary>
    public void WatchInterfaces()
    {
        NetworkChange.NetworkAddressChanged += OnAddressChanged;
        if (!options.ListenAddresses.All(PublicAddress.IsLoopback))
        {
            _interfaceAddresses = GetInterfaceAddresses();
            NetworkChange.NetworkAvailabilityChanged += OnAvailabilityChanged;
        }
    }

    /// <summary>Makes the next few checks frequent. The caller may hold any lock.</summary>
    public void OnActivity()
    {
        if (Volatile.Read(ref _checksLeft) != ChecksAfterActivity)
        {
            lock (_gate)
            {
                _checksLeft = ChecksAfterActivity;
                if (_isIdle)
                {
                    _isIdle = false;
                    _pathChecks!.Change(options.PathCheckInterval, Timeout.InfiniteTimeSpan);
                }
            }
        }
    }

    public void Dispose()
    {
        NetworkChange.NetworkAddressChanged -= OnAddressChanged;
        NetworkChange.NetworkAvailabilityChanged -= OnAvailabilityChanged;
        lock (_gate)
        {
            _pathChecks?.Dispose();
        }
    }

    /// <summary>
    /// Starts the periodic connection check if the given connection is the first to need it. A peer that has only loopback connections never starts the
    /// timer.
    /// </summary>
    public void WatchPath(PeerConnection connection)
    {
        if (options.NeighborProtocol is null || (connection.IsLoopback && !connection.IsRelayed))
        {
            return;
        }

        lock (_gate)
        {
            _hasLeftMachine |= !connection.IsLoopback;
            if (_pathChecks is null && !host.IsDisposed)
            {
                _sleep = new SleepDetector(options.TimeProvider);
                using (ExecutionContext.IsFlowSuppressed() ? null : (IDisposable)ExecutionContext.SuppressFlow())
                {
                    _pathChecks = options.TimeProvider.CreateTimer(_ => CheckPaths(), null, options.PathCheckInterval, Timeout.InfiniteTimeSpan);
                }
            }
        }
    }

    private void CheckPaths()
    {
        lock (_gate)
        {
            _isIdle = false;
            _checksLeft = Math.Max(0, _checksLeft - 1);
        }

        if (_sleep!.HasSlept(_idleInterval) && _hasLeftMachine)
        {
            host.Logger.LogDebug("Checking all connections, because this process was suspended");
            OnAddressChanged(this, EventArgs.Empty);
        }

        var connections = host.Table.All.Where(c => !c.IsLoopback || c.IsRelayed).ToList();
        var isInCall = SendKeepAlives([.. connections.Where(c => !c.IsLoopback && c.IsUsable)]);
        var isBusy = isInCall || connections.Exists(c => c.Liveness.HasPendingProbe);
        foreach (var connection in connections)
        {
            host.Relayed.MaintainPath(connection);
        }

        lock (_gate)
        {
            _isIdle = !isBusy && _checksLeft == 0;
            _idleInterval = _isIdle ? IdleIntervals * options.PathCheckInterval : TimeSpan.Zero;
            _pathChecks!.Change(_isIdle ? _idleInterval : options.PathCheckInterval, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>
    /// Pings the sentinel peers to detect a network change. The sentinels are the relays that this peer listens at or, if there are none, one host on the
    /// internet. These few connections are enough, because all connections pass through the same router. The pings are frequent only during and shortly
    /// after a call. Returns whether they are frequent.
    /// </summary>
    private bool SendKeepAlives(PeerConnection[] connections)
    {
        HashSet<PeerId> sentinels = [.. host.ListenAddresses.Where(a => a.IsRelayed).Select(RelayedPaths.GetRelay).OfType<PeerId>()];
        if (connections.Any(c => c.Traffic.IsInCall))
        {
            _inCallAt = options.TimeProvider.GetTimestamp();
        }

        var isInCall = _inCallAt is { } at && options.TimeProvider.GetElapsedTime(at) < SwitchLimits.FastKeepAliveFor;
        var idleInterval = sentinels.Count > 0 ? SwitchLimits.RelayKeepAliveInterval : SwitchLimits.KeepAliveInterval;
        var maxSilence = isInCall ? KeepAliveIdleTime : idleInterval;
        if (sentinels.Count == 0 && connections.Where(c => !c.Inbound && CrossesRouter(c)).MinBy(c => c.StartedAt) is { } oldest)
        {
            sentinels.Add(oldest.RemotePeer);
        }

        _sentinels = sentinels;
        var isSentinelSilent = false;
        foreach (var connection in connections)
        {
            connection.ConfirmReceipt();
            var isSentinel = !connection.IsRelayed && sentinels.Contains(connection.RemotePeer);
            isSentinelSilent |= isSentinel && connection.Liveness.IsSilent;
            var silence = options.TimeProvider.GetElapsedTime(connection.Liveness.LastReceivedAt);
            var isWatched = isSentinel || connection is { Traffic.HasOpenCalls: true, IsRelayed: true };
            if ((isWatched && silence >= maxSilence) || connection.Liveness.IsAwaitingResponse)
            {
                host.Liveness.StartCheck(connection.RemotePeer);
            }
        }

        OnSentinelsChecked(isSentinelSilent);
        return maxSilence == KeepAliveIdleTime;
    }

    private void OnSentinelsChecked(bool isSentinelSilent)
    {
        if (isSentinelSilent && !_wasSentinelSilent)
        {
            CheckAllConnections();
        }

        if (isSentinelSilent || _wasSentinelSilent)
        {
            SentinelSilent?.Invoke();
        }

        _wasSentinelSilent = isSentinelSilent;
    }

    private static bool CrossesRouter(PeerConnection connection)
    {
        if (connection.IsRelayed || connection.IsLoopback)
        {
            return false;
        }

        return IpGroup.GetIpAddress(connection.RemoteAddress) is not { } ip || PublicAddress.IsPublic(ip);
    }

    /// <summary>Returns the number of checks without any response after which the connections to a peer are closed.</summary>
    public int GetChecksUntilTimeout(PeerId peer)
    {
        if (options.NeighborProtocol is null || host.GetConnections(peer).Any(c => c.IsLoopback))
        {
            return int.MaxValue;
        }

        var timeout = _sentinels.Contains(peer) ? SwitchLimits.RelaySilenceTimeout : SwitchLimits.SilenceTimeout;
        return (int)(timeout / DeadConnectionDetector<int>.CheckInterval);
    }

    /// <summary>Handles a connection that ended without a GoAway from either side.</summary>
    public void OnConnectionLost(PeerConnection lost)
    {
        if (options.NeighborProtocol is null || lost is { IsIdentified: false } or { IsLoopback: true, IsRelayed: false })
        {
            return;
        }

        if (!lost.IsLoopback && options.TimeProvider.GetElapsedTime(lost.StartedAt) < MinLifetimeForRedial)
        {
            return;
        }

        if (CrossesRouter(lost))
        {
            var anySurvived = host.Table.All.Any(c => CrossesRouter(c) && c.IsUsable && !c.Liveness.IsSilent && c.StartedAt < lost.Liveness.LastReceivedAt);
            if (!anySurvived)
            {
                host.Logger.LogDebug("Assuming a network change, because no connection to the internet has survived");
                OnAddressChanged(this, EventArgs.Empty);
            }
            else if (_sentinels.Contains(lost.RemotePeer))
            {
                CheckAllConnections();
            }
        }

        RedialIfNeeded(lost.RemotePeer);
    }

    private void RedialIfNeeded(PeerId peer)
    {
        if (!host.IsNeighbor(peer) || IsReachable(peer))
        {
            return;
        }

        var isNeeded = host.Tags.Get(peer).Protected;
        lock (_gate)
        {
            if (!isNeeded && _recovering.Count >= SwitchLimits.MaxRedialedPeers)
            {
                return;
            }

            if (!_recovering.TryAdd(peer, options.TimeProvider.GetTimestamp()))
            {
                return;
            }
        }

        host.Tasks.Run(() => RecoverAsync(peer));
    }

    private async Task RecoverAsync(PeerId peer)
    {
        foreach (var delay in RedialDelays)
        {
            await Task.Delay(delay, options.TimeProvider, host.Stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!host.Stopped.IsCancellationRequested && !IsReachable(peer))
            {
                // This schedule replaces the backoff, which would grow while the network is down and delay the first dial that can succeed.
                host.Dialer.Backoff.RecordSuccess(peer);
                await host.Dials.RedialAsync(peer).ConfigureAwait(false);
            }

            if (IsReachable(peer))
            {
                break;
            }
        }

        lock (_gate)
        {
            _recovering.Remove(peer);
        }
    }

    private bool IsReachable(PeerId peer) => host.Table.SelectBest(peer, allowLimited: true) is { Liveness.IsSilent: false };

    public bool IsRecovering(PeerId peer)
    {
        lock (_gate)
        {
            return _recovering.TryGetValue(peer, out var lostAt) && options.TimeProvider.GetElapsedTime(lostAt) < SwitchLimits.RecoveryWaitTimeout;
        }
    }

    /// <summary>
    /// Handles a change of the local IP addresses. Probes all connections, redials peers whose connections are dead, and pushes the new addresses to connected
    /// peers.
    /// </summary>
    public void OnNetworkChanged()
    {
        host.Dialer.Backoff.Clear();
        host.Responsiveness.ForgetTimeouts();
        CheckAllConnections();
        host.Listeners.NotifyAddressesChanged();
        onNetworkChanged();
    }

    private void CheckAllConnections()
    {
        var connections = host.Table.All;
        foreach (var connection in connections)
        {
            connection.Liveness.MarkSuspect();
        }

        foreach (var peer in connections.Select(c => c.RemotePeer).Distinct())
        {
            host.Liveness.StartCheck(peer);
        }
    }

    private void OnAddressChanged(object? sender, EventArgs e)
    {
        if (Interlocked.Exchange(ref _networkChangePending, 1) == 0)
        {
            host.Tasks.Run(DebounceNetworkChangeAsync);
        }
    }

    // On Linux, a plugged-in cable or a new IPv6 prefix raises only this event, but so does every route change.
    private void OnAvailabilityChanged(object? sender, EventArgs e)
    {
        var current = GetInterfaceAddresses();
        if (Interlocked.Exchange(ref _interfaceAddresses, current) != current)
        {
            OnAddressChanged(sender, e);
        }
    }

    private static string GetInterfaceAddresses()
    {
        LocalAddresses.Invalidate();
        return string.Join(' ', LocalAddresses.All.Where(a => !a.IsIPv6LinkLocal));
    }

    private async Task DebounceNetworkChangeAsync()
    {
        await Task.Delay(NetworkChangeDebounceDelay, options.TimeProvider, host.Stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Volatile.Write(ref _networkChangePending, 0);
        OnNetworkChanged();
    }
}
