using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>Applies this peer's <see cref="NetworkRole"/> to the DHT, the connection limits and the traffic cap whenever it changes.</summary>
internal sealed class NetworkRoleService(Libp2pSwitch network, NetworkProtocols protocols, PeerOptions options, TimeProvider time) : IHostedService, IDisposable
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(2);

    // The role settles soon after the start. From then on, it is checked at this interval and when the reachability changes.
    private static readonly TimeSpan SettledInterval = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private readonly long _startedAt = time.GetTimestamp();
    private ITimer? _checks;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        Apply();
        if (options.JoinsNetwork || options.MaxTraffic is not null)
        {
            _checks = time.CreateTimer(_ => Apply(), null, CheckInterval, CheckInterval);
            protocols.Reachability.AutoNat.Changed += _ => _checks.Change(TimeSpan.Zero, CheckInterval);
        }

        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => _checks?.DisposeAsync().AsTask() ?? Task.CompletedTask;

    public void Dispose() => _checks?.Dispose();

    private void Apply()
    {
        lock (_gate)
        {
            var isSettling = time.GetElapsedTime(_startedAt) < SettledInterval * 2;
            _checks?.Change(isSettling ? CheckInterval : SettledInterval, SettledInterval);
            var autoNat = protocols.Reachability.AutoNat;
            var isCutOff =
                network.Connectivity.Find(ConnectivityStep.Bootstrap) is { Succeeded: false }
                && network.Connections.All(connection => network.GetDistance(connection.Peer) != AddressScope.Public);
            var role = NetworkRole.Select(options, autoNat.IPv4, autoNat.IPv6, isCutOff);
            network.HasClientLimits = role.HasClientLimits;
            var isServer = options.Profile == PeerProfile.Relay || (options.JoinsNetwork && !role.HasClientLimits);
            network.ServesPublic = options.Network != NetworkMode.Circles && isServer;
            network.Traffic.Budget.SetCap(role.MaxTraffic);
            var servesDht = role.ServesDht && !network.Traffic.Budget.State.IsServingPaused;
            protocols.Routing.Mode = servesDht ? KademliaMode.Server : KademliaMode.Client;
        }
    }
}
