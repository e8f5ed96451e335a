using System.Diagnostics;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>At a member: has the gateway run tools that need its files, its agents or its MCP servers.</summary>
/// <param name="cluster">Leads to the gateway.</param>
/// <param name="type">The provider type.</param>
/// <param name="here">The runner of that type; null: a member needs none.</param>
/// <param name="runsHere">Whether <paramref name="here"/> runs a tool of that configuration as well as the gateway would; null: none.</param>
internal sealed class GatewayRunner(PeerCluster cluster, string type, IToolRunner? here = null, Func<string, bool>? runsHere = null) : IToolRunner
{
    public string Type => type;

    public TimeSpan LongestRun => here?.LongestRun ?? ToolLimits.RunTime;

    /// <summary>At the gateway: runs them.</summary>
    public static void Serve(PeerCluster cluster, ToolCatalog catalog)
    {
        cluster.Inbound.HandleOnce<Prepare>(
            async (asked, stop) =>
                await catalog
                    .Runners.For(asked.Tool.Provider)
                    .PrepareAsync(DefinitionOf(asked.Tool), asked.Tool.Provider.Configuration, stop)
                    .ConfigureAwait(false)
        );
        cluster.Inbound.HandleOnce<Run>(
            async (asked, stop) =>
            {
                var (started, provider, definition) = (Stopwatch.GetTimestamp(), asked.Tool.Provider, DefinitionOf(asked.Tool));
                var call = new PricedCall(new CallKey(asked.Caller, asked.RequestId), ToolPrice.Of(definition));
                var run = await catalog.Runners.For(provider).RunAsync(definition, provider.Configuration, asked.Parameters, call, stop).ConfigureAwait(false);
                return new Ran(run.ToOutcome(Stopwatch.GetElapsedTime(started)));
            }
        );

        // What was paid for runs, also when it has been changed or removed since.
        ToolDefinition DefinitionOf(Tool tool) =>
            catalog.State.Tools.GetValueOrDefault(tool.Name) is { } known && known.Provider == tool.Provider
                ? known.Definition with
                {
                    Price = tool.Price,
                }
                : new ToolDefinition(tool.Name, "", [], "{}", tool.Price);
    }

    public Refusal? Accept(string configuration) => throw new InvalidOperationException("Only the gateway registers tools.");

    public string WithCaller(string parameters, PeerId? caller) => here?.WithCaller(parameters, caller) ?? parameters;

    public async ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken) =>
        runsHere?.Invoke(configuration) == true
            ? await here!.PrepareAsync(definition, configuration, cancellationToken).ConfigureAwait(false)
            : (Refusal?)
                await cluster.Outbound.AskAsync(cluster.Gateway, new Prepare(ToolOf(definition, configuration)), cancellationToken).ConfigureAwait(false);

    public Task<ToolRun> RunAsync(ToolDefinition definition, string configuration, string parameters, CancellationToken cancellationToken) =>
        throw new InvalidOperationException("A member runs tools for callers only.");

    public async Task<ToolRun> RunAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall call,
        CancellationToken cancellationToken
    )
    {
        if (runsHere?.Invoke(configuration) == true)
        {
            return await here!.RunAsync(definition, configuration, parameters, call, cancellationToken).ConfigureAwait(false);
        }

        try
        {
            var run = new Run(ToolOf(definition, configuration), parameters, call.Key.Caller, call.Key.RequestId);
            return ToolRun.Of(((Ran)(await cluster.Outbound.AskAsync(cluster.Gateway, run, cancellationToken).ConfigureAwait(false))!).Outcome);
        }
        catch (RpcException e)
        {
            return ToolRun.Failure(ErrorCodes.Internal, e.Message);
        }
    }

    private Tool ToolOf(ToolDefinition definition, string configuration) => new(definition.Name, definition.Price, new ToolProvider(type, configuration));

    /// <summary>A tool without its description and schema, which the gateway has.</summary>
    internal sealed record Tool(string Name, Contracts.Money.Amount Price, ToolProvider Provider) : IInternalMessage;

    /// <summary>Answered with a <see cref="Refusal"/> when the tool can't run now.</summary>
    internal sealed record Prepare(Tool Tool) : IInternalMessage;

    /// <summary>Answered with <see cref="Ran"/>.</summary>
    internal sealed record Run(Tool Tool, string Parameters, string Caller, string RequestId) : IInternalMessage;

    internal sealed record Ran(ToolOutcome Outcome) : IInternalMessage;
}
