using Akka.Actor;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Members;

namespace Hyperspace.Tests.Clusters;

public class CallBalancerTests
{
    private static readonly Worker First = new(1);
    private static readonly Worker Second = new(2);
    private readonly OutboundCalls _processes = new();
    private readonly CallBalancer _balancer;

    public CallBalancerTests()
    {
        _processes.AddMember(First);
        _processes.AddMember(Second);
        _balancer = new CallBalancer(_processes);
    }

    [Fact]
    public void Channel_host_is_preferred_until_it_has_two_more_calls() =>
        Assert.Equal([2, 2, 1, 2, 1], Enumerable.Range(0, 5).Select(i => Select($"{i}", Second).Member!.Path.Address.Port!.Value).ToList());

    [Fact]
    public void Retry_reaches_the_same_member_until_that_member_is_removed()
    {
        Select("a", First).Dispose();
        Assert.Same(First, Select("a", Second).Member);
        _processes.RemoveMember(First.Path.Address);
        Assert.Same(Second, Select("a", Second).Member);
    }

    [Fact]
    public void Retry_of_a_declined_call_stays_on_the_leader()
    {
        Select("a", First).MoveToLeader();
        Assert.Null(Select("a", First).Member);
    }

    [Fact]
    public void Member_that_declines_does_not_receive_every_call()
    {
        Select("a", First).MoveToLeader();
        Select("b", First).MoveToLeader();
        Assert.Same(Second, Select("c", First).Member);
    }

    private CallBalancer.Assignment Select(string id, Worker host) => _balancer.Select(new CallKey("buyer", id), canRunAnywhere: true, host.Path.Address);

    private sealed class Worker(int port) : MinimalActorRef
    {
        public override ActorPath Path { get; } = new RootActorPath(new Address("akka.tcp", "shop", "localhost", port)) / OutboundCalls.WorkerName;

        public override IActorRefProvider Provider => null!;
    }
}
