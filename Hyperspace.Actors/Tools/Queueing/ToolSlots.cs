using System.Collections.Concurrent;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>The slots of this peer's models.</summary>
internal interface IModelSlots
{
    /// <summary>Returns the slots of a model's backend.</summary>
    SlotPool GetSlots(SoldModel model);
}

/// <summary>
/// The slots of this process's tools and workers. Connected programs state their capacity, and each MCP or HTTP server has a fixed one. An HTTP server's
/// slots count the calls of all processes of a cluster, whereas each process has its own MCP servers. This type is thread-safe.
/// </summary>
internal sealed class ToolSlots
{
    private readonly ConcurrentDictionary<(string Name, bool IsHttp), SlotPool> _servers = new();
    private readonly ConcurrentDictionary<string, ProgramSlots> _programs = new();
    private readonly TimeProvider _time;
    private readonly SharedSales? _cluster;

    public ToolSlots(TimeProvider time, SharedSales? cluster)
    {
        _time = time;
        _cluster = cluster;
        cluster?.ListOwnCalls = ListHttpCalls;
        cluster?.CallsChanged += () => _servers.Values.ToList().ForEach(pool => pool.Queue.StartWaiting());
    }

    /// <summary>Canceled when the peer begins to stop, which ends the local and sold calls that only wait for a busy server.</summary>
    public CancellationTokenSource Draining { get; } = new();

    /// <summary>The local calls that have met a busy server. A stop waits until they have recorded that they did not run.</summary>
    public InFlightCalls LimitedCalls { get; } = new();

    /// <summary>Returns whether programs serve a tool over their connections to this peer.</summary>
    public static bool IsProgram(ToolProvider provider) => provider.Type is ToolProvider.AgentType or ToolProvider.ConnectionType;

    /// <summary>Returns the slots of a tool, or null if its calls are not limited.</summary>
    public SlotPool? Find(string name, ToolProvider provider)
    {
        if (FindServer(provider) is not { } server)
        {
            return IsProgram(provider) ? GetProgram(name).Pool : null;
        }

        _cluster?.OnCallStarted();
        return _servers.GetOrAdd(server, static (key, self) => self.CreatePool(key.Name), this);
    }

    /// <summary>Returns the use of a tool's slots in this process, or null if it has none yet.</summary>
    public (int Busy, int Slots, int Waiting)? GetLoad(string name, ToolProvider provider)
    {
        if (FindServer(provider) is { } server)
        {
            return _servers.TryGetValue(server, out var pool) ? (pool.Queue.Running, ToolLimits.SharedRunsPerServer, pool.Queue.Queued) : null;
        }

        return _programs.TryGetValue(name, out var program) ? (program.Pool.Queue.Running, program.Capacity, program.Pool.Queue.Queued) : null;
    }

    /// <summary>Returns the slots and the audience of a tool whose last program has just left and may be restarting, or null.</summary>
    public (SlotPool Pool, Audience Audience)? FindDeparted(string name) =>
        _programs.GetValueOrDefault(name) is { Capacity: 0, Audience: { } audience } program ? (program.Pool, audience) : null;

    /// <summary>Sets the number of calls that the programs of a tool can run concurrently, which is 0 if none is connected.</summary>
    public void SetCapacity(string name, int capacity, Audience audience)
    {
        var program = GetProgram(name);
        program.Capacity = capacity;
        program.Audience = audience;
        program.Pool.Update(isAbsent: capacity == 0);
    }

    /// <summary>Forgets a tool whose programs have not returned.</summary>
    public void Remove(string name)
    {
        if (_programs.TryRemove(name, out var program))
        {
            program.Pool.Queue.RejectAll();
        }
    }

    private static (string Name, bool IsHttp)? FindServer(ToolProvider provider) =>
        provider.Type switch
        {
            HttpRunner.TypeName => (HttpRunner.GetOrigin(provider.Configuration), true),
            McpRunner.TypeName => (McpToolConfiguration.Parse(provider.Configuration).Server, false),
            _ => null,
        };

    private ProgramSlots GetProgram(string name) => _programs.GetOrAdd(name, static (_, time) => new ProgramSlots(time), _time);

    private SlotPool CreatePool(string server) =>
        new(used => GetAllowance(server, used), _time)
        {
            CountElsewhere = caller => ListOtherCalls(server).Where(calls => calls.Caller == caller).Sum(calls => calls.Count),
        };

    private IEnumerable<BackendCalls> ListOtherCalls(string server) => _cluster?.ListOtherCalls(server) ?? [];

    private IEnumerable<BackendCalls> ListHttpCalls() =>
        from server in _servers
        where server.Key.IsHttp
        from holder in server.Value.Queue.ListHolders()
        select new BackendCalls(server.Key.Name, holder.Caller, holder.IsStranger, holder.Slots);

    private int GetAllowance(string server, SlotUsage local)
    {
        var used = local;
        foreach (var other in ListOtherCalls(server))
        {
            used = used with
            {
                Total = used.Total + other.Count,
                Own = used.Own + (other.Caller == used.Caller ? other.Count : 0),
                Strangers = used.Strangers + (other.IsStranger ? other.Count : 0),
            };
        }

        var yieldsToTrusted = used.Strangers < used.Total;
        var free = Math.Max(ToolLimits.SharedRunsPerServer - used.Total, yieldsToTrusted ? 0 : ToolLimits.MinRunsPerCaller - used.Own);

        // Each process may run one call, so that a busy process or a stale count cannot starve it.
        return local.Own + Math.Max(free, local.Total == 0 ? 1 : 0);
    }

    private sealed class ProgramSlots
    {
        public ProgramSlots(TimeProvider time)
        {
            Pool = new SlotPool(used => used.Own + Capacity - used.Total, time);
            Pool.Update(isAbsent: true);
        }

        public SlotPool Pool { get; }
        public int Capacity { get; set; }
        public Audience? Audience { get; set; }
    }
}
