using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Endpoints.Inference.Common;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>Encodes a response of Anthropic's Messages API.</summary>
/// <param name="model">The requested model.</param>
/// <param name="id">A unique string for the message's ID.</param>
internal sealed class MessagesEncoder(string model, string id) : BlockEncoder(model)
{
    public override void WriteKeepAlive(EventStreamWriter stream) => stream.Write("ping");

    public override JsonObject CreateResponse(ChatEvent.Finished end) =>
        CreateMessage([.. Answer.Blocks.Select(block => CreateBlock(block, isEmpty: false))], GetStopReason(end), CreateUsage(end));

    public override JsonObject CreateError(ModelError error) => error.ToAnthropicJson();

    protected override void WriteStart(TokenUsage usage, EventStreamWriter stream) =>
        stream.Write("message_start", new JsonObject { ["message"] = CreateMessage([], null, CreateUsage(usage)) });

    protected override void WriteBlockStart(AnswerBlock block, EventStreamWriter stream) =>
        stream.Write("content_block_start", new JsonObject { ["index"] = block.Index, ["content_block"] = CreateBlock(block, isEmpty: true) });

    protected override void WriteDelta(AnswerBlock block, string delta, EventStreamWriter stream)
    {
        var (type, field) = block.Kind switch
        {
            AnswerBlockKind.Text => ("text_delta", "text"),
            AnswerBlockKind.Reasoning => ("thinking_delta", "thinking"),
            _ => ("input_json_delta", "partial_json"),
        };
        var json = stream.Begin("content_block_delta");
        json.WriteNumber("index"u8, block.Index);
        json.WriteStartObject("delta"u8);
        json.WriteString("type"u8, type);
        json.WriteString(field, delta);
        json.WriteEndObject();
        stream.End();
    }

    protected override void WriteBlockEnd(AnswerBlock block, ChatEvent.Finished? end, EventStreamWriter stream) =>
        stream.Write("content_block_stop", new JsonObject { ["index"] = block.Index });

    protected override void WriteEnd(ChatEvent.Finished end, EventStreamWriter stream)
    {
        var delta = new JsonObject { ["stop_reason"] = GetStopReason(end), ["stop_sequence"] = null };
        stream.Write("message_delta", new JsonObject { ["delta"] = delta, ["usage"] = CreateUsage(end) });
        stream.Write("message_stop");
    }

    protected override void WriteFailure(ModelError error, EventStreamWriter stream)
    {
        var body = CreateError(error);
        body.Remove("type");
        stream.Write("error", body);
    }

    private static JsonObject CreateBlock(AnswerBlock block, bool isEmpty) =>
        block.Kind switch
        {
            AnswerBlockKind.Text => new() { ["type"] = "text", ["text"] = isEmpty ? "" : block.Content.ToString() },
            AnswerBlockKind.Reasoning => new()
            {
                ["type"] = "thinking",
                ["thinking"] = isEmpty ? "" : block.Content.ToString(),
                ["signature"] = "",
            },
            _ => new()
            {
                ["type"] = "tool_use",
                ["id"] = block.Call!.Id,
                ["name"] = block.Call.Name,
                ["input"] = (isEmpty ? null : ParseArguments(block)) ?? [],
            },
        };

    // Unlike the chat API's prompt_tokens, input_tokens excludes the cached tokens.
    private static JsonObject CreateUsage(TokenUsage usage) =>
        new()
        {
            ["input_tokens"] = Math.Max(0, usage.Input - usage.CachedInput),
            ["cache_creation_input_tokens"] = 0,
            ["cache_read_input_tokens"] = usage.CachedInput,
            ["output_tokens"] = usage.Output,
        };

    private static JsonObject CreateUsage(ChatEvent.Finished end)
    {
        var usage = CreateUsage(end.Usage);
        usage["cost"] = ToUsdc(end.CostMicro);
        return usage;
    }

    private string GetStopReason(ChatEvent.Finished end) =>
        end.Reason switch
        {
            "length" => "max_tokens",
            "content_filter" => "refusal",
            _ => Answer.Blocks.Any(block => block.Kind == AnswerBlockKind.ToolCall) ? "tool_use" : "end_turn",
        };

    private JsonObject CreateMessage(JsonArray content, string? stopReason, JsonObject usage) =>
        new()
        {
            ["id"] = $"msg_{id}",
            ["type"] = "message",
            ["role"] = "assistant",
            ["model"] = Model,
            ["content"] = content,
            ["stop_reason"] = stopReason,
            ["stop_sequence"] = null,
            ["usage"] = usage,
        };
}
