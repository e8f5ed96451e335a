using System.Globalization;
using System.Text;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Network.Access;

/// <summary>
/// Sanitizes a stranger's text for a model or a terminal. Marking text as untrusted helps a model but is not a reliable defense, so avoid showing such text
/// if possible.
/// </summary>
public static class UntrustedText
{
    /// <summary>Removes control and invisible characters, except line feeds and tabs. Other line separators become line feeds.</summary>
    public static string Clean(string text)
    {
        var cleaned = new StringBuilder(text.Length);
        foreach (var rune in text.ReplaceLineEndings("\n").EnumerateRunes())
        {
            if (rune.Value is '\n' or '\t' || !IsInvisible(rune))
            {
                cleaned.Append(rune.ToString());
            }
        }

        return cleaned.ToString();
    }

    /// <summary>Cleans text and shortens it to one line of at most <paramref name="maxLength"/> characters.</summary>
    public static string ToLine(string text, int maxLength) =>
        Truncation.ToLength(string.Join(' ', Clean(text).Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)), maxLength);

    /// <summary>Cleans text and prefixes every line with <c>&gt; </c>, so that the text cannot imitate the lines around it.</summary>
    public static string Quote(string text) => "> " + Clean(text).Replace("\n", "\n> ", StringComparison.Ordinal);

    // Variation selectors, Hangul fillers and the grapheme joiner render as nothing, although their categories are marks and letters.
    private static bool IsInvisible(Rune rune) =>
        Rune.GetUnicodeCategory(rune) is UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.PrivateUse or UnicodeCategory.OtherNotAssigned
        || rune.Value
            is (>= 0xFE00 and <= 0xFE0F)
                or (>= 0xE0100 and <= 0xE01EF)
                or (>= 0x180B and <= 0x180F)
                or 0x034F
                or 0x115F
                or 0x1160
                or 0x3164
                or 0xFFA0;
}
