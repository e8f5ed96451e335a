using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>The runner for tools that a program serves over its connection to this peer, as a worker serves tasks. It has no configuration.</summary>
/// <param name="registry">The actor registry, used to find the connected programs.</param>
internal sealed class ConnectionRunner(IReadOnlyActorRegistry registry) : IToolRunner
{
    public string Type => ToolProvider.ConnectionType;

    public bool UsesFileStore => true;

    public Refusal? Validate(string configuration) => null;

    public Task<ToolRunResult> RunAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall? call,
        CancellationToken cancellationToken
    )
    {
        if (UntrustedJson.Sanitize(parameters) is not { } data)
        {
            var message = $"The parameters are nested more than {UntrustedJson.MaxDepth} levels deep or have a duplicate property name.";
            return Task.FromResult(ToolRunResult.Failure(ErrorCodes.InvalidParams, message));
        }

        var id = Guid.CreateVersion7().ToString("N");
        var assign = new WorkerCommands.Assign(call?.Key.Caller ?? "", id, WorkerQueues.ForTool(definition.Name), new TaskMessage([new(data)]), Origin: null)
        {
            OnBehalfOf = call?.Caller ?? WorkCaller.Stranger,
            OnProgress = ProgressReports.ForMessages(call?.OnProgress),
            Traceparent = TraceContext.Current,
        };
        return AgentRunner.AssignAsync(registry, assign, cancellationToken);
    }
}
