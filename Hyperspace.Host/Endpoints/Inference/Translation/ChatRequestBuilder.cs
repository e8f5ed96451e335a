using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>A piece of a message's content: text, or the URL of an image.</summary>
internal readonly record struct PromptPart(string Value, bool IsImage = false, string? Detail = null);

/// <summary>
/// Builds a chat completions request from the pieces of another API's request. Many chat templates accept only one system message, at the start, and no
/// consecutive messages of one role, so such messages are merged.
/// </summary>
/// <param name="source">The other API's request.</param>
internal sealed class ChatRequestBuilder(JsonElement source)
{
    private const int MaxOptionalValueLength = 32;

    // These fields tune an answer. Without any other, such as a schema or a stop sequence, the answer would be wrong.
    private static readonly string[] OptionalFields = ["reasoning_effort", "verbosity", "temperature", "top_p", "top_k", "parallel_tool_calls"];

    private readonly JsonObject _request = [];
    private readonly List<Turn> _turns = [];
    private readonly Dictionary<string, int> _openCalls = [];
    private readonly OrderedDictionary<string, JsonObject> _tools = [];
    private Turn? _current;

    /// <summary>Converts a JSON value to a node. A missing value yields null.</summary>
    public static JsonNode? ToNode(JsonElement? value) =>
        value?.ValueKind switch
        {
            null => null,
            JsonValueKind.Object => JsonObject.Create(value.Value),
            JsonValueKind.Array => JsonArray.Create(value.Value),
            _ => JsonValue.Create(value.Value),
        };

    /// <summary>Returns a string property that the API requires.</summary>
    /// <exception cref="ModelRequestException">The property is missing or is not a string.</exception>
    public static string RequireString(JsonElement parent, string name) =>
        parent.FindString(name) ?? throw ModelRequestException.Invalid($"Invalid {name} in {parent.FindString("type") ?? "an object"}: expected a string.");

    /// <summary>Reads content that is a string or an array of parts. The part types of the Responses and Messages APIs do not conflict.</summary>
    /// <exception cref="ModelRequestException">The chat API cannot express the content.</exception>
    public static IEnumerable<PromptPart> ReadParts(JsonElement? content) =>
        content?.ValueKind switch
        {
            JsonValueKind.String => [new(content.Value.GetString()!)],
            JsonValueKind.Array or JsonValueKind.Null or null => content.EnumerateItems().SelectMany(ReadBlock),
            _ => throw ModelRequestException.Invalid("Invalid content: expected a string or an array of blocks."),
        };

    public static IEnumerable<PromptPart> ReadBlock(JsonElement block)
    {
        var source = block.FindMember("source") ?? default;
        return (block.FindString("type"), source.FindString("type")) switch
        {
            ("text" or "input_text" or "output_text", _) => [new(RequireString(block, "text"))],
            // Codex labels a model's message to a subagent as encrypted, but only OpenAI encrypts it.
            (("refusal" or "encrypted_content") and var field, _) => [new(RequireString(block, field))],
            ("input_image", _) => [new(RequireString(block, "image_url"), IsImage: true, block.FindString("detail"))],
            ("image", "base64") => [new($"data:{RequireString(source, "media_type")};base64,{RequireString(source, "data")}", IsImage: true)],
            ("image", "url") => [new(RequireString(source, "url"), IsImage: true)],
            ("document", "text") => [new(RequireString(source, "data"))],
            ("document", "content") => ReadParts(source.FindMember("content")),
            ("search_result", _) => ReadParts(block.FindMember("content")),
            ("tool_reference", _) => [new($"The tool {RequireString(block, "tool_name")} is available.")],
            var (type, _) => throw ModelRequestException.Invalid($"Unsupported content block '{type}'. Send text, or an image as base64 data or a URL."),
        };
    }

    /// <summary>Validates a chat completions request.</summary>
    /// <exception cref="ModelRequestException">The request is invalid.</exception>
    public static ChatRequest Validate(JsonObject json)
    {
        if (!ChatRequest.TryCreate(json, out var request, out var error))
        {
            throw new ModelRequestException(error);
        }

        return request;
    }

    /// <summary>Returns an entry of a message's <c>tool_calls</c>.</summary>
    public static JsonObject CreateCall(string? id, string? name, string arguments) =>
        new()
        {
            ["id"] = id,
            ["type"] = "function",
            ["function"] = new JsonObject { ["name"] = name, ["arguments"] = arguments },
        };

    /// <summary>Sets a field of the request. A null value is not sent.</summary>
    public void Set(string name, JsonNode? value) => _request[name] = value;

    /// <summary>Copies fields that have the same name and meaning in both APIs.</summary>
    public void Copy(params ReadOnlySpan<string> names)
    {
        foreach (var name in names)
        {
            Set(name, ToNode(source.FindMember(name)));
        }
    }

    /// <summary>Adds content to the conversation. A system message after the start of the conversation becomes a user message.</summary>
    /// <exception cref="ModelRequestException">The role is unknown.</exception>
    public void AddContent(string? role, IEnumerable<PromptPart> parts)
    {
        role = role switch
        {
            "system" or "developer" => _turns is [] or [{ Role: "system" }] ? "system" : "user",
            "user" or "assistant" => role,
            _ => throw ModelRequestException.Invalid("Invalid role: expected user, assistant, system or developer."),
        };
        foreach (var part in parts.Where(part => part.Value.Length > 0 || role == "user"))
        {
            Continue(role).Parts.Add(part);
        }
    }

    public void AddReasoning(string text)
    {
        if (text.Length > 0)
        {
            Continue("assistant").Reasoning.Add(text);
        }
    }

    public void AddCall(string id, string name, string arguments)
    {
        _openCalls[id] = _openCalls.GetValueOrDefault(id) + 1;
        Continue("assistant").Calls.Add(CreateCall(id, name, arguments));
    }

    /// <summary>Adds a tool's result. A call can have only one tool message, without images, so images and further output follow in a user message.</summary>
    public void AddResult(string id, IEnumerable<PromptPart> parts)
    {
        if (_openCalls.GetValueOrDefault(id) == 0)
        {
            AddContent("user", parts.Prepend(new PromptPart($"Output of tool call {id}:")));
            return;
        }

        var byIsImage = parts.ToLookup(part => part.IsImage);
        _openCalls[id]--;
        _turns.Add(new Turn("tool", id));
        _turns[^1].Parts.AddRange(byIsImage[false]);

        // A user message continues past a result, because ChatRequest moves the result up to its call.
        if (_current?.Role != "user")
        {
            _current = null;
        }

        AddContent("user", byIsImage[true]);
    }

    /// <summary>Adds a function tool.</summary>
    /// <exception cref="ModelRequestException">Another tool has the same name.</exception>
    public void AddTool(string name, string? description, JsonNode? parameters, bool isStrict)
    {
        var function = new JsonObject { ["name"] = name };
        if (description is not null)
        {
            function["description"] = description;
        }

        function["parameters"] = parameters ?? new JsonObject { ["type"] = "object", ["properties"] = new JsonObject() };
        if (isStrict)
        {
            function["strict"] = true;
        }

        if (!_tools.TryAdd(name, new JsonObject { ["type"] = "function", ["function"] = function }))
        {
            throw ModelRequestException.Invalid($"Invalid tools: two tools are named '{name}'. Rename one of them.");
        }
    }

    /// <summary>Requires a call of one tool. Add the tools first.</summary>
    /// <exception cref="ModelRequestException">No function tool has the name.</exception>
    public void RequireTool(string? name)
    {
        if (name is null || !_tools.ContainsKey(name))
        {
            throw ModelRequestException.Invalid("Invalid tool_choice: expected the name of a tool that the client runs. Hosted tools are not available.");
        }

        var function = new JsonObject { ["name"] = name };
        Set("tool_choice", new JsonObject { ["type"] = "function", ["function"] = function });
    }

    /// <summary>Requires output that matches the <c>schema</c> of a format object.</summary>
    public void RequireSchema(JsonElement format)
    {
        var schema = JsonObject.Create(format)!;
        schema.Remove("type");
        schema["name"] ??= "response";
        Set("response_format", new JsonObject { ["type"] = "json_schema", ["json_schema"] = schema });
    }

    /// <exception cref="ModelRequestException">The request is invalid.</exception>
    public ChatRequest Build()
    {
        Set("messages", new JsonArray([.. _turns.Select(turn => turn.ToJson())]));
        if (_tools.Count > 0)
        {
            Set("tools", new JsonArray([.. _tools.Values]));
        }
        else if (_request["tool_choice"]?.ToString() != "required")
        {
            // Backends reject these fields in a request without tools. Validation refuses a required call.
            _request.Remove("tool_choice");
            _request.Remove("parallel_tool_calls");
        }

        return Validate(_request) with
        {
            OptionalFields = OptionalFields.Where(IsWellFormed).ToDictionary(name => name, name => _request[name]!.ToJsonString()),
        };
    }

    // A malformed value is not optional, so that the client receives its error.
    private bool IsWellFormed(string name) =>
        _request[name] is { } value
        && value.ToJsonString().Length <= MaxOptionalValueLength
        && name switch
        {
            "reasoning_effort" or "verbosity" => value.GetValueKind() == JsonValueKind.String,
            "parallel_tool_calls" => value.GetValueKind() is JsonValueKind.True or JsonValueKind.False,
            _ => value.GetValueKind() == JsonValueKind.Number,
        };

    private Turn Continue(string role)
    {
        if (_current?.Role != role)
        {
            _current = new Turn(role, CallId: null);
            _turns.Add(_current);
        }

        return _current;
    }

    private sealed record Turn(string Role, string? CallId)
    {
        public List<PromptPart> Parts { get; } = [];

        public List<string> Reasoning { get; } = [];

        public JsonArray Calls { get; } = [];

        public JsonObject ToJson()
        {
            var message = new JsonObject
            {
                ["role"] = Role,
                ["content"] = Parts.Exists(part => part.IsImage)
                    ? new JsonArray([.. Parts.Select(CreatePart)])
                    : string.Join("\n\n", Parts.Select(part => part.Value)),
            };
            if (CallId is not null)
            {
                message["tool_call_id"] = CallId;
            }

            if (Reasoning.Count > 0)
            {
                message["reasoning_content"] = string.Join("\n\n", Reasoning);
            }

            if (Calls.Count > 0)
            {
                message["tool_calls"] = Calls;
            }

            return message;
        }

        private static JsonObject CreateImage(PromptPart image) =>
            image.Detail is null ? new() { ["url"] = image.Value } : new() { ["url"] = image.Value, ["detail"] = image.Detail };

        private static JsonObject CreatePart(PromptPart part) =>
            part.IsImage ? new() { ["type"] = "image_url", ["image_url"] = CreateImage(part) } : new() { ["type"] = "text", ["text"] = part.Value };
    }
}
