using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Tests.Libp2p.Switch;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Libp2p.GossipSub;

public sealed class IdleHeartbeatTests
{
    [Fact]
    public async Task Heartbeat_slows_down_without_work_and_resumes_with_a_message()
    {
        var time = new CountingClock();
        await using var gossip = new GossipSubService(new InMemoryNetwork().Add(1), GossipKeys.Key(1), new GossipSubOptions { TimeProvider = time });
        using var subscription = gossip.Subscribe("news", _ => { });
        time.CountTicks(seconds: 30);
        Assert.Equal(10, time.CountTicks(seconds: 600));

        await gossip.PublishAsync("news", new byte[1]);

        Assert.Equal(5, time.CountTicks(seconds: 5));
    }

    private sealed class CountingClock : FakeTimeProvider
    {
        private int _ticks;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback + (_ => _ticks++), state, dueTime, period);

        public int CountTicks(int seconds)
        {
            _ticks = 0;
            for (var second = 0; second < seconds; second++)
            {
                Advance(TimeSpan.FromSeconds(1));
            }

            return _ticks;
        }
    }
}
