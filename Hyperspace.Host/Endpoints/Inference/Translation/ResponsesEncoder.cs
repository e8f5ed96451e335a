using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>Encodes a response of OpenAI's Responses API. Reasoning is sent as a summary, because clients display only summaries.</summary>
/// <param name="request">The request.</param>
/// <param name="id">A unique string for the IDs of the response and its items.</param>
/// <param name="created">The time of the request.</param>
/// <param name="store">Stores items under an ID. It is called before the client learns that the response has finished.</param>
internal sealed class ResponsesEncoder(ResponsesRequest request, string id, DateTimeOffset created, Action<string, IReadOnlyList<JsonElement>> store)
    : BlockEncoder(request.Chat.Model)
{
    private const string InProgress = "in_progress";

    private static readonly string[] EchoedFields = ["instructions", "max_output_tokens", "metadata", "previous_response_id", "temperature", "top_p"];

    private int _sequenceNumber;
    private string _openItemId = "";

    // Codex's idle timer ignores comments.
    public override void WriteKeepAlive(EventStreamWriter stream)
    {
        EnsureStarted(stream, default);
        Write(stream, "keepalive", []);
    }

    public override JsonObject CreateResponse(ChatEvent.Finished end)
    {
        JsonArray output = [.. Answer.Blocks.Select(block => CreateItem(block, GetStatus(block, end)))];
        if (request.IsStored)
        {
            var items = output.Select(item => JsonSerializer.SerializeToElement(item, JsonText.Plain)).ToList();
            store($"resp_{id}", [.. request.Items.Select(item => item.Clone()), .. items]);
            foreach (var stored in items)
            {
                store(stored.FindString("id")!, [stored]);
            }
        }

        var reason = GetIncompleteReason(end);
        var response = CreateSnapshot(reason is null ? "completed" : "incomplete", output);
        response["incomplete_details"] = reason is null ? null : new JsonObject { ["reason"] = reason };
        response["usage"] = new JsonObject
        {
            ["input_tokens"] = end.Usage.Input,
            ["input_tokens_details"] = new JsonObject { ["cached_tokens"] = end.Usage.CachedInput },
            ["output_tokens"] = end.Usage.Output,
            ["output_tokens_details"] = new JsonObject { ["reasoning_tokens"] = 0 },
            ["total_tokens"] = end.Usage.Input + end.Usage.Output,
            ["cost"] = ToUsdc(end.CostMicro),
        };
        return response;
    }

    protected override void WriteStart(TokenUsage usage, EventStreamWriter stream)
    {
        Write(stream, "response.created", new JsonObject { ["response"] = CreateSnapshot(InProgress, []) });
        Write(stream, "response.in_progress", new JsonObject { ["response"] = CreateSnapshot(InProgress, []) });
    }

    protected override void WriteBlockStart(AnswerBlock block, EventStreamWriter stream)
    {
        var item = CreateItem(block, InProgress);
        _openItemId = (string)item["id"]!;
        Write(stream, "response.output_item.added", new JsonObject { ["output_index"] = block.Index, ["item"] = item });
        if (block.Kind != AnswerBlockKind.ToolCall)
        {
            var type = block.Kind == AnswerBlockKind.Text ? "response.content_part.added" : "response.reasoning_summary_part.added";
            Write(stream, type, block, new JsonObject { ["part"] = CreatePart(block, "") });
        }
    }

    protected override void WriteDelta(AnswerBlock block, string delta, EventStreamWriter stream)
    {
        // A custom tool's input is inside the arguments' JSON, and is known only when they are complete.
        if (FindTool(block) is not { IsCustom: true })
        {
            var type = block.Kind switch
            {
                AnswerBlockKind.Text => "response.output_text.delta",
                AnswerBlockKind.Reasoning => "response.reasoning_summary_text.delta",
                _ => "response.function_call_arguments.delta",
            };
            Begin(stream, type, block).WriteString("delta"u8, delta);
            stream.End();
        }
    }

    protected override void WriteBlockEnd(AnswerBlock block, ChatEvent.Finished? end, EventStreamWriter stream)
    {
        var item = CreateItem(block, GetStatus(block, end));
        var content = block.Content.ToString();
        if (block.Kind != AnswerBlockKind.ToolCall)
        {
            var isText = block.Kind == AnswerBlockKind.Text;
            Write(stream, isText ? "response.output_text.done" : "response.reasoning_summary_text.done", block, new JsonObject { ["text"] = content });
            var part = new JsonObject { ["part"] = CreatePart(block, content) };
            Write(stream, isText ? "response.content_part.done" : "response.reasoning_summary_part.done", block, part);
        }
        else if ((string?)item["input"] is { } input)
        {
            Write(stream, "response.custom_tool_call_input.delta", block, new JsonObject { ["delta"] = input });
            Write(stream, "response.custom_tool_call_input.done", block, new JsonObject { ["input"] = input });
        }
        else
        {
            Write(stream, "response.function_call_arguments.done", block, new JsonObject { ["name"] = (string?)item["name"], ["arguments"] = content });
        }

        Write(stream, "response.output_item.done", new JsonObject { ["output_index"] = block.Index, ["item"] = item });
    }

    protected override void WriteEnd(ChatEvent.Finished end, EventStreamWriter stream)
    {
        var response = CreateResponse(end);
        Write(stream, $"response.{(string?)response["status"]}", new JsonObject { ["response"] = response });
    }

    protected override void WriteFailure(ModelError error, EventStreamWriter stream)
    {
        // The API reference puts the code and the message at the top level, the npm clients read the nested error, and Codex reads only response.failed.
        var body = CreateError(error);
        body["code"] = error.Code;
        body["message"] = error.Message;
        body["param"] = null;
        Write(stream, "error", body);
        var response = CreateSnapshot("failed", []);
        response["error"] = new JsonObject { ["code"] = error.Code, ["message"] = error.Message };
        Write(stream, "response.failed", new JsonObject { ["response"] = response });
    }

    private static string? GetIncompleteReason(ChatEvent.Finished? end) =>
        end?.Reason switch
        {
            "length" => "max_output_tokens",
            "content_filter" => "content_filter",
            _ => null,
        };

    private static JsonObject CreatePart(AnswerBlock block, string text) =>
        block.Kind == AnswerBlockKind.Reasoning
            ? new() { ["type"] = "summary_text", ["text"] = text }
            : new()
            {
                ["type"] = "output_text",
                ["text"] = text,
                ["annotations"] = new JsonArray(),
            };

    private string GetStatus(AnswerBlock block, ChatEvent.Finished? end) =>
        GetIncompleteReason(end) is not null && block.Index == Answer.Blocks.Count - 1 ? "incomplete" : "completed";

    private DeclaredTool? FindTool(AnswerBlock block) => block.Call?.Name is { } name ? request.Tools.GetValueOrDefault(name) : null;

    private JsonObject CreateItem(AnswerBlock block, string status)
    {
        var tool = FindTool(block);
        var content = status == InProgress ? "" : block.Content.ToString();
        var (type, prefix) = block.Kind switch
        {
            AnswerBlockKind.Text => ("message", "msg"),
            AnswerBlockKind.Reasoning => ("reasoning", "rs"),
            _ when tool is { IsCustom: true } => ("custom_tool_call", "ctc"),
            _ => ("function_call", "fc"),
        };
        var item = new JsonObject
        {
            ["id"] = $"{prefix}_{id}{block.Index}",
            ["type"] = type,
            ["status"] = status,
        };
        if (block.Call is not { } call)
        {
            var parts = status == InProgress ? [] : new JsonArray(CreatePart(block, content));
            if (block.Kind == AnswerBlockKind.Text)
            {
                item["content"] = parts;
                item["role"] = "assistant";
            }
            else
            {
                item["summary"] = parts;
            }

            return item;
        }

        item["call_id"] = call.Id;
        item["name"] = tool?.Name ?? call.Name;
        if (tool?.Namespace is not null)
        {
            item["namespace"] = tool.Namespace;
        }

        if (tool is { IsCustom: true })
        {
            var argument = content.Length > 0 ? ParseArguments(block)?["input"] : null;
            item["input"] = argument is JsonValue value && value.TryGetValue(out string? input) ? input : content;
        }
        else
        {
            item["arguments"] = content;
        }

        return item;
    }

    private JsonObject CreateSnapshot(string status, JsonArray output)
    {
        JsonNode? Echo(string name) => ChatRequestBuilder.ToNode(request.Body.FindMember(name));
        var response = new JsonObject
        {
            ["id"] = $"resp_{id}",
            ["object"] = "response",
            ["created_at"] = created.ToUnixTimeSeconds(),
            ["status"] = status,
            ["model"] = Model,
            ["output"] = output,
            ["error"] = null,
            ["incomplete_details"] = null,
            ["usage"] = null,
            ["store"] = request.IsStored,
            ["tools"] = Echo("tools") ?? new JsonArray(),
            ["tool_choice"] = Echo("tool_choice") ?? "auto",
            ["parallel_tool_calls"] = Echo("parallel_tool_calls") ?? true,
        };
        foreach (var name in EchoedFields)
        {
            response[name] = Echo(name);
        }

        return response;
    }

    private void Write(EventStreamWriter stream, string type, JsonObject data)
    {
        stream.Begin(type).WriteNumber("sequence_number"u8, _sequenceNumber++);
        stream.End(data);
    }

    private void Write(EventStreamWriter stream, string type, AnswerBlock block, JsonObject data)
    {
        Begin(stream, type, block);
        stream.End(data);
    }

    private Utf8JsonWriter Begin(EventStreamWriter stream, string type, AnswerBlock block)
    {
        var json = stream.Begin(type);
        json.WriteNumber("sequence_number"u8, _sequenceNumber++);
        json.WriteString("item_id"u8, _openItemId);
        json.WriteNumber("output_index"u8, block.Index);
        if (block.Kind != AnswerBlockKind.ToolCall)
        {
            json.WriteNumber(block.Kind == AnswerBlockKind.Text ? "content_index"u8 : "summary_index"u8, 0);
        }

        if (type is "response.output_text.delta" or "response.output_text.done")
        {
            json.WriteStartArray("logprobs"u8);
            json.WriteEndArray();
        }

        return json;
    }
}
