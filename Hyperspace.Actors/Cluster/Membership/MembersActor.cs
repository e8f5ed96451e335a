using Akka.Actor;
using Akka.Cluster;
using Akka.Event;
using Akka.Remote;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Engine;

namespace Hyperspace.Actors.Cluster.Membership;

/// <summary>
/// Decides who is in the cluster, in the place of a split-brain resolver: the side of the gateway goes on, since the database has chosen it. The gateway
/// removes a member that is silent or whose connection broke, and a member that loses the gateway removes itself. So no message between the two is lost unless
/// the member is removed.
/// </summary>
internal sealed class MembersActor : HandlerActor, IWithTimers
{
    /// <summary>Its name below <c>/user</c>, in every process.</summary>
    public const string Name = "members";

    private static readonly TimeSpan EndTimeout = TimeSpan.FromSeconds(1);

    // Regions hear of a removal as this actor does, and must have forgotten the member's shards before anybody asks again.
    private static readonly TimeSpan UntilRegionsKnow = TimeSpan.FromMilliseconds(500);
    private readonly Akka.Cluster.Cluster _akka = Akka.Cluster.Cluster.Get(Context.System);
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly PeerCluster _cluster;

    // Akka's view of the members follows a moment later.
    private readonly HashSet<Address> _downed = [];
    private bool _isEnding;

    public MembersActor(PeerCluster cluster)
    {
        _cluster = cluster;
        Receive<ClusterEvent.UnreachableMember>(silent => Lost(silent.Member.Address, "does not answer"));
        Receive<DisassociatedEvent>(broken => OnBroken(broken.RemoteAddress));
        Receive<ClusterEvent.MemberUp>(up => OnUp(up.Member.Address));
        Receive<ClusterEvent.MemberRemoved>(OnRemoved);

        // Its regions have stopped by then, and may have had a last message.
        Receive<ClusterEvent.MemberLeft>(_ => _cluster.Removed());
        Receive<RemovalKnown>(_ => _cluster.Removed());
        Receive<End>(_ =>
        {
            _isEnding = true;
            EndAsync(Context.System, _cluster.IsGateway ? [.. Others] : []).PipeTo(Sender, success: () => new Ended(), failure: _ => new Ended());
        });
        Receive<ClusterEvent.IClusterDomainEvent>(_ => { });
    }

    /// <summary>The gateway's term ends: entities write what they have, and the process is in the cluster no more. Answered with <see cref="Ended"/>.</summary>
    public sealed record End : IInternalMessage;

    /// <summary>The entities have stopped.</summary>
    public sealed record Ended : IInternalMessage;

    public ITimerScheduler Timers { get; set; } = null!;

    private IEnumerable<Address> Others =>
        _akka.State.Members.Where(member => member.Address != _akka.SelfAddress && member.Status != MemberStatus.Down).Select(member => member.Address);

    protected override void PreStart()
    {
        _akka.Subscribe(Self, ClusterEvent.InitialStateAsEvents, typeof(ClusterEvent.IMemberEvent), typeof(ClusterEvent.UnreachableMember));
        Context.System.EventStream.Subscribe(Self, typeof(DisassociatedEvent));
    }

    private void OnBroken(Address process)
    {
        Lost(process, "is not connected any more");
        if (_cluster.IsGateway && _akka.State.Members.Any(member => member.Address == process))
        {
            ConnectionFailureDetector.ReportBroken(_akka, process);
        }
    }

    private void Lost(Address process, string why)
    {
        if (_isEnding)
        {
            return;
        }

        if (process == _cluster.GatewayAddress)
        {
            _isEnding = true;
            _log.Warning("The process that runs the peer {0}; this one shares its work no more", why);
            _akka.Down(_akka.SelfAddress);
        }
        else if (_cluster.IsGateway && Others.Contains(process) && _downed.Add(process))
        {
            if (_akka.State.Members.Any(member => member.Address == process && member.Status == MemberStatus.Up))
            {
                _log.Warning("The process at {0} {1}; the others take over its shards", process.HostPort(), why);
            }

            _akka.Down(process);
        }
    }

    private void OnUp(Address process)
    {
        // A process that comes back at its address is another member.
        _downed.Remove(process);
        if (_cluster.IsGateway && process != _akka.SelfAddress)
        {
            _log.Info("The process at {0} shares the work", process.HostPort());
        }
        else if (!_cluster.IsGateway && process == _akka.SelfAddress)
        {
            _log.Info("This process shares the work, at {0}", process.HostPort());
        }
    }

    private void OnRemoved(ClusterEvent.MemberRemoved removed)
    {
        if (_cluster.IsGateway && !_isEnding && removed.Member.Address != _akka.SelfAddress)
        {
            _log.Info("The process at {0} shares the work no more", removed.Member.Address.HostPort());
        }

        _downed.Remove(removed.Member.Address);
        _cluster.Inbound.CancelOf(removed.Member.Address);
        Timers.StartSingleTimer(removed.Member.UniqueAddress, new RemovalKnown(), UntilRegionsKnow);
    }

    /// <summary>Who does not answer in time loses what was not written, as when it is killed.</summary>
    private async Task EndAsync(ActorSystem system, IReadOnlyList<Address> members)
    {
        Task[] others = [.. members.Select(member => system.ActorSelection(new RootActorPath(member) / "user" / Name).Ask(new End(), EndTimeout))];
        Task[] own = [.. _cluster.DeferringEntities.Keys.Select(entity => entity.GracefulStop(EndTimeout, StopEntity.Instance))];
        await Task.WhenAll(own).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _akka.Down(_akka.SelfAddress);
        await Task.WhenAll(others).ConfigureAwait(false);
    }

    private sealed record RemovalKnown;
}
