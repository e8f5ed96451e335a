using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Sales;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Tools.Invocation;

public sealed class RefundThrottleTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly RefundThrottle _throttle;

    public RefundThrottleTests() => _throttle = new(caller => caller != "member", _time);

    [Fact]
    public void Caller_that_keeps_failing_is_paused_alone_until_one_success()
    {
        Assert.Equal(QueueLimits.RefundsBeforePause, Enumerable.Range(0, 50).Count(_ => Call("member", TurnOutcome.Failed)));
        Assert.True(Call("other", TurnOutcome.Served));

        _time.Advance(QueueLimits.MaxProbeInterval);
        Assert.Equal(50, Enumerable.Range(0, 50).Count(_ => Call("member", TurnOutcome.Served)));
    }

    [Fact]
    public void New_identities_share_one_rate_that_spares_members_and_paying_strangers()
    {
        var refunded = 0;
        for (var identity = 0; identity < 6000; identity++)
        {
            Assert.True(Call("customer", identity % 3 == 2 ? TurnOutcome.Failed : TurnOutcome.Served));
            Assert.True(Call("member", TurnOutcome.Rejected));
            refunded += Call($"{identity}", TurnOutcome.Failed) ? 1 : 0;
            _time.Advance(QueueLimits.StrangerRefundInterval / 20);
        }

        Assert.InRange(refunded, QueueLimits.StrangerRefundBurst + 299, QueueLimits.StrangerRefundBurst + 301);
    }

    [Fact]
    public async Task Newcomer_that_has_waited_is_served_although_others_keep_the_rate_spent()
    {
        Assert.Contains(Enumerable.Range(0, 200), identity => !Call($"{identity}", TurnOutcome.Failed));
        var waiting = _throttle.WaitAsync(new("newcomer"), "tool", default);
        _throttle.Record(new("cheat"), "tool", TurnOutcome.Failed);
        _time.Advance(QueueLimits.StrangerRefundInterval);
        await waiting;

        Assert.Equal((false, true), (Call("another", TurnOutcome.Served), Call("newcomer", TurnOutcome.Served)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Identities_that_wait_together_share_the_rate_unless_their_calls_succeed(bool fail)
    {
        Assert.Contains(Enumerable.Range(0, 200), identity => !Call($"early{identity}", TurnOutcome.Failed));
        var identities = Enumerable.Range(0, 100).Select(identity => $"{identity}").ToList();
        var waits = identities.ConvertAll(identity => _throttle.WaitAsync(new(identity), "tool", default));
        _time.Advance(10 * QueueLimits.StrangerRefundInterval);
        await Task.WhenAll(waits.Take(10));
        Assert.Equal(10, identities.Take(10).Count(identity => Call(identity, fail ? TurnOutcome.Failed : TurnOutcome.Served)));
        Assert.DoesNotContain(identities.Skip(10), identity => Call(identity, TurnOutcome.Failed));
        Assert.True(Call("member", TurnOutcome.Failed));

        Assert.Equal((fail ? 91 : 81) * QueueLimits.StrangerRefundInterval, _throttle.GetDelay(new("late"), "tool"));
    }

    [Fact]
    public void Every_refund_of_concurrent_calls_counts_towards_the_shared_rate()
    {
        var started = Enumerable.Range(0, 1000).Where(identity => _throttle.TryStart(new($"{identity}"), "tool")).ToList();
        started.ForEach(identity => _throttle.Record(new($"{identity}"), "tool", TurnOutcome.Failed));

        Assert.Equal((1000 - QueueLimits.StrangerRefundBurst) * QueueLimits.StrangerRefundInterval, _throttle.GetDelay(new("late"), "tool"));
    }

    private bool Call(string caller, TurnOutcome outcome)
    {
        var hasStarted = _throttle.TryStart(new(caller), "tool");
        if (hasStarted)
        {
            _throttle.Record(new(caller), "tool", outcome);
        }

        return hasStarted;
    }
}
