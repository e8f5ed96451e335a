using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>A peer that serves the index.</summary>
/// <param name="Peer">The peer's ID.</param>
/// <param name="IsServer">True for a DHT server. False for a neighbor that serves the index only because too few servers are known.</param>
internal readonly record struct IndexContact(PeerId Peer, bool IsServer)
{
    /// <summary>Returns the XOR distance to a key. A penalty is added for peers that are not DHT servers, so that servers always rank closer.</summary>
    public ulong DistanceTo(IndexKey key) => (IsServer ? 0 : 1UL << 32) | (Peer.DhtPosition ^ key.Value);
}

/// <summary>The index peers that a peer knows.</summary>
internal interface IIndexRouting
{
    /// <summary>This peer's ID.</summary>
    PeerId Self { get; }

    /// <summary>Whether this peer is a DHT server, and therefore an index peer.</summary>
    bool IsServer { get; }

    /// <summary>The connected peers, including those on limited circuits.</summary>
    IEnumerable<PeerId> Neighbors { get; }

    /// <summary>Returns the known DHT servers that are closest to a key, closest first. The result excludes this peer.</summary>
    IReadOnlyList<PeerId> GetClosestServers(IndexKey key, int count);

    /// <summary>Returns whether a peer recently failed to respond.</summary>
    bool IsUnresponsive(PeerId peer);

    /// <summary>Encodes a contact with the addresses that the recipient can use. Returns null if the recipient must not learn of the contact.</summary>
    IndexPeer? Encode(IndexContact contact, PeerId recipient);

    /// <summary>Decodes a contact and stores its addresses. Returns null if the contact is invalid.</summary>
    IndexContact? Decode(IndexPeer contact, PeerId sender);
}
