using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Clusters;

public class ShardUsageTrackerTests
{
    private const string Entity = "channel";
    private static readonly string Shard = ShardUsageTracker.GetShardId(Entity);
    private readonly FakeTimeProvider _time = new();
    private readonly ShardUsageTracker _use;

    public ShardUsageTrackerTests() => _use = new ShardUsageTracker(_time);

    [Fact]
    public async Task Shard_is_held_after_its_calls_finish_and_new_calls_wait_for_its_release()
    {
        var first = await _use.PinAsync(Entity, default);
        var held = _use.TryHoldAsync(Shard);
        var second = _use.PinAsync(Entity, default).AsTask();
        Assert.False(held.IsCompleted);

        first.Dispose();
        Assert.True(await held);
        Assert.False(second.IsCompleted);
        _use.Release(Shard);
        (await second).Dispose();
    }

    [Fact]
    public async Task Calls_resume_when_a_held_shard_is_not_reallocated()
    {
        Assert.True(await _use.TryHoldAsync(Shard));
        var call = _use.PinAsync(Entity, default).AsTask();
        _time.Advance(TimeSpan.FromSeconds(3));
        (await call).Dispose();
    }

    [Fact]
    public async Task Shard_with_a_stuck_call_is_not_moved_and_is_not_held_again_immediately()
    {
        var slow = await _use.PinAsync(Entity, default);
        var held = _use.TryHoldAsync(Shard);
        var next = _use.PinAsync(Entity, default).AsTask();
        _time.Advance(ClusterLimits.ShardDrainTimeout);
        Assert.False(await held);
        using var young = await next;

        slow.Dispose();
        Assert.False(await _use.TryHoldAsync(Shard));
    }

    [Fact]
    public async Task Shard_is_not_moved_while_it_has_a_long_running_call_or_a_retained_run()
    {
        using (await _use.PinAsync(Entity, default))
        {
            _time.Advance(ClusterLimits.ShardDrainTimeout * 2);
            Assert.False(await _use.TryHoldAsync(Shard));
            _use.PinFor(Entity, TimeSpan.FromMinutes(10));
        }

        Assert.False(await _use.TryHoldAsync(Shard));
        _time.Advance(TimeSpan.FromMinutes(10));
        Assert.True(await _use.TryHoldAsync(Shard));
    }
}
