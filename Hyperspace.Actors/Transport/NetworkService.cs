using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Starts the network before the actors start and stops it after they stop, so no actor uses a closed network. Taking the protocols as a constructor parameter
/// forces them to be created first. They are therefore registered before any remote peer can request them.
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
