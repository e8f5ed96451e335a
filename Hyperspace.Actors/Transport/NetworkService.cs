using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Starts the network before the actors start, and stops the network after the actors stop. As a result, no actor ever uses a closed network. The protocols are
/// a constructor parameter so that dependency injection creates them before the network starts. Their handlers are thus registered before any remote peer
/// connects.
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
