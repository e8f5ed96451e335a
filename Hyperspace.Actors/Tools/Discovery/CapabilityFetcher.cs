using System.Collections.Concurrent;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Fetches and caches the record that lists another peer's capabilities. That peer is asked first, and the DHT is the fallback. Concurrent requests for the
/// same record share one fetch. This type is thread-safe.
/// </summary>
internal sealed class CapabilityFetcher(PeerServices peer, CapabilityStore store)
{
    private static readonly TimeSpan DirectTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan FetchTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxCacheAge = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<PeerId, Lazy<Task<PeerCapabilities?>>> _inFlight = new();

    /// <summary>Returns a peer's record from the cache if it is fresh, and fetches it otherwise. Returns null if no record is found in time.</summary>
    /// <param name="provider">The peer whose record to get.</param>
    /// <param name="cancellationToken">Cancels the wait. The fetch continues, because other callers may share it.</param>
    public Task<PeerCapabilities?> GetAsync(PeerId provider, CancellationToken cancellationToken) =>
        FindFresh(provider, MaxCacheAge) is { } known
            ? Task.FromResult<PeerCapabilities?>(known)
            : _inFlight.GetOrAdd(provider, _ => new(() => FetchAsync(provider, MaxCacheAge))).Value.WaitAsync(cancellationToken);

    /// <summary>Starts fetching a peer's record into the store, unless the stored record arrived within <paramref name="maxAge"/>.</summary>
    public void Refresh(PeerId provider, TimeSpan maxAge)
    {
        if (FindFresh(provider, maxAge) is null)
        {
            _ = _inFlight.GetOrAdd(provider, _ => new(() => FetchAsync(provider, maxAge))).Value;
        }
    }

    private PeerCapabilities? FindFresh(PeerId provider, TimeSpan maxAge) =>
        store.GetAndTouch(provider) is { } known && peer.Time.GetUtcNow() - known.ReceivedAt < maxAge ? known.Record : null;

    private async Task<PeerCapabilities?> FetchAsync(PeerId provider, TimeSpan maxAge)
    {
        using var limit = new CancellationTokenSource(FetchTimeout, peer.Time);
        try
        {
            // Another fetch may have completed since the caller checked the cache.
            if (FindFresh(provider, maxAge) is { } known)
            {
                return known;
            }

            var record = await FetchFromPeerAsync(provider, limit.Token).ConfigureAwait(false)
                ?? await FetchFromDhtAsync(provider, limit.Token).ConfigureAwait(false);
            if (record is not null)
            {
                peer.Switch.AddAddresses(provider, record.Addresses);
                store.AddOrUpdate(record);
            }

            return record;
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested)
        {
            return null;
        }
        finally
        {
            _inFlight.TryRemove(provider, out _);
        }
    }

    private async Task<PeerCapabilities?> FetchFromPeerAsync(PeerId provider, CancellationToken cancellationToken)
    {
        try
        {
            return Open(
                provider,
                await peer
                    .Rpc.CallUnaryAsync(provider, RpcMethods.CapabilitiesGet, ReadOnlyMemory<byte>.Empty, DirectTimeout, cancellationToken)
                    .ConfigureAwait(false)
            );
        }
        catch (RpcException)
        {
            return null;
        }
    }

    private async Task<PeerCapabilities?> FetchFromDhtAsync(PeerId provider, CancellationToken cancellationToken)
    {
        var value = await peer.Routing.GetValueAsync(CapabilityRecords.GetDhtKey(provider), cancellationToken).ConfigureAwait(false);
        return value is { } bytes ? Open(provider, bytes) : null;
    }

    private PeerCapabilities? Open(PeerId provider, ReadOnlyMemory<byte> bytes) =>
        CapabilityRecords.Open(bytes, peer.Time.GetUtcNow(), out _) is { } record && record.Peer == provider ? record : null;
}
