using System.Globalization;
using System.Text;

namespace Hyperspace.Contracts;

/// <summary>
/// Escapes text so that it cannot control a terminal. Control characters, invisible characters and bidirectional overrides become escape sequences.
/// Zero-width joiners are preserved, because some writing systems need them. Escaping twice changes nothing.
/// </summary>
public static class TerminalText
{
    private const int ZeroWidthNonJoiner = 0x200C;
    private const int ZeroWidthJoiner = 0x200D;

    /// <summary>Escapes text, but preserves its line breaks and tabs.</summary>
    public static string Escape(string text) => Escape(text.Replace("\r\n", "\n", StringComparison.Ordinal), keepsLayout: true);

    /// <summary>Escapes text so that it stays on one line.</summary>
    public static string EscapeLine(string text) => Escape(text, keepsLayout: false);

    private static string Escape(string text, bool keepsLayout)
    {
        if (!text.AsSpan().ContainsAnyExceptInRange(' ', '~'))
        {
            return text;
        }

        var escaped = new StringBuilder(text.Length);
        foreach (var rune in text.EnumerateRunes())
        {
            escaped.Append(Escape(rune, keepsLayout));
        }

        return escaped.ToString();
    }

    private static string Escape(Rune rune, bool keepsLayout) =>
        rune.Value switch
        {
            '\n' or '\t' when keepsLayout => rune.ToString(),
            '\n' => @"\n",
            '\r' => @"\r",
            '\t' => @"\t",
            ZeroWidthNonJoiner or ZeroWidthJoiner => rune.ToString(),
            _ when IsInvisible(rune) => rune.IsBmp ? $@"\u{rune.Value:x4}" : $@"\U{rune.Value:x8}",
            _ => rune.ToString(),
        };

    private static bool IsInvisible(Rune rune) =>
        Rune.GetUnicodeCategory(rune)
            is UnicodeCategory.Control
                or UnicodeCategory.Format
                or UnicodeCategory.LineSeparator
                or UnicodeCategory.ParagraphSeparator;
}
