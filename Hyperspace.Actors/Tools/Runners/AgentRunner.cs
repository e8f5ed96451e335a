using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>The runner for tools that are served by an agent connected to this peer. The configuration is <c>{"taskType": "…"}</c>.</summary>
/// <param name="registry">The actor registry, used to find the connected agents.</param>
internal sealed class AgentRunner(IReadOnlyActorRegistry registry) : IToolRunner
{
    public const string TypeName = ToolProvider.AgentType;

    private static readonly JsonSerializerOptions RelaxedJsonOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public string Type => TypeName;

    public TimeSpan MaxRunDuration => ToolLimits.MaxAgentRunDuration;

    public bool UsesFileStore => true;

    public Refusal? Validate(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        return TaskTypes.IsTaskType(document.RootElement.GetStringOrNull("taskType")) ? null : TaskTypes.CreateRefusal();
    }

    public string WithCaller(string parameters, PeerId? caller)
    {
        var arguments = StrictJson.ParseNode(parameters)!.AsObject();
        var task = arguments["task"] as JsonObject ?? [];
        task["peer"] = caller?.ToString() ?? "";
        arguments["task"] = task.Parent is null ? task : task.DeepClone();
        return arguments.ToJsonString(RelaxedJsonOptions);
    }

    public async Task<ToolRunResult> RunAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall? call,
        CancellationToken cancellationToken
    )
    {
        using var document = StrictJson.Parse(parameters);
        var arguments = document.RootElement;
        var task = document.RootElement.GetProperty("task");
        var data = arguments.TryGetProperty("data", out var dataElement) ? UntrustedJson.Sanitize(dataElement.GetRawText()) : null;
        if (data is null && dataElement.ValueKind != JsonValueKind.Undefined)
        {
            return ToolRunResult.Failure(
                ErrorCodes.InvalidParams,
                $"The task's data is nested more than {UntrustedJson.MaxDepth} levels deep or has a duplicate property name."
            );
        }

        var peer = task.GetStringOrNull("peer") ?? "";
        var workId = task.GetStringOrNull("id") is { Length: > 0 } id ? id : Guid.CreateVersion7().ToString("N");
        var message = TaskMessage.FromParameters(parameters, call?.ConversationOwner ?? peer);
        var assign = new WorkerCommands.Assign(peer, workId, GetTaskType(configuration), message, task.GetRawText())
        {
            Lessons = call?.Lessons,
            OnBehalfOf = call?.Caller ?? WorkCaller.Stranger,
            OnProgress = ProgressReports.ForMessages(call?.OnProgress),
            Traceparent = TraceContext.Current,
        };
        return await AssignAsync(registry, assign, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Passes work to a connected program, and returns its result. Cancellation reaches the program.</summary>
    public static async Task<ToolRunResult> AssignAsync(IReadOnlyActorRegistry actors, WorkerCommands.Assign assign, CancellationToken cancellationToken)
    {
        var workers = actors.Get<ActorKeys.Workers>();
        try
        {
            var done = await workers.AskAsync<TaskDone>(assign, Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false);
            return ToResult(done);
        }
        catch (OperationCanceledException)
        {
            workers.Tell(new WorkerCommands.Cancel(assign.Peer, assign.WorkId), ActorRefs.NoSender);
            throw;
        }
    }

    /// <summary>Converts an agent's result to a tool result. A result that cannot be delivered completely is a failure.</summary>
    public static ToolRunResult ToResult(TaskDone done)
    {
        if (done.Error is { } error)
        {
            return ErrorText.Parse(error) is { Code: ErrorCodes.TooLarge } tooLarge
                ? ToolRunResult.Failure(tooLarge.Code, tooLarge.Message)
                : ToolRunResult.Failure(ErrorCodes.ToolFailed, error, done.IsRejected ? error : "") with
                {
                    IsRejected = done.IsRejected,
                };
        }

        var blocks = done.Blocks.Select(ReadBlock).OfType<ContentBlock>().ToList();
        if (blocks.Count < done.Blocks.Count)
        {
            return ToolRunResult.Failure(
                ErrorCodes.InvalidParams,
                "The task failed, because a block in the worker's result is not an MCP content block with a type."
            );
        }

        using var output = StrictJson.Parse(done.Output ?? "null");
        var structured = output.RootElement.ValueKind == JsonValueKind.String ? null : output.RootElement.GetRawText();
        var text = structured is null ? output.RootElement.GetString()! : "";
        if (blocks.Count > 0 && text.Length > 0)
        {
            blocks.Insert(0, new ContentBlock { Json = new JsonObject { ["type"] = "text", ["text"] = text }.ToJsonString(RelaxedJsonOptions) });
        }

        var run = ToolRunResult.Success(blocks.Count > 0 ? ContentBlocks.ToText(blocks) : text, structured, blocks);
        return run.TruncationNote is null
            ? run with
            {
                RunId = done.RunId,
                RelaysStranger = done.RelaysStranger,
            }
            : ToolRunResult.Failure(
                ErrorCodes.TooLarge,
                $"The task failed, because the worker's result exceeds {ToolLimits.MaxResultBytes} bytes. Request less data, or have the worker return a link."
            );
    }

    private static ContentBlock? ReadBlock(string json)
    {
        using var document = StrictJson.Parse(json);
        return ContentBlocks.Read(document.RootElement);
    }

    private static string GetTaskType(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        return document.RootElement.GetStringOrNull("taskType")!;
    }
}
