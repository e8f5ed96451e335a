using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Libp2p.Rendezvous;

/// <summary>Options for <see cref="RendezvousService"/>.</summary>
public sealed record RendezvousOptions
{
    /// <summary>The protocol id of the public IPFS DHT.</summary>
    public const string DhtProtocol = "/ipfs/kad/1.0.0";

    /// <summary>The addresses of the DHT's bootstrap nodes.</summary>
    public required IReadOnlyList<Multiaddr> Bootstrap { get; init; }

    /// <summary>The sources to query when no bootstrap node and no known server responds, or null for none.</summary>
    public IBootstrapFallback? Fallback { get; init; }

    /// <summary>The protocol that a peer must report through Identify to count as a neighbor.</summary>
    public string NeighborProtocol { get; init; } = RpcService.ProtocolId;

    /// <summary>Selects the listen addresses to announce. The default selects the addresses that a distant peer can dial.</summary>
    public Func<Multiaddr, bool> IsAnnounceable { get; init; } = AddressRanking.IsGlobal;

    /// <summary>The store for known DHT servers, or null to depend on <see cref="Bootstrap"/> at every start.</summary>
    public IRoutingTableStore? Store { get; init; }
}
