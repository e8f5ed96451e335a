using System.Diagnostics;
using System.Runtime.CompilerServices;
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

/// <summary>
/// The tool runner that is used in cluster member processes. Some tools need files, agents or MCP servers that only the gateway process has. This runner
/// forwards calls for those tools to the gateway.
/// </summary>
/// <param name="cluster">The cluster that connects this member to the gateway.</param>
/// <param name="type">The provider type.</param>
/// <param name="localRunner">The local runner for the provider type, or null if the member does not need one.</param>
/// <param name="canRunLocally">
/// Returns whether <paramref name="localRunner"/> can run a tool configuration as well as the gateway can. If null, all tools run on the gateway.
/// </param>
internal sealed class GatewayRunner(PeerCluster cluster, string type, IToolRunner? localRunner = null, Func<string, bool>? canRunLocally = null) : IToolRunner
{
    public string Type => type;

    public TimeSpan MaxRunDuration => localRunner?.MaxRunDuration ?? ToolLimits.MaxRunDuration;

    /// <summary>Registers the handlers with which the gateway process prepares and runs tools on behalf of cluster members.</summary>
    public static void Serve(PeerCluster cluster, ToolCatalog catalog, TimeProvider time)
    {
        cluster.Inbound.HandleUnary<Prepare, Refusal>(
            async (request, stop) =>
                await catalog
                    .Runners.GetRunner(request.Tool.Provider)
                    .PrepareAsync(GetDefinition(request.Tool), request.Tool.Provider.Configuration, request.Caller, stop)
                    .ConfigureAwait(false)
        );
        cluster.Inbound.Handle<Run>(
            (request, stop) =>
                request.WantsProgress
                    ? ProgressReports.InterleaveAsync((report, token) => RespondAsync(request, report, token), progress => new Progressed(progress), time, stop)
                    : RespondAsync(request, null, stop)
        );

        async IAsyncEnumerable<object> RespondAsync(Run request, Action<ToolProgress>? onProgress, [EnumeratorCancellation] CancellationToken stop)
        {
            var (started, provider, definition) = (Stopwatch.GetTimestamp(), request.Tool.Provider, GetDefinition(request.Tool));
            var call = new PricedCall(new CallKey(request.Caller, request.RequestId), ToolPrice.From(definition)) { OnProgress = onProgress };
            var run = await catalog
                .Runners.GetRunner(provider)
                .RunAsync(definition, provider.Configuration, request.Parameters, call, stop)
                .ConfigureAwait(false);
            yield return new Ran(run.ToOutcome(Stopwatch.GetElapsedTime(started)));
        }

        // A paid call must run even if the tool has since been changed or removed.
        ToolDefinition GetDefinition(Tool tool) =>
            catalog.State.Tools.GetValueOrDefault(tool.Name) is { } known && known.Provider == tool.Provider
                ? known.Definition with
                {
                    Price = tool.Price,
                }
                : new ToolDefinition(tool.Name, "", [], "{}", tool.Price);
    }

    public Refusal? Validate(string configuration) => throw new InvalidOperationException("Only the gateway can register tools.");

    public string WithCaller(string parameters, PeerId? caller) => localRunner?.WithCaller(parameters, caller) ?? parameters;

    public ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken) =>
        PrepareAsync(definition, configuration, caller: null, cancellationToken);

    public async ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, string? caller, CancellationToken cancellationToken) =>
        canRunLocally?.Invoke(configuration) == true
            ? await localRunner!.PrepareAsync(definition, configuration, cancellationToken).ConfigureAwait(false)
            : await cluster
                .Outbound.AskAsync<Refusal>(cluster.Gateway, new Prepare(CreateToolReference(definition, configuration), caller), cancellationToken)
                .ConfigureAwait(false);

    public Task<ToolRunResult> RunAsync(ToolDefinition definition, string configuration, string parameters, CancellationToken cancellationToken) =>
        throw new InvalidOperationException("A cluster member needs the details of the call to run a tool. Use the overload that takes a PricedCall.");

    public async Task<ToolRunResult> RunAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall call,
        CancellationToken cancellationToken
    )
    {
        if (canRunLocally?.Invoke(configuration) == true)
        {
            return await localRunner!.RunAsync(definition, configuration, parameters, call, cancellationToken).ConfigureAwait(false);
        }

        try
        {
            var run = new Run(CreateToolReference(definition, configuration), parameters, call.Key.Caller, call.Key.RequestId, call.OnProgress is not null);
            Ran? ran = null;
            await foreach (var part in cluster.Outbound.CallAsync(cluster.Gateway, "", run, cancellationToken).ConfigureAwait(false))
            {
                if (part is Progressed progressed)
                {
                    call.OnProgress?.Invoke(progressed.Progress);
                }
                else
                {
                    ran = (Ran)part;
                }
            }

            return ToolRunResult.FromOutcome(ran!.Outcome);
        }
        catch (RpcException e)
        {
            return ToolRunResult.Failure(ErrorCodes.Internal, $"The provider's leader process did not return a result ({e.Status}).");
        }
    }

    private Tool CreateToolReference(ToolDefinition definition, string configuration) =>
        new(definition.Name, definition.Price, new ToolProvider(type, configuration));

    /// <summary>
    /// Identifies a tool in messages to the gateway process. The tool's description and schema are omitted, because the gateway already has them.
    /// </summary>
    internal sealed record Tool(string Name, Contracts.Money.Amount Price, ToolProvider Provider) : IInternalMessage;

    /// <summary>
    /// A message that asks the leader process whether a tool is ready to run. The reply is a <see cref="Refusal"/> if the tool cannot run now.
    /// </summary>
    internal sealed record Prepare(Tool Tool, string? Caller) : IInternalMessage;

    /// <summary>A message that asks the leader process to run a tool. The reply is any progress, followed by a <see cref="Ran"/> message.</summary>
    internal sealed record Run(Tool Tool, string Parameters, string Caller, string RequestId, bool WantsProgress) : IInternalMessage;

    internal sealed record Progressed(ToolProgress Progress) : IInternalMessage;

    internal sealed record Ran(ToolOutcome Outcome) : IInternalMessage;
}
