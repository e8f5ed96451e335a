using System.Buffers;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Backends;

/// <summary>Converts the lines of a chat completions stream, or of Ollama's <c>/api/chat</c> stream, to events. It does no I/O.</summary>
/// <param name="estimatedInputTokens">The input count to report if the server reports none.</param>
internal sealed class ChatStreamParser(long estimatedInputTokens)
{
    private readonly List<(long Index, string? Id)> _calls = [];
    private readonly StateFragments _state = new();
    private readonly ArrayBufferWriter<byte> _wholeBody = new();
    private TokenUsage _soFar;
    private TokenUsage? _usage;
    private string? _finishReason;

    /// <summary>Whether the response is one JSON document instead of a stream.</summary>
    public bool IsWhole { get; set; }

    /// <summary>The chunk or the body in which the server sent an error with status 200, or null.</summary>
    public JsonElement? Error { get; private set; }

    /// <summary>Returns the event for the end of the stream. A stream without a finish reason is broken, however it ended.</summary>
    public ChatEvent End()
    {
        if (_finishReason is null)
        {
            return new ChatEvent.Failed(ModelError.Unavailable("The model's response ended without a finish reason, so it is incomplete. Retry the request."));
        }

        var reason = FinishReasons.Classify(_finishReason) switch
        {
            Finish.OutputLimit or Finish.ContextFull => "length",
            Finish.Filtered => "content_filter",
            _ => _calls.Count > 0 ? "tool_calls" : "stop",
        };
        var usage = _usage switch
        {
            { } reported => reported with { Output = Math.Max(reported.Output, _soFar.Output) },
            null when _soFar.Input > 0 => _soFar,
            null => _soFar with { Input = estimatedInputTokens },
        };
        var state = _state.Join();
        return state.Sum(field => Encoding.UTF8.GetByteCount(field.Json)) <= BackendLimits.MaxStateBytes
            ? new ChatEvent.Finished(reason, usage) { State = state }
            : new ChatEvent.Failed(ModelError.Invalid($"The answer's reasoning state exceeds {BackendLimits.MaxStateBytes} bytes. Lower max_tokens."));
    }

    /// <summary>Reads the last line, and then the document if the response is not a stream.</summary>
    /// <exception cref="JsonException">The line or the document is malformed.</exception>
    public void ReadLast(ReadOnlyMemory<byte> line, List<ChatEvent.Output> events)
    {
        Read(line, events);
        if (IsWhole)
        {
            using var document = StrictJson.Parse(_wholeBody.WrittenMemory);
            ReadChunk(document.RootElement.Items().FirstOrDefault(document.RootElement), events);
        }
    }

    /// <summary>Adds the events of one line to a list. Lines that hold no JSON object, such as comments and <c>[DONE]</c>, are ignored.</summary>
    /// <exception cref="JsonException">The line is malformed.</exception>
    public void Read(ReadOnlyMemory<byte> line, List<ChatEvent.Output> events)
    {
        // Some servers send an error as a document of several lines, although a stream was requested.
        IsWhole |= line.Span.Trim(" \r"u8) is [(byte)'{'] or [(byte)'['] or [(byte)'[', (byte)'{', ..];
        if (IsWhole)
        {
            _wholeBody.Write(_wholeBody.WrittenCount <= BackendLimits.MaxLineBytes ? line.Span : throw new JsonException("The body is too long."));
            return;
        }

        if (line.Span.StartsWith("data:"u8))
        {
            line = line["data:".Length..];
        }

        line = line.TrimStart((byte)' ');
        if (!line.Span.StartsWith("{"u8))
        {
            return;
        }

        using var document = StrictJson.Parse(line);
        ReadChunk(document.RootElement, events);
    }

    private void ReadChunk(JsonElement chunk, List<ChatEvent.Output> events)
    {
        if (ProviderFault.FindError(chunk) is not null)
        {
            Error = chunk.Clone();
        }

        if (chunk.At("message").ValueKind == JsonValueKind.Object)
        {
            ReadOllamaChunk(chunk, events);
        }
        else
        {
            ReadCompletionChunk(chunk, events);
        }
    }

    private void ReadOllamaChunk(JsonElement chunk, List<ChatEvent.Output> events)
    {
        ReadDelta(chunk.At("message"), chunk.At("logprobs"), timings: default, events);
        if (chunk.At("done").ValueKind == JsonValueKind.True)
        {
            _finishReason = chunk.At("done_reason").Text();
            _usage = new TokenUsage(chunk.At("prompt_eval_count").Count(), CachedInput: 0, chunk.At("eval_count").Count());
        }
    }

    private void ReadCompletionChunk(JsonElement chunk, List<ChatEvent.Output> events)
    {
        var choice = chunk.At("choices").Items().FirstOrDefault();
        var usage = chunk.At("usage");
        var reason = choice.At("finish_reason").Text();
        if (!string.IsNullOrEmpty(reason) && FinishReasons.Classify(reason) != Finish.Interrupted)
        {
            _finishReason = reason;
        }

        if (usage.ValueKind == JsonValueKind.Object)
        {
            _usage = ProviderUsage.Read(usage);
        }

        ReadDelta(choice.At(IsWhole ? "message" : "delta"), choice.At("logprobs").At("content"), chunk.At("timings"), events);
    }

    private void ReadDelta(JsonElement delta, JsonElement logprobs, JsonElement timings, List<ChatEvent.Output> events)
    {
        var usage = IsWhole && _usage is { } total ? total : GetRunningUsage(timings);
        var before = events.Count;
        var probabilities = logprobs.ValueKind == JsonValueKind.Array ? logprobs.GetRawText() : null;
        var text = delta.At("content").JoinText() + delta.At("refusal").Text() + delta.At("audio").At("transcript").Text();
        var reasoning = delta.At("reasoning_content").Text() ?? delta.At("reasoning").Text() ?? delta.At("thinking").Text();
        if (!string.IsNullOrEmpty(reasoning))
        {
            events.Add(new ChatEvent.Reasoning(reasoning, text.Length > 0 ? null : probabilities) { UsageSoFar = usage });
        }

        if (text.Length > 0 || (probabilities is { Length: > 2 } && events.Count == before))
        {
            events.Add(new ChatEvent.Text(text, probabilities) { UsageSoFar = usage });
        }

        _state.Add(delta);
        foreach (var call in delta.At("tool_calls").Items())
        {
            var fragment = ReadToolCall(call);
            _state.Add(call, fragment.Index);
            events.Add(fragment with { UsageSoFar = usage });
        }

        if (events.Count > before)
        {
            _soFar = usage;
        }
    }

    // A chunk holds at least one token, so counting chunks gives a lower bound. Only llama.cpp reports running counts.
    private TokenUsage GetRunningUsage(JsonElement timings)
    {
        if (timings.ValueKind != JsonValueKind.Object)
        {
            return _soFar with { Output = _soFar.Output + 1 };
        }

        var cached = timings.At("cache_n").Count();
        return new TokenUsage(cached + timings.At("prompt_n").Count(), cached, timings.At("predicted_n").Count());
    }

    // Some servers give every parallel call the index 0, so a new ID also begins a new call. Ollama sends each call whole, with an object as its arguments.
    private ChatEvent.ToolCall ReadToolCall(JsonElement call)
    {
        var function = call.At("function");
        var index = call.At("index").Count();
        var id = call.At("id").Text() is { Length: > 0 } given ? given : null;
        var isObject = function.At("arguments").ValueKind == JsonValueKind.Object;
        var arguments = isObject ? function.At("arguments").GetRawText() : function.At("arguments").Text() ?? "";
        var position = _calls.FindLastIndex(known => known.Index == index && (id is null || id == known.Id));
        if (!IsWhole && !isObject && position >= 0)
        {
            return new ChatEvent.ToolCall(position, Id: null, Name: null, arguments);
        }

        _calls.Add((index, id));
        return new(_calls.Count - 1, id ?? $"call_{Guid.CreateVersion7():N}", function.At("name").Text() ?? "", arguments);
    }
}
