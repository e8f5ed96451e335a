using Akka.Actor;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Transport;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Libp2p;

namespace Hyperspace.Tests.Dashboard;

public class ActivityActorTests : LongTimeoutTestKit
{
    private readonly InMemoryNetwork _network = new();
    private readonly InMemorySwitch _local;
    private readonly IActorRef _activity;

    public ActivityActorTests()
    {
        _local = _network.Add(1);
        _activity = Sys.ActorOf(Props.Create(() => new ActivityActor(_local, TimeProvider.System)));
    }

    [Fact]
    public async Task Watching_client_receives_sale_and_connection_events()
    {
        var client = new Client(TestActor);
        _activity.Tell(new ActivityActor.Watch(client), TestActor);
        Assert.Empty(ExpectMsg<PeerEvents>().Events);
        var other = _network.Add(2);
        await _local.DialAsync(other.ListenAddresses[0].WithPeer(other.LocalPeer));
        List<PeerEvent> received = [.. ExpectMsg<PeerEvents>().Events];
        _activity.Tell(new CallServed("search", new("p"), Amount.MicroUsdc(1500), true, TimeSpan.FromMilliseconds(2), null));
        while (received.Count < 2)
        {
            received.AddRange(ExpectMsg<PeerEvents>().Events);
        }

        Assert.Equal([("connected", "", 0), ("sale", "search", 0.0015m)], received.Select(e => (e.Kind, e.Name, e.Amount)));
    }

    [Fact]
    public void Slow_client_receives_the_latest_events_and_the_number_dropped()
    {
        var client = new Client(TestActor) { IsSlow = true };
        _activity.Tell(new ActivityActor.Watch(client), TestActor);
        ExpectMsg<PeerEvents>();
        for (var i = 0; i < DashboardLimits.MaxEvents + 50; i++)
        {
            _activity.Tell(new CallServed($"t{i}", new("p"), Amount.MicroUsdc(1), true, TimeSpan.Zero, null));
        }

        _activity.Tell(new ActivityActor.Watch(null), TestActor);
        Assert.Equal(DashboardLimits.MaxEvents, ExpectMsg<PeerEvents>().Events.Count);
        client.IsSlow = false;
        var news = ExpectMsg<PeerEvents>();
        Assert.Equal(("t50", "t149", 50), (news.Events[0].Name, news.Events[^1].Name, news.LeftOut));
        Assert.Equal(DashboardLimits.MaxEvents, news.Events.Count);
    }

    [Fact]
    public void Call_in_a_nested_task_is_counted_once()
    {
        foreach (var kind in (string[])["tool", "task", "task"])
        {
            _activity.Tell(new SessionStepDone(new("ses_1"), new(0, kind, "audit", default, TimeSpan.Zero, Amount.MicroUsdc(1000), true, null, null, null)));
        }

        _activity.Tell(new ActivityActor.Watch(null), TestActor);
        Assert.Equal(0.001m, Assert.Single(ExpectMsg<PeerEvents>().Events).Amount);
    }

    private sealed class Client(IActorRef reader) : INotificationSink
    {
        public volatile bool IsSlow;

        public CancellationToken Closed => CancellationToken.None;

        public Subscriptions Subscriptions { get; } = new();

        public bool TryNotify(object notification)
        {
            if (!IsSlow)
            {
                reader.Tell(notification);
            }

            return !IsSlow;
        }
    }
}
