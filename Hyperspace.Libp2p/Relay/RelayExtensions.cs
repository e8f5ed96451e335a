using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Libp2p.Relay;

/// <summary>Extension methods that add relay support to a switch.</summary>
public static class RelayExtensions
{
    /// <summary>
    /// Enables the switch to use relays. The switch can then dial <c>/…/p2p/RELAY/p2p-circuit/p2p/PEER</c> and listen on <c>/…/p2p/RELAY/p2p-circuit</c>.
    /// Listening on such an address maintains a reservation at that relay. Call this before the switch starts.
    /// </summary>
    public static Libp2pSwitch UseRelays(this Libp2pSwitch peers, TimeProvider? time = null, ILogger? logger = null)
    {
        ArgumentNullException.ThrowIfNull(peers);
        peers.AddTransport(new CircuitTransport(peers, time ?? peers.TimeProvider, logger ?? NullLogger.Instance));
        return peers;
    }
}
