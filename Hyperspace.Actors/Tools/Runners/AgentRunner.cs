using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>The runner for tools that are served by an agent connected to this peer. The configuration is <c>{"taskType": "…"}</c>.</summary>
/// <param name="registry">The actor registry, used to find the connected agents.</param>
internal sealed class AgentRunner(IReadOnlyActorRegistry registry) : IToolRunner
{
    public const string TypeName = "agent";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);
    private static readonly JsonSerializerOptions RelaxedJsonOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public string Type => TypeName;

    public TimeSpan MaxRunDuration => ToolLimits.MaxAgentRunDuration;

    public Refusal? Validate(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        return TaskTypes.IsTaskType(document.RootElement.GetStringOrNull("taskType")) ? null : TaskTypes.CreateRefusal();
    }

    public async ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken) =>
        await registry
            .Get<ActorKeys.Workers>()
            .Ask<object>(new WorkerCommands.CheckAvailability(GetTaskType(configuration)), Timeout, cancellationToken)
            .ConfigureAwait(false) as Refusal;

    public string WithCaller(string parameters, PeerId? caller)
    {
        var arguments = StrictJson.ParseNode(parameters)!.AsObject();
        var task = arguments["task"] as JsonObject ?? [];
        task["peer"] = caller?.ToString() ?? "";
        arguments["task"] = task.Parent is null ? task : task.DeepClone();
        return arguments.ToJsonString(RelaxedJsonOptions);
    }

    public async Task<ToolRunResult> RunAsync(ToolDefinition definition, string configuration, string parameters, CancellationToken cancellationToken)
    {
        using var document = StrictJson.Parse(parameters);
        var (arguments, task) = (document.RootElement, document.RootElement.GetProperty("task"));
        var data = arguments.TryGetProperty("data", out var dataElement) ? UntrustedJson.Sanitize(dataElement.GetRawText()) : null;
        if (data is null && dataElement.ValueKind != JsonValueKind.Undefined)
        {
            return ToolRunResult.Failure(
                ErrorCodes.InvalidParams,
                $"The task's data is nested more than {UntrustedJson.MaxDepth} levels deep or has a duplicate property name."
            );
        }

        var (peer, workId) = (task.GetStringOrNull("peer") ?? "", task.GetStringOrNull("id") is { Length: > 0 } id ? id : Guid.CreateVersion7().ToString("N"));
        var assign = new WorkerCommands.Assign(peer, workId, GetTaskType(configuration), arguments.GetStringOrNull("message") ?? "", data, task.GetRawText())
        {
            Traceparent = TraceContext.Current,
        };
        var workers = registry.Get<ActorKeys.Workers>();
        try
        {
            var done = await workers.Ask<TaskDone>(assign, System.Threading.Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false);
            return ToResult(done);
        }
        catch (OperationCanceledException)
        {
            workers.Tell(new WorkerCommands.Cancel(peer, workId), ActorRefs.NoSender);
            throw;
        }
    }

    private static ToolRunResult ToResult(TaskDone done)
    {
        if (done.Error is { } error)
        {
            return ToolRunResult.Failure(ErrorCodes.ToolFailed, error);
        }

        using var output = StrictJson.Parse(done.Output ?? "null");
        return output.RootElement.ValueKind == JsonValueKind.String
            ? ToolRunResult.Success(output.RootElement.GetString()!)
            : ToolRunResult.Success(output.RootElement.GetRawText(), output.RootElement.GetRawText());
    }

    private static string GetTaskType(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        return document.RootElement.GetStringOrNull("taskType")!;
    }
}
