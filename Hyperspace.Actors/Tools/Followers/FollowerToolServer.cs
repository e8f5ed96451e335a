using System.Runtime.CompilerServices;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Followers;

/// <summary>
/// Serves the tool calls of buyers and of the leader. The follower declines a call if its replicated state is outdated or the tool is not ready here. The
/// leader then serves the call, so a caller never waits for replication or for a server's download.
/// </summary>
internal sealed class FollowerToolServer(PeerCluster cluster, ToolCatalog catalog, McpServerPool servers, Seller seller, ToolRpc calls, ProviderServices peer)
{
    /// <summary>Applies a change of the replicated registry.</summary>
    public void Update(ToolRegistryState state)
    {
        foreach (var server in state.Servers.Values)
        {
            servers.Add(server.Spec);
        }

        catalog.State = state;
        foreach (var removed in servers.Keys.Except(state.Servers.Keys))
        {
            servers.RemoveAsync(removed).LogFailure(peer.Log, "stop an MCP server");
        }
    }

    /// <summary>Serves <c>tool.purchase</c>. An empty response declines the call before its voucher is examined.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> SellAsync(RpcCall call, [EnumeratorCancellation] CancellationToken stop)
    {
        // Only a journaled payment keeps a call from running in two processes, or under a former leader. Free calls are therefore declined.
        var request = InvocationRouter.ReadHeader(call);
        using var inFlight = cluster.Inbound.TryBegin();
        var maySell = inFlight is not null && cluster.MaySell && request.Voucher is not null && request.Seller == catalog.Self.ToString();
        if (!maySell || !MayBuy(call.Caller.ToString(), request.Tool))
        {
            yield break;
        }

        var tool = await FindReadyToolAsync(request.Tool, stop).ConfigureAwait(false);
        if (tool is not { Definition.Price.IsZero: false })
        {
            yield break;
        }

        CountServedCall();
        await foreach (var frame in calls.InvokeAsync(call, stop).ConfigureAwait(false))
        {
            yield return frame;
        }
    }

    /// <summary>Serves the retry or cancellation of a call that this follower has sold.</summary>
    public async IAsyncEnumerable<object> JoinAsync(JoinInvocation call, [EnumeratorCancellation] CancellationToken stop)
    {
        CountServedCall();
        var rpcCall = new RpcCall(PeerId.Parse(call.Caller), RpcMethods.ToolInvoke, call.Payload, call.Deadline);
        await foreach (var frame in calls.InvokeAsync(rpcCall, stop).ConfigureAwait(false))
        {
            yield return InvocationFrame.From(frame.ToArray());
        }
    }

    /// <summary>Stops a call that this follower has sold.</summary>
    public IAsyncEnumerable<object> StopAsync(StopInvocation call)
    {
        seller.Running.GetValueOrDefault(new(call.Caller, call.RequestId))?.Cancel(call.KeepsChargedRun);
        return AsyncEnumerable.Empty<object>();
    }

    /// <summary>Runs a tool for a call that the leader has validated and charged.</summary>
    public async IAsyncEnumerable<object> RunAsync(RunTool run, [EnumeratorCancellation] CancellationToken stop)
    {
        if (!cluster.Version.Includes(run.Version))
        {
            yield break;
        }

        var tool = await FindReadyToolAsync(run.Tool, stop).ConfigureAwait(false);
        if (tool is null || tool.Provider.Configuration != run.Configuration)
        {
            yield break;
        }

        var started = peer.Time.GetTimestamp();
        var progress = new ProgressReports(peer.Time);
        var call = new PricedCall(new(run.Caller, run.RequestId), ToolPrice.From(tool.Definition)) { OnProgress = progress.Report };
        var running = catalog.Runners.GetRunner(tool.Provider).RunAsync(tool.Definition, run.Configuration, run.Parameters, call, stop);
        while (await progress.ReadAsync(running).ConfigureAwait(false) is { } report)
        {
            yield return report;
        }

        var result = await running.ConfigureAwait(false);
        yield return new ToolRan(result.ToOutcome(peer.Time.GetElapsedTime(started)));
    }

    /// <summary>Returns what this follower offers to strangers.</summary>
    public PublicOffers GetOffers() => new() { HasTools = catalog.State.Tools.Values.Any(tool => tool.Definition.Audience.IsPublic) };

    /// <summary>Counts a call for <c>hyperspace cluster status</c>.</summary>
    public void CountServedCall() => peer.Options.Database?.Status.IncrementServedCalls();

    // A connection can be older than a block or a removal.
    private bool MayBuy(string buyer, string tool) =>
        catalog.State.Tools.TryGetValue(tool, out var found)
        && peer.Directory.IsInAudience(buyer, found.Definition.Audience)
        && (peer.Options.Network != NetworkMode.Circles || peer.Directory.IsKnown(buyer));

    /// <summary>Returns a tool if this follower can run it now. Starts the tool's MCP server in the background if necessary.</summary>
    public async ValueTask<RegisteredTool?> FindReadyToolAsync(string name, CancellationToken stop)
    {
        if (!catalog.State.Tools.TryGetValue(name, out var tool))
        {
            return null;
        }

        var configuration = tool.Provider.Configuration;
        if (tool.Provider.Type == HttpRunner.TypeName)
        {
            return ReplicatedTools.IsReachable(tool, peer.Options.Cluster!.Host, cluster.LeaderAddress!.Host) ? tool : null;
        }

        var server = servers.Find(McpToolConfiguration.Parse(configuration).Server);
        if (server is not { IsConnected: true })
        {
            server?.ConnectAsync(TimeSpan.Zero, ignoreBackoff: false, CancellationToken.None).LogFailure(peer.Log, "start an MCP server");
            return null;
        }

        return await catalog.Runners.GetRunner(tool.Provider).PrepareAsync(tool.Definition, configuration, null, stop).ConfigureAwait(false) is null
            ? tool
            : null;
    }
}
