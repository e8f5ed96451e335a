using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Common;

/// <summary>
/// Identifies the caller and the task that a worker's assignment comes from. The <paramref name="Peer"/> value can be trusted, because it is set by the peer
/// that hosts the worker. All other values come from the caller and are untrusted.
/// </summary>
/// <param name="Peer">The caller's peer id.</param>
/// <param name="Id">The id of the work item.</param>
/// <param name="Task">The id of the caller's task.</param>
/// <param name="Step">The id of the step within that task.</param>
/// <param name="Lineage">The work item's ancestry in the task tree.</param>
internal sealed record WorkOrigin(string Peer, string? Id = null, string? Task = null, string? Step = null, TaskLineage? Lineage = null);

/// <summary>
/// Builds the parameters for calling a tool that performs a step of a task. The <c>message</c> parameter holds text, <c>data</c> holds structured input, and
/// <c>task</c> identifies the caller and the caller's task. A parameter is sent only if the tool declares it. Both local agents and A2A agents use these
/// parameters.
/// </summary>
internal static class WorkerInput
{
    /// <summary>The name of the parameter that holds the task as text.</summary>
    public const string Message = "message";

    /// <summary>The name of the parameter that holds structured input.</summary>
    public const string Data = "data";

    /// <summary>The name of the parameter that identifies the caller, the caller's task and that task's ancestors.</summary>
    public const string Task = "task";

    private const string Files = "files";
    private const string Text = "text";
    private const string Lineage = "lineage";
    private const int MaxCopiedLength = TaskLimits.MaxInputBytes / 4;

    private static readonly JsonSerializerOptions JsonOptions = new(JsonSerializerDefaults.Web)
    {
        RespectRequiredConstructorParameters = true,
        RespectNullableAnnotations = true,
    };

    /// <summary>The input schema of the tool through which an agent on this peer receives tasks.</summary>
    /// <remarks>Tool fingerprints include this text. Any edit invalidates pins of worker tools and marks their lessons as outdated.</remarks>
    public static readonly string Schema = """
        {"type":"object","properties":{
        "message":{"type":"string","description":"What is to be done."},
        "data":{"description":"Its data."},
        "taskId":{"type":"string","maxLength":256,"description":"Set to answer a question."},
        "task":{"type":"object","description":"What the task is a part of; set by peers."}
        },"required":["message"]}
        """.ReplaceLineEndings("");

    /// <summary>Returns whether a tool can be called to perform a step of a task. Such a tool must have a <c>message</c> parameter.</summary>
    public static bool IsSupportedBy(string inputSchema) => GetPropertyNames(inputSchema).Contains(Message);

    /// <summary>Builds the tool's parameters as JSON text.</summary>
    /// <param name="inputSchema">The tool's input schema.</param>
    /// <param name="input">The step's input as JSON text.</param>
    /// <param name="origin">The caller and task that the work belongs to.</param>
    public static string CreateParameters(string inputSchema, string input, WorkOrigin origin)
    {
        var propertyNames = GetPropertyNames(inputSchema);
        var parameters = CreateContent(
            input,
            acceptsData: propertyNames.Contains(Data),
            acceptsFiles: propertyNames.Contains(Files),
            isPeerWorker: propertyNames.Contains(Task)
        );
        if (propertyNames.Contains(Task))
        {
            parameters[Task] = JsonSerializer.SerializeToNode(origin, JsonOptions);
        }

        return parameters.ToText();
    }

    /// <summary>Builds the parameters of the call that answers a worker's question.</summary>
    /// <param name="previous">The parameters of the call that returned the question.</param>
    /// <param name="answer">The answer as JSON text.</param>
    /// <param name="taskId">The worker's id for its task.</param>
    /// <param name="contextId">The worker's id for the conversation, or null.</param>
    public static string CreateAnswer(string previous, string answer, string taskId, string? contextId)
    {
        // Only an A2A agent returns a conversation id, and only an A2A agent has a parameter for files.
        var parameters = CreateContent(answer, acceptsData: true, acceptsFiles: contextId is not null);
        parameters["taskId"] = taskId;
        if (contextId is not null)
        {
            parameters["contextId"] = contextId;
        }

        if (StrictJson.ParseNode(previous) is JsonObject earlier && earlier[Task] is JsonObject origin)
        {
            parameters[Task] = origin.DeepClone();
        }

        return parameters.ToText();
    }

    /// <summary>
    /// Replaces the work item id in a call's parameters, if they contain one. Each call needs a unique id so that it can be canceled individually.
    /// </summary>
    public static string WithWorkId(string parameters, string workId)
    {
        var node = StrictJson.ParseNode(parameters)!;
        if (node[Task] is JsonObject origin)
        {
            origin["id"] = workId;
        }

        return node.ToText();
    }

    /// <summary>
    /// Serializes a task's ancestors and inherited limits, so that they can be stored as the context of a worker's session. Any task that the worker starts in
    /// that session then belongs to the same task tree.
    /// </summary>
    public static string ToSessionContext(TaskLineage lineage) =>
        new JsonObject { [Lineage] = JsonSerializer.SerializeToNode(lineage, JsonOptions) }.ToJsonString();

    /// <summary>
    /// Parses a task's ancestors and inherited limits (its lineage) from a session's context. Returns <see cref="TaskLineage.None"/> if the context has no
    /// lineage.
    /// </summary>
    public static TaskLineage ParseLineage(string? context)
    {
        if (context is null || StrictJson.ParseNode(context) is not JsonObject members || members[Lineage] is not JsonObject lineage)
        {
            return TaskLineage.None;
        }

        return Read<TaskLineage>(lineage.ToJsonString()) ?? TaskLineage.None;
    }

    /// <summary>
    /// Parses the JSON in which a caller describes the task that it is calling a worker for. Returns null if the JSON is missing or malformed.
    /// </summary>
    public static WorkOrigin? ParseOrigin(string? json) => json is null ? null : Read<WorkOrigin>(json);

    private static JsonObject CreateContent(string input, bool acceptsData, bool acceptsFiles, bool isPeerWorker = false)
    {
        var node = StrictJson.ParseNode(input);
        var isText = node?.GetValueKind() == JsonValueKind.String;
        var parameters = new JsonObject { [Message] = isText ? node!.GetValue<string>() : input };
        if (!isText && acceptsData)
        {
            parameters[Data] = node;

            // A worker's peer restores the message from the data. Other agents may read only text, so they receive a copy if it fits.
            if (isPeerWorker || input.Length > MaxCopiedLength)
            {
                parameters[Message] = "";
            }
        }

        if (node is not JsonObject parts || !IsMultipart(parts))
        {
            return parameters;
        }

        // Tools that accept files receive the text, data and files of a message separately. Other tools find the files in their data.
        var sendsFilesAsData = acceptsData && parts.ContainsKey(Files);
        if (acceptsFiles || sendsFilesAsData)
        {
            var text = parts[Text]!.DeepClone();
            if (acceptsFiles)
            {
                parameters = (JsonObject)parts.DeepClone();
                parameters.Remove(Text);
            }

            parameters[Message] = text;
        }

        return parameters;
    }

    // The input of a task that was sent as an A2A message: {"text", "data"?, "files"?}.
    private static bool IsMultipart(JsonObject input) =>
        input.Count > 1 && input[Text]?.GetValueKind() == JsonValueKind.String && input.All(part => IsMessagePart(part.Key, part.Value));

    private static bool IsMessagePart(string name, JsonNode? value) =>
        name switch
        {
            Text or Data => true,
            Files => value is JsonArray files && files.All(IsFile),
            _ => false,
        };

    private static bool IsFile(JsonNode? file)
    {
        if (file is not JsonObject fields)
        {
            return false;
        }

        var hasContent = fields.ContainsKey(Data) || fields.ContainsKey("uri");
        return hasContent && fields.All(f => f.Key is Data or "uri" or "name" or "mimeType");
    }

    private static T? Read<T>(string json)
        where T : class
    {
        try
        {
            StrictJson.Parse(json).Dispose();
            return JsonSerializer.Deserialize<T>(json, JsonOptions);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    // The schema comes from another peer and is untrusted.
    private static HashSet<string> GetPropertyNames(string inputSchema)
    {
        try
        {
            using var schema = StrictJson.Parse(inputSchema);
            if (schema.RootElement.ValueKind != JsonValueKind.Object || !schema.RootElement.TryGetProperty("properties", out var properties))
            {
                return [];
            }

            return properties.ValueKind == JsonValueKind.Object ? [.. properties.EnumerateObject().Select(p => p.Name)] : [];
        }
        catch (JsonException)
        {
            return [];
        }
    }
}
