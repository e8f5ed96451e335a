using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>Describes the differences between two strings or two schemas, so that a person can review and approve the change.</summary>
internal static class SchemaDifference
{
    private const int MaxExcerptLength = 120;
    private const int ContextLength = 20;

    /// <summary>Returns each difference between two schemas as <c>/pointer: before → after</c>. Long values are truncated.</summary>
    public static IEnumerable<string> Compare(string before, string after) =>
        Compare(CanonicalSchema.Canonicalize(before), CanonicalSchema.Canonicalize(after), "");

    /// <summary>
    /// Formats excerpts of two strings, starting shortly before their first difference. Long excerpts are truncated, and invisible characters are escaped as
    /// code points.
    /// </summary>
    public static string FormatChange(string? before, string? after)
    {
        var from = Math.Max(0, (before ?? "").AsSpan().CommonPrefixLength(after) - ContextLength);
        return $"{FormatExcerpt(before, from)} → {FormatExcerpt(after, from)}";
    }

    private static IEnumerable<string> Compare(JsonNode? before, JsonNode? after, string path)
    {
        if (JsonNode.DeepEquals(before, after))
        {
            return [];
        }

        if (before is not JsonObject old || after is not JsonObject updated)
        {
            return [$"{path}: {FormatChange(before?.ToJsonString(), after?.ToJsonString())}"];
        }

        var names = old.Select(member => member.Key).Union(updated.Select(member => member.Key));
        return names.SelectMany(name => Compare(old[name], updated[name], $"{path}/{FormatExcerpt(name, 0)}"));
    }

    private static string FormatExcerpt(string? text, int from)
    {
        if (text is null)
        {
            return "nothing";
        }

        var rest = text[Math.Min(from, text.Length)..];
        var shown = string.Concat(rest[..Math.Min(rest.Length, MaxExcerptLength)].EnumerateRunes().Select(EscapeInvisible));
        var prefix = from > 0 ? "…" : "";
        var suffix = rest.Length > MaxExcerptLength ? "…" : "";
        return prefix + shown + suffix;
    }

    private static string EscapeInvisible(Rune rune) =>
        Rune.GetUnicodeCategory(rune) switch
        {
            UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.PrivateUse or UnicodeCategory.OtherNotAssigned => $"\\u{{{rune.Value:x}}}",
            _ => rune.ToString(),
        };
}
