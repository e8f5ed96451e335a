using System.Globalization;
using System.Text;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>
/// Maps the common alternative encodings of a letter to one form, like Unicode normalization form KC. <see cref="string.Normalize()"/> cannot be used, because
/// it returns its input unchanged under invariant globalization.
/// </summary>
internal static class UnicodeFolding
{
    private const int HangulVowels = 21;
    private const int HangulFinals = 28;

    // The characters U+FF66 to U+FF9D, in full width.
    private const string Katakana = "ヲァィゥェォャュョッーアイウエオカキクケコサシスセソタチツテトナニヌネノハヒフヘホマミムメモヤユヨラリルレロワン";

    private static readonly string[] Ligatures = ["ff", "fi", "fl", "ffi", "ffl", "st", "st"];

    // For each combining mark, pairs of a base letter and the composed letter. Latin letters are not listed, because the stemmer removes their accents.
    private static readonly Dictionary<char, string> Compositions = new()
    {
        ['\u0300'] = "ЕЀИЍеѐиѝ",
        ['\u0301'] = "ΑΆΕΈΗΉΙΊΟΌΥΎΩΏαάεέηήιίοόυύωώГЃКЌгѓкќ",
        ['\u0306'] = "УЎИЙийуў",
        ['\u0308'] = "ΙΪΥΫιϊυϋЕЁІЇеёії",
        ['\u0653'] = "\u0627\u0622",
        ['\u0654'] = "\u0627\u0623\u0648\u0624\u064A\u0626",
        ['\u0655'] = "\u0627\u0625",
        ['\u0E32'] = "\u0E4D\u0E33",
    };

    /// <summary>Composes letters with their marks, expands ligatures, unifies full-width and half-width forms, and removes invisible characters.</summary>
    public static string Fold(string text)
    {
        if (Ascii.IsValid(text))
        {
            return text;
        }

        var folded = new StringBuilder(text.Length);
        foreach (var c in text.Select(UnifyWidth))
        {
            if (c is >= '\uFB00' and <= '\uFB06')
            {
                folded.Append(Ligatures[c - '\uFB00']);
            }
            else if (folded.Length > 0 && Compose(folded[^1], c) is { } composed)
            {
                folded[^1] = composed;
            }
            else if (!IsIgnored(c))
            {
                folded.Append(c);
            }
        }

        return folded.ToString();
    }

    private static char UnifyWidth(char c) =>
        c switch
        {
            >= '\uFF01' and <= '\uFF5E' => (char)(c - '\uFF01' + '!'),
            >= '\uFF66' and <= '\uFF9D' => Katakana[c - '\uFF66'],
            '\uFF9E' => '\u3099',
            '\uFF9F' => '\u309A',
            _ => c,
        };

    private static char? Compose(char first, char second) =>
        (first, second) switch
        {
            // Korean letters (jamo) combine arithmetically into syllables.
            (>= '\u1100' and <= '\u1112', >= '\u1161' and <= '\u1175') => (char)(
                '\uAC00' + ((((first - '\u1100') * HangulVowels) + second - '\u1161') * HangulFinals)
            ),
            (>= '\uAC00' and <= '\uD7A3', >= '\u11A8' and <= '\u11C2') when (first - '\uAC00') % HangulFinals == 0 => (char)(first + second - '\u11A7'),
            ('う', '\u3099') => 'ゔ',
            ('ウ', '\u3099') => 'ヴ',

            // A voiced kana directly follows its base in the code chart, and a semi-voiced kana follows that.
            ((>= 'か' and <= 'ほ') or (>= 'カ' and <= 'ホ'), '\u3099' or '\u309A') => (char)(first + second - '\u3098'),
            _ => FindComposition(first, second),
        };

    private static char? FindComposition(char letter, char mark)
    {
        if (!Compositions.TryGetValue(mark, out var pairs))
        {
            return null;
        }

        var at = pairs.IndexOf(letter, StringComparison.Ordinal);
        var isBaseLetter = at >= 0 && at % 2 == 0;
        return isBaseLetter ? pairs[at + 1] : null;
    }

    // A zero-width space separates words, so it stays.
    private static bool IsIgnored(char c) =>
        c is (>= '\u0300' and <= '\u036F') or (>= '\uFE00' and <= '\uFE0F') || (c != '\u200B' && char.GetUnicodeCategory(c) == UnicodeCategory.Format);
}
