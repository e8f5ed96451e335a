using System.Reflection;
using Akka.Actor;
using Akka.Cluster;
using Akka.Cluster.Sharding;
using Akka.Remote;
using Hyperspace.Actors.Engine;

namespace Hyperspace.Actors.Cluster.Membership;

/// <summary>
/// Runs Akka.Cluster's periodic tasks more often for a few seconds after each membership change. A join, a removal and a shutdown each take several rounds of
/// those tasks, but short intervals in the configuration would use most of an idle process's CPU time.
/// </summary>
internal sealed class ConvergenceActor : HandlerActor, IWithTimers
{
    private const int Rounds = 100;
    private const int RoundsPerGossip = 4;
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(25);

    // Akka has no public way to change its intervals at run time, so this actor sends the messages of Akka's own timers.
    private static readonly object LeaderActions = GetTick("Akka.Cluster.InternalClusterAction+LeaderActionsTick, Akka.Cluster");
    private static readonly object Gossip = GetTick("Akka.Cluster.InternalClusterAction+GossipTick, Akka.Cluster");
    private static readonly object ReapUnreachable = GetTick("Akka.Cluster.InternalClusterAction+ReapUnreachableTick, Akka.Cluster");
    private static readonly object RetryShards = GetTick("Akka.Cluster.Sharding.ShardRegion+Retry, Akka.Cluster.Sharding");

    private readonly ActorSelection _daemon = Context.ActorSelection("/system/cluster/core/daemon");
    private readonly ClusterSharding _sharding;
    private long _round;
    private long _lastRound;

    public ConvergenceActor(ClusterSharding sharding)
    {
        _sharding = sharding;
        Receive<ClusterEvent.IClusterDomainEvent>(_ => StartRounds());
        Receive<DisassociatedEvent>(_ => StartRounds());
        Receive<RoundDue>(_ => RunRound());
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        var cluster = Akka.Cluster.Cluster.Get(Context.System);
        cluster.Subscribe(Self, ClusterEvent.InitialStateAsEvents, typeof(ClusterEvent.IMemberEvent), typeof(ClusterEvent.IReachabilityEvent));
        Context.System.EventStream.Subscribe(Self, typeof(DisassociatedEvent));
    }

    private static object GetTick(string typeName) =>
        Type.GetType(typeName, throwOnError: true)!
            .InvokeMember("Instance", BindingFlags.Public | BindingFlags.Static | BindingFlags.GetField | BindingFlags.GetProperty, null, null, null, null)!;

    private void StartRounds()
    {
        var isIdle = _round == _lastRound;
        _lastRound = _round + Rounds;
        if (isIdle)
        {
            RunRound();
        }
    }

    private void RunRound()
    {
        if (_round % RoundsPerGossip == 0)
        {
            _daemon.Tell(ReapUnreachable);
            _daemon.Tell(Gossip);
            foreach (var region in _sharding.ShardTypeNames)
            {
                Context.ActorSelection($"/system/sharding/{region}").Tell(RetryShards);
            }
        }

        _daemon.Tell(LeaderActions);
        _round++;
        if (_round < _lastRound)
        {
            Timers.StartSingleTimer(nameof(RoundDue), new RoundDue(), Interval);
        }
    }

    private sealed record RoundDue;
}
