using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory;
using Hyperspace.Tests.Circles;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Identity;

/// <summary>Tests a system clock that is wrong for a while.</summary>
public sealed class ClockStepTests
{
    private static readonly TimeSpan Year = TimeSpan.FromDays(365);
    private readonly FakeTimeProvider _real = new();

    [Theory]
    [InlineData(365)]
    [InlineData(-365)]
    public void Large_step_is_ignored_for_seconds_and_followed_once_it_has_lasted(int days)
    {
        var system = new SteppedClock(_real);
        var clock = new SteadyClock(system);
        foreach (var step in (int[])[days, 0, days])
        {
            system.Step = TimeSpan.FromDays(step);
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
        var system = new SteppedClock(_real);
        var clock = new SteadyClock(system);
        for (var i = 0; i < 10; i++)
        {
            system.Step += TimeSpan.FromDays(3);
            Assert.Equal(system.GetUtcNow(), clock.GetUtcNow());
        }
    }

    [Fact]
    public void Hybrid_clock_increases_through_a_small_step_back_and_restarts_after_a_large_one()
    {
        var system = new SteppedClock(_real) { Step = Year };
        var clock = new HybridClock(system);
        var ahead = clock.Next();
        system.Step -= SignedEnvelope.MaxClockSkew;
        Assert.Equal(ahead with { Counter = 1 }, clock.Next());
        system.Step = TimeSpan.Zero;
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
        var clock = new SteppedClock(TimeProvider.System);
        await using var seller = new CirclePeer("seller") { Time = clock };
        await seller.StartAsync();
        await using var buyer = await CirclePeer.StartAsync("buyer");
        await TestCircles.CreateAsync([seller.Api, buyer.Api]);
        string[] audiences = ["public", TestCircles.Name];

        clock.Step = Year;
        await OfferAsync("early");
        clock.Step = TimeSpan.Zero;
        await OfferAsync("late");
        await seller.CallAsync("memory.store", new { content = "The clock is right again.", shared = true });

        await Eventually.PollAsync(() => buyer.CallAsync("tool.discover", new { query = "storage for notes" }), tools => tools.AsArray().Count == 4);
        await Eventually.PollAsync(() => buyer.CallAsync("memory.recall", new { query = "clock" }), notes => notes.AsArray().Count == 1);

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

    private sealed class SteppedClock(TimeProvider real) : TimeProvider
    {
        public TimeSpan Step { get; set; }

        public override long TimestampFrequency => real.TimestampFrequency;

        public override long GetTimestamp() => real.GetTimestamp();

        public override DateTimeOffset GetUtcNow() => real.GetUtcNow() + Step;
    }
}
