using Hyperspace.Libp2p;

namespace Hyperspace.Tests.Libp2p;

public class TokenBucketTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch;

    [Fact]
    public void Burst_is_followed_by_the_refill_rate()
    {
        var bucket = new TokenBucket(200, TimeSpan.FromHours(2));
        Assert.Equal([0, 1, 4, 8], Enumerable.Range(0, 9).Where(quarter => bucket.TryTake(Now.AddMinutes(15 * quarter), 100)).ToList());
    }

    [Fact]
    public void Clock_moving_backward_neither_adds_nor_delays_tokens()
    {
        var bucket = new TokenBucket(1, TimeSpan.FromMinutes(1));
        Assert.Equal([true, false, true], Array.ConvertAll([0, -60, -59], minute => bucket.TryTake(Now.AddMinutes(minute))));
    }

    [Fact]
    public void New_keys_wait_until_a_bucket_has_refilled()
    {
        var limiter = new KeyedRateLimiter<char>(2, maxKeys: 2, TimeSpan.FromDays(1));
        Assert.Equal("aab", string.Concat("aaabc".Where(key => limiter.TryTake(key, Now))));
        Assert.True(limiter.TryTake('c', Now.AddHours(12)));
    }
}
