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
    private static readonly JsonSerializerOptions Readable = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public string Type => TypeName;

    public TimeSpan LongestRun => ToolLimits.WorkTime;

    public Refusal? Accept(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        return TaskTypes.IsTaskType(document.RootElement.TextOf("taskType")) ? null : TaskTypes.CreateRefusal();
    }

    public async ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken) =>
        await registry.Get<ActorKeys.Workers>().Ask<object>(new WorkerCommands.CheckAvailability(TaskTypeOf(configuration)), Timeout, cancellationToken).ConfigureAwait(false)
        as Refusal;

    public string WithCaller(string parameters, PeerId? caller)
    {
        var asked = StrictJson.ParseNode(parameters)!.AsObject();
        var task = asked["task"] as JsonObject ?? [];
        task["peer"] = caller?.ToString() ?? "";
        asked["task"] = task.Parent is null ? task : task.DeepClone();
        return asked.ToJsonString(Readable);
    }

    public async Task<ToolRun> RunAsync(ToolDefinition definition, string configuration, string parameters, CancellationToken cancellationToken)
    {
        using var document = StrictJson.Parse(parameters);
        var (asked, task) = (document.RootElement, document.RootElement.GetProperty("task"));
        var data = asked.TryGetProperty("data", out var given) ? UntrustedJson.Sanitize(given.GetRawText()) : null;
        if (data is null && given.ValueKind != JsonValueKind.Undefined)
        {
            return ToolRun.Failure(ErrorCodes.InvalidParams, $"The task's data is nested more than {UntrustedJson.MaxDepth} levels deep or has a duplicate property name.");
        }

        var (peer, workId) = (task.TextOf("peer") ?? "", task.TextOf("id") is { Length: > 0 } id ? id : Guid.CreateVersion7().ToString("N"));
        var assign = new WorkerCommands.Assign(peer, workId, TaskTypeOf(configuration), asked.TextOf("message") ?? "", data, task.GetRawText())
        {
            Traceparent = TraceContext.Current,
        };
        var workers = registry.Get<ActorKeys.Workers>();
        try
        {
            var done = await workers.Ask<TaskDone>(assign, System.Threading.Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false);
            return RunOf(done);
        }
        catch (OperationCanceledException)
        {
            workers.Tell(new WorkerCommands.Cancel(peer, workId), ActorRefs.NoSender);
            throw;
        }
    }

    private static ToolRun RunOf(TaskDone done)
    {
        if (done.Error is { } error)
        {
            return ToolRun.Failure(ErrorCodes.ToolFailed, error);
        }

        using var output = StrictJson.Parse(done.Output ?? "null");
        return output.RootElement.ValueKind == JsonValueKind.String
            ? ToolRun.Success(output.RootElement.GetString()!)
            : ToolRun.Success(output.RootElement.GetRawText(), output.RootElement.GetRawText());
    }

    private static string TaskTypeOf(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        return document.RootElement.TextOf("taskType")!;
    }
}
