using System.Buffers;
using System.Collections.ObjectModel;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Contracts.Inference;

/// <summary>A request in the shape of OpenAI's chat completions API. Requests for the other APIs are translated to it.</summary>
public sealed record ChatRequest
{
    /// <summary>The maximum size of a request, in bytes.</summary>
    public const int MaxBytes = 16 << 20;

    // A chat template adds markers to each message, and instructions if there are tools.
    private const int MaxTemplateTokens = 1024;
    private const int MaxTokensPerImage = 16_384;
    private const int TypicalTokensPerImage = 1024;
    private const int TypicalBytesPerToken = 4;

    // Either the seller sets these fields, or they would identify the buyer's users.
    private static readonly string[] RemovedFields =
    [
        "model",
        "stream",
        "stream_options",
        "max_tokens",
        "max_completion_tokens",
        "n",
        "user",
        "metadata",
        "safety_identifier",
        "prompt_cache_key",
        "prompt_cache_retention",
        "store",
    ];

    private static readonly JsonWriterOptions WriterOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private ChatRequest() { }

    /// <summary>The model's name, or <c>auto</c>.</summary>
    public required string Model { get; init; }

    /// <summary>The request as a UTF-8 JSON object, without the model, the token limit, the streaming options and user identifiers.</summary>
    public ReadOnlyMemory<byte> Body { get; private init; }

    /// <summary>The maximum number of output tokens, or null if the client set none. A buyer's request to a backend always has a positive value.</summary>
    public int? MaxTokens { get; init; }

    /// <summary>Whether the client set no limit. A peer may then add <see cref="MaxTokens"/>, which is lowered if the model refuses it.</summary>
    public bool HasDefaultLimit { get; init; }

    /// <summary>The names and values of the fields that are left out if the model refuses them, because the client did not write them in this API.</summary>
    public IReadOnlyDictionary<string, string> OptionalFields { get; init; } = ReadOnlyDictionary<string, string>.Empty;

    /// <summary>Whether <c>tool_choice</c> is set, and is neither <c>auto</c> nor <c>none</c>.</summary>
    public bool ForcesToolChoice { get; private init; }

    /// <summary>The features that a model needs to serve the request.</summary>
    public ModelFeatures Needs { get; private init; }

    /// <summary>An estimate of the prompt's tokens, for use when the backend reports no count.</summary>
    public long EstimatedInputTokens { get; private init; }

    /// <summary>The maximum number of prompt tokens that any tokenizer can count. A buyer never pays for more.</summary>
    public long MaxInputTokens { get; private init; }

    /// <summary>A hash of the messages up to the first user message. The turns of a conversation share it. It is valid only within one process.</summary>
    public int PrefixHash { get; private init; }

    /// <summary>Validates a chat completions request. <paramref name="json"/> is not modified.</summary>
    public static bool TryCreate(JsonObject json, [NotNullWhen(true)] out ChatRequest? request, [NotNullWhen(false)] out ModelError? error)
    {
        request = null;
        error = Validate(json);
        if (error is not null)
        {
            return false;
        }

        var body = WriteBody(json);
        if (body.Length > MaxBytes)
        {
            error = new ModelError(413, "too_large", $"The request has {body.Length} bytes, and the maximum is {MaxBytes}. Send fewer or smaller images.");
            return false;
        }

        var messages = json["messages"]!.AsArray();
        var images = GetImageUrls(messages);
        var textBytes = Math.Max(0, body.Length - images.Sum(url => (long)Encoding.UTF8.GetByteCount(url)));
        request = new ChatRequest
        {
            Model = (string)json["model"]!,
            Body = body,
            ForcesToolChoice = HasForcedChoice(json),
            MaxTokens = (int?)GetInteger(GetTokenLimit(json)),
            HasDefaultLimit = GetTokenLimit(json) is null,
            Needs =
                ModelFeatures.Chat
                | (json["tools"] is JsonArray { Count: > 0 } ? ModelFeatures.Tools : ModelFeatures.None)
                | (images.Count > 0 ? ModelFeatures.Images : ModelFeatures.None),
            EstimatedInputTokens = (textBytes / TypicalBytesPerToken) + 1 + ((long)images.Count * TypicalTokensPerImage),
            MaxInputTokens = textBytes + MaxTemplateTokens + ((long)images.Count * MaxTokensPerImage),
            PrefixHash = HashPrefix(messages),
        };
        return true;
    }

    /// <summary>Returns the request with a body that differs only by added text, such as lessons. The body is given in pieces.</summary>
    public ChatRequest WithAddedText(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        var body = new ArrayBufferWriter<byte>(pieces.Sum(piece => piece.Length));
        foreach (var piece in pieces)
        {
            body.Write(piece.Span);
        }

        var added = body.WrittenCount - Body.Length;
        return this with
        {
            Body = body.WrittenMemory,
            EstimatedInputTokens = EstimatedInputTokens + (added / TypicalBytesPerToken),
            MaxInputTokens = MaxInputTokens + added,
        };
    }

    /// <summary>Returns the request without some of its optional fields.</summary>
    public ChatRequest Without(IEnumerable<string> names)
    {
        var json = StrictJson.ParseNode(Body.Span)!.AsObject();
        foreach (var name in names)
        {
            json.Remove(name);
        }

        return this with
        {
            Body = WriteBody(json),
        };
    }

    private static ModelError? Validate(JsonObject json)
    {
        if (GetString(json["model"]) is not { Length: > 0 and <= 200 })
        {
            return ModelError.Invalid("Invalid model: expected a name from GET /v1/models, or \"auto\".");
        }

        if (json["messages"] is not JsonArray { Count: > 0 } messages || !messages.All(HasRole))
        {
            return ModelError.Invalid("Invalid messages: expected a non-empty array of objects that each have a role.");
        }

        if (GetTokenLimit(json) is { } limit && GetInteger(limit) is not (> 0 and <= int.MaxValue))
        {
            return ModelError.Invalid("Invalid max_tokens: expected a positive integer.");
        }

        if (HasForcedChoice(json) && json["tools"] is not JsonArray { Count: > 0 })
        {
            return ModelError.Invalid("Invalid tool_choice: the request has no tool to call. Add tools, or remove tool_choice.");
        }

        if (json["n"] is { } n && GetInteger(n) != 1)
        {
            return ModelError.Invalid("Invalid n: backends count only one choice correctly. Send one request per choice.");
        }

        return null;
    }

    private static ReadOnlyMemory<byte> WriteBody(JsonObject json)
    {
        var body = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(body, WriterOptions))
        {
            writer.WriteStartObject();
            foreach (var (name, value) in json)
            {
                if (name == "messages")
                {
                    WriteMessages(value!.AsArray(), writer);
                }
                else if (value is not null && !RemovedFields.Contains(name))
                {
                    writer.WritePropertyName(name);
                    value.WriteTo(writer);
                }
            }

            writer.WriteEndObject();
        }

        return body.WrittenMemory;
    }

    // Strict backends reject any message between a tool call and its result, such as a hook's context, so each result is moved up to its call.
    private static void WriteMessages(JsonArray messages, Utf8JsonWriter writer)
    {
        var calls = new Dictionary<string, int>();
        var positions = new int[messages.Count];
        foreach (var (index, message) in messages.Index())
        {
            positions[index] = GetString(message!["tool_call_id"]) is { Length: > 0 } id ? calls.GetValueOrDefault(id, index) : index;
            foreach (var call in (message["tool_calls"] as JsonArray ?? []).OfType<JsonObject>())
            {
                calls[GetString(call["id"]) ?? ""] = index;
            }
        }

        writer.WriteStartArray("messages");
        foreach (var (_, message) in messages.Index().OrderBy(entry => positions[entry.Index]))
        {
            message!.WriteTo(writer);
        }

        writer.WriteEndArray();
    }

    private static int HashPrefix(JsonArray messages)
    {
        var hash = new HashCode();
        foreach (var message in messages)
        {
            hash.Add(message!["content"]?.ToJsonString());
            if (GetString(message["role"]) == "user")
            {
                break;
            }
        }

        return hash.ToHashCode();
    }

    private static bool HasRole(JsonNode? node) => node is JsonObject message && GetString(message["role"]) is not null;

    private static JsonNode? GetTokenLimit(JsonObject json) =>
        new[] { json["max_completion_tokens"], json["max_tokens"] }.OfType<JsonNode>().MinBy(limit => GetInteger(limit) ?? 0);

    private static bool HasForcedChoice(JsonObject json) =>
        GetString(json["tool_choice"] is JsonObject choice ? choice["type"] : json["tool_choice"]) is not (null or "auto" or "none");

    private static List<string> GetImageUrls(JsonArray messages)
    {
        var parts = messages.Select(message => message!["content"]).OfType<JsonArray>().SelectMany(content => content);
        return [.. parts.OfType<JsonObject>().Select(GetImageUrl).OfType<string>()];
    }

    private static string? GetImageUrl(JsonObject part) => GetString(part["image_url"] is JsonObject image ? image["url"] : part["image_url"]);

    private static string? GetString(JsonNode? node) => node is JsonValue value && value.TryGetValue(out string? text) ? text : null;

    // A node that was built in code converts only to the type that it was built from.
    private static long? GetInteger(JsonNode? node) =>
        node?.GetValueKind() == JsonValueKind.Number && long.TryParse(node.ToJsonString(), System.Globalization.CultureInfo.InvariantCulture, out var number)
            ? number
            : null;
}
