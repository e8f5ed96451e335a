using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>
/// Finds verbatim copies of a run's tool results in its later text, and replaces each with a placeholder such as <c>&lt;result of step 2&gt;</c>. A copy
/// may differ in white space, quotes and escapes. This type is not thread-safe.
/// </summary>
internal sealed partial class ResultCopies
{
    private const string AnyResult = "<result of a tool>";

    // A shorter result, such as "done", also occurs by chance. It counts as copied only where it is a whole value.
    private const int MinQuotedLength = 24;

    // A long result is recognized by its start, because the run may hold only a part of it. A string of this length within a result counts as a file.
    private const int PrefixLength = 256;

    // A session's trace cuts a result at 16 KiB, without a marker.
    private const int MinCutBytes = 16_000;

    private static readonly JsonSerializerOptions Readable = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly Dictionary<string, Original> _byPrefix = new(StringComparer.Ordinal);
    private readonly List<(JsonObject Fields, string Placeholder)> _objects = [];
    private readonly StringBuilder _shared = new();

    /// <summary>Notes a text that the audience receives anyway. A result that only repeats it needs no protection.</summary>
    public void AddShared(string text) => _shared.Append(Squeeze(text)).Append(' ');

    /// <summary>Notes the result or error of a step, and the files in it.</summary>
    public void AddResult(string text, int stepNumber)
    {
        var json = TryParse(text);
        var files = json is JsonObject or JsonArray ? FindFiles("", json) : [];
        var placeholder = $"<result of step {stepNumber}>";
        var shared = _shared.ToString();
        foreach (var original in files.Prepend(json is JsonValue value ? value.ToString() : text))
        {
            var isCut = Marker().IsMatch(original) || Encoding.UTF8.GetByteCount(original) >= MinCutBytes;
            var squeezed = Squeeze(Marker().Replace(original, ""));
            var isKnown = squeezed.Length >= MinQuotedLength && shared.Contains(squeezed, StringComparison.Ordinal);
            if (squeezed is not ("" or "true" or "false" or "null" or "{}" or "[]") && !isKnown)
            {
                Add(new(squeezed, placeholder, isCut));
            }
        }

        if (json is JsonObject { Count: > 1 } fields && text.Length >= MinQuotedLength)
        {
            _objects.Add((fields, placeholder));
        }
    }

    /// <summary>Returns a text or a JSON value without the copies in it. Shortened JSON is withheld as a whole.</summary>
    public string Remove(string text)
    {
        if (_byPrefix.Count > 0 && text is ['{' or '[', ..] && Marker().IsMatch(text))
        {
            // The members of shortened JSON cannot be told apart.
            return "";
        }

        if (TryParse(text) is not ({ } json and (JsonObject or JsonArray)))
        {
            return RemoveFromText(text);
        }

        var kept = RemoveFromJson(json);
        if (JsonNode.DeepEquals(json, kept))
        {
            return text;
        }

        return kept is JsonValue placeholder ? placeholder.ToString() : kept!.ToJsonString(Readable);
    }

    private static IEnumerable<string> FindFiles(string name, JsonNode? node) =>
        node switch
        {
            JsonObject fields => fields.SelectMany(field => FindFiles(field.Key, field.Value)),
            JsonArray items => items.SelectMany(item => FindFiles(name, item)),
            JsonValue value when value.TryGetValue<string>(out var text) && IsFile(name, text) => [text],
            _ => [],
        };

    // MCP and most file tools wrap a text or a file in one of these members.
    private static bool IsFile(string name, string text) =>
        name is "content" or "contents" or "text" or "stdout" or FileRef.Key || text.Length >= PrefixLength || text.AsSpan().Trim().Contains('\n');

    // The reply of tool.invoke or recursive.run also holds the result's data and images, which no step lists.
    private static bool IsReply(JsonObject fields) => fields.ContainsKey("blocks") && (fields.ContainsKey("content") || fields.ContainsKey("steps"));

    private static JsonNode? TryParse(string text)
    {
        try
        {
            return text.AsSpan().TrimStart() is ['{' or '[' or '"', ..] ? StrictJson.ParseNode(text) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static string Squeeze(string text) => string.Concat(ReadCharacters(text).Select(character => character.Value));

    /// <summary>Returns the characters that serializers leave alone, with their places: no white space, no escapes, and one kind of quote and case.</summary>
    private static IEnumerable<(char Value, int Start, int End)> ReadCharacters(string text)
    {
        for (var start = 0; start < text.Length; )
        {
            var at = start;
            while (at < text.Length - 1 && text[at] == '\\')
            {
                at++;
            }

            var (value, length) = text.AsSpan(at) switch
            {
                ['n' or 'r' or 't', ..] when at > start => (' ', 1),
                ['u', _, _, _, _, ..] when at > start && ushort.TryParse(text.AsSpan(at + 1, 4), NumberStyles.AllowHexSpecifier, null, out var code) => (
                    (char)code,
                    5
                ),
                _ => (text[at], 1),
            };
            if (!char.IsWhiteSpace(value) && value != '\\')
            {
                yield return (value == '\'' ? '"' : char.ToLowerInvariant(value), start, at + length);
            }

            start = at + length;
        }
    }

    private static string GetPrefix(string squeezed) => squeezed[..Math.Min(squeezed.Length, PrefixLength)];

    // The end of a text that the API has shortened.
    [GeneratedRegex(@"\n\[truncated: \d+ more characters\]\z")]
    private static partial Regex Marker();

    // Results with the same start share an entry, which then hides whatever follows that start.
    private void Add(Original original)
    {
        var prefix = GetPrefix(original.Text);
        var isAmbiguous = _byPrefix.TryGetValue(prefix, out var other) && other.Text != original.Text;
        _byPrefix[prefix] = original with { IsCut = original.IsCut || isAmbiguous || other is { IsCut: true } };
    }

    private string? FindPlaceholder(JsonNode? node) =>
        node is not null && _byPrefix.TryGetValue(GetPrefix(Squeeze(node is JsonValue ? node.ToString() : node.ToJsonString(Readable))), out var original)
            ? original.Placeholder
            : null;

    private JsonNode? RemoveFromJson(JsonNode? node) =>
        node switch
        {
            JsonValue value when value.TryGetValue<string>(out var text) => Remove(text),
            _ when FindPlaceholder(node) is { } placeholder => placeholder,
            JsonObject fields when IsReply(fields) => FindPlaceholder(fields["content"] ?? fields["output"]) ?? AnyResult,
            JsonObject fields when fields.ContainsKey(FileRef.Key) && FindPlaceholder(fields[FileRef.Key]) is { } placeholder => placeholder,
            JsonObject fields => RemoveFromObject(fields),
            JsonArray { Count: > 1 } lines when FindPlaceholder(string.Concat(lines.Select(line => line as JsonValue))) is { } placeholder => placeholder,
            JsonArray items => new JsonArray([.. items.Select(RemoveFromJson)]),
            _ => node?.DeepClone(),
        };

    // An object can have all members of a result, and some of its own.
    private JsonObject RemoveFromObject(JsonObject fields)
    {
        var copied = _objects.FindAll(result =>
            result.Fields.All(field => fields.ContainsKey(field.Key) && JsonNode.DeepEquals(fields[field.Key], field.Value))
        );
        var kept = fields.Select(field =>
            KeyValuePair.Create(
                field.Key.Length < MinQuotedLength ? field.Key : RemoveFromText(field.Key),
                copied.Find(result => result.Fields.ContainsKey(field.Key)).Placeholder ?? RemoveFromJson(field.Value)
            )
        );
        return new(kept.DistinctBy(field => field.Key));
    }

    private string RemoveFromText(string text)
    {
        var characters = ReadCharacters(text).ToList();
        var squeezed = string.Concat(characters.Select(character => character.Value));
        List<(int Start, int End, string Placeholder)> copies = [];
        foreach (var (prefix, original) in _byPrefix.Where(entry => entry.Key.Length >= MinQuotedLength || entry.Key == squeezed))
        {
            for (var start = squeezed.IndexOf(prefix, StringComparison.Ordinal); start >= 0; )
            {
                // If the rest differs or is unknown, so is the end of the copy.
                var isExact = !original.IsCut && squeezed.AsSpan(start).StartsWith(original.Text);
                var end = isExact ? start + original.Text.Length : squeezed.Length;
                copies.Add((characters[start].Start, characters[end - 1].End, original.Placeholder));
                start = squeezed.IndexOf(prefix, end, StringComparison.Ordinal);
            }
        }

        var kept = new StringBuilder();
        var next = 0;
        foreach (var (start, end, placeholder) in copies.OrderBy(copy => copy.Start).ThenByDescending(copy => copy.End))
        {
            if (start >= next)
            {
                kept.Append(text, next, start - next).Append(placeholder);
            }

            next = Math.Max(next, end);
        }

        return kept.Append(text, next, text.Length - next).ToString();
    }

    /// <summary>A squeezed result or file. <paramref name="IsCut"/> means that its end is unknown.</summary>
    private sealed record Original(string Text, string Placeholder, bool IsCut);
}
