using System.Collections.Concurrent;
using System.Collections.Immutable;
using Akka.Actor;
using Akka.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Allocations = System.Collections.Immutable.IImmutableDictionary<Akka.Actor.IActorRef, System.Collections.Immutable.IImmutableList<string>>;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>Spreads a region's shards evenly, and keeps them off the leader if there are enough followers. Runs in the leader.</summary>
/// <param name="rebalances">Whether shards move to new followers. If false, a shard moves only when its process leaves.</param>
internal sealed class ShardPlacement(bool rebalances) : IActorSystemDependentAllocationStrategy
{
    private static readonly IMessageExtractor Hash = HashCodeMessageExtractor.Create(ClusterLimits.ShardCount, _ => null);
    private readonly IShardAllocationStrategy _leastShards = ShardAllocationStrategy.LeastShardAllocationStrategy(absoluteLimit: 10, relativeLimit: 1);
    private readonly ConcurrentDictionary<string, Address> _hosts = new(StringComparer.Ordinal);

    /// <summary>Returns the process to which an entity's shard was last allocated, or null if the shard was never used.</summary>
    public Address? FindHost(string entityId) => _hosts.GetValueOrDefault(Hash.ShardId(entityId));

    public void Start(ActorSystem system) => (_leastShards as IActorSystemDependentAllocationStrategy)?.Start(system);

    public async Task<IActorRef> AllocateShard(IActorRef requester, string shardId, Allocations currentShardAllocations)
    {
        var region = await _leastShards.AllocateShard(requester, shardId, GetEligible(currentShardAllocations)).ConfigureAwait(false);
        _hosts[shardId] = region.Path.Address;
        return region;
    }

    public async Task<IImmutableSet<string>> Rebalance(Allocations currentShardAllocations, IImmutableSet<string> rebalanceInProgress)
    {
        if (!rebalances || rebalanceInProgress.Count > 0)
        {
            return [];
        }

        var eligible = GetEligible(currentShardAllocations);
        var onLeader = currentShardAllocations.RemoveRange(eligible.Keys).Values.SelectMany(shards => shards).ToImmutableHashSet();
        return onLeader.IsEmpty ? await _leastShards.Rebalance(eligible, rebalanceInProgress).ConfigureAwait(false) : onLeader;
    }

    private static Allocations GetEligible(Allocations all) =>
        all.RemoveRange(all.Keys.Where(region => region.Path.Address.HasLocalScope)) is { Count: >= ClusterLimits.FollowersForDedicatedLeader } followers
            ? followers
            : all;
}
