using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

public sealed partial class GossipSubService
{
    private const int AddressRefreshTicks = 60;
    private const string MeshTag = "gossipsub-mesh";
    private long _heartbeats;
    private IReadOnlySet<PeerId> _protectedPeers = new HashSet<PeerId>();

    private void OnHeartbeat()
    {
        try
        {
            if (Interlocked.Increment(ref _heartbeats) % AddressRefreshTicks == 0)
            {
                RefreshAddresses();
            }

            lock (_gate)
            {
                _router.Heartbeat(Now(), _effects);
                Dispatch(null);
                ProtectMeshPeers();
            }
        }
        catch (Exception e)
        {
            // An unhandled exception on a timer thread would terminate the process.
            _options.Logger?.LogError(e, "A GossipSub heartbeat failed.");
        }
    }

    /// <summary>Protects mesh peers from being disconnected when the switch trims connections.</summary>
    private void ProtectMeshPeers()
    {
        var meshes = _router.GetAllMeshPeers();
        foreach (var peer in _protectedPeers.Except(meshes))
        {
            _network.Protect(peer, MeshTag, isProtected: false);
        }

        foreach (var peer in meshes.Except(_protectedPeers))
        {
            _network.Protect(peer, MeshTag, isProtected: true);
        }

        _protectedPeers = meshes;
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
