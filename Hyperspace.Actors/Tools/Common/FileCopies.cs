using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>
/// Replaces the base64 copies of a result's files in its text and data. Python's MCP servers send such a copy when a tool returns an image beside data. A model
/// cannot read it, but pays for its tokens.
/// </summary>
public static class FileCopies
{
    // Shorter base64 could also be an ordinary word or ID.
    private const int MinLength = 44;

    // Python's encodebytes and the base64 command wrap their output.
    private const int MimeLineLength = 76;

    private const string DataUrlMarker = ";base64,";

    private static readonly JsonWriterOptions Unescaped = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns data for a model, with a placeholder for each copy of a file that the blocks embed.</summary>
    public static JsonElement Omit(JsonElement data, IEnumerable<JsonElement> blocks) => Omit(data, GetFiles(blocks));

    /// <summary>Returns the blocks with a placeholder for each copy of a file in their text.</summary>
    internal static IEnumerable<JsonElement> OmitFromText(IReadOnlyList<JsonElement> blocks)
    {
        var files = GetFiles(blocks);
        return blocks.Select(block => block.GetStringOrNull("type") == "text" ? Omit(block, files) : block);
    }

    /// <summary>Returns data for a later step, with a reference for each string that is a stored file's base64 or data URL.</summary>
    /// <param name="json">The data.</param>
    /// <param name="files">The stored files, by their contents in base64.</param>
    internal static string ToReferences(string json, ILookup<string, FileRef> files)
    {
        if (files.Count == 0)
        {
            return json;
        }

        return Rewrite(JsonElement.Parse(json), WriteString).GetRawText();

        void WriteString(Utf8JsonWriter writer, string text)
        {
            var base64 = text.StartsWith("data:", StringComparison.Ordinal) && text.Split(DataUrlMarker) is [_, var payload] ? payload : text;
            if (base64.Length >= MinLength && files[base64].FirstOrDefault() is { } file)
            {
                file.ToJson().WriteTo(writer);
            }
            else
            {
                writer.WriteStringValue(text);
            }
        }
    }

    private static List<string> GetFiles(IEnumerable<JsonElement> blocks) =>
        [
            .. blocks
                .Where(block => block.GetStringOrNull("type") != "text")
                .Select(block => block.GetStringOrNull("data") ?? block.GetPropertyOrDefault("resource").GetStringOrNull("blob") ?? "")
                .Where(base64 => base64.Length >= MinLength)
                .Take(ToolRunResult.MaxBlocks),
        ];

    private static JsonElement Omit(JsonElement value, List<string> files) =>
        files.Count == 0 ? value : Rewrite(value, (writer, text) => writer.WriteStringValue(Omit(text, files)));

    private static string Omit(string text, List<string> files)
    {
        foreach (var (index, base64) in files.Index().Where(file => file.Item.Length <= text.Length))
        {
            // The text can be JSON, in which .NET escapes a plus sign, and PHP a slash.
            var lines = base64.Chunk(MimeLineLength).Select(line => new string(line)).ToList();
            string[] spellings =
            [
                base64,
                base64.Replace("+", @"\u002B", StringComparison.Ordinal),
                base64.Replace("/", @"\/", StringComparison.Ordinal),
                string.Join('\n', lines),
                string.Join(@"\n", lines),
            ];
            text = spellings.Aggregate(text, (rest, copy) => rest.Replace(copy, $"[attached file {index + 1}]", StringComparison.Ordinal));
        }

        return text;
    }

    private static JsonElement Rewrite(JsonElement value, Action<Utf8JsonWriter, string> writeString)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using var writer = new Utf8JsonWriter(buffer, Unescaped);
        Write(value);
        writer.Flush();
        return JsonElement.Parse(buffer.WrittenSpan);

        void Write(JsonElement element)
        {
            switch (element.ValueKind)
            {
                case JsonValueKind.Object:
                    writer.WriteStartObject();
                    foreach (var member in element.EnumerateObject())
                    {
                        writer.WritePropertyName(member.Name);
                        Write(member.Value);
                    }

                    writer.WriteEndObject();
                    break;
                case JsonValueKind.Array:
                    writer.WriteStartArray();
                    element.EnumerateArray().ToList().ForEach(Write);
                    writer.WriteEndArray();
                    break;
                case JsonValueKind.String:
                    writeString(writer, element.GetString()!);
                    break;
                default:
                    element.WriteTo(writer);
                    break;
            }
        }
    }
}
