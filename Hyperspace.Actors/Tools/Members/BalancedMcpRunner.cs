using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>Spreads the stateless MCP calls of local agents and HTTP buyers across the cluster. Runs in the leader.</summary>
internal sealed class BalancedMcpRunner(McpRunner local, McpServerPool servers, PeerCluster cluster, CallBalancer balancer) : IToolRunner
{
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
        using var assignment = canRunAnywhere && call is not null && !balancer.IsOnLeader(call.Key) ? balancer.Select(call.Key, canRunAnywhere) : null;
        if (assignment?.Member is { } member)
        {
            try
            {
                var run = new RunTool(WorkHeader.Create(cluster, call!.Key, definition.Name), configuration, parameters);
                ToolRan? ran = null;
                await foreach (var part in cluster.Outbound.CallAsync(member, run, cancellationToken).ConfigureAwait(false))
                {
                    ran = part as ToolRan;
                    if (part is ToolProgress progress)
                    {
                        call.OnProgress?.Invoke(progress);
                    }
                }

                if (ran is not null)
                {
                    return ToolRunResult.FromOutcome(ran.Outcome);
                }
            }
            catch (RpcException)
            {
                return ToolRunResult.Failure(ErrorCodes.BridgeFailed, "The process that was running the tool failed, so it is unknown whether the tool ran.");
            }

            assignment.MoveToLeader();
        }

        return await local.RunAsync(definition, configuration, parameters, call, cancellationToken).ConfigureAwait(false);
    }
}
