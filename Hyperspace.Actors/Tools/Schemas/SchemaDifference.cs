using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>Describes the differences between two strings or schemas for a person who must approve the change.</summary>
internal static class SchemaDifference
{
    private const int MaxText = 120;
    private const int Context = 20;

    /// <summary>Returns each difference between two schemas as <c>/pointer: before → after</c>. Long values are truncated.</summary>
    public static IEnumerable<string> Between(string before, string after) => Between(CanonicalSchema.Of(before), CanonicalSchema.Of(after), "");

    /// <summary>
    /// Formats excerpts of two strings, starting shortly before their first difference. Long excerpts are truncated, and invisible characters are escaped as
    /// code points.
    /// </summary>
    public static string Change(string? before, string? after)
    {
        var from = Math.Max(0, (before ?? "").AsSpan().CommonPrefixLength(after) - Context);
        return $"{Show(before, from)} → {Show(after, from)}";
    }

    private static IEnumerable<string> Between(JsonNode? before, JsonNode? after, string path)
    {
        if (JsonNode.DeepEquals(before, after))
        {
            return [];
        }

        return before is JsonObject old && after is JsonObject now
            ? old.Select(m => m.Key).Union(now.Select(m => m.Key)).SelectMany(name => Between(old[name], now[name], $"{path}/{Show(name, 0)}"))
            : [$"{path}: {Change(before?.ToJsonString(), after?.ToJsonString())}"];
    }

    private static string Show(string? text, int from)
    {
        if (text is null)
        {
            return "nothing";
        }

        var rest = text[Math.Min(from, text.Length)..];
        var shown = string.Concat(rest[..Math.Min(rest.Length, MaxText)].EnumerateRunes().Select(Visible));
        return $"{(from > 0 ? "…" : "")}{shown}{(rest.Length > MaxText ? "…" : "")}";
    }

    private static string Visible(Rune rune) =>
        Rune.GetUnicodeCategory(rune) switch
        {
            UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.PrivateUse or UnicodeCategory.OtherNotAssigned => $"\\u{{{rune.Value:x}}}",
            _ => rune.ToString(),
        };
}
