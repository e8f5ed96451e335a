using Akka.Actor;
using Akka.Cluster;
using Akka.Event;
using Akka.Remote;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Actors.Runtime.Cluster.Membership;

/// <summary>
/// Removes failed processes from the cluster, in place of Akka's split-brain resolver. In a network partition, the side that contains the leader survives,
/// because the database decides who the leader is. The leader marks unresponsive or disconnected followers as down. A follower that loses contact with the
/// leader marks itself as down. As a result, messages between the leader and a follower are never lost unless that follower is removed.
/// </summary>
internal sealed class ClusterMembershipActor : HandlerActor, IWithTimers
{
    /// <summary>The actor's name under <c>/user/cluster</c> in every process.</summary>
    public const string Name = "members";

    // A busy shard coordinator can still direct a resent request to the removed follower, so the resend is repeated.
    private const int RemovalRepeats = 6;
    private static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(1);

    // Longer than akka.remote.retry-gate-closed-for.
    private static readonly TimeSpan ReconnectDelay = TimeSpan.FromSeconds(1);

    // Regions learn of a removal at the same time as this actor. They must discard the follower's shard locations before any request is retried.
    private static readonly TimeSpan RemovalPropagationDelay = TimeSpan.FromMilliseconds(500);
    private readonly Akka.Cluster.Cluster _akka = Akka.Cluster.Cluster.Get(Context.System);
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly PeerCluster _cluster;

    // Tracked here because Akka's member state is updated with a delay.
    private readonly HashSet<Address> _downed = [];

    // The followers whose worker actor is being looked up.
    private readonly HashSet<Address> _resolving = [];
    private bool _isShuttingDown;

    public ClusterMembershipActor(PeerCluster cluster)
    {
        _cluster = cluster;
        Receive<ClusterEvent.UnreachableMember>(unreachable => OnUnresponsive(unreachable.Member));
        Receive<DisassociatedEvent>(broken => OnDisconnected(broken.RemoteAddress));
        Receive<ClusterEvent.MemberUp>(up => OnUp(up.Member.Address));
        Receive<ActorIdentity>(OnWorkerFound);
        Receive<ClusterEvent.MemberDowned>(downed => RemoveWorker(downed.Member.Address));
        Receive<ClusterEvent.MemberRemoved>(OnRemoved);

        // The follower's regions have stopped by now, so a last message sent to them may have been lost.
        Receive<ClusterEvent.MemberLeft>(left =>
        {
            _cluster.Outbound.DrainFollower(left.Member.Address);
            _cluster.NotifyFollowerRemoved();
        });
        Receive<RemovalPropagated>(propagated =>
        {
            _cluster.NotifyFollowerRemoved();
            if (propagated.Repeats > 0)
            {
                Timers.StartSingleTimer(nameof(RemovalRepeats), new RemovalPropagated(propagated.Repeats - 1), RemovalPropagationDelay * 2);
            }
        });
        Receive<Shutdown>(_ =>
        {
            _isShuttingDown = true;
            ShutdownAsync(Context.System, _cluster.IsLeader ? [.. OtherFollowers] : [])
                .PipeTo(Sender, success: () => new ShutdownCompleted(), failure: _ => new ShutdownCompleted());
        });
        Receive<ClusterEvent.IClusterDomainEvent>(_ => { });
    }

    /// <summary>
    /// A message that shuts down the cluster when the leader steps down. Entities write their pending events, and the process leaves the cluster. The reply is
    /// <see cref="ShutdownCompleted"/>.
    /// </summary>
    public sealed record Shutdown : IInternalMessage;

    /// <summary>The reply to <see cref="Shutdown"/>, sent after the entities have stopped.</summary>
    public sealed record ShutdownCompleted : IInternalMessage;

    public ITimerScheduler Timers { get; set; } = null!;

    private IEnumerable<Address> OtherFollowers =>
        _akka.State.Members.Where(member => member.Address != _akka.SelfAddress && member.Status != MemberStatus.Down).Select(member => member.Address);

    protected override void PreStart()
    {
        _akka.Subscribe(Self, ClusterEvent.InitialStateAsEvents, typeof(ClusterEvent.IMemberEvent), typeof(ClusterEvent.UnreachableMember));
        Context.System.EventStream.Subscribe(Self, typeof(DisassociatedEvent));
    }

    // A follower that disconnected first is alive or has closed its connections, so the requests that it forwards are left alone.
    private void OnUnresponsive(Member process)
    {
        if (!_downed.Contains(process.Address) && OtherFollowers.Contains(process.Address))
        {
            _cluster.Forwarded.Close(process.Roles);
        }

        OnProcessLost(process.Address, "is not responding");
    }

    private void OnDisconnected(Address process)
    {
        OnProcessLost(process, "disconnected");

        // A broken link between two followers loses messages, although neither follower is removed.
        Timers.StartSingleTimer(process, new RemovalPropagated(), ReconnectDelay);
        if (_cluster.IsLeader && _akka.State.Members.Any(member => member.Address == process))
        {
            ConnectionFailureDetector.ReportBroken(_akka, process);
        }
    }

    private void OnProcessLost(Address process, string reason)
    {
        if (_isShuttingDown)
        {
            return;
        }

        if (process == _cluster.LeaderAddress)
        {
            _isShuttingDown = true;
            _log.Warning("The leader process {0}; this process is leaving the cluster", reason);
            _akka.Down(_akka.SelfAddress);
        }
        else if (_cluster.IsLeader && OtherFollowers.Contains(process) && _downed.Add(process))
        {
            if (_akka.State.Members.Any(member => member.Address == process && member.Status == MemberStatus.Up))
            {
                _log.Warning("Follower {0} {1}; its shards are moving to the remaining processes", process.HostPort(), reason);
            }

            _akka.Down(process);
        }
    }

    private void OnUp(Address process)
    {
        // A process that rejoins at the same address is a new follower.
        _downed.Remove(process);
        if (_cluster.IsLeader && process != _akka.SelfAddress)
        {
            _log.Info("Follower {0} joined", process.HostPort());
            _resolving.Add(process);
            Context.ActorSelection(process.GetChildPath(Component.Cluster, OutboundCalls.WorkerName)).Tell(new Identify(null));
        }
        else if (!_cluster.IsLeader && process == _akka.SelfAddress)
        {
            _log.Info("This process joined the cluster as follower {0}", process.HostPort());
        }
    }

    private void OnWorkerFound(ActorIdentity identity)
    {
        if (identity.Subject is { } worker && _resolving.Remove(worker.Path.Address))
        {
            _cluster.Outbound.AddFollower(worker);
        }
    }

    private void RemoveWorker(Address process)
    {
        _resolving.Remove(process);
        _cluster.Outbound.RemoveFollower(process);
    }

    private void OnRemoved(ClusterEvent.MemberRemoved removed)
    {
        if (_cluster.IsLeader && !_isShuttingDown && removed.Member.Address != _akka.SelfAddress)
        {
            _log.Info("Follower {0} was removed", removed.Member.Address.HostPort());
        }

        _downed.Remove(removed.Member.Address);
        RemoveWorker(removed.Member.Address);
        _cluster.Inbound.CancelCallsFrom(removed.Member.Address);
        Timers.StartSingleTimer(removed.Member.UniqueAddress, new RemovalPropagated(RemovalRepeats), RemovalPropagationDelay);
    }

    /// <summary>
    /// Stops the entities in all processes and leaves the cluster. If a process does not respond in time, the events that it has not yet persisted are lost, as
    /// in a crash.
    /// </summary>
    private async Task ShutdownAsync(ActorSystem system, IReadOnlyList<Address> followers)
    {
        Task[] others =
        [
            .. followers.Select(follower =>
                system.ActorSelection(follower.GetChildPath(Component.Cluster, Name)).AskAsync<object>(new Shutdown(), ShutdownTimeout * 2)
            ),
        ];
        if (!_cluster.IsLeader)
        {
            await _cluster.Inbound.StopAsync(shouldDrain: true).ConfigureAwait(false);
            _cluster.Reporter.Tell(new ReporterActor.Flush(), ActorRefs.NoSender);
        }

        Task[] local = [.. _cluster.EntitiesWithPendingEvents.Keys.Select(entity => entity.GracefulStop(ShutdownTimeout, StopEntity.Instance))];
        await Task.WhenAll(local).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _akka.Down(_akka.SelfAddress);
        await Task.WhenAll(others).ConfigureAwait(false);
    }

    private sealed record RemovalPropagated(int Repeats = 0);
}
