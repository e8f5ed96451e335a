using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
#pragma warning disable MCPEXP002
// The SDK's extension points are experimental and may change in its next version.
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using ModelContextProtocol;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Implements the MCP Tasks extension (SEP-2663). If a client supports this extension, calling <c>delegate</c> returns a task whose status the client can poll.
/// Other clients receive a regular tool result. This type stores no state, because it reads the peer's existing tasks, including those started through another
/// API.
/// </summary>
/// <param name="api">The peer's API. It is resolved lazily, because the peer starts after the MCP server.</param>
/// <param name="directory">The user's trust settings, also resolved lazily.</param>
internal sealed class TaskExtension(Lazy<IHyperspaceApi> api, Lazy<IPeerDirectory> directory)
{
    /// <summary>The extension's identifier in the MCP capabilities.</summary>
    public const string Id = "io.modelcontextprotocol/tasks";

    // The first protocol revision that supports extensions. Revisions are dates, so they sort as strings.
    private const string FirstRevision = "2026-07-28";
    private const int DefaultPollIntervalMs = 1000;

    private static readonly JsonTypeInfo<McpTask> TypeInfo =
        (JsonTypeInfo<McpTask>)
            new JsonSerializerOptions(JsonSerializerDefaults.Web)
            {
                DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
                TypeInfoResolver = new DefaultJsonTypeInfoResolver(),
            }.GetTypeInfo(typeof(McpTask));

    private IPeerDirectory ScopedDirectory => directory.Value.In(directory.Value.GetRequestScope());

    /// <summary>Adds the extension to an MCP server.</summary>
    public void AddTo(McpServerOptions options)
    {
        options.Capabilities ??= new ServerCapabilities();
        options.Capabilities.Extensions = new Dictionary<string, object>(StringComparer.Ordinal) { [Id] = new JsonObject() };
        options.Filters.Request.CallToolWithAlternateFilters.Add(
            async (request, next, cancellationToken) =>
                request.MatchedPrimitive is DelegateTool tool && SupportsTasks(request.JsonRpcRequest) && !DelegateTool.IsAnswer(request.Params)
                    ? ToCreateTaskResult(await tool.BeginAsync(request, cancellationToken))
                    : await next(request, cancellationToken)
        );
        options.RequestHandlers =
        [
            CreateHandler("tasks/get", async (id, request, cancellationToken) =>
                ToMcpTask(await api.Value.CallAsync(new RecursiveGet(id), cancellationToken), TaskElicitation.IsSupported(request))
            ),
            CreateHandler("tasks/cancel", async (id, _, cancellationToken) =>
            {
                await api.Value.CallAsync(new RecursiveCancel(id), cancellationToken);
                return null;
            }),
            CreateHandler("tasks/update", async (id, request, cancellationToken) =>
            {
                await TaskElicitation.SubmitAsync(api.Value, id, request.Params?["inputResponses"] as JsonObject ?? [], cancellationToken);
                return null;
            }),
        ];
    }

    private static McpServerRequestHandler CreateHandler(string method, Func<string, JsonRpcRequest, CancellationToken, Task<McpTask?>> handle) =>
        new()
        {
            Method = method,
            RoutingNameParameter = "taskId",
            Handler = async (request, cancellationToken) =>
            {
                if (!SupportsTasks(request.JsonRpcRequest))
                {
                    var requiredCapabilities = new ClientCapabilities
                    {
                        Extensions = new Dictionary<string, object>(StringComparer.Ordinal) { [Id] = new JsonObject() },
                    };
                    throw new MissingRequiredClientCapabilityException(requiredCapabilities, $"{method} requires the client capability {Id}.");
                }

                var id = (request.Params?["taskId"] as JsonValue)?.ToString()
                    ?? throw new McpProtocolException("'taskId' is required.", McpErrorCode.InvalidParams);
                try
                {
                    return await handle(id, request.JsonRpcRequest, cancellationToken) is { } task
                        ? JsonSerializer.SerializeToNode(task, TypeInfo)
                        : new JsonObject { ["resultType"] = "complete" };
                }
                catch (HyperspaceException e)
                {
                    var isClientError = e.Code is ErrorCodes.NotFound or ErrorCodes.InvalidParams;
                    throw new McpProtocolException(e.Message, isClientError ? McpErrorCode.InvalidParams : McpErrorCode.InternalError);
                }
            },
        };

    private static bool SupportsTasks(JsonRpcRequest request) =>
        string.CompareOrdinal(request.Context?.ProtocolVersion, FirstRevision) >= 0 && request.Context?.ClientCapabilities?.Extensions?.ContainsKey(Id) == true;

    private static ResultOrAlternate<CallToolResult> ToCreateTaskResult((TaskResult? Task, CallToolResult Result) started)
    {
        if (started.Task is not { } task)
        {
            return started.Result;
        }

        var message = string.Join('\n', started.Result.Content.OfType<TextContentBlock>().Select(c => c.Text));
        var created = new McpTask(task, "working") { ResultType = "task", StatusMessage = message.Length > 0 ? message : null };
        return ResultOrAlternate<CallToolResult>.FromAlternate(created, TypeInfo);
    }

    // A client without elicitation would poll forever, so its model receives the question as the result of the call.
    private McpTask ToMcpTask(TaskResult task, bool supportsElicitation) =>
        task.Status switch
        {
            "working" => new McpTask(task, "working") { StatusMessage = TaskReport.GetProgress(task, ScopedDirectory) },
            "input-required" when supportsElicitation => new McpTask(task, "input_required")
            {
                InputRequests = TaskElicitation.CreateRequests(task, ScopedDirectory),
            },
            "canceled" => new McpTask(task, "cancelled"),
            _ => new McpTask(task, "completed") { Result = SerializeResult(task) },
        };

    // A failed task is also reported as "completed", with an error result. The status "failed" is reserved for JSON-RPC errors.
    private JsonElement SerializeResult(TaskResult task)
    {
        var result = TaskReport.ToToolResult(task, ScopedDirectory);
        result.ResultType = "complete";
        return JsonSerializer.SerializeToElement(result, McpJsonUtilities.DefaultOptions);
    }

    /// <summary>The wire representation of a task in the Tasks extension.</summary>
    private sealed class McpTask : Result
    {
        public McpTask(TaskResult task, string status)
        {
            TaskId = task.TaskId;
            Status = status;
            CreatedAt = task.StartedAt.UtcDateTime;
            LastUpdatedAt = (task.EndedAt ?? task.StartedAt).UtcDateTime;
            ResultType = "complete";
        }

        public string TaskId { get; }

        public string Status { get; }

        public string? StatusMessage { get; init; }

        public DateTime CreatedAt { get; }

        public DateTime LastUpdatedAt { get; }

        /// <summary>The task's time to live. Always null, which means that the task is available for as long as the peer retains it.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.Never)]
        public long? TtlMs => null;

        public int PollIntervalMs => DefaultPollIntervalMs;

        public JsonObject? InputRequests { get; init; }

        public JsonElement? Result { get; init; }
    }
}
