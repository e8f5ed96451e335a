using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Benchmarks.Net;

/// <summary>Options for the bare peer.</summary>
/// <param name="Listen">The addresses to listen on. If the list is empty, the peer only dials.</param>
/// <param name="Seed">The seed for a deterministic key, or null to generate a random key.</param>
/// <param name="DhtProtocol">The DHT's protocol id.</param>
/// <param name="DhtMode">The DHT mode, which determines whether the peer stores records for other peers.</param>
/// <param name="MessageId">The format of gossip message ids.</param>
internal sealed record NetOptions(IReadOnlyList<Multiaddr> Listen, ulong? Seed, string DhtProtocol, KademliaMode DhtMode, MessageIdForm MessageId);
