using System.Collections.Concurrent;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Keeps the cached records of neighbors and recently used providers up to date. A <see cref="FollowList"/> selects the peers to follow. This type is
/// thread-safe.
/// </summary>
internal sealed class CapabilityFollower(PeerServices peer, CapabilityStore store, CapabilityFetcher fetcher, ITrafficBudget traffic, PublicExchange exchange)
    : ISwitchObserver
{
    private readonly Lock _gate = new();
    private readonly FollowList _list = new(other =>
    {
        if (peer.Directory.IsTrusted(other.ToString()))
        {
            return FollowPriority.Trusted;
        }

        return peer.Options.Bootstrap.Any(address => address.PeerId == other) ? FollowPriority.Preferred : FollowPriority.Neighbor;
    });
    private readonly ConcurrentDictionary<Task, PeerId> _inFlight = new();
    private readonly TaskCompletionSource _firstNeighbor = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Raised when <see cref="RecentProviders"/> may have changed.</summary>
    public event Action? RecentProvidersChanged;

    /// <summary>A task that completes when the first neighbor has connected, and its record has been requested.</summary>
    public Task FirstNeighbor => _firstNeighbor.Task;

    /// <summary>The requests in flight, and the peers that they were sent to.</summary>
    public IReadOnlyList<KeyValuePair<Task, PeerId>> InFlight => _inFlight.ToArray();

    /// <summary>The most recently used providers.</summary>
    public IReadOnlyList<PeerId> RecentProviders
    {
        get
        {
            lock (_gate)
            {
                return [.. _list.InUse.Take(DiscoveryLimits.MaxProtectedProviders)];
            }
        }
    }

    /// <inheritdoc cref="FollowList.IsCurrent"/>
    public bool IsCurrent(PeerId provider)
    {
        lock (_gate)
        {
            return _list.IsCurrent(provider, peer.Time.GetUtcNow());
        }
    }

    /// <inheritdoc/>
    void ISwitchObserver.PeerIdentified(PeerRecord record) => OnConnected(record.Peer, isLimited: false);

    /// <inheritdoc/>
    void ISwitchObserver.LimitedPeerIdentified(PeerRecord record) => OnConnected(record.Peer, isLimited: true);

    /// <inheritdoc/>
    void ISwitchObserver.PeerDisconnected(PeerId other) => Update(list => list.OnDisconnected(other));

    /// <inheritdoc cref="FollowList.OnInvalidated"/>
    public void OnInvalidated(PeerId provider) => Update(list => list.OnInvalidated(provider));

    /// <summary>Follows a provider whose public tool is about to be called.</summary>
    public void OnUsed(PeerCapabilities record)
    {
        lock (_gate)
        {
            if (!_list.OnUsed(record.Peer, peer.Time.GetUtcNow()))
            {
                return;
            }
        }

        // The switch may have forgotten the addresses since the record was cached.
        peer.Switch.AddAddresses(record.Peer, record.Addresses);
        SendDue();
        exchange.Follow(ProviderIndex.Kind, record.Peer.ToString());
        RecentProvidersChanged?.Invoke();
    }

    /// <summary>Fetches the record that a digest announces, if this peer follows the digest's author.</summary>
    public void OnDigest(ProviderDigest digest)
    {
        if (store.Find(digest.Peer)?.Record.Sequence >= digest.Sequence)
        {
            return;
        }

        lock (_gate)
        {
            if (!_list.OnChanged(digest.Peer, digest.Sequence))
            {
                return;
            }
        }

        SendDue();
        if (!_inFlight.Values.Contains(digest.Peer))
        {
            // No budget is left. Without the outdated record, the next search for the provider's tools reads the index.
            store.RemoveOlder(digest.Peer, digest.Sequence);
        }
    }

    /// <summary>Sends the renewals and retries that are due.</summary>
    public void OnTick()
    {
        var limited = peer.Switch.LimitedPeers;
        Update(list => list.Expire(limited, peer.Time.GetUtcNow()));
    }

    /// <summary>Serves <c>capabilities.changed</c>. Responds only after the caller's new record has been fetched.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeChangedAsync(RpcCall call)
    {
        if (CapabilityRecords.OpenFrom(call.Caller, call.Payload, peer) is not { } envelope || CapabilityDigests.Read(envelope) is not { } digest)
        {
            throw new RpcException(RpcStatus.InvalidArgument, "The payload is not a valid capability digest of the caller.");
        }

        OnDigest(digest);
        if (!_inFlight.Values.Contains(call.Caller) && store.Find(call.Caller)?.Record.Sequence != digest.Sequence)
        {
            // A direct digest is not a replay, so a lower number means that the provider's clock was set back.
            OnInvalidated(call.Caller);
        }

        // A fetch that was already in flight can return the previous record, and then starts a second one.
        for (var i = 0; i < 2; i++)
        {
            await Task.WhenAll(_inFlight.Where(request => request.Value == call.Caller).Select(request => request.Key)).ConfigureAwait(false);
        }

        yield return ReadOnlyMemory<byte>.Empty;
    }

    private void OnConnected(PeerId neighbor, bool isLimited)
    {
        Update(list => list.OnConnected(neighbor, isLimited, peer.Time.GetUtcNow()));
        _firstNeighbor.TrySetResult();
    }

    private void Update(Action<FollowList> change)
    {
        lock (_gate)
        {
            change(_list);
        }

        SendDue();
    }

    private void SendDue()
    {
        var isExhausted = traffic.IsExhausted;
        lock (_gate)
        {
            foreach (var (provider, mode) in _list.TakeDue(peer.Time.GetUtcNow(), isExhausted))
            {
                var request = Task.Run(() => FollowAsync(provider, mode));
                _inFlight[request] = provider;
                request.LogFailure(peer.Log, "follow a provider");
                _ = request.ContinueWith(done => _inFlight.TryRemove(done, out _), TaskScheduler.Default);
            }
        }
    }

    private async Task FollowAsync(PeerId provider, FollowMode mode)
    {
        var (record, bytes) = await fetcher.RequestAsync(provider, mode).ConfigureAwait(false);
        Update(list => list.OnCompleted(provider, bytes, record is not null, peer.Time.GetUtcNow()));
        if (record is null && mode == FollowMode.InUse && !peer.Switch.ConnectedPeers.Contains(provider))
        {
            // The provider may have moved. Its new addresses are in the index.
            fetcher.ReadIndexAsync(provider).LogFailure(peer.Log, "read a provider's tools");
        }
    }
}
