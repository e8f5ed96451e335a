using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;

namespace Hyperspace.Actors.Sharing;

/// <summary>Adds DHT records and lookups to the <see cref="SharedLog"/>. They count as public, because any peer can be close to a key.</summary>
internal sealed class RecordingContentRouting(IContentRouting inner, SharedLog log) : IContentRouting
{
    private static readonly Route Lookup = new(Medium.DhtLookup, "", Recipient.Public);

    public int RoutingTableSize => inner.RoutingTableSize;

    public Task<int> ProvideAsync(ReadOnlyMemory<byte> multihash, CancellationToken cancellationToken = default)
    {
        log.Count(new Route(Medium.DhtProvide, Convert.ToHexStringLower(multihash.Span), Recipient.Public));
        return inner.ProvideAsync(multihash, cancellationToken);
    }

    public void Unprovide(ReadOnlyMemory<byte> multihash) => inner.Unprovide(multihash);

    public IAsyncEnumerable<PeerAddresses> FindProvidersAsync(ReadOnlyMemory<byte> multihash, int limit, CancellationToken cancellationToken = default)
    {
        log.Count(new Route(Medium.DhtSearch, Convert.ToHexStringLower(multihash.Span), Recipient.Public));
        return inner.FindProvidersAsync(multihash, limit, cancellationToken);
    }

    public Task<int> PutValueAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default)
    {
        log.Record(new Route(Medium.DhtValue, "", Recipient.Public), value.Span);
        return inner.PutValueAsync(key, value, cancellationToken);
    }

    public Task<ReadOnlyMemory<byte>?> GetValueAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken = default)
    {
        log.Count(Lookup);
        return inner.GetValueAsync(key, cancellationToken);
    }

    public IAsyncEnumerable<ReadOnlyMemory<byte>> SearchValueAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken = default)
    {
        log.Count(Lookup);
        return inner.SearchValueAsync(key, cancellationToken);
    }

    public Task<PeerAddresses?> FindPeerAsync(PeerId peer, CancellationToken cancellationToken = default)
    {
        log.Count(Lookup);
        return inner.FindPeerAsync(peer, cancellationToken);
    }
}
