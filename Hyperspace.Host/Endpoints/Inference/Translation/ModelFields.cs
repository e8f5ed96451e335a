using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>Lists the fields that translation honors, so that no other is dropped silently. A forwarded request is not checked.</summary>
/// <remarks>
/// Each table maps the path of an object to its fields. <c>name=value</c> allows only that value. <c>~</c> marks a hint, which does not change the answer and
/// is only reported. <c>~*</c> makes every other name a hint, because clients return messages with their own bookkeeping, and <c>!</c> marks an exception.
/// An object without an entry is passed on whole.
/// </remarks>
internal sealed class ModelFields(Dictionary<string, string> table)
{
    /// <summary>The response header that names the fields that the model did not receive.</summary>
    public const string IgnoredHeader = "Hyperspace-Ignored";

    private const int MaxNamed = 12;
    private const int MaxNameLength = 48;

    private const string OpenAi =
        "model stream stream_options temperature top_p tools tool_choice parallel_tool_calls ~store ~metadata ~user ~safety_identifier ~prompt_cache_key "
        + "~prompt_cache_retention ~prompt_cache_options service_tier=auto service_tier=default";

    private const string ResponsesTool = "type=function type=custom type=namespace name description parameters strict format tools ~defer_loading";
    private const string ResponsesPart = "type text refusal encrypted_content image_url detail ~*";

    private const string MessagesBlock =
        "type=text type=image type=document type=search_result type=tool_reference type=thinking ~type=redacted_thinking type=tool_use type=tool_result "
        + "text source content tool_name thinking signature data id name input caller tool_use_id is_error !citations !context ~*";

    private static readonly string State = string.Join(' ', ProviderState.Names);

    private readonly Dictionary<string, HashSet<string>> _fields = table.ToDictionary(entry => entry.Key, entry => entry.Value.Split(' ').ToHashSet());

    public static ModelFields Chat { get; } =
        new(
            new()
            {
                [""] =
                    $"{OpenAi} messages max_tokens max_completion_tokens n top_k min_p seed presence_penalty frequency_penalty repeat_penalty "
                    + "response_format stop logprobs top_logprobs logit_bias reasoning_effort verbosity ~prediction",
                ["stream_options."] = "include_usage ~include_obfuscation",
                ["messages."] = $"role content name tool_calls tool_call_id reasoning_content reasoning {State} !function_call !audio ~*",
                ["messages.content."] = "type text image_url ~*",
            }
        );

    public static ModelFields Responses { get; } =
        new(
            new()
            {
                [""] = $"{OpenAi} store input instructions previous_response_id max_output_tokens reasoning text background=False truncation=disabled ~include",
                ["stream_options."] = "~include_obfuscation",
                ["reasoning."] = "effort summary",
                ["text."] = "format verbosity",
                ["tools."] = ResponsesTool,
                ["tools.tools."] = ResponsesTool,
                ["input."] =
                    "type=message type=agent_message type=reasoning type=function_call type=function_call_output type=custom_tool_call "
                    + "type=custom_tool_call_output type=item_reference type=additional_tools type=configuration_update id status role content summary "
                    + "call_id name namespace arguments input output tools reasoning text ~*",
                ["input.content."] = ResponsesPart,
                ["input.output."] = ResponsesPart,
                ["input.reasoning."] = "effort",
                ["input.text."] = "format",
                ["input.tools."] = $"{ResponsesTool} add remove replace",
                ["input.tools.tools."] = ResponsesTool,
                ["input.tools.add."] = "definition",
                ["input.tools.add.definition."] = ResponsesTool,
                ["input.tools.add.definition.tools."] = ResponsesTool,
                ["input.tools.replace."] = "definition",
                ["input.tools.replace.definition."] = ResponsesTool,
                ["input.tools.replace.definition.tools."] = ResponsesTool,
            }
        );

    public static ModelFields Messages { get; } =
        new(
            new()
            {
                [""] =
                    "model stream max_tokens temperature top_p top_k stop_sequences system messages tools tool_choice thinking output_config output_format "
                    + "metadata service_tier=auto speed=standard ~cache_control",
                ["metadata."] = "user_id",
                ["thinking."] = "type=disabled type=enabled type=adaptive budget_tokens display=summarized",
                ["output_config."] = "format effort",
                ["tools."] = "type=custom name description input_schema strict ~cache_control ~defer_loading ~eager_input_streaming",
                ["tool_choice."] = "type name disable_parallel_tool_use",
                ["system."] = MessagesBlock,
                ["messages."] = "role content ~*",
                ["messages.content."] = MessagesBlock,
                ["messages.content.content."] = MessagesBlock,
            }
        );

    public static ModelFields Embeddings { get; } = new(new() { [""] = "model input dimensions encoding_format ~user" });

    public static ModelFields Feedback { get; } = new(new() { [""] = "id reward correction by rater" });

    /// <summary>Names fields in <see cref="IgnoredHeader"/>, unless the response has started.</summary>
    public static void Report(HttpContext context, IEnumerable<string> names)
    {
        if (!context.Response.HasStarted && Join(names) is { Length: > 0 } list)
        {
            context.Response.Headers.Append(IgnoredHeader, list);
        }
    }

    /// <summary>Reports a request's hints. A coding agent's unsupported fields are only reported too, because its user cannot remove them.</summary>
    /// <exception cref="ModelRequestException">The request has an unsupported field.</exception>
    public void Check(HttpContext context, JsonElement body)
    {
        var isHint = FindUnused(body, "").Distinct().ToLookup(field => field.IsHint, field => field.Name);
        if (isHint.Contains(false) && !ApiCaller.NamesCodingAgent(context.Request.Headers.UserAgent.ToString()))
        {
            var message = $"The peer cannot pass these fields on: {Join(isHint[false])}. Nothing was sent or charged. Remove them.";
            throw new ModelRequestException(new(400, "unsupported_parameter", message));
        }

        Report(context, isHint[false].Concat(isHint[true]));
    }

    private static string Join(IEnumerable<string> names) =>
        string.Join(", ", names.Take(MaxNamed).Select(name => string.Concat(name.Select(c => c is > ' ' and <= '~' ? c : '?'))));

    private static bool IsUnset(JsonElement value) =>
        value.ValueKind == JsonValueKind.Null || (value.ValueKind == JsonValueKind.Array && value.GetArrayLength() == 0);

    private IEnumerable<(string Name, bool IsHint)> FindUnused(JsonElement value, string path) =>
        value.ValueKind switch
        {
            _ when !_fields.ContainsKey(path) => [],
            JsonValueKind.Array => value.EnumerateArray().SelectMany(item => FindUnused(item, path)),
            JsonValueKind.Object => value.EnumerateObject().Where(field => !IsUnset(field.Value)).SelectMany(field => FindUnused(field, path)),
            _ => [],
        };

    private IEnumerable<(string Name, bool IsHint)> FindUnused(JsonProperty field, string path)
    {
        var known = _fields[path];
        if (known.Contains(field.Name))
        {
            return FindUnused(field.Value, $"{path}{field.Name}.");
        }

        var prefix = $"{field.Name}=";
        var name = known.Any(entry => entry.StartsWith(prefix, StringComparison.Ordinal)) ? prefix + field.Value : field.Name;
        var isBookkeeping = name == field.Name && known.Contains("~*") && !known.Contains($"!{name}");
        return known.Contains(name) ? [] : [(path + Truncation.ToLength(name, MaxNameLength), isBookkeeping || known.Contains($"~{name}"))];
    }
}
