using System.Globalization;
using System.Text;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>Keeps text that a model reads equal to the text that a person sees.</summary>
public static class VisibleText
{
    /// <summary>Converts a string to a single line and removes invisible characters.</summary>
    public static string Sanitize(string text)
    {
        var line = new StringBuilder();
        foreach (var rune in text.EnumerateRunes())
        {
            if (Rune.IsWhiteSpace(rune))
            {
                line.Append(' ');
            }
            else if (IsVisible(rune))
            {
                line.Append(rune);
            }
        }

        return string.Join(' ', line.ToString().Split(' ', StringSplitOptions.RemoveEmptyEntries));
    }

    /// <summary>
    /// Returns true if the character is visible. Control, format and private-use characters are rejected, because they can hide text that a model reads but a
    /// person cannot see. Unpaired surrogates are rejected as invalid text.
    /// </summary>
    public static bool IsVisible(Rune rune) =>
        rune != Rune.ReplacementChar
        && !IsBlankCodePoint(rune.Value)
        && Rune.GetUnicodeCategory(rune)
            is not (
                UnicodeCategory.Control
                or UnicodeCategory.Format
                or UnicodeCategory.PrivateUse
                or UnicodeCategory.OtherNotAssigned
                or UnicodeCategory.LineSeparator
                or UnicodeCategory.ParagraphSeparator
            );

    /// <summary>
    /// Returns true for characters that render as blank even though they belong to a Unicode category of visible characters. One such character is the blank
    /// Braille pattern. The others are the letters and marks listed as Default_Ignorable_Code_Point in Unicode's DerivedCoreProperties.txt.
    /// </summary>
    private static bool IsBlankCodePoint(int codePoint) =>
        codePoint
            is 0x034F // combining grapheme joiner
                or 0x115F
                or 0x1160
                or 0x3164
                or 0xFFA0 // Hangul fillers
                or 0x17B4
                or 0x17B5 // Khmer inherent vowels
                or (>= 0x180B and <= 0x180F) // Mongolian variation selectors
                or 0x2800
                or (>= 0xFE00 and <= 0xFE0F)
                or (>= 0xE0100 and <= 0xE01EF); // variation selectors
}
