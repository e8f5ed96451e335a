using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.ContentRouting;

/// <summary>A peer id and the peer's addresses.</summary>
public sealed record PeerAddresses(PeerId Peer, IReadOnlyList<Multiaddr> Addresses);

/// <summary>Validates the DHT records of one namespace (<c>/{namespace}/…</c>) and selects the best one. Implementations must have no side effects.</summary>
public interface IRecordValidator
{
    /// <summary>Returns whether the value is valid for the key.</summary>
    bool IsValid(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);

    /// <summary>Returns the index of the best of several valid values. The choice must be deterministic.</summary>
    int Select(ReadOnlySpan<byte> key, IReadOnlyList<ReadOnlyMemory<byte>> values);
}

/// <summary>The distributed hash table (DHT). It finds the providers of a key and the addresses of a peer, and it stores small signed records.</summary>
public interface IContentRouting
{
    /// <summary>
    /// Announces to the k closest peers that this peer provides <paramref name="multihash"/> (34 bytes, sha2-256). The announcement is republished
    /// periodically. Returns the number of peers that accepted the announcement.
    /// </summary>
    Task<int> ProvideAsync(ReadOnlyMemory<byte> multihash, CancellationToken cancellationToken = default);

    /// <summary>Stops republishing the provider record for a key.</summary>
    void Unprovide(ReadOnlyMemory<byte> multihash);

    /// <summary>
    /// Yields each provider once as it is found, including this peer if it provides the key. Completes when the query ends or <paramref name="limit"/> is
    /// reached.
    /// </summary>
    IAsyncEnumerable<PeerAddresses> FindProvidersAsync(ReadOnlyMemory<byte> multihash, int limit, CancellationToken cancellationToken = default);

    /// <summary>Stores a record locally and on the k closest peers. Returns the number of remote peers that accepted it.</summary>
    /// <exception cref="ArgumentException">The namespace has no validator, or the validator rejected the value.</exception>
    Task<int> PutValueAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default);

    /// <summary>Returns the best valid value for a key, or null if none is found.</summary>
    Task<ReadOnlyMemory<byte>?> GetValueAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken = default);

    /// <summary>
    /// Yields valid values as they are found, each better than the previous one. A caller can therefore use an early value without waiting for the query to
    /// end. The last value is the one that <see cref="GetValueAsync"/> would return. Completes when the query ends.
    /// </summary>
    IAsyncEnumerable<ReadOnlyMemory<byte>> SearchValueAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken = default);

    /// <summary>Returns a peer's addresses, or null if the peer is not found.</summary>
    Task<PeerAddresses?> FindPeerAsync(PeerId peer, CancellationToken cancellationToken = default);

    /// <summary>The number of peers in the routing table.</summary>
    int RoutingTableSize { get; }
}
