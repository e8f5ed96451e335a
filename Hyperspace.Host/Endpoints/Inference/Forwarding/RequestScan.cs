using System.Runtime.InteropServices;
using System.Text.Json;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Client.Agents;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;

namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>Finds what a request takes from the provider's account: stored objects, further models, and tokens. It does no I/O.</summary>
/// <remarks>Fields are recognized by name at any depth, so a new kind of tool or content needs no change. Some servers ignore a name's case.</remarks>
internal sealed class RequestScan
{
    private const int ImageTokens = 1600;
    private const int LinkedFileTokens = 25_000;
    private const int EncodedBytesPerToken = 32;
    private const int MaxAnswers = 1 << 20;

    // The application defines the keys of these values.
    private static readonly HashSet<string> FreeForm =
    [
        "parameters",
        "input_schema",
        "output_schema",
        "schema",
        "input_examples",
        "arguments",
        "parsed",
        "parsed_arguments",
        "parsed_output",
        "headers",
        "attributes",
        "tool_calls",
    ];

    private static readonly HashSet<string> StoredKinds =
    [
        "previous_response",
        "previous_message",
        "conversation",
        "thread",
        "container",
        "file",
        "vector_store",
        "cached_content",
        "tunnel",
        "prompt",
        "audio",
    ];

    private static readonly string[] ContentFields = ["content", "encrypted_content", "arguments", "input", "output", "action", "result", "tools"];
    private static readonly string[] LimitFields = ["max_tokens", "max_completion_tokens"];

    private readonly JsonElement _body;
    private readonly Dictionary<string, List<JsonElement>?> _labeledItems = [];
    private long _textBytes;
    private long _mediaTokens;

    /// <exception cref="ModelRequestException">The provider could read a field that the peer does not.</exception>
    public RequestScan(JsonElement body)
    {
        _body = body;
        _textBytes = body.Size();
        if (body.EnumerateObject().Select(field => field.Name).FirstOrDefault(IsMiscased) is { } name)
        {
            throw ModelRequestException.Invalid($"Invalid field '{name}'. Write its name in lower case.");
        }

        Visit(body, key: "", parent: default, parentKey: "");

        // Azure reads a search index with the account's own identity.
        foreach (var source in body.At("data_sources").Or(body.At("dataSources")).Items())
        {
            Ids[source.At("parameters").At("index_name").Or(source.At("type")).Text()] = true;
        }
    }

    /// <summary>The request's IDs. A value is true if the provider will read a stored object, and false if the ID may be only a label.</summary>
    public Dictionary<string, bool> Ids { get; } = [];

    /// <summary>The models that the request names beside its own, such as fallbacks.</summary>
    public HashSet<string> OtherModels { get; } = [];

    /// <summary>Returns the input items with content that have an ID, or null if the request also uses the ID in another way.</summary>
    public List<JsonElement>? FindLabeledItems(string id) => Ids[id] ? null : _labeledItems[id];

    /// <summary>Estimates the request's usage, given the tokens of the stored objects that it continues.</summary>
    public UsageEstimate Estimate(ModelRoute route, long storedTokens)
    {
        var limit = route.Api switch
        {
            ModelRoute.Embeddings => 0,
            ModelRoute.Responses => _body.At("max_output_tokens").Count(),
            _ => LimitFields.Max(name => _body.At(name).Count()),
        };
        var prompts = Math.Max(1, _body.At("prompt").Items().Count(prompt => prompt.ValueKind != JsonValueKind.Number));
        var answers = Math.Min(prompts * Math.Max(_body.At("n").Count() ?? 1, _body.At("best_of").Count() ?? 1), MaxAnswers);
        var input = (_textBytes / ModelJson.BytesPerToken) + _mediaTokens + storedTokens;
        var isBackground = _body.At("background") is { ValueKind: not JsonValueKind.False } background && background.IsSet();
        var hasHostedTools = _body
            .At("mcp_servers")
            .Items()
            .Concat(_body.At("tools").Items())
            .Any(tool => tool.At("type").Text() is not ("" or "function" or "custom" or "namespace"));
        return route.IsCount
            ? new(Input: 0, OutputLimit: 0)
            : new(input, limit, answers) { IgnoresCancellation = isBackground, HasHostedTools = hasHostedTools };
    }

    private static bool IsMiscased(string name) =>
        Fold(name) is var folded
        && folded != name
        && folded is "model" or "n" or "best_of" or "background" or "stream_options" or "max_tokens" or "max_completion_tokens" or "max_output_tokens";

    private static string Fold(string name) => System.Text.Ascii.IsValid(name) ? name.ToLowerInvariant() : name.Replace('ſ', 's').ToLowerInvariant();

    // An item without content is loaded from the provider's storage.
    private static bool IsItemReference(JsonElement item) =>
        item.At("type").Or(item.At("role")).Text() is "" or "item_reference" || !Array.Exists(ContentFields, name => HasContent(item.At(name)));

    private static bool HasOneId(JsonElement item) =>
        item.EnumerateObject().Where(field => Fold(field.Name) == "id").Take(2).ToList() is [{ Name: "id", Value.ValueKind: JsonValueKind.String }];

    private static bool HasContent(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Array => value.GetArrayLength() > 0,
            JsonValueKind.Object => true,
            JsonValueKind.String => value.Size() > "\"\"".Length,
            _ => false,
        };

    private static bool IsFreeForm(string name, JsonElement parent, string parentKey) =>
        FreeForm.Contains(name)
        || name.EndsWith("metadata", StringComparison.Ordinal)
        || (name == "input" && parentKey == "content" && parent.At("name").IsSet());

    private void Visit(JsonElement value, string key, JsonElement parent, string parentKey)
    {
        switch (value.ValueKind)
        {
            case JsonValueKind.Object:
                foreach (var field in value.EnumerateObject())
                {
                    // The application names a stored prompt's variables, and each can be a file.
                    var name = (key, parentKey) is ("variables", "prompt") ? "variable" : Fold(field.Name);
                    if (!IsFreeForm(name, value, key))
                    {
                        Visit(field.Value, name, value, key);
                    }
                }

                break;
            case JsonValueKind.Array:
                foreach (var item in value.EnumerateArray())
                {
                    Visit(item, key, parent, parentKey);
                }

                break;
            case JsonValueKind.String when value.Size() > "\"\"".Length:
                ReadReference(value, key, parent, parentKey);
                ReadMedia(value, key, parent, parentKey);
                if (key is "models" or "fallbacks" || (key == "model" && parentKey is "tools" or "fallbacks"))
                {
                    OtherModels.Add(value.Text());
                }

                break;
        }
    }

    private void ReadReference(JsonElement value, string key, JsonElement parent, string parentKey)
    {
        bool? isStored = key switch
        {
            "call_id" or "tool_call_id" or "tool_use_id" => null,
            "id" => StoredKinds.Contains(parentKey) || (parentKey == "input" && IsItemReference(parent)),
            "skill_id" => parent.At("type").Text() != "anthropic",
            "conversation" or "thread" or "container" or "cached_content" or "cachedcontent" or "file_uri" => true,
            _ when key.EndsWith("_id", StringComparison.Ordinal) || key.EndsWith("_ids", StringComparison.Ordinal) => StoredKinds.Contains(
                key[..key.LastIndexOf('_')]
            ),
            _ => null,
        };
        if (isStored is not null)
        {
            var id = value.Text();
            Ids[id] = isStored.Value || Ids.GetValueOrDefault(id);
            _labeledItems.TryAdd(id, []);
            _labeledItems[id]?.Add(parent);
            if ((key, parentKey) is not ("id", "input") || !HasOneId(parent))
            {
                _labeledItems[id] = null;
            }
        }
    }

    private void ReadMedia(JsonElement value, string key, JsonElement parent, string parentKey)
    {
        if (key is "image_url" || (key, parentKey) is ("url", "image_url") || (key == "data" && IsImage()))
        {
            _textBytes -= value.Size();
            _mediaTokens += ImageTokens;
        }
        else if (key is "file_data" || (key is "data" && parent.At("type").Text() != "text") || IsDataUrl())
        {
            _textBytes -= value.Size();
            _mediaTokens += value.Size() / EncodedBytesPerToken;
        }
        else if (key is "file_url" or "document_url" || (key, parentKey) is ("url", "source") || (key is "file_id" && parentKey != "annotations"))
        {
            _mediaTokens += LinkedFileTokens;
        }

        bool IsImage() => parent.At("media_type").Text().StartsWith("image/", StringComparison.Ordinal);

        bool IsDataUrl() => key.EndsWith("url", StringComparison.Ordinal) && JsonMarshal.GetRawUtf8Value(value).StartsWith("\"data:"u8);
    }
}
