using System.Text.Json;
using Hyperspace.Actors.Learning;
using Hyperspace.Client.Agents;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Translation;
using Microsoft.Extensions.AI;

namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>
/// Reads the conversation of a Chat Completions, Responses or Messages request, and adds lessons to it. It skips what it does not know. An instance is valid
/// only until the request's document is disposed.
/// </summary>
internal sealed class RequestTranscript
{
    private static readonly JsonElement AnySchema = JsonElement.Parse("{}");

    private readonly string _api;
    private readonly JsonElement _body;
    private readonly List<string> _system = [];
    private readonly List<AgentTurn> _turns = [];
    private readonly List<(JsonElement Content, string Text)> _userMessages = [];
    private readonly Dictionary<string, JsonElement> _requested = [];
    private readonly OrderedDictionary<ObservedCall, (JsonElement Call, JsonElement Result)> _results = new(ReferenceEqualityComparer.Instance);
    private int _earlierResults;
    private bool _followsResult;

    public RequestTranscript(string api, JsonElement body)
    {
        _api = api;
        _body = body;
        _system.Add(MessagesTranslator.RemoveBillingHeader(Describe(body.At("system").Or(body.At("instructions")))));
        var items = body.At(api == ModelRoute.Responses ? "input" : "messages");
        if (items.ValueKind == JsonValueKind.String)
        {
            AddUser(items);
        }

        foreach (var item in items.Items())
        {
            Read(item);
        }
    }

    /// <summary>Returns the turn, which does not refer to the document. Its calls have only their IDs, because most are known from earlier requests.</summary>
    public Turn ToTurn(string model, RunOptions options, Func<ReflectionRequest, Task<LearningEndReflection>> complete)
    {
        var format = _body.At("response_format").At("json_schema").Or(_body.At("text").At("format")).Or(_body.At("output_config").At("format"));
        var schema = format.Or(_body.At("output_format")).FindMember("schema")?.Clone();
        var system = string.Join("\n\n", _system.Where(text => text.Length > 0));
        var storedId = FindId(_body.At("conversation")) ?? FindId(_body.At("previous_response_id"));
        return new(model, system, _turns, [.. ReadTools(_body.At("tools").Or(_body.At("functions")))], [.. _results.Keys], options, storedId, schema, complete);
    }

    /// <summary>Returns one of the turn's calls with its arguments and result.</summary>
    public ObservedCall Load(ObservedCall listed)
    {
        var (call, result) = _results[listed];
        var output = Describe(result.At("content").Or(result.At("output")));

        // OpenAI's APIs have no flag for a failure, so programs mark it in the text. The peer recognizes errors in JSON.
        var reason = RemovePrefix(RemovePrefix(RemovePrefix(output, MessagesTranslator.FailureMark), "Error executing tool:"), "Error:");
        var hasFailed = reason.Length < output.Length || result.IsTrue("is_error");
        return ReadCall(listed.Id, call) with { Output = reason, Status = hasFailed ? CallStatus.Failed : CallStatus.Ok };
    }

    /// <summary>Reads a tool call of any API. A built-in tool that the client runs, such as a shell, is named by its type.</summary>
    public static ObservedCall ReadCall(string id, JsonElement call)
    {
        var function = call.At("function").Or(call.At("custom")).Or(call);
        var name = function.At("name").Or(call.At("type")).Text();
        return new(id, name is "" ? "unknown" : name, function.At("arguments").Or(function.At("input")).Or(call.At("action")).Text());
    }

    /// <summary>Adds a run's lessons after the existing text, so that the provider's cached prefix stays valid.</summary>
    public void AddLessons(JsonSplices edits, TrackedRun run)
    {
        if (run.Instructions is { Length: > 0 } instructions)
        {
            AddInstructions(edits, instructions);
        }

        foreach (var (content, text) in _userMessages)
        {
            if (run.Matches.TryGetValue(text, out var matches))
            {
                TryAppend(edits, content, matches);
            }
        }
    }

    /// <summary>Returns the ID in a reference, which is a string or an object, or null if there is none.</summary>
    public static string? FindId(JsonElement reference) => reference.At("id").Or(reference).Text() is { Length: > 0 } id ? id : null;

    private static string Describe(JsonElement content) =>
        content.ValueKind == JsonValueKind.Array ? string.Join('\n', content.Items().Select(DescribePart).OfType<string>()) : content.Text();

    private static string? DescribePart(JsonElement part) =>
        part.At("type").Text() switch
        {
            _ when part.At("text").IsSet() => part.At("text").Text(),
            "image" or "image_url" or "input_image" => "[image]",
            "file" or "input_file" or "document" or "document_url" or "input_audio" or "video_url" => "[file]",
            _ => null,
        };

    private static string RemovePrefix(string text, string prefix) =>
        text.StartsWith(prefix, StringComparison.OrdinalIgnoreCase) ? text[prefix.Length..].TrimStart() : text;

    private static IEnumerable<AITool> ReadTools(JsonElement tools) =>
        from entry in tools.Items()
        from tool in entry.At("tools").Items().DefaultIfEmpty(entry)
        let function = tool.At("function").Or(tool.At("custom")).Or(tool)
        let name = function.At("name").Text()
        where !string.IsNullOrWhiteSpace(name)
        select AIFunctionFactory.CreateDeclaration(name, description: null, function.At("parameters").Or(function.At("input_schema")).Or(AnySchema).Clone());

    private void Read(JsonElement item)
    {
        var content = item.At("content");
        switch (item.At("role").Text())
        {
            case "system" or "developer":
                _system.Add(Describe(content));
                break;
            case "user":
                AddUser(content);
                break;
            case "assistant":
                AddAssistant(item);
                break;
            case "tool" or "function":
                AddResult(item.At("tool_call_id").Or(item.At("name")), item);
                break;
            case "" when item.At("type").Text().EndsWith("_output", StringComparison.Ordinal) && item.At("call_id").IsSet():
                AddResult(item.At("call_id"), item);
                break;
            case "" when item.At("call_id").IsSet():
                _requested[item.At("call_id").Text()] = item;
                break;
        }
    }

    private void AddAssistant(JsonElement message)
    {
        _followsResult = false;
        _turns.Add(new("assistant", Describe(message.At("content"))));

        // A call of the older functions API has no ID, so its name serves as one.
        foreach (var call in message.At("tool_calls").Items().Concat(message.At("content").Items()).Append(message.At("function_call")))
        {
            if (call.At("id").Or(call.At("name")) is var id && id.IsSet())
            {
                _requested[id.Text()] = call;
            }
        }
    }

    private void AddUser(JsonElement content)
    {
        foreach (var block in content.Items().Where(block => block.At("tool_use_id").IsSet()))
        {
            AddResult(block.At("tool_use_id"), block);
        }

        // A tool's images follow its result in a user message.
        if (_followsResult && content.JoinText().Length == 0)
        {
            return;
        }

        _turns.Add(new("user", Describe(content)));
        _userMessages.Add((content, _turns[^1].Text));

        // Results that the model has not read yet continue their run, whatever follows them.
        _earlierResults = _results.Count;
        if (!_followsResult)
        {
            DropEarlierResults();
        }
    }

    private void AddResult(JsonElement id, JsonElement result)
    {
        if (!_followsResult)
        {
            DropEarlierResults();
        }

        _followsResult = true;
        var listed = new ObservedCall(id.Text(), Name: "", Input: "");
        _results.Add(listed, (_requested.GetValueOrDefault(listed.Id), result));
    }

    private void DropEarlierResults()
    {
        if (_earlierResults == _results.Count)
        {
            _results.Clear();
        }

        _earlierResults = 0;
    }

    private void AddInstructions(JsonSplices edits, string text)
    {
        if (_api == ModelRoute.Chat)
        {
            var messages = _body.At("messages").Items();
            var system = messages.TakeWhile(message => message.At("role").Text() is "system" or "developer").LastOrDefault();
            if (!TryAppend(edits, system.At("content"), text) && messages.Any())
            {
                edits.InsertBefore(messages.First(), $$"""{"role":"system","content":{{JsonSplices.Quote(text)}}}""");
            }

            return;
        }

        var name = _api == ModelRoute.Responses ? "instructions" : "system";
        if (_body.At(name).IsSet())
        {
            TryAppend(edits, _body.At(name), text);
        }
        else if (_body.At("prompt").IsSet())
        {
            // Instructions would replace those of the provider's stored prompt.
            TryAppend(edits, _userMessages.FirstOrDefault().Content, text);
        }
        else
        {
            edits.Set(_body, name, JsonSplices.Quote(text));
        }
    }

    private bool TryAppend(JsonSplices edits, JsonElement content, string text)
    {
        switch (content.ValueKind)
        {
            case JsonValueKind.String:
                edits.AppendText(content, $"\n\n{text}");
                return true;
            case JsonValueKind.Array:
                var type = _api == ModelRoute.Responses ? "input_text" : "text";
                edits.AppendItem(content, $$"""{"type":"{{type}}","text":{{JsonSplices.Quote($"\n\n{text}")}}}""");
                return true;
            default:
                return false;
        }
    }
}
