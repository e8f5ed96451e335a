using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

public sealed partial class GossipSubService
{
    private const int AddressRefreshTicks = 60;
    private const string MeshTag = "gossipsub-mesh";
    private const int MeshTagValue = 20;

    // After this many heartbeats without an event, an idle router runs only one heartbeat in IdleTicks.
    private const int MaxQuietTicks = 5;
    private const int IdleTicks = 60;

    private int _quietTicks;
    private long? _idleSince;
    private long _heartbeats;
    private IReadOnlySet<PeerId> _taggedPeers = new HashSet<PeerId>();

    /// <summary>Whether forwarding is paused because the background traffic cap had been reached at the last heartbeat.</summary>
    internal bool IsForwardingPaused => _router.IsForwardingPaused;

    /// <summary>Resumes the full heartbeat rate and returns the router's time. Call this under the lock, before the router receives an event.</summary>
    private long Wake()
    {
        var now = _idleSince is null ? Now() : CatchUp();
        _quietTicks = 0;
        SetIdleSince(null);
        return now;
    }

    private long CatchUp()
    {
        var now = Now();
        var interval = (long)_options.Parameters.HeartbeatInterval.TotalMilliseconds;
        for (var skipped = Math.Min(IdleTicks, (now - _idleSince) / interval ?? 0); skipped > 0; skipped--)
        {
            _router.Age(now - ((skipped - 1) * interval));
        }

        _router.IsForwardingPaused = _network.Traffic?.Budget.State.IsServingPaused == true;
        return now;
    }

    private void SetIdleSince(long? since)
    {
        if (since.HasValue != _idleSince.HasValue)
        {
            var period = _options.Parameters.HeartbeatInterval * (since is null ? 1 : IdleTicks);
            _heartbeat.Change(period, period);
        }

        _idleSince = since;
    }

    private void OnHeartbeat()
    {
        try
        {
            if (Interlocked.Increment(ref _heartbeats) % AddressRefreshTicks == 0)
            {
                RefreshAddresses();
            }

            AddDeferredPeers();
            lock (_gate)
            {
                var now = CatchUp();
                _router.Heartbeat(now, _effects);
                Dispatch(null);
                TagMeshPeers();
                var isIdle = ++_quietTicks > MaxQuietTicks && _deferred.Count == 0 && _router.IsIdle;
                SetIdleSince(isIdle ? now : null);
            }
        }
        catch (Exception e)
        {
            // An unhandled exception on a timer thread would terminate the process.
            _options.Logger?.LogError(e, "A GossipSub heartbeat failed.");
        }
    }

    /// <summary>
    /// Tags the mesh peers so that the switch prefers to keep their connections. They get no protection tag, because any stranger can join a mesh.
    /// </summary>
    private void TagMeshPeers()
    {
        var meshes = _router.GetAllMeshPeers();
        foreach (var peer in _taggedPeers.Except(meshes))
        {
            _network.Tag(peer, MeshTag, 0);
        }

        foreach (var peer in meshes.Except(_taggedPeers))
        {
            _network.Tag(peer, MeshTag, MeshTagValue);
        }

        _taggedPeers = meshes;
    }

    /// <summary>
    /// Polls the remote IP addresses of all peers. Polling is needed because the switch does not report when an already connected peer gains another
    /// connection.
    /// </summary>
    private void RefreshAddresses()
    {
        PeerId[] peers;
        lock (_gate)
        {
            peers = [.. _links.Keys];
        }

        foreach (var peer in peers)
        {
            var addresses = _network.GetRemoteIps(peer);
            lock (_gate)
            {
                _router.SetAddresses(peer, addresses);
            }
        }
    }
}
