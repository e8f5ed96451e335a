using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Client.Agents;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Endpoints.Inference.Common;

namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>Reads the answer, the usage and the IDs from a copy of a provider's response. It skips what it does not know, and does no I/O.</summary>
internal sealed class AnswerObserver(string api)
{
    private const int MaxEntries = 1000;

    private readonly StringBuilder _text = new();

    // A stream sends a call's arguments in fragments, which name the call by its index.
    private readonly List<(long? Index, ObservedCall Call, StringBuilder Arguments)> _calls = [];
    private TokenUsage _usage;
    private bool _hasFinalUsage;

    // The characters and the fragments of all output, including the reasoning. Each gives an estimate of the output tokens.
    private long _outputLength;
    private long _outputFragments;

    /// <summary>The response's ID, or null.</summary>
    public string? Id { get; private set; }

    /// <summary>The IDs of the response and of the objects that it created.</summary>
    public HashSet<string> Ids { get; } = [];

    /// <summary>Those of <see cref="Ids"/> that are files.</summary>
    public HashSet<string> Files { get; } = [];

    /// <summary>Whether the answer is whole. Its usage can still follow.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>Whether the provider sent an error within a successful response.</summary>
    public bool HasFailed => Fault is not null;

    /// <summary>The first error within the response, or null. Its reason can contain the key.</summary>
    public ProviderFault? Fault { get; private set; }

    public string Text => _text.ToString();

    /// <summary>The final usage, or null if the provider has not reported it.</summary>
    public TokenUsage? Reported => _hasFinalUsage ? _usage : null;

    /// <summary>A lower bound of the usage so far.</summary>
    public TokenUsage Seen => _usage with { Output = Math.Max(_usage.Output, Math.Max(_outputFragments, _outputLength / ModelJson.BytesPerToken)) };

    /// <summary>Returns the calls that the client is to run.</summary>
    public List<ObservedCall> GetCalls() =>
        _calls.ConvertAll(entry => entry.Arguments.Length > 0 ? entry.Call with { Input = $"{entry.Arguments}" } : entry.Call);

    /// <summary>Reads a whole body. Some servers stream although the request did not ask for it.</summary>
    public void ReadBody(ReadOnlyMemory<byte> body)
    {
        var isJson = body.Span.TrimStart(" \t\r\n"u8).StartsWith("{"u8);
        if (isJson)
        {
            IsComplete = true;
            ReadJson(body);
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

        if (!data.Span.StartsWith("{"u8))
        {
            return false;
        }

        return ReadJson(data);
    }

    /// <summary>Reads a whole response or one event of a stream. Returns whether it only reports the usage.</summary>
    private bool ReadJson(ReadOnlyMemory<byte> json)
    {
        try
        {
            using var document = ModelJson.Parse(json);
            var root = document.RootElement;

            // An event can wrap the response: in "response" for the Responses API, and in "message" for the Messages API.
            var response = root.At("response").Or(root.At("message")).Or(root);
            Fault ??= FindFault(root, response);

            // Some servers give each chunk a new ID, and clients keep the first or the last. Both are therefore recorded.
            if (Id is null)
            {
                Id = AddId(response.At("id"));
            }

            switch (api)
            {
                case ModelRoute.Responses:
                    ReadResponsesEvent(root, response);
                    break;
                case ModelRoute.Messages:
                    ReadMessagesEvent(root, response);
                    break;
                default:
                    ReadChatChoices(root.At("choices"));
                    break;
            }

            // The last ID and the usage follow the content, because the content tells whether the answer is complete.
            if (IsComplete)
            {
                AddId(response.At("id"));
            }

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

    private static ProviderFault? FindFault(JsonElement root, JsonElement response)
    {
        if (ProviderFault.FindError(response) is not null)
        {
            return ProviderFault.Read(200, response, key: null);
        }

        var hasFailed = root.At("type").Text() == "error" || root.At("choices").Items().FirstOrDefault().At("finish_reason").Text() == "error";
        return hasFailed ? ProviderFault.Read(200, root, key: null) : null;
    }

    private void ReadUsage(JsonElement usage)
    {
        if (usage.IsSet())
        {
            _usage = ProviderUsage.Max(_usage, ProviderUsage.Read(usage));
            _hasFinalUsage = IsComplete && _usage != default;
        }
    }

    /// <summary>Reads the choices of the Chat Completions API. A choice has a whole message or a delta, with the same fields.</summary>
    private void ReadChatChoices(JsonElement choices)
    {
        foreach (var choice in choices.Items())
        {
            var isWhole = HasWholeMessage(choice);
            var message = choice.At(isWhole ? "message" : "delta");
            AddId(message.At("audio").At("id"));

            // Only the first choice is the answer. Count() returns null for its index, 0.
            var isAlternative = choice.At("index").Count() is not null;
            if (isAlternative)
            {
                CountOutput(message.At("content").JoinText());
                continue;
            }

            var content = message.At("content").Or(message.At("refusal")).Or(message.At("audio").At("transcript")).Or(choice.At("text"));
            AppendOutput(_text, content.JoinText());
            CountOutput(message.At("reasoning_content").Or(message.At("reasoning")).Text());
            var calls = message.At("tool_calls").Items().Append(message.At("function_call"));
            foreach (var call in calls.Where(call => call.IsSet()))
            {
                ReadChatCall(call, isWhole);
            }

            IsComplete |= choice.At("finish_reason").Text() is not "";
            ReadUsage(choice.At("usage"));
        }
    }

    private bool HasWholeMessage(JsonElement choice)
    {
        var delta = choice.At("delta");
        if (!delta.IsSet())
        {
            return true;
        }

        // Some servers send both fields, and repeat the whole message in a stream's last chunk.
        var isAnswerEmpty = _text.Length == 0 && _calls.Count == 0;
        return isAnswerEmpty && choice.At("message").IsSet() && IsEmpty(delta);
    }

    private static bool IsEmpty(JsonElement delta) =>
        delta.ValueKind != JsonValueKind.Object || delta.EnumerateObject().All(field => field.NameEquals("role") || field.Value.ToString() is "" or "[]");

    private void ReadChatCall(JsonElement json, bool isWhole)
    {
        var index = json.At("index").Count();
        var fragment = RequestTranscript.ReadCall(json.At("id").Or(json.At("name")).Text(), json);
        var arguments = isWhole ? null : FindContinuedArguments(index, fragment.Id);
        if (arguments is null)
        {
            arguments = AddCall(index, fragment);
        }

        AppendOutput(arguments, fragment.Input);
    }

    // Some servers give every parallel call the index 0, so a new ID also begins a new call.
    private StringBuilder? FindContinuedArguments(long? index, string? callId) =>
        _calls.FindLast(entry => entry.Index == index && (callId is "" || callId == entry.Call.Id)).Arguments;

    /// <summary>Reads a whole message of the Messages API, or an event that starts a content block or continues one.</summary>
    private void ReadMessagesEvent(JsonElement root, JsonElement message)
    {
        var delta = root.At("delta");
        var index = root.At("index").Count();
        AddId(message.At("container").Or(delta.At("container")).At("id"));
        var blocks = message.At("content").Items().Append(root.At("content_block"));
        foreach (var block in blocks)
        {
            AppendOutput(_text, block.At("text").Text());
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

        AppendOutput(_text, delta.At("text").Text());
        CountOutput(delta.At("thinking").Text());
        var arguments = _calls.FindLast(entry => entry.Index == index).Arguments;
        AppendOutput(arguments, delta.At("partial_json").Text());
        IsComplete |= delta.At("stop_reason").IsSet() || root.At("type").Text() == "message_stop";
    }

    /// <summary>Reads a whole response of the Responses API, or an event. Deltas are only counted, and the finished items give the answer.</summary>
    private void ReadResponsesEvent(JsonElement root, JsonElement response)
    {
        var type = root.At("type").Text();
        CountOutput(root.At("delta").Text());
        AddId(root.At("item").At("id"));
        if (type == "response.output_item.done")
        {
            ReadResponsesItem(root.At("item"));
        }

        // The last event repeats the items, though not at every provider.
        IsComplete |= type is "response.completed" or "response.incomplete" or "response.failed";
        if (IsComplete && response.At("output").Items().Any())
        {
            _text.Clear();
            _calls.Clear();
            foreach (var item in response.At("output").Items())
            {
                ReadResponsesItem(item);
            }
        }
    }

    private void ReadResponsesItem(JsonElement item)
    {
        var type = item.At("type").Text();
        var callId = item.At("call_id").Text();
        AddId(item.At("id"));
        AddId(item.At("container_id").Or(item.At("environment").At("container_id")));
        if (type == "message" && _text.Length < ModelApiLimits.MaxAnswerCharacters)
        {
            _text.Append(item.At("content").JoinText());
            _outputLength = Math.Max(_outputLength, _text.Length);
            foreach (var part in item.At("content").Items())
            {
                AddFiles(part.At("annotations"));
            }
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

    /// <summary>Adds a call. Returns the buffer for its arguments, or null if there are too many calls.</summary>
    private StringBuilder? AddCall(long? index, ObservedCall call)
    {
        if (_calls.Count >= MaxEntries)
        {
            return null;
        }

        _calls.Add((index, call, new()));
        return _calls[^1].Arguments;
    }

    private void CountOutput(string output)
    {
        if (output.Length > 0)
        {
            _outputFragments++;
            _outputLength += output.Length;
        }
    }

    /// <summary>Counts output, and stores it if there is a target and all output so far is within the limit.</summary>
    private void AppendOutput(StringBuilder? target, string output)
    {
        CountOutput(output);
        if (_outputLength <= ModelApiLimits.MaxAnswerCharacters)
        {
            target?.Append(output);
        }
    }

    private void AddFiles(JsonElement list)
    {
        foreach (var entry in list.Items())
        {
            if (AddId(entry.At("file_id")) is { } id)
            {
                Files.Add(id);
            }
        }
    }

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
