using System.Collections.Immutable;
using Akka.Actor;
using Akka.Cluster.Sharding;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>Balances shards evenly across processes like Akka's default strategy, but moves only shards that have no in-flight calls.</summary>
internal sealed class IdleShardAllocationStrategy(ShardUsageTracker usage) : IActorSystemDependentAllocationStrategy
{
    private const int MaxConcurrentRebalances = 10;
    private readonly IShardAllocationStrategy _leastShardStrategy = ShardAllocationStrategy.LeastShardAllocationStrategy(
        MaxConcurrentRebalances,
        relativeLimit: 1
    );

    public void Start(ActorSystem system) => (_leastShardStrategy as IActorSystemDependentAllocationStrategy)?.Start(system);

    public Task<IActorRef> AllocateShard(IActorRef requester, string shardId, IImmutableDictionary<IActorRef, IImmutableList<string>> currentShardAllocations)
    {
        usage.Release(shardId);
        return _leastShardStrategy.AllocateShard(requester, shardId, currentShardAllocations);
    }

    public async Task<IImmutableSet<string>> Rebalance(
        IImmutableDictionary<IActorRef, IImmutableList<string>> currentShardAllocations,
        IImmutableSet<string> rebalanceInProgress
    )
    {
        var candidates = (await _leastShardStrategy.Rebalance(currentShardAllocations, rebalanceInProgress).ConfigureAwait(false)).ToList();
        var held = await Task.WhenAll(candidates.Select(usage.TryHoldAsync)).ConfigureAwait(false);
        return candidates.Where((_, i) => held[i]).ToImmutableHashSet();
    }
}
