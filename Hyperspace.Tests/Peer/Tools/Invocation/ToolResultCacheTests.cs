using Google.Protobuf;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests the provider's result cache and its limit on in-flight response bytes.</summary>
public class ToolResultCacheTests
{
    private const int Large = 1024 * 1024;

    [Fact]
    public void Large_results_do_not_evict_small_ones_and_free_results_do_not_evict_paid_ones()
    {
        var cache = new ToolResultCache(capacity: 100, maxBytes: Large, maxLargeBytes: 4 * Large);
        cache.Add(new("p", "small"), "f", Outcome(10), isPaid: false);
        for (var i = 0; i < 10; i++)
        {
            cache.Add(new("p", $"paid {i}"), "f", Outcome(Large), isPaid: true);
            cache.Add(new("p", $"free {i}"), "f", Outcome(Large), isPaid: false);
        }

        Assert.NotNull(cache.Find(new("p", "small"), "f").Outcome);
        Assert.NotNull(cache.Find(new("p", "free 9"), "f").Outcome);
        Assert.Equal([7, 8, 9], Enumerable.Range(0, 10).Where(i => cache.Find(new("p", $"paid {i}"), "f").Outcome is not null));
        Assert.True(cache.Find(new("p", "paid 9"), "other").IsConflict);
    }

    [Fact]
    public void Caller_with_unread_large_responses_is_limited_without_blocking_other_callers()
    {
        var budget = new UnsentResponseLimiter(maxBytes: 5 * Large, maxBytesPerCaller: 2 * Large);
        Assert.Null(budget.Track("a", 100));
        var first = budget.Track("a", Large)!;
        Assert.False(budget.IsFullFor("a"));
        var second = budget.Track("a", Large)!;
        Assert.True(budget.IsFullFor("a"));
        Assert.False(budget.IsFullFor("b"));
        using var others = budget.Track("b", 3 * Large);
        Assert.True(budget.IsFullFor("c"));
        first.Dispose();
        first.Dispose();
        Assert.False(budget.IsFullFor("a"));
        Assert.False(budget.IsFullFor("c"));
        second.Dispose();
    }

    private static ToolOutcome Outcome(int bytes) =>
        new()
        {
            Ok = true,
            Blocks =
            {
                new ContentBlock { Json = "{}", Data = ByteString.CopyFrom(new byte[bytes]) },
            },
        };
}
