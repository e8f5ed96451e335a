using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Common;

/// <summary>The JSON Schema of a model's answers. This type is thread-safe.</summary>
internal sealed class AnswerSchema
{
    private const string Example = """{"type": "object", "properties": {"account": {"type": "string"}}, "required": ["account"]}""";
    private static readonly string[] Keywords = ["type", "properties", "enum", "const", "anyOf", "oneOf", "allOf", "$ref"];

    private readonly JsonSchema _schema;

    private AnswerSchema(JsonObject json, JsonSchema schema)
    {
        _schema = schema;
        Json = JsonSerializer.SerializeToElement(json, JsonText.Plain);
        Members = json["properties"] is JsonObject properties ? [.. properties.Select(property => property.Key)] : [];
    }

    public JsonElement Json { get; }

    /// <summary>The names of the schema's properties.</summary>
    public string[] Members { get; }

    /// <summary>The text that follows a prompt.</summary>
    public string Instruction => $"Reply only with JSON that matches this schema, without other members:\n{Json}";

    /// <exception cref="CommandException">The file cannot be read, or is no schema that can be checked.</exception>
    public static AnswerSchema Read(string path) =>
        Create(UserFile.ReadJson(path, JsonSchema.MaxBytes), out var error) ?? throw CommandException.Usage($"{path} {error}");

    /// <summary>Returns a schema, or null and an error that continues a sentence about it.</summary>
    public static AnswerSchema? Create(JsonNode? node, out string error)
    {
        // A sample of an answer is a valid schema, which accepts everything.
        if (node is not JsonObject json || !Keywords.Any(json.ContainsKey))
        {
            error = $"has no 'type' or 'properties'. An example of a JSON Schema: {Example}";
            return null;
        }

        // Without a type, any text would match the properties.
        if (json["properties"] is not null)
        {
            json["type"] ??= "object";
        }

        if (!JsonSchema.TryCompile(json.ToJsonString(), out var schema, out var invalid))
        {
            error = $"is not a JSON Schema. {invalid} An example: {Example}";
            return null;
        }

        error = $"has rules that cannot be checked: {string.Join(", ", schema.UnenforcedRules)}. Remove them.";
        return schema.UnenforcedRules.Count == 0 ? new(json, schema) : null;
    }

    /// <summary>Returns the first reason that an answer does not match, as a sentence, or null.</summary>
    public string? FindMismatch(string json)
    {
        using var answer = StrictJson.Parse(json);
        return _schema.Validate(answer.RootElement) is [var error, ..]
            ? $"{(error.Path.Length > 0 ? error.Path : "The answer")} {error.Reason.TrimEnd('.')}."
            : null;
    }
}
