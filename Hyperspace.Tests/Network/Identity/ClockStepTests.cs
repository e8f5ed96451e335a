using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Identity;

/// <summary>Tests a system clock that is wrong for a while.</summary>
[ThoroughClass]
public sealed class ClockStepTests : VirtualTimeTest
{
    private static readonly TimeSpan Year = TimeSpan.FromDays(365);
    private readonly FakeTimeProvider _real = new();

    [Theory]
    [InlineData(365)]
    [InlineData(-365)]
    public void Large_step_is_ignored_for_seconds_and_followed_once_it_has_lasted(int days)
    {
        var system = new PeerClock(_real);
        var clock = new SteadyClock(system);
        foreach (var step in (int[])[days, 0, days])
        {
            system.Skew = TimeSpan.FromDays(step);
            Assert.Equal(_real.GetUtcNow(), clock.GetUtcNow(), TimeSpan.FromMilliseconds(1));
            _real.Advance(SteadyClock.HoldTime - TimeSpan.FromSeconds(1));
            Assert.Equal(_real.GetUtcNow(), clock.GetUtcNow(), TimeSpan.FromMilliseconds(1));
        }

        _real.Advance(TimeSpan.FromSeconds(2));
        Assert.Equal(system.GetUtcNow(), clock.GetUtcNow());
    }

    [Fact]
    public void Sleep_over_many_weekends_is_followed_immediately()
    {
        var system = new PeerClock(_real);
        var clock = new SteadyClock(system);
        for (var i = 0; i < 10; i++)
        {
            system.Skew += TimeSpan.FromDays(3);
            Assert.Equal(system.GetUtcNow(), clock.GetUtcNow());
        }
    }

    [Fact]
    public void Hybrid_clock_increases_through_a_small_step_back_and_restarts_after_a_large_one()
    {
        var system = new PeerClock(_real) { Skew = Year };
        var clock = new HybridClock(system);
        var ahead = clock.Next();
        system.Skew -= SignedEnvelope.MaxClockSkew;
        Assert.Equal(ahead with { Counter = 1 }, clock.Next());
        system.Skew = TimeSpan.Zero;
        Assert.Equal(new HybridTime((ulong)_real.GetUtcNow().ToUnixTimeMilliseconds(), 0), clock.Next());
    }

    [Fact]
    public void Periodic_check_that_was_scheduled_a_year_ahead_is_due()
    {
        var (scheduler, now) = (new ReplicaRepairScheduler(new MemoryOptions()), _real.GetUtcNow());
        Assert.True(scheduler.TryBegin(now + Year));
        scheduler.End(isComplete: true, now + Year);
        Assert.False(scheduler.TryBegin(now + Year));
        Assert.True(scheduler.TryBegin(now));
    }

    [Fact]
    public async Task Tools_and_notes_reach_a_member_without_a_restart_after_the_clock_was_a_year_ahead()
    {
        // Without a SteadyClock, the peer follows the step immediately.
        var clock = new PeerClock(Network.Time);
        var seller = await Network.StartAsync("seller", configureServices: services => services.AddSingleton<TimeProvider>(clock));
        var buyer = await Network.StartAsync("buyer");
        await Network.CreateCircleAsync([seller, buyer]);
        string[] audiences = ["public", TestNetwork.CircleName];

        clock.Skew = Year;
        await OfferAsync("early");
        clock.Skew = TimeSpan.Zero;
        await OfferAsync("late");
        await seller.CallAsync("memory.store", new { content = "The clock is right again.", shared = true });

        await Network.PollAsync(() => buyer.CallAsync("tool.discover", new { query = "storage for notes" }), tools => tools.AsArray().Count == 4);
        await Network.PollAsync(() => buyer.CallAsync("memory.recall", new { query = "clock" }), notes => notes.AsArray().Count == 1);

        async Task OfferAsync(string name)
        {
            foreach (var audience in audiences)
            {
                var provider = new { type = "builtin", tool = "memory-storage" };
                await seller.CallAsync(
                    "tool.register",
                    new
                    {
                        name = $"{name}-{audience}",
                        description = "Storage for notes.",
                        inputSchema = new { },
                        provider,
                        audience,
                    }
                );
            }
        }
    }
}
