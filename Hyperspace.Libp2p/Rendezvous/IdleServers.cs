namespace Hyperspace.Libp2p.Rendezvous;

/// <summary>A connected DHT server or relay that is not a neighbor.</summary>
/// <param name="Peer">The peer.</param>
/// <param name="IsProtected">Whether a service needs the connection, for example for a reservation.</param>
/// <param name="IsRelay">Whether the peer offers to relay.</param>
/// <param name="IsIdle">Whether the peer has no open stream and has had no new one for a while.</param>
/// <param name="Age">The age of the oldest connection.</param>
internal sealed record ConnectedServer(PeerId Peer, bool IsProtected, bool IsRelay, bool IsIdle, TimeSpan Age);

/// <summary>Selects the infrastructure connections to close.</summary>
internal static class IdleServers
{
    /// <summary>
    /// Returns the idle, unprotected servers to disconnect. A few servers always stay connected, chosen in this order: protected servers, relays, then the
    /// oldest connections.
    /// </summary>
    public static IEnumerable<PeerId> Select(IEnumerable<ConnectedServer> servers) =>
        servers
            .OrderByDescending(server => (server.IsProtected, server.IsRelay, server.Age))
            .Skip(RendezvousLimits.MaxIdleServers)
            .Where(server => server is { IsIdle: true, IsProtected: false })
            .Select(server => server.Peer);
}
