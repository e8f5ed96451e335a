using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// Starts the network before the actors start, and stops the network after the actors stop. As a result, no actor ever uses a closed network. The protocols are
/// a constructor parameter so that dependency injection creates them before the network starts. Their handlers are thus registered before any remote peer
/// connects.
/// </summary>
internal sealed class NetworkLifetime(Libp2pSwitch network, NetworkProtocols protocols, RelayUsageFile relayUsage, PeerOptions options) : IHostedService
{
    /// <summary>The <see cref="AppContext"/> switch with which a test suite rejects any peer that would contact the real public network.</summary>
    public const string ForbidBuiltInBootstrapSwitch = "Hyperspace.ForbidBuiltInBootstrap";

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (options is { JoinsNetwork: true, PublicBootstrap: null } && AppContext.TryGetSwitch(ForbidBuiltInBootstrapSwitch, out var isSet) && isSet)
        {
            throw new InvalidOperationException($"{ForbidBuiltInBootstrapSwitch} is set. Listen only on loopback, or set PeerOptions.PublicBootstrap.");
        }

        relayUsage.Start();
        await network.StartAsync(cancellationToken).ConfigureAwait(false);
        protocols.Reachability.Start();
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        await protocols.DisposeAsync().ConfigureAwait(false);
        await network.DisposeAsync().ConfigureAwait(false);
        relayUsage.Stop();
    }
}
