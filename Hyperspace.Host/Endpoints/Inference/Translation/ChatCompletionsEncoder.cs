using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>Encodes a response of OpenAI's chat completions API.</summary>
/// <param name="model">The requested model.</param>
/// <param name="id">A unique string for the completion's ID.</param>
/// <param name="created">The time of the request.</param>
/// <param name="includeUsage">Whether a stream ends with a usage chunk. See <see cref="IncludesUsage"/>.</param>
internal sealed class ChatCompletionsEncoder(string model, string id, DateTimeOffset created, bool includeUsage) : ChatEncoder(model)
{
    private readonly JsonEncodedText _id = JsonEncodedText.Encode($"chatcmpl-{id}");
    private readonly long _created = created.ToUnixTimeSeconds();
    private bool _hasRole;

    /// <summary>Returns whether a request sets <c>stream_options.include_usage</c>.</summary>
    public static bool IncludesUsage(JsonElement request) => request.FindMember("stream_options") is { } options && options.IsTrue("include_usage");

    public override void Write(ChatEvent chatEvent, EventStreamWriter stream)
    {
        switch (chatEvent)
        {
            case ChatEvent.Text text:
                BeginDelta(stream).WriteString("content"u8, text.Value);
                EndDelta(stream, text.Logprobs, null);
                break;
            case ChatEvent.Reasoning reasoning:
                BeginDelta(stream).WriteString("reasoning_content"u8, reasoning.Value);
                EndDelta(stream, reasoning.Logprobs, null);
                break;
            case ChatEvent.ToolCall call:
                WriteCall(BeginDelta(stream), call);
                EndDelta(stream, null, null);
                break;
            case ChatEvent.Finished end:
                foreach (var state in end.State)
                {
                    WriteState(BeginDelta(stream), state);
                    EndDelta(stream, null, null);
                }

                BeginDelta(stream);
                EndDelta(stream, null, end.Reason);
                if (includeUsage)
                {
                    BeginChunk(stream);
                    stream.End(new JsonObject { ["choices"] = new JsonArray(), ["usage"] = CreateUsage(end) });
                }

                stream.WriteRaw("data: [DONE]\n\n"u8);
                break;
            case ChatEvent.Failed failed:
                stream.Write(null, CreateError(failed.Error));
                break;
        }
    }

    public override void WriteKeepAlive(EventStreamWriter stream) => stream.WriteRaw(": keep-alive\n\n"u8);

    public override JsonObject CreateResponse(ChatEvent.Finished end)
    {
        var blocks = Answer.Blocks.ToLookup(block => block.Kind);
        string Join(AnswerBlockKind kind) => string.Concat(blocks[kind].Select(block => block.Content));
        var onlyCallsTools = blocks.Contains(AnswerBlockKind.ToolCall) && !blocks.Contains(AnswerBlockKind.Text);
        var message = new JsonObject { ["role"] = "assistant", ["content"] = onlyCallsTools ? null : Join(AnswerBlockKind.Text) };
        if (blocks.Contains(AnswerBlockKind.Reasoning))
        {
            message["reasoning_content"] = Join(AnswerBlockKind.Reasoning);
        }

        if (blocks.Contains(AnswerBlockKind.ToolCall))
        {
            message["tool_calls"] = new JsonArray([
                .. blocks[AnswerBlockKind.ToolCall].Select(block => ChatRequestBuilder.CreateCall(block.Call!.Id, block.Call.Name, block.Content.ToString())),
            ]);
        }

        foreach (var state in end.State)
        {
            var holder = state.Call is { } call ? message["tool_calls"]![call]! : message;
            holder[state.Name] = StrictJson.ParseNode(state.Json);
        }

        var logprobs = JoinLogprobs(Answer.Blocks.SelectMany(block => block.Logprobs));
        var choice = new JsonObject
        {
            ["index"] = 0,
            ["message"] = message,
            ["logprobs"] = logprobs.Count == 0 ? null : new JsonObject { ["content"] = logprobs },
            ["finish_reason"] = end.Reason,
        };
        return new JsonObject
        {
            ["id"] = _id.Value,
            ["object"] = "chat.completion",
            ["created"] = _created,
            ["model"] = Model,
            ["choices"] = new JsonArray(choice),
            ["usage"] = CreateUsage(end),
        };
    }

    private static JsonObject CreateUsage(ChatEvent.Finished end) =>
        new()
        {
            ["prompt_tokens"] = end.Usage.Input,
            ["completion_tokens"] = end.Usage.Output,
            ["total_tokens"] = end.Usage.Input + end.Usage.Output,
            ["prompt_tokens_details"] = new JsonObject { ["cached_tokens"] = end.Usage.CachedInput },
            ["cost"] = ToUsdc(end.CostMicro),
        };

    private static void WriteCall(Utf8JsonWriter json, ChatEvent.ToolCall call)
    {
        json.WriteStartArray("tool_calls"u8);
        json.WriteStartObject();
        json.WriteNumber("index"u8, call.Index);
        if (call.Id is not null)
        {
            json.WriteString("id"u8, call.Id);
            json.WriteString("type"u8, "function"u8);
        }

        json.WriteStartObject("function"u8);
        if (call.Name is not null)
        {
            json.WriteString("name"u8, call.Name);
        }

        json.WriteString("arguments"u8, call.Arguments);
        json.WriteEndObject();
        json.WriteEndObject();
        json.WriteEndArray();
    }

    private static void WriteState(Utf8JsonWriter json, ProviderState state)
    {
        var value = StrictJson.ParseNode(state.Json);
        if (state.Call is { } index)
        {
            var call = new JsonObject
            {
                ["index"] = index,
                ["function"] = new JsonObject { ["arguments"] = "" },
                [state.Name] = value,
            };
            value = new JsonArray(call);
        }

        json.WritePropertyName(state.Call is null ? state.Name : "tool_calls");
        JsonSerializer.Serialize(json, value, JsonText.Plain);
    }

    private static void EndDelta(EventStreamWriter stream, string? logprobs, string? finishReason)
    {
        var json = stream.Json;
        json.WriteEndObject();
        if (logprobs is not null)
        {
            // Not written raw, because a line break in the seller's JSON would end the event.
            json.WritePropertyName("logprobs"u8);
            new JsonObject { ["content"] = JoinLogprobs([logprobs]) }.WriteTo(json);
        }

        json.WriteString("finish_reason"u8, finishReason);
        json.WriteEndObject();
        json.WriteEndArray();
        stream.End();
    }

    private Utf8JsonWriter BeginChunk(EventStreamWriter stream)
    {
        var json = stream.Begin();
        json.WriteString("id"u8, _id);
        json.WriteString("object"u8, "chat.completion.chunk"u8);
        json.WriteNumber("created"u8, _created);
        json.WriteString("model"u8, Model);
        return json;
    }

    private Utf8JsonWriter BeginDelta(EventStreamWriter stream)
    {
        var json = BeginChunk(stream);
        json.WriteStartArray("choices"u8);
        json.WriteStartObject();
        json.WriteNumber("index"u8, 0);
        json.WriteStartObject("delta"u8);
        if (!_hasRole)
        {
            _hasRole = true;
            json.WriteString("role"u8, "assistant"u8);
        }

        return json;
    }
}
