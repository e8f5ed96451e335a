using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Inference.Backends;
using Hyperspace.Client.Agents;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Endpoints.Inference.Common;

namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>Reads the answer, the usage and the IDs from a copy of a provider's response. It skips what it does not know, and does no I/O.</summary>
internal sealed class AnswerObserver(string api)
{
    private const int MaxEntries = 1000;

    private readonly StringBuilder _text = new();
    private readonly List<(long? Index, ObservedCall Call, StringBuilder Arguments)> _calls = [];
    private TokenUsage _usage;
    private bool _hasFinalUsage;
    private long _outputLength;
    private long _chunks;

    /// <summary>The response's ID, or null.</summary>
    public string? Id { get; private set; }

    /// <summary>The IDs of the response and of the objects that it created.</summary>
    public HashSet<string> Ids { get; } = [];

    /// <summary>Those of <see cref="Ids"/> that are files.</summary>
    public HashSet<string> Files { get; } = [];

    /// <summary>Whether the answer is whole. Its usage can still follow.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>Whether the provider sent an error within a successful response.</summary>
    public bool HasFailed { get; private set; }

    public string Text => _text.ToString();

    /// <summary>The final usage, or null if the provider has not reported it.</summary>
    public TokenUsage? Reported => _hasFinalUsage ? _usage : null;

    /// <summary>A lower bound of the usage so far.</summary>
    public TokenUsage Seen => _usage with { Output = Math.Max(_usage.Output, Math.Max(_chunks, _outputLength / ModelJson.BytesPerToken)) };

    /// <summary>Returns the calls that the client is to run.</summary>
    public List<ObservedCall> GetCalls() =>
        _calls.ConvertAll(entry => entry.Arguments.Length > 0 ? entry.Call with { Input = $"{entry.Arguments}" } : entry.Call);

    /// <summary>Reads a whole body. Some servers stream although the request did not ask for it.</summary>
    public void ReadBody(ReadOnlyMemory<byte> body)
    {
        if (body.Span.TrimStart(" \t\r\n"u8).StartsWith("{"u8))
        {
            IsComplete = true;
            Read(body);
            return;
        }

        foreach (var line in body.Span.Split((byte)'\n'))
        {
            ReadLine(body[line]);
        }
    }

    /// <summary>Reads a line of a stream. Returns whether it is a chunk that only reports the usage.</summary>
    public bool ReadLine(ReadOnlyMemory<byte> line)
    {
        var data = line.Span.StartsWith("data:"u8) ? line["data:".Length..].TrimStart((byte)' ') : default;
        if (data.Span.StartsWith("[DONE]"u8))
        {
            IsComplete = true;
            _hasFinalUsage = _usage != default;
        }

        return data.Span.StartsWith("{"u8) && Read(data);
    }

    private bool Read(ReadOnlyMemory<byte> json)
    {
        try
        {
            using var document = ModelJson.Parse(json);
            var root = document.RootElement;
            var response = root.At("response").Or(root.At("message")).Or(root);
            HasFailed |= response.At("error").IsSet() || root.At("type").Text() == "error";

            // Some servers give each chunk a new ID, and clients keep the first or the last.
            Id ??= AddId(response.At("id"));
            switch (api)
            {
                case ModelRoute.Responses:
                    ReadResponse(root, response);
                    break;
                case ModelRoute.Messages:
                    ReadMessage(root, response);
                    break;
                default:
                    ReadChoices(root.At("choices"));
                    break;
            }

            AddId(IsComplete ? response.At("id") : default);
            var usage = response.At("usage").Or(root.At("x_groq").At("usage"));
            ReadUsage(usage);
            return usage.IsSet() && !root.At("choices").Items().Any() && !HasFailed;
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            // The client still receives these bytes. If they held the usage, the request is charged an estimate.
            return false;
        }
    }

    private void ReadUsage(JsonElement usage)
    {
        if (usage.IsSet())
        {
            _usage = ProviderUsage.Max(_usage, ProviderUsage.Read(usage));
            _hasFinalUsage = IsComplete && _usage != default;
        }
    }

    private void ReadChoices(JsonElement choices)
    {
        foreach (var choice in choices.Items())
        {
            // Some servers send both fields, and repeat the whole message in a stream's last chunk.
            var isWhole = !choice.At("delta").IsSet() || (_text.Length + _calls.Count == 0 && choice.At("message").IsSet() && IsEmpty(choice.At("delta")));
            var delta = choice.At(isWhole ? "message" : "delta");
            AddId(delta.At("audio").At("id"));
            if (choice.At("index").Count() is not null)
            {
                Append(null, delta.At("content").JoinText());
                continue;
            }

            Append(_text, delta.At("content").Or(delta.At("refusal")).Or(delta.At("audio").At("transcript")).Or(choice.At("text")).JoinText());
            Append(null, delta.At("reasoning_content").Or(delta.At("reasoning")).Text());
            foreach (var call in delta.At("tool_calls").Items().Append(delta.At("function_call")).Where(call => call.IsSet()))
            {
                ReadChatCall(call, isWhole);
            }

            IsComplete |= choice.At("finish_reason").Text() is not "";
            ReadUsage(choice.At("usage"));
        }
    }

    private static bool IsEmpty(JsonElement delta) =>
        delta.ValueKind != JsonValueKind.Object || delta.EnumerateObject().All(field => field.NameEquals("role") || field.Value.ToString() is "" or "[]");

    // Some servers give every parallel call the index 0, so a new ID also begins a new call.
    private void ReadChatCall(JsonElement json, bool isWhole)
    {
        var index = json.At("index").Count();
        var fragment = RequestTranscript.ReadCall(json.At("id").Or(json.At("name")).Text(), json);
        var known = isWhole ? null : _calls.FindLast(entry => entry.Index == index && (fragment.Id is "" || fragment.Id == entry.Call.Id)).Arguments;
        Append(known ?? AddCall(index, fragment), fragment.Input);
    }

    private void ReadMessage(JsonElement root, JsonElement message)
    {
        var delta = root.At("delta");
        var index = root.At("index").Count();
        AddId(message.At("container").Or(delta.At("container")).At("id"));
        foreach (var block in message.At("content").Items().Append(root.At("content_block")))
        {
            Append(_text, block.At("text").Text());
            var type = block.At("type").Text();
            if (type == "tool_use")
            {
                AddCall(index, RequestTranscript.ReadCall(block.At("id").Text(), block));
            }
            else if (type.EndsWith("code_execution_tool_result", StringComparison.Ordinal))
            {
                AddFiles(block.At("content").At("content"));
            }
        }

        Append(_text, delta.At("text").Text());
        Append(null, delta.At("thinking").Text());
        Append(_calls.FindLast(entry => entry.Index == index).Arguments, delta.At("partial_json").Text());
        IsComplete |= delta.At("stop_reason").IsSet() || root.At("type").Text() == "message_stop";
    }

    private void ReadResponse(JsonElement root, JsonElement response)
    {
        var type = root.At("type").Text();
        Append(null, root.At("delta").Text());
        AddId(root.At("item").At("id"));
        if (type == "response.output_item.done")
        {
            ReadItem(root.At("item"));
        }

        // The last event repeats the items, though not at every provider.
        IsComplete |= type is "response.completed" or "response.incomplete" or "response.failed";
        if (IsComplete && response.At("output").Items().Any())
        {
            _text.Clear();
            _calls.Clear();
            response.At("output").Items().ToList().ForEach(ReadItem);
        }
    }

    private void ReadItem(JsonElement item)
    {
        var type = item.At("type").Text();
        var callId = item.At("call_id").Text();
        AddId(item.At("id"));
        AddId(item.At("container_id").Or(item.At("environment").At("container_id")));
        if (type == "message" && _text.Length < ModelApiLimits.MaxAnswerCharacters)
        {
            _text.Append(item.At("content").JoinText());
            _outputLength = Math.Max(_outputLength, _text.Length);
            item.At("content").Items().ToList().ForEach(part => AddFiles(part.At("annotations")));
        }
        else if (type.EndsWith("_output", StringComparison.Ordinal))
        {
            // The provider has run this call itself.
            _calls.RemoveAll(entry => entry.Call.Id == callId);
        }
        else if (callId.Length > 0)
        {
            AddCall(index: null, RequestTranscript.ReadCall(callId, item));
        }

        AddFiles(item.At("results"));
    }

    private StringBuilder? AddCall(long? index, ObservedCall call)
    {
        if (_calls.Count >= MaxEntries)
        {
            return null;
        }

        _calls.Add((index, call, new()));
        return _calls[^1].Arguments;
    }

    private void Append(StringBuilder? target, string output)
    {
        _chunks += Math.Min(1, output.Length);
        _outputLength += output.Length;
        if (_outputLength <= ModelApiLimits.MaxAnswerCharacters)
        {
            target?.Append(output);
        }
    }

    private void AddFiles(JsonElement list) => Files.UnionWith(list.Items().Select(entry => AddId(entry.At("file_id"))).OfType<string>());

    // IDs are read only where the provider writes them. A tenant could otherwise make the model repeat another tenant's ID, and so acquire it.
    private string? AddId(JsonElement value)
    {
        if (value.Text() is not { Length: > 0 } id || Ids.Count >= MaxEntries)
        {
            return null;
        }

        Ids.Add(id);
        return id;
    }
}
