using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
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

/// <summary>A task whose worker waits for an answer.</summary>
/// <param name="Input">The task's input as JSON text.</param>
/// <param name="Answers">The earlier questions, oldest first.</param>
/// <param name="Question">The open question.</param>
internal sealed record AskedTask(string Input, IReadOnlyList<WorkerAnswer> Answers, (string Text, string? Data) Question);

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

    private const string ContextId = "contextId";
    private const string Lineage = "lineage";
    private const string Input = "input";
    private const string Questions = "questions";
    private const string Question = "question";
    private const string Answer = "answer";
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
    /// <param name="conversation">The ID under which the worker continues a conversation, or null.</param>
    public static string CreateParameters(string inputSchema, string input, WorkOrigin origin, string? conversation = null)
    {
        var propertyNames = GetPropertyNames(inputSchema);
        var parameters = CreateContent(input, acceptsData: propertyNames.Contains(Data), isPeerWorker: propertyNames.Contains(Task));
        if (conversation is not null && propertyNames.Overlaps([ContextId, Task]))
        {
            parameters[ContextId] = conversation;
        }

        if (propertyNames.Contains(Task))
        {
            parameters[Task] = JsonSerializer.SerializeToNode(origin, JsonOptions);
        }

        return parameters.ToText();
    }

    /// <summary>
    /// Builds the parameters of the call that answers a worker's question. Its message is the answer. A tool with the <c>task</c> parameter also receives the
    /// step's input in <c>task.input</c>, and all questions in <c>task.questions</c>, where each but the last has its <c>answer</c>.
    /// </summary>
    /// <param name="previous">The parameters of the call that returned the question.</param>
    /// <param name="input">The step's input as JSON text.</param>
    /// <param name="question">The question.</param>
    /// <param name="answer">The answer as JSON text.</param>
    public static string CreateAnswer(string previous, string input, WorkerQuestion question, string answer)
    {
        var earlier = StrictJson.ParseNode(previous) as JsonObject;
        var parameters = CreateContent(answer, acceptsData: true, isPeerWorker: earlier?[Task] is JsonObject);
        parameters["taskId"] = question.TaskId;
        if ((earlier?[ContextId]?.ToString() ?? question.ContextId) is { } conversation)
        {
            parameters[ContextId] = conversation;
        }

        if (earlier?[Task]?.DeepClone() is JsonObject origin)
        {
            var questions = origin[Questions] as JsonArray ?? [];
            if (questions is [.., JsonObject answered])
            {
                answered[Answer] = (earlier.ContainsKey(Data) ? earlier[Data] : earlier[Message])?.DeepClone();
            }

            questions.Add(new JsonObject { [Question] = question.Text, [Data] = StrictJson.ParseNode(question.Data ?? "null") });
            origin[Input] = StrictJson.ParseNode(input);
            origin[Questions] = questions;
            parameters[Task] = origin;
        }

        return parameters.ToText();
    }

    /// <summary>Returns whether parameters from <see cref="CreateAnswer"/> carry an answer. Both are JSON text.</summary>
    public static bool CarriesAnswer(string parameters, string answer)
    {
        var call = StrictJson.ParseNode(parameters)!;
        var content = CreateContent(answer, acceptsData: true, isPeerWorker: call[Task] is JsonObject);
        return content.Select(member => member.Key).Append(Data).All(name => JsonNode.DeepEquals(content[name], call[name]));
    }

    /// <summary>Reads the task that <see cref="CreateAnswer"/> adds to the <c>task</c> parameter. Returns null if it is missing or malformed.</summary>
    public static AskedTask? ParseAskedTask(string? origin)
    {
        using var document = StrictJson.Parse(origin ?? "{}");
        var input = Find(document.RootElement, Input);
        var questions = document.RootElement.GetArrayOrEmpty(Questions).ToList();
        var answers = questions.SkipLast(1).Select(asked => Find(asked, Answer)).ToList();
        var texts = questions.ConvertAll(asked =>
            (Text: asked.GetStringOrNull(Question) ?? "", Data: Find(asked, Data) is { } data and not "null" ? data : null)
        );
        return input is null || questions.Count == 0 || answers.Contains(null)
            ? null
            : new(input, [.. texts.Zip(answers, (asked, answer) => new WorkerAnswer(asked.Text, asked.Data, answer!))], texts[^1]);

        static string? Find(JsonElement parent, string name) =>
            parent.ValueKind == JsonValueKind.Object && parent.TryGetProperty(name, out var value) ? UntrustedJson.Sanitize(value.GetRawText()) : null;
    }

    /// <summary>Returns whether a call's parameters have the <c>task</c> parameter, in which an answer would carry the whole task.</summary>
    public static bool HasOrigin(string parameters) => StrictJson.ParseNode(parameters) is JsonObject call && call[Task] is JsonObject;

    /// <summary>Returns a call's parameters as those of another task, if they name one.</summary>
    public static string WithTask(string parameters, TaskId task, TaskLineage lineage)
    {
        var node = StrictJson.ParseNode(parameters)!;
        if (node[Task] is JsonObject origin)
        {
            origin[Task] = task.Value;
            origin[Lineage] = JsonSerializer.SerializeToNode(lineage, JsonOptions);
        }

        return node.ToText();
    }

    /// <summary>Returns whether a call's parameters hold its whole task, so that the worker needs no memory of the earlier calls.</summary>
    public static bool HasAskedTask(string parameters) =>
        StrictJson.ParseNode(parameters) is JsonObject call && call[Task] is JsonObject origin && origin.ContainsKey(Questions);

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
        // A caller's context can be plain text.
        if (!StrictJson.LooksLikeJson(context) || StrictJson.TryParseObject(Encoding.UTF8.GetBytes(context!))?[Lineage] is not JsonObject lineage)
        {
            return TaskLineage.None;
        }

        return Read<TaskLineage>(lineage.ToJsonString()) ?? TaskLineage.None;
    }

    /// <summary>
    /// Parses the JSON in which a caller describes the task that it is calling a worker for. Returns null if the JSON is missing or malformed.
    /// </summary>
    public static WorkOrigin? ParseOrigin(string? json) => json is null ? null : Read<WorkOrigin>(json);

    // TaskMessage.FromParameters is the inverse.
    private static JsonObject CreateContent(string input, bool acceptsData, bool isPeerWorker)
    {
        input = isPeerWorker ? input : TaskMessage.WithoutHistory(input);
        var node = StrictJson.ParseNode(input);
        if (node?.GetValueKind() == JsonValueKind.String)
        {
            return new() { [Message] = node };
        }

        // A file in text would vanish, so a tool without data receives it anyway, and its schema decides.
        if (!acceptsData && FileRef.FindAll(input).Count == 0)
        {
            return new() { [Message] = input };
        }

        // Other agents may read only text, so they receive a copy if it fits.
        var needsCopy = !isPeerWorker && input.Length <= MaxCopiedLength && FileRef.FindAll(input).Count == 0;
        return new() { [Message] = needsCopy ? TaskMessage.FromValue(node.ToText()).Summary : "", [Data] = node };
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
