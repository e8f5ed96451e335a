using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Backends;

/// <summary>Builds the body that a backend receives from a buyer's untrusted request.</summary>
internal static class ChatBodies
{
    private const int MaxTopLogprobs = 20;

    private static readonly string[] Samplers = ["temperature", "top_p", "top_k", "min_p", "seed", "presence_penalty", "frequency_penalty", "repeat_penalty"];

    // Servers have further fields that override the token limit, select a slot or load an adapter.
    private static readonly HashSet<string> AllowedFields =
    [
        .. Samplers,
        "messages",
        "tools",
        "tool_choice",
        "parallel_tool_calls",
        "response_format",
        "stop",
        "logprobs",
        "top_logprobs",
        "logit_bias",
        "reasoning_effort",
        "verbosity",
    ];

    // Some servers fetch a URL from a field that others ignore, such as audio_url.
    private static readonly string[] MessageFields = ["role", "content", "name", "tool_calls", "tool_call_id", "reasoning_content", "reasoning"];

    /// <summary>Returns the body for a backend, or the reason that the request is rejected.</summary>
    public static (JsonObject? Body, ModelError? Error) Create(ChatRequest request, BackendKind kind)
    {
        var body = StrictJson.ParseNode(request.Body.Span)!.AsObject();
        Retain(body, AllowedFields);
        if (Validate(body) is { } error)
        {
            return (null, ModelError.Invalid(error));
        }

        foreach (var message in body["messages"].Objects())
        {
            CleanMessage(message);
        }

        RestrictTools(body);
        body["model"] = request.Model;
        body["stream"] = true;
        if (kind == BackendKind.Ollama)
        {
            return body["logit_bias"] is JsonObject { Count: > 0 }
                ? (null, ModelError.Invalid("Invalid logit_bias: this model's server does not support it. Remove it."))
                : (ToOllama(body, request.MaxTokens ?? ModelOffer.DefaultMaxTokens), null);
        }

        if (request.MaxTokens is { } limit)
        {
            body["max_tokens"] = limit;
        }

        body["stream_options"] = new JsonObject { ["include_usage"] = true };
        if (kind == BackendKind.LlamaCpp)
        {
            body["timings_per_token"] = true;
            RemoveOpenPatterns(body["tools"]);
        }

        return (body, null);
    }

    // Servers answer some invalid values with status 500, for which the buyer would blame the seller.
    private static string? Validate(JsonObject body)
    {
        if (body["messages"].Objects().Select(message => message["content"]).Any(content => !IsAllowedContent(content)))
        {
            return "Invalid content: expected text, and images as base64 data: URLs. The seller does not fetch URLs or files.";
        }

        var invalidSampler = Array.Find(Samplers, name => body[name] is { } value && !IsNumber(value, IsIntegerSampler(name)));
        if (invalidSampler is not null)
        {
            var expected = IsIntegerSampler(invalidSampler) ? "an integer" : "a number";
            return $"Invalid {invalidSampler}: expected {expected}.";
        }

        if (body["top_logprobs"] is { } top && !IsLogprobCount(top))
        {
            return $"Invalid top_logprobs: expected 0 to {MaxTopLogprobs}.";
        }

        var schemas = GetObjects(body["tools"]).Concat(GetObjects(body["response_format"]));
        if (schemas.Any(HasExternalReference))
        {
            return "Invalid $ref: expected a reference that starts with #. The seller does not fetch schemas.";
        }

        return null;
    }

    private static bool IsIntegerSampler(string name) => name is "seed" or "top_k";

    private static bool IsLogprobCount(JsonNode node) => node is JsonValue value && value.TryGetValue(out int count) && count is >= 0 and <= MaxTopLogprobs;

    private static bool HasExternalReference(JsonObject schema) => schema["$ref"].Text() is { } reference && !reference.StartsWith('#');

    private static bool IsNumber(JsonNode node, bool isInteger) =>
        node switch
        {
            JsonValue value when isInteger => value.TryGetValue(out long _),
            JsonValue value => value.TryGetValue(out double number) && float.IsFinite((float)number),
            _ => false,
        };

    private static void Retain(JsonObject json, IEnumerable<string> names) =>
        Remove(json, json.Select(field => field.Key).Except(names, StringComparer.Ordinal));

    private static void Remove(JsonObject json, IEnumerable<string> names)
    {
        foreach (var name in names.ToList())
        {
            json.Remove(name);
        }
    }

    /// <summary>Returns the objects of a JSON tree, at any depth.</summary>
    private static IEnumerable<JsonObject> GetObjects(JsonNode? json) =>
        json switch
        {
            JsonObject parent => parent.SelectMany(field => GetObjects(field.Value)).Prepend(parent),
            JsonArray items => items.SelectMany(GetObjects),
            _ => [],
        };

    private static void CleanMessage(JsonObject message)
    {
        Retain(message, message["role"].Text() == "assistant" ? MessageFields.Concat(ProviderState.Names) : MessageFields);
        if (message["role"].Text() == "developer")
        {
            message["role"] = "system";
        }

        foreach (var part in message["content"].Objects())
        {
            Retain(part, ["type", part["type"].Text()!]);
        }

        // An earlier call that the token limit cut off must not make the rest of the conversation fail.
        foreach (var function in message["tool_calls"].Objects().Select(call => call["function"]).OfType<JsonObject>())
        {
            if (ParseArguments(function["arguments"].Text()) is null)
            {
                function["arguments"] = (function["arguments"] as JsonObject)?.ToJsonString() ?? "{}";
            }
        }
    }

    private static bool IsAllowedContent(JsonNode? content) =>
        content is null || content.Text() is not null || (content is JsonArray parts && parts.All(IsAllowedPart));

    private static bool IsAllowedPart(JsonNode? part) =>
        part.At("type").Text() == "text" || (part.At("type").Text() == "image_url" && GetImage(part) is not null);

    private static string? GetImage(JsonNode? part)
    {
        var url = part.At("image_url").At("url").Text();
        if (url is null || !url.StartsWith("data:image/", StringComparison.Ordinal))
        {
            return null;
        }

        return url.Split(";base64,", 2) is [_, var data] ? data : null;
    }

    // llama.cpp ignores a named tool_choice, and Ollama ignores every one. The model therefore sees only the tools that it may call.
    private static void RestrictTools(JsonObject body)
    {
        if (body["tool_choice"].At("function").At("name").Text() is { } name && body["tools"] is JsonArray tools)
        {
            tools.RemoveAll(tool => tool.At("function").At("name").Text() != name);
            body["tool_choice"] = "required";
        }

        if (body["tool_choice"].Text() == "none" || body["tools"] is not JsonArray { Count: > 0 })
        {
            Remove(body, ["tools", "tool_choice", "parallel_tool_calls"]);
        }
    }

    // llama.cpp fails the whole request if a tool's schema has a pattern that is not anchored at both ends.
    private static void RemoveOpenPatterns(JsonNode? tools)
    {
        foreach (var schema in GetObjects(tools).ToList())
        {
            if (schema["pattern"].Text() is not (null or ['^', .., '$']))
            {
                schema.Remove("pattern");
            }
        }
    }

    // Ollama's /v1 endpoint silently drops the start of a long prompt, and so does its context shift.
    private static JsonObject ToOllama(JsonObject chat, int maxTokens)
    {
        var options = new JsonObject(Samplers.Where(chat.ContainsKey).Select(name => KeyValuePair.Create(name, chat[name]?.DeepClone())))
        {
            ["num_predict"] = maxTokens,
        };
        if (chat["stop"] is { } stop)
        {
            options["stop"] = stop is JsonArray ? stop.DeepClone() : new JsonArray(stop.DeepClone());
        }

        var calls = chat["messages"].Objects().SelectMany(message => message["tool_calls"].Objects());
        var toolNames = calls.ToLookup(call => call["id"].Text(), call => call["function"].At("name").Text());
        var format = chat["response_format"];
        var formatType = format.At("type").Text();
        var defaultFormat = formatType is "json_object" or "json_schema" ? "json" : null;
        var defaultEffort = formatType is null or "text" ? null : "none";
        var body = new JsonObject
        {
            ["model"] = chat["model"]!.DeepClone(),
            ["messages"] = new JsonArray([.. chat["messages"].Objects().Select(message => ToOllama(message, toolNames))]),
            ["tools"] = chat["tools"]?.DeepClone(),
            ["format"] = format.At("json_schema").At("schema")?.DeepClone() ?? defaultFormat,

            // Only false is valid for every model. Ollama ignores the format if a thinking model does not think, unless thinking is disabled.
            ["think"] = (chat["reasoning_effort"].Text() ?? defaultEffort) == "none" ? false : null,
            ["logprobs"] = chat["logprobs"]?.DeepClone(),
            ["top_logprobs"] = chat["top_logprobs"]?.DeepClone(),
            ["options"] = options,
            ["truncate"] = false,
            ["shift"] = false,
        };

        // Ollama treats "format": null as a format. It then runs a thinking model twice, and counts the thinking as part of the prompt.
        Remove(body, body.Where(field => field.Value is null).Select(field => field.Key));
        return body;
    }

    private static JsonObject ToOllama(JsonObject message, ILookup<string?, string?> toolNames) =>
        new()
        {
            ["role"] = message["role"].Text(),
            ["content"] = message["content"].Text() ?? string.Join('\n', message["content"].Objects().Select(part => part["text"].Text()).OfType<string>()),
            ["images"] = new JsonArray([.. message["content"].Objects().Select(GetImage).OfType<string>().Select(image => (JsonNode)image)]),
            ["thinking"] = (message["reasoning_content"] ?? message["reasoning"]).Text(),
            ["tool_call_id"] = message["tool_call_id"].Text(),
            ["tool_name"] = toolNames[message["tool_call_id"].Text()].LastOrDefault(),
            ["tool_calls"] = new JsonArray([.. message["tool_calls"].Objects().Select(ToOllamaCall)]),
        };

    private static JsonObject ToOllamaCall(JsonObject call)
    {
        var function = call["function"];
        return new JsonObject
        {
            ["id"] = call["id"].Text(),
            ["function"] = new JsonObject { ["name"] = function.At("name").Text(), ["arguments"] = ParseArguments(function.At("arguments").Text()) },
        };
    }

    private static JsonObject? ParseArguments(string? arguments)
    {
        try
        {
            return StrictJson.ParseNode(arguments ?? "null") as JsonObject;
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
