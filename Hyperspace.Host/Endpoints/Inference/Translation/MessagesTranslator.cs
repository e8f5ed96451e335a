using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using static Hyperspace.Host.Endpoints.Inference.Translation.ChatRequestBuilder;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>Translates a request of Anthropic's Messages API to a chat completions request.</summary>
internal static partial class MessagesTranslator
{
    /// <summary>The text that precedes the result of a failed call, because the chat API has no flag for it.</summary>
    public const string FailureMark = "The tool failed.";

    /// <exception cref="ModelRequestException">The request is invalid, or has content that the chat API cannot express.</exception>
    public static ChatRequest Translate(JsonElement body)
    {
        // This code makes Anthropic's tool runner send whole conversations instead.
        if (body.FindMember("thread") is { ValueKind: not JsonValueKind.Null })
        {
            throw new ModelRequestException(new(400, "thread_unsupported_request", "The thread field is not supported. Send the whole conversation."));
        }

        var chat = new ChatRequestBuilder(body);
        chat.Copy("model", "max_tokens", "temperature", "top_p", "top_k");
        chat.Set("stop", ToNode(body.FindMember("stop_sequences")));
        chat.Set("reasoning_effort", ReadEffort(body));
        var outputFormat = body.FindMember("output_config")?.FindMember("format") ?? body.FindMember("output_format");
        if (outputFormat is { ValueKind: JsonValueKind.Object } format)
        {
            chat.RequireSchema(format);
        }

        var system = ReadParts(body.FindMember("system"));
        chat.AddContent("system", system.Select(part => part with { Value = RemoveBillingHeader(part.Value) }));
        foreach (var message in body.FindMember("messages").EnumerateItems())
        {
            AddMessage(chat, message.FindString("role"), message.FindMember("content"));
        }

        AddTools(chat, body);
        return chat.Build();
    }

    public static string RemoveBillingHeader(string system) => BillingHeader().Replace(system, "");

    private static string? ReadEffort(JsonElement body)
    {
        var thinking = body.FindMember("thinking") ?? default;
        double? budget = thinking.FindMember("budget_tokens") is { ValueKind: JsonValueKind.Number } tokens ? tokens.GetDouble() : null;
        var byBudget = budget switch
        {
            null => null,
            < 4096 => "low",
            < 16_384 => "medium",
            _ => "high",
        };
        return thinking.FindString("type") == "disabled" ? "none" : body.FindMember("output_config")?.FindString("effort") ?? byBudget;
    }

    private static void AddMessage(ChatRequestBuilder chat, string? role, JsonElement? content)
    {
        if (content?.ValueKind != JsonValueKind.Array)
        {
            chat.AddContent(role, ReadParts(content));
        }

        foreach (var block in content.EnumerateItems())
        {
            switch (block.FindString("type"))
            {
                case "thinking":
                    chat.AddReasoning(RequireString(block, "thinking"));
                    break;
                case "tool_use":
                    chat.AddCall(RequireString(block, "id"), RequireString(block, "name"), block.FindMember("input")?.GetRawText() ?? "{}");
                    break;
                case "tool_result":
                    var result = ReadParts(block.FindMember("content"));
                    var marked = block.IsTrue("is_error") ? result.Prepend(new PromptPart(FailureMark)) : result;
                    chat.AddResult(RequireString(block, "tool_use_id"), marked);
                    break;
                case not "text" when role == "assistant":
                    // Redacted thinking and the traces of hosted tools are meaningless to another model.
                    break;
                default:
                    chat.AddContent(role, ReadBlock(block));
                    break;
            }
        }
    }

    private static void AddTools(ChatRequestBuilder chat, JsonElement body)
    {
        // Tools of other types, such as web search, are defined or hosted by Anthropic.
        foreach (var tool in body.FindMember("tools").EnumerateItems().Where(tool => tool.FindString("type") is null or "custom"))
        {
            chat.AddTool(RequireString(tool, "name"), tool.FindString("description"), ToNode(tool.FindMember("input_schema")), tool.IsTrue("strict"));
        }

        var choice = body.FindMember("tool_choice") ?? default;
        chat.Set("parallel_tool_calls", choice.IsTrue("disable_parallel_tool_use") ? false : null);
        var type = choice.FindString("type");
        if (type == "tool")
        {
            chat.RequireTool(choice.FindString("name"));
        }
        else
        {
            chat.Set("tool_choice", type == "any" ? "required" : type);
        }
    }

    // Claude Code starts its system prompt with this line. It changes between requests, which would defeat the backend's prompt cache.
    [GeneratedRegex(@"\Ax-anthropic-billing-header:[^\n]*\n*")]
    private static partial Regex BillingHeader();
}
