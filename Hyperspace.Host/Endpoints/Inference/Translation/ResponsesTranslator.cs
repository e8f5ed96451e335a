using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using static Hyperspace.Host.Endpoints.Inference.Translation.ChatRequestBuilder;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>A tool as a client of the Responses API declared it.</summary>
/// <param name="Name">The tool's name within its namespace.</param>
/// <param name="Namespace">The tool's namespace, or null.</param>
/// <param name="IsCustom">Whether the tool takes free-form text. The model sees a function with one string parameter, <c>input</c>.</param>
internal sealed record DeclaredTool(string Name, string? Namespace, bool IsCustom)
{
    /// <summary>The function name that the model sees. <c>functions</c> is the default namespace.</summary>
    public string FunctionName => Namespace is null or "functions" ? Name : $"{Namespace.TrimEnd('_')}__{Name}";
}

/// <summary>A translated request of the Responses API.</summary>
/// <param name="Body">The client's request.</param>
/// <param name="Chat">The chat completions request.</param>
/// <param name="Items">The conversation's items, with all references resolved.</param>
/// <param name="Tools">The client's tools by function name.</param>
internal sealed record ResponsesRequest(JsonElement Body, ChatRequest Chat, IReadOnlyList<JsonElement> Items, IReadOnlyDictionary<string, DeclaredTool> Tools)
{
    /// <summary>Whether later requests may refer to the response.</summary>
    public bool IsStored => Body.FindMember("store")?.ValueKind != JsonValueKind.False;
}

/// <summary>Translates a request of OpenAI's Responses API to a chat completions request.</summary>
internal static class ResponsesTranslator
{
    /// <summary>Translates a request.</summary>
    /// <param name="body">The request.</param>
    /// <param name="findStored">Returns the items of an earlier response or output item by its ID, or null.</param>
    /// <exception cref="ModelRequestException">The request is invalid, refers to an unknown item, or needs a feature that only OpenAI hosts.</exception>
    public static ResponsesRequest Translate(JsonElement body, Func<string, IReadOnlyList<JsonElement>?> findStored)
    {
        foreach (var name in (ReadOnlySpan<string>)["background", "conversation", "prompt"])
        {
            if (body.FindMember(name)?.ValueKind is not (null or JsonValueKind.Null or JsonValueKind.False))
            {
                throw ModelRequestException.Invalid($"The {name} parameter is not supported. Remove it, and use input or previous_response_id for history.");
            }
        }

        var chat = new ChatRequestBuilder(body);
        chat.Copy("model", "temperature", "top_p", "parallel_tool_calls");
        chat.Set("max_tokens", ToNode(body.FindMember("max_output_tokens")));
        chat.Set("verbosity", body.FindMember("text")?.FindString("verbosity"));
        var items = ResolveItems(body, findStored);
        var settings = items.Where(item => GetItemType(item) == "configuration_update").Prepend(body).ToList();
        chat.Set("reasoning_effort", settings.Select(update => update.FindMember("reasoning")?.FindString("effort")).OfType<string>().LastOrDefault());
        var format = settings.Select(update => update.FindMember("text")?.FindMember("format")).OfType<JsonElement>().LastOrDefault();
        chat.Set("response_format", format.FindString("type") == "json_object" ? ToNode(format) : null);
        if (format.FindString("type") == "json_schema")
        {
            chat.RequireSchema(format);
        }

        chat.AddContent("system", ReadParts(body.FindMember("instructions")));
        foreach (var item in items)
        {
            AddItem(chat, item);
        }

        var tools = AddTools(chat, body, items);
        return new ResponsesRequest(body, chat.Build(), items, tools);
    }

    /// <summary>Adds the tools and the tool choice. Returns the tools by function name.</summary>
    private static Dictionary<string, DeclaredTool> AddTools(ChatRequestBuilder chat, JsonElement body, List<JsonElement> items)
    {
        var tools = new Dictionary<string, DeclaredTool>();
        foreach (var (declared, tool) in ResolveTools(body, items))
        {
            var parameters = declared.IsCustom ? CreateCustomParameters(tool) : ToNode(tool.FindMember("parameters"));
            chat.AddTool(declared.FunctionName, tool.FindString("description"), parameters, tool.IsTrue("strict"));
            tools[declared.FunctionName] = declared;
        }

        if (body.FindMember("tool_choice") is { ValueKind: JsonValueKind.Object } choice)
        {
            chat.RequireTool(choice.FindString("name") is null ? null : GetFunctionName(choice));
        }
        else
        {
            chat.Copy("tool_choice");
        }

        return tools;
    }

    /// <summary>Returns the tools after the items have added, redeclared, removed and replaced them.</summary>
    private static Dictionary<DeclaredTool, JsonElement> ResolveTools(JsonElement body, List<JsonElement> items)
    {
        var tools = new Dictionary<DeclaredTool, JsonElement>();
        var declarations = items.Where(item => GetItemType(item) is "additional_tools" or "tool_search_output" or "configuration_update").Prepend(body);
        foreach (var change in declarations.Select(parent => parent.FindMember("tools")))
        {
            var replacement = change?.FindMember("replace");
            var removed = (change?.FindMember("remove")).EnumerateItems().ToLookup(tool => (tool.FindString("namespace"), RequireString(tool, "name")));
            if (replacement is { ValueKind: JsonValueKind.Array })
            {
                tools.Clear();
            }
            else if (removed.Count > 0)
            {
                tools = tools
                    .Where(tool => !removed.Contains((tool.Key.Namespace, tool.Key.Name)) && !removed.Contains((null, tool.Key.Namespace ?? "")))
                    .ToDictionary();
            }

            var entries = replacement.EnumerateItems().Concat((change?.FindMember("add")).EnumerateItems());
            var definitions = change.EnumerateItems().Concat(entries.Select(entry => entry.FindMember("definition") ?? default));
            foreach (var (declared, tool) in ReadTools(definitions, toolNamespace: null))
            {
                tools[declared] = tool;
            }

            if (tools.Count > ModelApiLimits.MaxTools)
            {
                throw ModelRequestException.Invalid($"Invalid tools: expected at most {ModelApiLimits.MaxTools}.");
            }
        }

        return tools;
    }

    private static List<JsonElement> ResolveItems(JsonElement body, Func<string, IReadOnlyList<JsonElement>?> findStored)
    {
        var items = new List<JsonElement>();
        var resolvedBytes = 0L;
        if (body.FindString("previous_response_id") is { } previous)
        {
            Resolve(previous, "previous_response_not_found");
        }

        if (body.FindString("input") is { } text)
        {
            items.Add(JsonSerializer.SerializeToElement(new JsonObject { ["role"] = "user", ["content"] = text }, JsonText.Plain));
        }

        foreach (var item in body.FindMember("input").EnumerateItems())
        {
            if (GetItemType(item) == "item_reference")
            {
                Resolve(RequireString(item, "id"), "item_not_found");
            }
            else
            {
                items.Add(item);
            }
        }

        if (items.Count == 0 && body.FindString("instructions") is null)
        {
            throw ModelRequestException.Invalid("Invalid input: expected a string or a non-empty array of items.");
        }

        return items;

        void Resolve(string id, string code)
        {
            var stored = findStored(id)
                ?? throw new ModelRequestException(
                    new ModelError(400, code, $"'{id}' was not found. Only recent responses are stored, until the peer restarts. Send the whole conversation.")
                );

            // A short request could otherwise expand to any size by repeating a reference.
            resolvedBytes += stored.Sum(item => (long)JsonMarshal.GetRawUtf8Value(item).Length);
            if (resolvedBytes > ChatRequest.MaxBytes)
            {
                throw new ModelRequestException(new ModelError(413, "too_large", $"The referenced items exceed {ChatRequest.MaxBytes} bytes. Send fewer."));
            }

            items.AddRange(stored);
        }
    }

    private static string GetItemType(JsonElement item) => item.FindString("type") ?? (item.FindMember("role") is null ? "item_reference" : "message");

    private static void AddItem(ChatRequestBuilder chat, JsonElement item)
    {
        switch (GetItemType(item))
        {
            case "message":
                chat.AddContent(item.FindString("role"), ReadParts(item.FindMember("content")));
                break;
            case "agent_message":
                chat.AddContent("user", ReadParts(item.FindMember("content")));
                break;
            case "additional_tools" or "configuration_update":
                break;
            case "reasoning":
                var text = item.FindMember("content").JoinTextBlocks();
                chat.AddReasoning(text.Length > 0 ? text : item.FindMember("summary").JoinTextBlocks());
                break;
            case "function_call":
                chat.AddCall(RequireString(item, "call_id"), GetFunctionName(item), RequireString(item, "arguments"));
                break;
            case "custom_tool_call":
                var arguments = new JsonObject { ["input"] = RequireString(item, "input") };
                chat.AddCall(RequireString(item, "call_id"), GetFunctionName(item), arguments.ToJsonString(JsonText.Plain));
                break;
            case "function_call_output" or "custom_tool_call_output":
                var callId = item.FindString("call_id") ?? item.FindString("name") ?? RequireString(item, "call_id");
                chat.AddResult(callId, ReadParts(item.FindMember("output")));
                break;
            case var type when type.EndsWith("_call", StringComparison.Ordinal) || type.EndsWith("_output", StringComparison.Ordinal):
                // The traces of hosted tools are dropped together with the tools.
                break;
            case var type:
                throw ModelRequestException.Invalid($"Unsupported input item '{type}'. Send messages, reasoning, tool calls and their outputs.");
        }
    }

    private static string GetFunctionName(JsonElement call) => new DeclaredTool(RequireString(call, "name"), call.FindString("namespace"), false).FunctionName;

    // No backend has hosted tools, such as web search. ModelFields refuses or reports them.
    private static IEnumerable<(DeclaredTool Declared, JsonElement Json)> ReadTools(IEnumerable<JsonElement> tools, string? toolNamespace) =>
        tools.SelectMany(tool =>
            tool.FindString("type") switch
            {
                "namespace" => ReadTools(tool.FindMember("tools").EnumerateItems(), RequireString(tool, "name")),
                ("function" or "custom") and var type => [(new DeclaredTool(RequireString(tool, "name"), toolNamespace, type == "custom"), tool)],
                _ => [],
            }
        );

    private static JsonObject CreateCustomParameters(JsonElement tool)
    {
        var grammar = tool.FindMember("format")?.FindString("definition");
        var input = new JsonObject
        {
            ["type"] = "string",
            ["description"] = grammar is null ? "The tool's input as plain text." : $"The tool's input as plain text that matches this grammar:\n{grammar}",
        };
        return new JsonObject
        {
            ["type"] = "object",
            ["properties"] = new JsonObject { ["input"] = input },
            ["required"] = new JsonArray("input"),
        };
    }
}
