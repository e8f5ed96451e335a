using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// Manages the instances of stateful MCP servers that run for buyers: one process or HTTP session per server and buyer. An instance stops after an idle
/// timeout. A stranger's unused instance can also be evicted for another stranger, because identities are free and one party could otherwise hold every
/// slot. This type is thread-safe.
/// </summary>
internal sealed class McpBuyerInstances : IAsyncDisposable
{
    private static readonly TimeSpan IdleCheckInterval = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private readonly Dictionary<(string Server, string Buyer), Instance> _instances = [];
    private readonly Dictionary<(string Server, string Buyer), Task> _stopping = [];
    private readonly TimeProvider _time;
    private readonly Func<string, McpBuyer, Task, McpServer?> _create;
    private readonly ITimer _timer;

    /// <param name="time">The time provider.</param>
    /// <param name="create">Creates a server's instance that starts after the given task. Returns null if the server is no longer registered.</param>
    public McpBuyerInstances(TimeProvider time, Func<string, McpBuyer, Task, McpServer?> create)
    {
        _time = time;
        _create = create;
        _timer = time.CreateTimer(_ => StopIdle(), null, IdleCheckInterval, IdleCheckInterval);
    }

    /// <summary>Logs a failure to stop an instance.</summary>
    public Action<string>? Warn { get; init; }

    /// <summary>
    /// Returns a refusal if the buyer needs a new instance of the server and the instance limit is reached. No slot is reserved, because the call has not
    /// been paid for yet.
    /// </summary>
    public Refusal? CheckCapacity(string server, McpBuyer buyer)
    {
        lock (_gate)
        {
            if (_instances.ContainsKey((server, buyer.Id)))
            {
                return null;
            }

            var others = _instances.Values.Select(instance => instance.Buyer).Where(other => other.IsTrusted == buyer.IsTrusted).ToList();
            var limit = buyer.IsTrusted ? ToolLimits.MaxTrustedMcpInstances : ToolLimits.MaxStrangerMcpInstances;
            string? reason = null;
            if (!buyer.IsTrusted && others.Count(other => other == buyer) >= ToolLimits.MaxMcpInstancesPerStranger)
            {
                reason = $"You already use {ToolLimits.MaxMcpInstancesPerStranger} of this peer's MCP servers, which is the maximum.";
            }
            else if (others.Count >= limit && FindEvictable(buyer) is null)
            {
                reason = $"This peer runs a separate MCP server for each buyer, and all {limit} are in use.";
            }

            return reason is null
                ? null
                : new Refusal(
                    ErrorCodes.RateLimited,
                    $"{reason} The tool did not run. Try again later: a server stops after {ToolLimits.McpInstanceIdleTimeout.TotalMinutes:0} idle minutes."
                );
        }
    }

    /// <summary>Returns the buyer's instance of a server, or a refusal. The instance keeps running at least until the lease is disposed.</summary>
    public (Lease? Lease, Refusal? Refusal) Acquire(string server, McpBuyer buyer)
    {
        lock (_gate)
        {
            if (!_instances.TryGetValue((server, buyer.Id), out var instance))
            {
                if (CheckCapacity(server, buyer) is { } full)
                {
                    return (null, full);
                }

                // A stopping instance may still use the buyer's home directory.
                if (_create(server, buyer, _stopping.GetValueOrDefault((server, buyer.Id), Task.CompletedTask)) is not { } created)
                {
                    return (null, McpServerPool.NotRegistered);
                }

                if (FindEvictable(buyer) is { } evicted)
                {
                    Stop(other => other == evicted);
                }

                _instances[(server, buyer.Id)] = instance = new Instance(created, buyer);
            }

            instance.Calls++;
            return (new Lease(instance.Server, () => Release(instance)), null);
        }
    }

    /// <summary>Stops all buyers' instances of a server.</summary>
    public Task StopAsync(string server) => StopAsync(key => key == server);

    /// <summary>Stops all buyers' instances of a replaced server when their calls have finished.</summary>
    public void Retire(string server) => Stop(instance => instance.Server.Spec.Key == server, isReplaced: true);

    public async ValueTask DisposeAsync()
    {
        await _timer.DisposeAsync().ConfigureAwait(false);
        await StopAsync(_ => true).ConfigureAwait(false);
    }

    private void Release(Instance instance)
    {
        lock (_gate)
        {
            instance.Calls--;
            instance.LastUsed = _time.GetTimestamp();
        }
    }

    // Returns null while there is room. The least recently used instance gives way if it has been idle for a while, or if its buyer has more than its share.
    private Instance? FindEvictable(McpBuyer buyer)
    {
        var strangers = _instances.Values.Where(instance => !instance.Buyer.IsTrusted).ToList();
        var held = strangers.ToLookup(instance => instance.Buyer);
        return buyer.IsTrusted || strangers.Count < ToolLimits.MaxStrangerMcpInstances
            ? null
            : strangers
                .Where(other => IsIdle(other, held[other.Buyer].Count() > held[buyer].Count() + 1 ? TimeSpan.Zero : ToolLimits.StrangerMcpEvictionDelay))
                .MinBy(other => other.LastUsed);
    }

    private bool IsIdle(Instance instance, TimeSpan duration) => instance.Calls == 0 && _time.GetElapsedTime(instance.LastUsed) >= duration;

    private void StopIdle() => Stop(instance => IsIdle(instance, ToolLimits.McpInstanceIdleTimeout));

    private Task StopAsync(Func<string, bool> isServer)
    {
        lock (_gate)
        {
            Stop(instance => isServer(instance.Server.Spec.Key));
            return Task.WhenAll(_stopping.Where(entry => isServer(entry.Key.Server)).Select(entry => entry.Value));
        }
    }

    // Each stop is tracked separately, so that a server that hangs while it stops delays no other buyer.
    private void Stop(Func<Instance, bool> matches, bool isReplaced = false)
    {
        lock (_gate)
        {
            foreach (var entry in _stopping.Where(entry => entry.Value.IsCompleted).ToList())
            {
                _stopping.Remove(entry.Key);
            }

            foreach (var (key, instance) in _instances.Where(entry => matches(entry.Value)).ToList())
            {
                _instances.Remove(key);
                _stopping[key] = Task.Run(() => isReplaced ? instance.Server.RetireAsync() : instance.Server.DisposeAsync().AsTask());
                _stopping[key].OnFailure(e => Warn?.Invoke($"Failed to stop a buyer's MCP server: {instance.Server.Redact(e.Message)}"));
            }
        }
    }

    /// <summary>One call's use of an instance.</summary>
    internal sealed class Lease(McpServer server, Action release) : IDisposable
    {
        public McpServer Server => server;

        public void Dispose() => release();
    }

    private sealed class Instance(McpServer server, McpBuyer buyer)
    {
        public McpServer Server => server;

        public McpBuyer Buyer => buyer;

        public int Calls { get; set; }

        public long LastUsed { get; set; }
    }
}
