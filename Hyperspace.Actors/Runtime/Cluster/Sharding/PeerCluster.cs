using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Cluster;
using Hyperspace.Actors.Runtime.Cluster.Forwarding;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>
/// A process's view of its Akka cluster. The leader process creates the cluster. The other processes are followers. The
/// cluster shuts down when the leader stops being the leader. This type is thread-safe.
/// </summary>
internal sealed class PeerCluster : Setup
{
    /// <summary>The agent version of a follower's libp2p listener, which only sells and is no peer's neighbor.</summary>
    public const string SalesAgent = "hyperspace-sales";

    private TaskCompletionSource _removal = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public PeerCluster(Address? leader, TimeProvider time)
    {
        LeaderAddress = leader;
        Time = time;
        Inbound = new(time);
        Leases = new(() => Version, time);
    }

    public TimeProvider Time { get; }

    /// <summary>The connections that followers forward to this process.</summary>
    public FollowerConnections Forwarded { get; } = new();

    /// <summary>Whether this process is the leader.</summary>
    public bool IsLeader => LeaderAddress is null;

    /// <summary>The Akka address of the leader process, or null if this process is the leader.</summary>
    public Address? LeaderAddress { get; }

    /// <summary>
    /// The <see cref="LeaderActor"/>, through which followers reach the leader process. This property is set before any entity starts.
    /// </summary>
    public IActorRef Leader { get; set; } = ActorRefs.Nobody;

    /// <summary>The actor that forwards a follower's metrics and dashboard events to the leader. See <see cref="ClusterMetricsReporter"/>.</summary>
    public IActorRef Reporter { get; set; } = ActorRefs.Nobody;

    /// <summary>The placement of each region's shards, by the region's registry key. Only the leader knows the shards' hosts.</summary>
    public ConcurrentDictionary<Type, ShardPlacement> Placements { get; } = new();

    /// <summary>The tools and MCP servers that followers can run.</summary>
    public ReplicatedMap Tools { get; } = new("tools", TimeSpan.FromMilliseconds(20));

    /// <summary>The circles, and the trusted and blocked peers.</summary>
    public ReplicatedMap Circles { get; } = new("circles", TimeSpan.FromMilliseconds(20));

    /// <summary>The trust weight and reputation of each known peer.</summary>
    public ReplicatedMap Reputation { get; } = new("reputation", TimeSpan.FromSeconds(1));

    /// <summary>The backends' failures, the refunds and the running calls of all processes.</summary>
    public SharedSales Sales { get; } = new();

    /// <summary>The calls that this process makes to other processes.</summary>
    public OutboundCalls Outbound { get; } = new();

    /// <summary>The calls that this process serves for other processes.</summary>
    public InboundCalls Inbound { get; }

    /// <summary>This process's versions of <see cref="Tools"/> and <see cref="Circles"/>.</summary>
    public TermsVersion Version => new(Tools.Version, Circles.Version);

    /// <summary>The leases that this process has granted as the leader.</summary>
    public SalesLeases Leases { get; }

    /// <summary>The last lease that this process received as a follower.</summary>
    public SalesLease? Lease { get; set; }

    /// <summary>Whether this follower may begin a sale. Read the tools and circles after this check.</summary>
    public bool MaySell => Lease?.Permits(Version, Time) == true;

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
    /// A task that completes the next time a follower leaves or is removed from the cluster, and once per second for a few seconds afterward. Any messages
    /// that were sent to the removed follower may have been lost.
    /// </summary>
    public Task NextRemoval => Volatile.Read(ref _removal).Task;

    /// <summary>Returns the cluster of an actor system, or null if the process is not part of a cluster.</summary>
    public static PeerCluster? For(ActorSystem system) => system.Settings.HasCluster ? system.Settings.Setup.Get<PeerCluster>().Value : null;

    /// <summary>Waits until the changes to tools and circles apply to every later sale. Call this before acknowledging such a change.</summary>
    public static Task WaitUntilAppliedAsync(ActorSystem system) => For(system)?.Leases.WaitUntilAppliedAsync() ?? Task.CompletedTask;

    /// <summary>Returns the ID of this process in its cluster, or null if there is no cluster. A process gets a new ID each time it joins.</summary>
    public static long? GetProcessId(ActorSystem system) => system.Settings.HasCluster ? Akka.Cluster.Cluster.Get(system).SelfUniqueAddress.Uid : null;

    /// <summary>Returns whether a process belongs to the cluster and is not leaving it.</summary>
    public static bool IsAlive(ActorSystem system, long processId) =>
        Akka
            .Cluster.Cluster.Get(system)
            .State.Members.Any(member => member.UniqueAddress.Uid == processId && member.Status is MemberStatus.Joining or MemberStatus.Up);

    /// <summary>Completes the <see cref="NextRemoval"/> task and creates a new one for the next removal.</summary>
    public void NotifyFollowerRemoved() => Interlocked.Exchange(ref _removal, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
}
