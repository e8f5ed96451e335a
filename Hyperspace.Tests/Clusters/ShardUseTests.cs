using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Clusters;

public class ShardUseTests
{
    private const string Entity = "channel";
    private static readonly string Shard = ShardUse.ShardOf(Entity);
    private readonly FakeTimeProvider _time = new();
    private readonly ShardUse _use;

    public ShardUseTests() => _use = new ShardUse(_time);

    [Fact]
    public async Task A_shard_moves_when_its_calls_have_ended_and_new_ones_wait_for_its_new_place()
    {
        var first = await _use.BeginAsync(Entity, default);
        var held = _use.TryHoldAsync(Shard);
        var second = _use.BeginAsync(Entity, default).AsTask();
        Assert.False(held.IsCompleted);

        first.Dispose();
        Assert.True(await held);
        Assert.False(second.IsCompleted);
        _use.Release(Shard);
        (await second).Dispose();
    }

    [Fact]
    public async Task Calls_go_on_when_a_shard_that_was_held_gets_no_new_place()
    {
        Assert.True(await _use.TryHoldAsync(Shard));
        var call = _use.BeginAsync(Entity, default).AsTask();
        _time.Advance(TimeSpan.FromSeconds(3));
        (await call).Dispose();
    }

    [Fact]
    public async Task A_shard_whose_call_does_not_end_stays_and_makes_nobody_wait_again_soon()
    {
        var slow = await _use.BeginAsync(Entity, default);
        var held = _use.TryHoldAsync(Shard);
        var next = _use.BeginAsync(Entity, default).AsTask();
        _time.Advance(ClusterLimits.ShardHold);
        Assert.False(await held);
        using var young = await next;

        slow.Dispose();
        Assert.False(await _use.TryHoldAsync(Shard));
    }

    [Fact]
    public async Task A_shard_stays_while_a_call_is_old_or_a_run_is_kept()
    {
        using (await _use.BeginAsync(Entity, default))
        {
            _time.Advance(ClusterLimits.ShardHold * 2);
            Assert.False(await _use.TryHoldAsync(Shard));
            _use.Keep(Entity, TimeSpan.FromMinutes(10));
        }

        Assert.False(await _use.TryHoldAsync(Shard));
        _time.Advance(TimeSpan.FromMinutes(10));
        Assert.True(await _use.TryHoldAsync(Shard));
    }
}
