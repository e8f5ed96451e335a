using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Actor.Setup;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// A process's view of its Akka cluster (ADR-0060). The leader process creates the cluster and is called the gateway. The other processes are members. The
/// cluster shuts down when the gateway stops being the leader. This type is thread-safe.
/// </summary>
/// <param name="gateway">The gateway's address, or null if this process is the gateway.</param>
/// <param name="time">The time provider.</param>
internal sealed class PeerCluster(Address? gateway, TimeProvider time) : Setup
{
    private readonly ConcurrentDictionary<string, ShardUsageTracker> _regions = new(StringComparer.Ordinal);
    private TaskCompletionSource _removal = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Whether this process is the gateway.</summary>
    public bool IsGateway => gateway is null;

    /// <summary>The Akka address of the leader process, or null if this process is the leader.</summary>
    public Address? GatewayAddress => gateway;

    /// <summary>
    /// The <see cref="GatewayActor"/>, through which cluster members reach the leader process. This property is set before any entity starts.
    /// </summary>
    public IActorRef Gateway { get; set; } = ActorRefs.Nobody;

    /// <summary>The actor that forwards a cluster member's metrics and dashboard events to the leader. See <see cref="ClusterMetricsReporter"/>.</summary>
    public IActorRef Reporter { get; set; } = ActorRefs.Nobody;

    /// <summary>The calls that this process makes to other processes.</summary>
    public OutboundCalls Outbound { get; } = new(time);

    /// <summary>The calls that this process serves for other processes.</summary>
    public InboundCalls Inbound { get; } = new(time);

    /// <summary>
    /// The calls that are currently running. Each is identified by the id under which it reserved part of the session's budget. Only the leader process tracks
    /// these calls. A session that has moved to another process checks this set to find out which of its calls have ended.
    /// </summary>
    public ConcurrentDictionary<string, bool> RunningCalls { get; } = new(StringComparer.Ordinal);

    /// <summary>
    /// The entities in this process that may have events that are not yet persisted. These entities are stopped gracefully before the cluster shuts down.
    /// </summary>
    public ConcurrentDictionary<IActorRef, bool> EntitiesWithPendingEvents { get; } = new();

    /// <summary>
    /// A task that completes the next time a member leaves or is removed from the cluster. The task completes only after that member's shards have become
    /// available in other processes. Any messages that were sent to the removed member may have been lost.
    /// </summary>
    public Task NextRemoval => Volatile.Read(ref _removal).Task;

    /// <summary>Returns the cluster of an actor system, or null if the process is not part of a cluster.</summary>
    public static PeerCluster? For(ActorSystem system) => system.Settings.HasCluster ? system.Settings.Setup.Get<PeerCluster>().Value : null;

    /// <summary>Returns the object that counts the in-flight calls in each shard of a region. Used only in the leader process.</summary>
    public ShardUsageTracker GetShardUsage<TKey>() => _regions.GetOrAdd(typeof(TKey).Name, _ => new ShardUsageTracker(time));

    /// <summary>Completes the <see cref="NextRemoval"/> task and creates a new one for the next removal.</summary>
    public void NotifyMemberRemoved() => Interlocked.Exchange(ref _removal, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
}
