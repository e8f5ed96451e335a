using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Actor.Setup;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// A process's view of its Akka cluster (ADR-0060). The leader founds the cluster and is its gateway, and the other processes are members. The cluster shuts
/// down when the gateway's term ends. This type is thread-safe.
/// </summary>
/// <param name="gateway">The gateway's address, or null if this process is the gateway.</param>
/// <param name="time">The time provider.</param>
internal sealed class PeerCluster(Address? gateway, TimeProvider time) : Setup
{
    private readonly ConcurrentDictionary<string, ShardUsageTracker> _regions = new(StringComparer.Ordinal);
    private TaskCompletionSource _removal = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Whether this process is the gateway.</summary>
    public bool IsGateway => gateway is null;

    /// <summary>The gateway's address, or null if this process is the gateway.</summary>
    public Address? GatewayAddress => gateway;

    /// <summary>The <see cref="GatewayActor"/>. It is set before any entity starts.</summary>
    public IActorRef Gateway { get; set; } = ActorRefs.Nobody;

    /// <summary>The actor that forwards a member's reports to the gateway. See <see cref="ClusterReports"/>.</summary>
    public IActorRef Reporter { get; set; } = ActorRefs.Nobody;

    /// <summary>The calls that this process makes to other processes.</summary>
    public OutboundCalls Outbound { get; } = new(time);

    /// <summary>The calls that this process serves for other processes.</summary>
    public InboundCalls Inbound { get; } = new(time);

    /// <summary>The reservation ids of the running calls, tracked on the gateway only. A session queries them after it moves to another process.</summary>
    public ConcurrentDictionary<string, bool> RunningCalls { get; } = new(StringComparer.Ordinal);

    /// <summary>The entities in this process that may have unwritten events. They are stopped gracefully before the cluster shuts down.</summary>
    public ConcurrentDictionary<IActorRef, bool> EntitiesWithPendingEvents { get; } = new();

    /// <summary>
    /// A task that completes when the next member has left or been removed and its shards are reachable elsewhere. Messages sent to that member may have been
    /// lost.
    /// </summary>
    public Task NextRemoval => Volatile.Read(ref _removal).Task;

    /// <summary>Returns the cluster of an actor system, or null if the process is not part of a cluster.</summary>
    public static PeerCluster? For(ActorSystem system) => system.Settings.HasCluster ? system.Settings.Setup.Get<PeerCluster>().Value : null;

    /// <summary>Returns the tracker of in-flight calls for a region's shards. Used on the gateway only.</summary>
    public ShardUsageTracker GetShardUsage<TKey>() => _regions.GetOrAdd(typeof(TKey).Name, _ => new ShardUsageTracker(time));

    /// <summary>Completes <see cref="NextRemoval"/> and replaces it with a new task.</summary>
    public void NotifyMemberRemoved() => Interlocked.Exchange(ref _removal, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
}
