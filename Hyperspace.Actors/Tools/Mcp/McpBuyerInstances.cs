using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// The buyers' instances of stateful MCP servers: one process or HTTP session per server and buyer. An instance stops when it is idle, and never to make room,
/// because a buyer could then erase another buyer's state. This type is thread-safe.
/// </summary>
internal sealed class McpBuyerInstances : IAsyncDisposable
{
    private static readonly TimeSpan IdleCheckInterval = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private readonly Dictionary<(string Server, string Buyer), Instance> _instances = [];
    private readonly TimeProvider _time;
    private readonly Func<string, McpBuyer, Task, McpServer?> _create;
    private readonly ITimer _timer;
    private Task _stopping = Task.CompletedTask;

    /// <param name="time">The time provider.</param>
    /// <param name="create">Creates a server's instance that starts after the given task. Returns null if the server is no longer registered.</param>
    public McpBuyerInstances(TimeProvider time, Func<string, McpBuyer, Task, McpServer?> create)
    {
        (_time, _create) = (time, create);
        _timer = time.CreateTimer(_ => StopIdle(), null, IdleCheckInterval, IdleCheckInterval);
    }

    /// <summary>Returns a refusal if the buyer has no instance of the server and none is free. Reserves nothing, because the call is unpaid.</summary>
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
            var reason =
                !buyer.IsTrusted && others.Count(other => other == buyer) >= ToolLimits.MaxMcpInstancesPerStranger
                    ? $"You already use {ToolLimits.MaxMcpInstancesPerStranger} of this peer's MCP servers, which is the maximum."
                : others.Count >= limit ? $"This peer runs a separate MCP server for each buyer, and all {limit} are in use."
                : null;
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
                if (_create(server, buyer, _stopping.IsCompleted ? Task.CompletedTask : _stopping) is not { } created)
                {
                    return (null, McpServerPool.NotRegistered);
                }

                _instances[(server, buyer.Id)] = instance = new Instance(created, buyer);
            }

            instance.Calls++;
            return (new Lease(instance.Server, () => Release(instance)), null);
        }
    }

    /// <summary>Stops all buyers' instances of a server.</summary>
    public Task StopAsync(string server) => StopAsync((key, _) => key == server);

    public async ValueTask DisposeAsync()
    {
        await _timer.DisposeAsync().ConfigureAwait(false);
        await StopAsync((_, _) => true).ConfigureAwait(false);
    }

    private void Release(Instance instance)
    {
        lock (_gate)
        {
            instance.Calls--;
            instance.LastUsed = _time.GetTimestamp();
        }
    }

    private void StopIdle() =>
        _ = StopAsync((_, instance) => instance.Calls == 0 && _time.GetElapsedTime(instance.LastUsed) >= ToolLimits.McpInstanceIdleTimeout);

    private Task StopAsync(Func<string, Instance, bool> matches)
    {
        lock (_gate)
        {
            List<Task> stops = _stopping.IsCompleted ? [] : [_stopping];
            foreach (var (key, instance) in _instances.Where(entry => matches(entry.Key.Server, entry.Value)).ToList())
            {
                _instances.Remove(key);
                stops.Add(Task.Run(() => instance.Server.DisposeAsync().AsTask()));
            }

            return _stopping = Task.WhenAll(stops);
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
