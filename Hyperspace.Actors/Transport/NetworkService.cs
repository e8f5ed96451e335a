using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Starts the network before the actors start and stops it after they stop, so no actor uses a closed network. The protocols are constructor parameters so that
/// they are registered before the first peer requests them.
/// </summary>
internal sealed class NetworkService(Libp2pSwitch network, NetworkProtocols protocols) : IHostedService
{
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        await network.StartAsync(cancellationToken).ConfigureAwait(false);
        protocols.Reachability.Start();
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        await protocols.DisposeAsync().ConfigureAwait(false);
        await network.DisposeAsync().ConfigureAwait(false);
    }
}
