using System.Runtime.InteropServices;
using System.Text.Json;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Inference.Common;

/// <summary>Converts the events of a model request to and from the frames of <c>model.request</c>.</summary>
internal static class ModelFrames
{
    private const int MaxCodeLength = 64;
    private const int MaxMessageLength = 2000;

    public static ModelOutput ToWire(ChatEvent.Output output)
    {
        var wire = output switch
        {
            ChatEvent.Text text => new ModelOutput { Text = text.Value },
            ChatEvent.Reasoning reasoning => new ModelOutput { Reasoning = reasoning.Value },
            ChatEvent.ToolCall call => new ModelOutput { ToolCall = ToWire(call) },
            _ => new ModelOutput { Vector = ByteString.CopyFrom(MemoryMarshal.AsBytes(((EmbeddingVector)output).Values.AsSpan())) },
        };
        var logprobs = output switch
        {
            ChatEvent.Text text => text.Logprobs,
            ChatEvent.Reasoning reasoning => reasoning.Logprobs,
            _ => null,
        };
        if (logprobs is not null)
        {
            wire.Logprobs = logprobs;
        }

        wire.Usage = ToWire(output.UsageSoFar);
        return wire;
    }

    /// <summary>Converts a <see cref="ChatEvent.Finished"/> or <see cref="ChatEvent.Failed"/> event.</summary>
    public static ModelEnded ToEnded(ChatEvent last) =>
        last switch
        {
            ChatEvent.Finished finished => new ModelEnded
            {
                FinishReason = finished.Reason,
                Usage = ToWire(finished.Usage),
                State = { finished.State.Select(ToWire) },
            },
            ChatEvent.Failed failed => new ModelEnded { Failure = ToWire(failed.Error) },
            _ => throw new ArgumentException($"{last.GetType().Name} does not end a stream.", nameof(last)),
        };

    /// <summary>Converts a seller's output, or returns null if it is malformed.</summary>
    /// <param name="wire">The output.</param>
    /// <param name="toolCalls">The number of tool calls that the response has begun so far.</param>
    public static ChatEvent.Output? FromWire(ModelOutput wire, int toolCalls)
    {
        var logprobs = wire.HasLogprobs ? ReadLogprobs(wire.Logprobs) : null;
        return wire.OutputCase switch
        {
            ModelOutput.OutputOneofCase.Text => new ChatEvent.Text(wire.Text, logprobs),
            ModelOutput.OutputOneofCase.Reasoning => new ChatEvent.Reasoning(wire.Reasoning, logprobs),
            ModelOutput.OutputOneofCase.ToolCall => ReadToolCall(wire.ToolCall, toolCalls),
            ModelOutput.OutputOneofCase.Vector => ReadVector(wire.Vector),
            _ => null,
        };
    }

    public static TokenUsage FromWire(ModelUsage? usage) => usage is null ? default : new(usage.Input, usage.CachedInput, usage.Output);

    /// <summary>Converts a seller's failure. A status that would mislead the client, such as 401, becomes 502.</summary>
    public static ModelError FromWire(ModelFailure failure)
    {
        var status = failure.Status is 400 or 402 or 404 or 413 or 422 or 429 or 503 or 504 ? (int)failure.Status : 502;
        var code = IsValidCode(failure.Code) ? failure.Code : "tool_failed";
        return new ModelError(status, code, Truncation.ToLength(failure.Message, MaxMessageLength))
        {
            RetryAfter = failure.HasRetryAfterMs ? TimeSpan.FromMilliseconds(failure.RetryAfterMs) : null,
        };
    }

    /// <summary>Converts a seller's state. It is embedded in later requests, so only known fields with valid JSON are retained.</summary>
    /// <param name="state">The state.</param>
    /// <param name="toolCalls">The number of the response's tool calls.</param>
    public static ProviderState[] FromWire(IEnumerable<ModelState> state, int toolCalls)
    {
        var valid =
            from field in state
            where ProviderState.Names.Contains(field.Name) && (!field.HasCall || field.Call < toolCalls)
            let json = UntrustedJson.Sanitize(field.Json)
            where json is not null
            select new ProviderState(field.HasCall ? (int)field.Call : null, field.Name, json);
        return valid.DistinctBy(field => (field.Call, field.Name)).ToArray();
    }

    private static bool IsValidCode(string code) => code.Length is > 0 and <= MaxCodeLength && code.All(c => char.IsAsciiLetterOrDigit(c) || c == '_');

    // The endpoints embed this JSON in their responses.
    private static string? ReadLogprobs(string untrusted)
    {
        var json = UntrustedJson.Sanitize(untrusted);
        return json is ['[', ..] ? JsonSerializer.Serialize(JsonElement.Parse(json)) : null;
    }

    private static ChatEvent.ToolCall? ReadToolCall(ModelToolCall call, int begun)
    {
        if (call.Index < begun)
        {
            return new ChatEvent.ToolCall((int)call.Index, Id: null, Name: null, call.Arguments);
        }

        var beginsNext = call.Index == begun && call.HasId && call.HasName;
        return beginsNext ? new ChatEvent.ToolCall(begun, call.Id, call.Name, call.Arguments) : null;
    }

    private static EmbeddingVector? ReadVector(ByteString bytes)
    {
        var values = MemoryMarshal.Cast<byte, float>(bytes.Span).ToArray();
        return values.Length > 0 && values.All(float.IsFinite) ? new EmbeddingVector(values) : null;
    }

    private static ModelUsage ToWire(TokenUsage usage) =>
        new()
        {
            Input = (uint)usage.Input,
            CachedInput = (uint)usage.CachedInput,
            Output = (uint)usage.Output,
        };

    private static ModelFailure ToWire(ModelError error)
    {
        var wire = new ModelFailure
        {
            Status = (uint)error.Status,
            Code = error.Code,
            Message = error.Message,
        };
        if (error.RetryAfter is { } wait)
        {
            wire.RetryAfterMs = uint.CreateSaturating(wait.TotalMilliseconds);
        }

        return wire;
    }

    private static ModelState ToWire(ProviderState state)
    {
        var wire = new ModelState { Name = state.Name, Json = state.Json };
        if (state.Call is { } call)
        {
            wire.Call = (uint)call;
        }

        return wire;
    }

    private static ModelToolCall ToWire(ChatEvent.ToolCall call)
    {
        var wire = new ModelToolCall { Index = (uint)call.Index, Arguments = call.Arguments };
        if (call.Id is not null && call.Name is not null)
        {
            wire.Id = call.Id;
            wire.Name = call.Name;
        }

        return wire;
    }
}
