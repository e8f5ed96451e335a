using System.Collections.Concurrent;
using Google.Protobuf;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Fetches other peers' public records into the store, from those peers or from the index. This type is thread-safe.</summary>
internal sealed class CapabilityFetcher(PeerServices peer, CapabilityStore store)
{
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MaxCacheAge = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<PeerId, Lazy<Task<PeerCapabilities?>>> _inFlight = new();

    /// <summary>Returns a peer's record from the cache if it was confirmed in the last 30 seconds, and otherwise calls <see cref="FetchAsync"/>.</summary>
    public Task<PeerCapabilities?> GetAsync(PeerId provider, CancellationToken cancellationToken) =>
        store.GetAndTouch(provider) is { } known && (peer.Time.GetUtcNow() - known.ReceivedAt).Duration() < MaxCacheAge
            ? Task.FromResult<PeerCapabilities?>(known.Record)
            : FetchAsync(provider, cancellationToken);

    /// <summary>Requests a peer's record from that peer, and also from the index if the peer fails or is slow. Returns null if neither has it.</summary>
    /// <param name="provider">The peer whose record to get.</param>
    /// <param name="cancellationToken">Cancels the wait. The fetch continues, because other callers may share it.</param>
    public Task<PeerCapabilities?> FetchAsync(PeerId provider, CancellationToken cancellationToken) =>
        _inFlight.GetOrAdd(provider, _ => new(() => FetchHedgedAsync(provider))).Value.WaitAsync(cancellationToken);

    /// <summary>Requests a peer's record from that peer, unless the cached one is current. Returns the record or null, and the size of the response.</summary>
    public async Task<(PeerCapabilities? Record, int Bytes)> RequestAsync(PeerId provider, FollowMode follow)
    {
        var known = store.Find(provider)?.Record;
        var request = new CapabilityRequest { KnownSequence = known?.Sequence ?? 0, Follow = follow }.ToByteArray();
        try
        {
            var response = await peer.Rpc.CallUnaryAsync(provider, RpcMethods.CapabilitiesGet, request, RequestTimeout).ConfigureAwait(false);
            var now = peer.Time.GetUtcNow();
            var record = known;
            if (!response.IsEmpty)
            {
                record = CapabilityRecords.OpenFrom(provider, response, peer) is { } envelope ? CapabilityRecords.Read(envelope, out _) : null;
            }

            if (record?.Sequence < known?.Sequence)
            {
                // The provider's clock was set back, and its own response is authoritative.
                store.RemoveOlder(provider, known!.Sequence + 1);
            }

            if (record?.Peer != provider)
            {
                return (null, response.Length);
            }

            var stored = Store(record with { LiveUntil = now + DiscoveryLimits.DigestLifetime });
            return (stored, response.Length);
        }
        catch (RpcException)
        {
            return (null, 0);
        }
    }

    /// <summary>
    /// Reads one provider's record from the index. Returns null if the index has no record or no evidence that the provider is online. Circle members are
    /// never looked up, so the result for them is null.
    /// </summary>
    public async Task<PeerCapabilities?> ReadIndexAsync(PeerId provider)
    {
        // A key would disclose a circle's member to strangers, and the circle already distributes its members' addresses.
        if (peer.Directory.GetRelation(provider.ToString()) is PeerRelation.Member or PeerRelation.Reader)
        {
            return null;
        }

        var found = await ReadIndexAsync([ProviderIndex.GetKey(provider)]).ConfigureAwait(false);
        return found.Items.FirstOrDefault(record => record.Peer == provider);
    }

    /// <summary>Reads the records for the given provider keys from the index. Returns only the records of providers that are online.</summary>
    /// <remarks>The record of a single key is stored as soon as it arrives. Several records are stored together, so that a search ranks all of them.</remarks>
    public async Task<IndexResult<PeerCapabilities>> ReadIndexAsync(IReadOnlyList<IndexKey> keys)
    {
        var cached = store.Current.All.Select(known => known.Record).Where(record => keys.Contains(record.Key)).ToList();
        var query = ProviderIndex.CreateQuery(keys, cached) with { OnProgress = keys.Count == 1 ? envelopes => StoreLive(envelopes) : null };
        var response = await peer.Index.GetAsync(query, CancellationToken.None).ConfigureAwait(false);
        return new(StoreLive(response.Items), response.IsComplete);

        List<PeerCapabilities> StoreLive(IReadOnlyList<SignedEnvelope> envelopes)
        {
            var stored = new List<PeerCapabilities>();
            foreach (var record in ProviderIndex.Resolve(envelopes, cached))
            {
                if (record.LiveUntil > peer.Time.GetUtcNow() && record.Peer != peer.Identity.PeerId)
                {
                    stored.Add(Store(record));
                }
            }

            return stored;
        }
    }

    private PeerCapabilities Store(PeerCapabilities record)
    {
        peer.Switch.AddAddresses(record.Peer, record.Addresses);
        store.AddOrUpdate(record);

        // The store may already have a newer record.
        return store.Find(record.Peer)?.Record ?? record;
    }

    private async Task<PeerCapabilities?> FetchHedgedAsync(PeerId provider)
    {
        try
        {
            var direct = RequestDirectlyAsync();
            await ((Task)direct).WaitAsync(peer.Switch.GetHedgeDelay(provider), peer.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (direct.IsCompleted)
            {
                if (await direct.ConfigureAwait(false) is { } record)
                {
                    return record;
                }

                return await ReadIndexAsync(provider).ConfigureAwait(false);
            }

            var indexed = ReadIndexAsync(provider);
            var first = await Task.WhenAny(direct, indexed).ConfigureAwait(false);
            if (await first.ConfigureAwait(false) is { } earliest)
            {
                return earliest;
            }

            var second = first == direct ? indexed : direct;
            return await second.ConfigureAwait(false);
        }
        finally
        {
            _inFlight.TryRemove(provider, out _);
        }

        async Task<PeerCapabilities?> RequestDirectlyAsync() => (await RequestAsync(provider, FollowMode.None).ConfigureAwait(false)).Record;
    }
}
