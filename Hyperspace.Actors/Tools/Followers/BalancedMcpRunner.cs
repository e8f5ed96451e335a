using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Followers;

/// <summary>Spreads the stateless MCP calls that reach the leader across the cluster.</summary>
internal sealed class BalancedMcpRunner(McpRunner local, McpServerPool servers, PeerCluster cluster) : IToolRunner
{
    private readonly Lock _gate = new();
    private readonly Dictionary<IActorRef, int> _load = [];

    public string Type => local.Type;

    public Refusal? Validate(string configuration) => local.Validate(configuration);

    public ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, string? caller, CancellationToken cancellationToken) =>
        local.PrepareAsync(definition, configuration, caller, cancellationToken);

    public async Task<ToolRunResult> RunAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall? call,
        CancellationToken cancellationToken
    )
    {
        var canRunAnywhere =
            McpToolConfiguration.Parse(configuration) is { IsStateless: true } config && servers.Find(config.Server) is { Spec.Command: not null };
        var worker = AddCall(canRunAnywhere && call is not null);
        try
        {
            // A declined call still counts for its follower, which would otherwise always look idle.
            if (!worker.Equals(cluster.Outbound.Self))
            {
                var run = new RunTool(call!.Key.Caller, call.Key.RequestId, definition.Name, configuration, parameters, cluster.Version);
                var result = await TryRunAsync(worker, run, call, cancellationToken).ConfigureAwait(false);
                if (result is not null)
                {
                    return result;
                }
            }

            return await local.RunAsync(definition, configuration, parameters, call, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            RemoveCall(worker);
        }
    }

    /// <summary>Runs a tool on a follower. Returns null if the follower declines.</summary>
    private async Task<ToolRunResult?> TryRunAsync(IActorRef follower, RunTool run, PricedCall call, CancellationToken cancellationToken)
    {
        try
        {
            ToolRan? ran = null;
            await foreach (var part in cluster.Outbound.CallAsync(follower, run, cancellationToken).ConfigureAwait(false))
            {
                ran = part as ToolRan;
                if (part is ToolProgress progress)
                {
                    call.OnProgress?.Invoke(progress);
                }
            }

            return ran is null ? null : ToolRunResult.FromOutcome(ran.Outcome);
        }
        catch (RpcException)
        {
            return ToolRunResult.Failure(ErrorCodes.BridgeFailed, "The process that was running the tool failed, so it is unknown whether the tool ran.");
        }
    }

    /// <summary>Counts a call for the least busy process, and returns that process's worker.</summary>
    private IActorRef AddCall(bool canRunAnywhere)
    {
        var followers = canRunAnywhere ? cluster.Outbound.Followers : [];
        var candidates = followers.Count < ClusterLimits.FollowersForDedicatedLeader ? followers.Add(cluster.Outbound.Self) : followers;
        lock (_gate)
        {
            var worker = candidates.MinBy(_load.GetValueOrDefault)!;
            _load[worker] = _load.GetValueOrDefault(worker) + 1;
            return worker;
        }
    }

    private void RemoveCall(IActorRef worker)
    {
        lock (_gate)
        {
            if (--_load[worker] == 0)
            {
                _load.Remove(worker);
            }
        }
    }
}
