using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests the limits and the lifetime of buyers' instances. No instance is connected, so no process starts.</summary>
public sealed class McpBuyerInstancesTests : IAsyncLifetime
{
    private static readonly McpServerSpec Spec = new("stdio://server", [], new Dictionary<string, string>());
    private static readonly McpBuyer Ann = new("ann", IsTrusted: false);
    private readonly FakeTimeProvider _time = new();
    private readonly McpServerPool _pool;

    public McpBuyerInstancesTests()
    {
        _pool = new McpServerPool(_time, new McpSandbox(Path.Combine(Path.GetTempPath(), "unused")));
        _pool.Add(Spec);
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync() => await _pool.DisposeAsync();

    [Theory]
    [InlineData(false, ToolLimits.MaxStrangerMcpInstances)]
    [InlineData(true, ToolLimits.MaxTrustedMcpInstances)]
    public void Full_pool_refuses_only_new_buyers_of_the_same_class_until_an_instance_is_idle(bool isTrusted, int limit)
    {
        var buyers = Enumerable.Range(0, limit + 1).Select(i => new McpBuyer($"{i}", isTrusted)).ToList();
        Assert.All(buyers, buyer => Assert.Null(_pool.Buyers.CheckCapacity(Spec.Key, buyer)));
        buyers[1..].ForEach(buyer => Use(buyer));
        Assert.Equal(ErrorCodes.RateLimited, _pool.Buyers.CheckCapacity(Spec.Key, buyers[0])?.Code);
        Assert.Null(_pool.Buyers.Acquire(Spec.Key, buyers[0]).Lease);
        Assert.Null(_pool.Buyers.CheckCapacity(Spec.Key, buyers[1]));
        Assert.Null(_pool.Buyers.CheckCapacity(Spec.Key, new McpBuyer("other", !isTrusted)));
        _time.Advance(ToolLimits.McpInstanceIdleTimeout);
        Assert.Null(_pool.Buyers.CheckCapacity(Spec.Key, buyers[0]));
    }

    [Fact]
    public void Stranger_replaces_the_least_recently_used_idle_instance()
    {
        var buyers = Enumerable.Range(0, ToolLimits.MaxStrangerMcpInstances).Select(i => new McpBuyer($"{i}", IsTrusted: false)).ToList();
        using var busy = _pool.Buyers.Acquire(Spec.Key, buyers[0]).Lease!;
        List<McpServer> before = [busy.Server, .. buyers[1..].Select(buyer => Use(buyer))];
        _time.Advance(TimeSpan.FromSeconds(1));
        buyers[1..^1].ForEach(buyer => Use(buyer));
        _time.Advance(ToolLimits.StrangerMcpEvictionDelay);

        Use(Ann);
        Assert.Equal(before[..^1], buyers[..^1].Select(buyer => Use(buyer)));
        Assert.Equal(ErrorCodes.RateLimited, _pool.Buyers.CheckCapacity(Spec.Key, buyers[^1])?.Code);
    }

    [Fact]
    public void Few_active_strangers_cannot_keep_all_instances()
    {
        var specs = Enumerable.Range(0, ToolLimits.MaxMcpInstancesPerStranger).Select(i => Spec with { Name = $"{i}" }).ToList();
        specs.ForEach(_pool.Add);
        var leases = Enumerable
            .Range(0, ToolLimits.MaxStrangerMcpInstances)
            .Select(i => _pool.Buyers.Acquire(specs[i % specs.Count].Key, new McpBuyer($"{i / specs.Count}", IsTrusted: false)).Lease!)
            .ToList();
        Assert.NotNull(_pool.Buyers.CheckCapacity(Spec.Key, Ann));

        leases[0].Dispose();
        Use(Ann);
        Assert.NotNull(_pool.Buyers.CheckCapacity(specs[0].Key, new McpBuyer("0", IsTrusted: false)));
    }

    [Fact]
    public void Instance_stops_only_after_the_idle_timeout_since_its_last_call()
    {
        var lease = _pool.Buyers.Acquire(Spec.Key, Ann).Lease!;
        _time.Advance(2 * ToolLimits.McpInstanceIdleTimeout);
        lease.Dispose();
        _time.Advance(ToolLimits.McpInstanceIdleTimeout / 2);
        Assert.Same(lease.Server, Use(Ann));
        _time.Advance(ToolLimits.McpInstanceIdleTimeout);
        Assert.NotSame(lease.Server, Use(Ann));
    }

    [Fact]
    public async Task Instances_follow_the_servers_new_settings_and_its_removal()
    {
        Use(Ann);
        _pool.Add(Spec with { Env = new Dictionary<string, string> { ["KEY"] = "new" } });
        Assert.Equal("new", Use(Ann).Spec.Env["KEY"]);
        await _pool.RemoveAsync(Spec.Key);
        Assert.Equal(McpServerPool.NotRegistered, _pool.Buyers.Acquire(Spec.Key, Ann).Refusal);
    }

    [Theory]
    [InlineData("node", "server.mjs", false)]
    [InlineData("./server", "-v", false)]
    [InlineData("npx", "./package", false)]
    [InlineData("npx", "@scope/package", true)]
    [InlineData("node", "/srv/server.mjs", true)]
    public void Working_directory_distinguishes_only_commands_with_a_relative_path(string command, string argument, bool isSameServer)
    {
        var legacy = Spec with { Url = $"stdio://{command}", Args = [argument] };
        Assert.Equal(isSameServer, legacy.Key == (legacy with { WorkingDirectory = "/project" }).Key);
    }

    private McpServer Use(McpBuyer buyer)
    {
        using var lease = _pool.Buyers.Acquire(Spec.Key, buyer).Lease!;
        return lease.Server;
    }
}
