using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Actor.Setup;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// What a process knows of the Akka cluster that it is in (ADR-0060). The process that runs the peer has founded it and is its gateway; the others are its
/// members. The cluster ends with the gateway's term. Safe for concurrent use.
/// </summary>
/// <param name="gateway">The gateway's address; null: this process is the gateway.</param>
/// <param name="time">The clock.</param>
internal sealed class PeerCluster(Address? gateway, TimeProvider time) : Setup
{
    private readonly ConcurrentDictionary<string, ShardUse> _regions = new(StringComparer.Ordinal);
    private TaskCompletionSource _removal = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Whether this process is the gateway.</summary>
    public bool IsGateway => gateway is null;

    /// <summary>The gateway's address; null at the gateway.</summary>
    public Address? GatewayAddress => gateway;

    /// <summary>The <see cref="GatewayActor"/>; set before any entity starts.</summary>
    public IActorRef Gateway { get; set; } = ActorRefs.Nobody;

    /// <summary>Takes what a member has to report to the gateway; see <see cref="Reports"/>.</summary>
    public IActorRef Reporter { get; set; } = ActorRefs.Nobody;

    /// <summary>Calls that this process makes to others.</summary>
    public OutboundCalls Outbound { get; } = new(time);

    /// <summary>Calls that this process serves for others.</summary>
    public InboundCalls Inbound { get; } = new(time);

    /// <summary>At the gateway: the ids of reservations whose calls run. A session that has moved asks for them.</summary>
    public ConcurrentDictionary<string, bool> RunningCalls { get; } = new(StringComparer.Ordinal);

    /// <summary>Entities of this process that may have events which are not written yet. They are stopped in order before the cluster ends.</summary>
    public ConcurrentDictionary<IActorRef, bool> DeferringEntities { get; } = new();

    /// <summary>Ends when the next member has left or been removed, and its shards can be reached elsewhere. What was sent to it may be lost.</summary>
    public Task NextRemoval => Volatile.Read(ref _removal).Task;

    /// <summary>That of an actor system; null when its process is the only one that works for the peer.</summary>
    public static PeerCluster? Of(ActorSystem system) => system.Settings.HasCluster ? system.Settings.Setup.Get<PeerCluster>().Value : null;

    /// <summary>At the gateway: which shards of a region are in use.</summary>
    public ShardUse UseOf<TKey>() => _regions.GetOrAdd(typeof(TKey).Name, _ => new ShardUse(time));

    /// <summary>Ends <see cref="NextRemoval"/>.</summary>
    public void Removed() => Interlocked.Exchange(ref _removal, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
}
