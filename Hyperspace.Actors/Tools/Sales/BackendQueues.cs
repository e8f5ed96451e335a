using System.Collections.Concurrent;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>
/// Limits the concurrent calls to each tool's server. A server may handle one call at a time, and its own queue would not be fair. An HTTP server's limits
/// count the calls of all processes of a cluster, whereas each process has its own MCP servers. This type is thread-safe.
/// </summary>
internal sealed class BackendQueues
{
    private readonly ConcurrentDictionary<(string Name, bool IsHttp), FairQueue> _queues = new();
    private readonly IPeerDirectory _directory;
    private readonly SharedSales? _cluster;

    public BackendQueues(IPeerDirectory directory, SharedSales? cluster)
    {
        _directory = directory;
        _cluster = cluster;
        cluster?.ListOwnCalls = ListHttpCalls;
        cluster?.CallsChanged += () => _queues.Values.ToList().ForEach(queue => queue.StartWaiting());
    }

    /// <summary>Waits for a caller's turn. Returns null for a tool that has no server.</summary>
    public async ValueTask<IDisposable?> EnterAsync(ToolProvider provider, string caller, CancellationToken cancellationToken)
    {
        if (provider.Type is not (McpRunner.TypeName or HttpRunner.TypeName))
        {
            return null;
        }

        var isHttp = provider.Type == HttpRunner.TypeName;
        var name = isHttp ? HttpRunner.GetOrigin(provider.Configuration) : McpToolConfiguration.Parse(provider.Configuration).Server;
        var queue = _queues.GetOrAdd((name, isHttp), static (backend, self) => new FairQueue(used => self.HasSlot(backend.Name, used)), this);
        var turn = await queue.EnterAsync(caller, !_directory.IsTrusted(caller), cancellationToken).ConfigureAwait(false);
        _cluster?.OnCallStarted();
        return turn;
    }

    private IEnumerable<BackendCalls> ListHttpCalls() =>
        from queue in _queues
        where queue.Key.IsHttp
        from holder in queue.Value.ListHolders()
        select new BackendCalls(queue.Key.Name, holder.Caller, holder.IsStranger, holder.Slots);

    private bool HasSlot(string backend, SlotUsage used)
    {
        // Each process may run one call, so that a busy process or a stale count cannot starve it.
        foreach (var other in _cluster is null || used.Total == 0 ? [] : _cluster.ListOtherCalls(backend))
        {
            var isOwn = other.Caller == used.Caller;
            used = used with
            {
                Own = used.Own + (isOwn ? other.Count : 0),
                Strangers = used.Strangers + (other.IsStranger ? other.Count : 0),
                IsShared = used.IsShared || !isOwn,
            };
        }

        return used.Own < (used.IsShared ? ToolLimits.MaxRunsPerCallerWhenShared : ToolLimits.MaxRunsPerCaller)
            && (used.Strangers is null or < StrangerLimits.MaxRunsPerBackend || _directory.Circles.Count + _directory.TrustedPeers.Count == 0);
    }
}
