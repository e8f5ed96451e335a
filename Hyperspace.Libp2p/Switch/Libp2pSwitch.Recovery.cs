using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <content>
/// Detects failures that the operating system does not report: a new address of the router, a dead relay, and sleep. Redials the neighbors that were lost.
/// </content>
public sealed partial class Libp2pSwitch
{
    // A little less than three checks, so that the ping is sent on the third check.
    private static readonly TimeSpan KeepAliveIdleTime = TimeSpan.FromSeconds(2.5);

    // A connection that fails this early was probably rejected, and redialing would only repeat that.
    private static readonly TimeSpan MinLifetimeForRedial = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan[] RedialDelays = [.. ((double[])[0.25, 1, 1, 1, 2, 2, 4, 8, 16, 32]).Select(TimeSpan.FromSeconds)];

    private readonly Dictionary<PeerId, long> _recovering = [];
    private ITimer? _pathChecks;
    private SleepDetector? _sleep;
    private volatile HashSet<PeerId> _sentinels = [];
    private volatile bool _hasLeftMachine;
    private bool _wasSentinelSilent;
    private int _checking;
    private long? _inCallAt;

    private bool IsNeighbor(PeerId peer) => _options.NeighborProtocol is { } protocol && _store.Find(peer)?.Protocols.Contains(protocol) == true;

    /// <summary>
    /// Starts the periodic connection check if the given connection is the first to need it. A peer that has only loopback connections never starts the
    /// timer.
    /// </summary>
    private void WatchPath(PeerConnection connection)
    {
        if (_options.NeighborProtocol is null || (connection.IsLoopback && !connection.IsRelayed))
        {
            return;
        }

        lock (_gate)
        {
            _hasLeftMachine |= !connection.IsLoopback;
            if (_pathChecks is null && _disposed == 0)
            {
                _sleep = new SleepDetector(_options.TimeProvider);
                using (ExecutionContext.IsFlowSuppressed() ? null : (IDisposable)ExecutionContext.SuppressFlow())
                {
                    _pathChecks = _options.TimeProvider.CreateTimer(_ => CheckPaths(), null, _options.PathCheckInterval, _options.PathCheckInterval);
                }
            }
        }
    }

    private void StopPathChecks()
    {
        lock (_gate)
        {
            _pathChecks?.Dispose();
        }
    }

    private void CheckPaths()
    {
        if (Interlocked.Exchange(ref _checking, 1) != 0)
        {
            return;
        }

        try
        {
            if (_sleep!.HasSlept() && _hasLeftMachine)
            {
                _logger.LogDebug("Checking all connections, because this process was suspended");
                OnAddressChanged(this, EventArgs.Empty);
            }

            var connections = _connections.All;
            SendKeepAlives([.. connections.Where(c => !c.IsLoopback && c.IsUsable)]);
            foreach (var connection in connections.Where(c => !c.IsLoopback || c.IsRelayed))
            {
                MaintainPath(connection);
            }
        }
        finally
        {
            Volatile.Write(ref _checking, 0);
        }
    }

    /// <summary>
    /// Pings the sentinel peers to detect a network change. The sentinels are the relays that this peer listens at or, if there are none, one host on the
    /// internet. These few connections are enough, because all connections pass through the same router. The pings are frequent only during and shortly
    /// after a call.
    /// </summary>
    private void SendKeepAlives(PeerConnection[] connections)
    {
        HashSet<PeerId> sentinels = [.. ListenAddresses.Where(a => a.IsRelayed).Select(GetRelay).OfType<PeerId>()];
        _inCallAt = connections.Any(c => c.IsInCall) ? _options.TimeProvider.GetTimestamp() : _inCallAt;
        var maxSilence =
            _inCallAt is { } at && _options.TimeProvider.GetElapsedTime(at) < SwitchLimits.FastKeepAliveFor ? KeepAliveIdleTime
            : sentinels.Count > 0 ? SwitchLimits.RelayKeepAliveInterval
            : SwitchLimits.KeepAliveInterval;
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
            isSentinelSilent |= isSentinel && connection.IsSilent;
            if ((isSentinel && _options.TimeProvider.GetElapsedTime(connection.LastReceivedAt) >= maxSilence) || connection.IsAwaitingResponse)
            {
                StartLivenessCheck(connection.RemotePeer);
            }
        }

        if (isSentinelSilent && !_wasSentinelSilent)
        {
            CheckAllConnections();
        }

        _wasSentinelSilent = isSentinelSilent;
    }

    private static bool CrossesRouter(PeerConnection connection) =>
        !connection.IsRelayed && !connection.IsLoopback && (IpGroup.GetIpAddress(connection.RemoteAddress) is not { } ip || PublicAddress.IsPublic(ip));

    /// <summary>Returns the number of checks without any response after which the connections to a peer are closed.</summary>
    private int GetChecksUntilTimeout(PeerId peer) =>
        _options.NeighborProtocol is null || GetConnections(peer).Any(c => c.IsLoopback)
            ? int.MaxValue
            : (int)((_sentinels.Contains(peer) ? SwitchLimits.RelaySilenceTimeout : SwitchLimits.SilenceTimeout) / DeadConnectionDetector<int>.CheckInterval);

    /// <summary>Handles a connection that ended without a GoAway from either side.</summary>
    private void OnConnectionLost(PeerConnection lost)
    {
        if (
            _options.NeighborProtocol is null
            || lost is { IsIdentified: false } or { IsLoopback: true, IsRelayed: false }
            || (!lost.IsLoopback && _options.TimeProvider.GetElapsedTime(lost.StartedAt) < MinLifetimeForRedial)
        )
        {
            return;
        }

        if (CrossesRouter(lost))
        {
            if (!_connections.All.Any(c => CrossesRouter(c) && c.IsUsable && !c.IsSilent && c.StartedAt < lost.LastReceivedAt))
            {
                _logger.LogDebug("Assuming a network change, because no connection to the internet has survived");
                OnAddressChanged(this, EventArgs.Empty);
            }
            else if (_sentinels.Contains(lost.RemotePeer))
            {
                CheckAllConnections();
            }
        }

        var peer = lost.RemotePeer;
        if (!IsNeighbor(peer) || _connections.SelectBest(peer, allowLimited: true) is { IsSilent: false })
        {
            return;
        }

        var isNeeded = _tags.Get(peer).Protected;
        lock (_gate)
        {
            if ((!isNeeded && _recovering.Count >= SwitchLimits.MaxRedialedPeers) || !_recovering.TryAdd(peer, _options.TimeProvider.GetTimestamp()))
            {
                return;
            }
        }

        _tasks.Run(() => RecoverAsync(peer));
    }

    private async Task RecoverAsync(PeerId peer)
    {
        foreach (var delay in RedialDelays)
        {
            await Task.Delay(delay, _options.TimeProvider, _stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!_stopped.IsCancellationRequested && !IsReachable())
            {
                // This schedule replaces the backoff, which would grow while the network is down and delay the first dial that can succeed.
                _dialer.Backoff.RecordSuccess(peer);
                await RedialAsync(peer).ConfigureAwait(false);
            }

            if (IsReachable())
            {
                break;
            }
        }

        lock (_gate)
        {
            _recovering.Remove(peer);
        }

        bool IsReachable() => _connections.SelectBest(peer, allowLimited: true) is { IsSilent: false };
    }

    /// <summary>
    /// Dials a peer. If the connection to the peer was just lost, also accepts a connection opened by the automatic redial or by the remote peer. A retry
    /// of an interrupted call therefore does not fail while the connection is being restored.
    /// </summary>
    private async Task<PeerConnection> DialOrRecoverAsync(PeerId peer, CancellationToken cancellationToken)
    {
        var dial = DialPeerAsync(peer, cancellationToken);
        _ = dial.ContinueWith(static failed => failed.Exception, CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
        while (_pathChecks is not null && (!dial.IsCompleted || (dial.IsFaulted && IsRecovering(peer))))
        {
            var poll = Task.Delay(PathPollInterval, _options.TimeProvider, cancellationToken);
            await (dial.IsCompleted ? poll : Task.WhenAny(dial, poll)).ConfigureAwait(false);
            cancellationToken.ThrowIfCancellationRequested();
            if (_connections.SelectBest(peer, allowLimited: true) is { } connection)
            {
                return connection;
            }
        }

        return await dial.ConfigureAwait(false);
    }

    private bool IsRecovering(PeerId peer)
    {
        lock (_gate)
        {
            return _recovering.TryGetValue(peer, out var lostAt) && _options.TimeProvider.GetElapsedTime(lostAt) < SwitchLimits.RecoveryWaitTimeout;
        }
    }
}
