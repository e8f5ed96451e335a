using System.Collections.Immutable;
using Akka.Actor;
using Akka.Cluster.Sharding;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>Balances shards evenly across processes like Akka's default strategy, but moves only shards that have no in-flight calls.</summary>
internal sealed class BetweenCallsAllocation(ShardUse use) : IActorSystemDependentAllocationStrategy
{
    private const int MostAtOnce = 10;
    private readonly IShardAllocationStrategy _least = ShardAllocationStrategy.LeastShardAllocationStrategy(MostAtOnce, relativeLimit: 1);

    public void Start(ActorSystem system) => (_least as IActorSystemDependentAllocationStrategy)?.Start(system);

    public Task<IActorRef> AllocateShard(IActorRef requester, string shardId, IImmutableDictionary<IActorRef, IImmutableList<string>> currentShardAllocations)
    {
        use.Release(shardId);
        return _least.AllocateShard(requester, shardId, currentShardAllocations);
    }

    public async Task<IImmutableSet<string>> Rebalance(
        IImmutableDictionary<IActorRef, IImmutableList<string>> currentShardAllocations,
        IImmutableSet<string> rebalanceInProgress
    )
    {
        var wanted = (await _least.Rebalance(currentShardAllocations, rebalanceInProgress).ConfigureAwait(false)).ToList();
        var held = await Task.WhenAll(wanted.Select(use.TryHoldAsync)).ConfigureAwait(false);
        return wanted.Where((_, i) => held[i]).ToImmutableHashSet();
    }
}
