using System.Globalization;
using System.Text;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>A short section of a document.</summary>
/// <param name="Title">The document's first heading, or its file name.</param>
/// <param name="Heading">The heading above the passage, or empty if the passage precedes the first heading.</param>
/// <param name="Line">The 1-based number of the passage's first line.</param>
/// <param name="Text">The passage's paragraphs.</param>
internal sealed record Passage(string Title, string Heading, int Line, string Text);

/// <summary>Splits documents into passages at headings and paragraph breaks.</summary>
internal static class DocumentText
{
    /// <summary>The maximum length of a passage, in characters. Longer paragraphs and lines are split.</summary>
    public const int MaxPassageLength = 1500;

    private const int MaxHeadingLevel = 6;

    /// <summary>Splits a document into passages, in document order.</summary>
    public static IReadOnlyList<Passage> Split(string fileName, string text)
    {
        var passages = new List<Passage>();
        var title = "";
        var heading = "";
        var current = new StringBuilder();
        var start = 1;
        var number = 0;
        var fenced = false;

        void Flush()
        {
            var body = current.ToString().Trim();
            if (body.Length > 0)
            {
                passages.Add(new Passage("", heading, start, body));
            }

            current.Clear();
        }

        void Append(ReadOnlySpan<char> line)
        {
            // End a passage at a blank line once it is long enough, or at any line when it is full.
            var full = current.Length + line.Length + 1 > MaxPassageLength;
            var isParagraphBreak = line.IsWhiteSpace() && !fenced;
            if (full || (isParagraphBreak && current.Length > MaxPassageLength / 2))
            {
                Flush();
            }

            if (current.Length == 0)
            {
                start = number;
            }

            current.Append(line).Append('\n');
        }

        foreach (var raw in text.AsSpan().EnumerateLines())
        {
            number++;
            var line = GetWholeWords(raw);
            if (line.TrimStart().StartsWith("```", StringComparison.Ordinal))
            {
                fenced = !fenced;
            }

            if (!fenced && ParseHeading(line) is { } found)
            {
                Flush();
                heading = found;
                if (title.Length == 0)
                {
                    title = found;
                }

                start = number;
            }
            else
            {
                Append(line);
            }

            for (var rest = raw[line.Length..]; !rest.IsEmpty; rest = rest[line.Length..])
            {
                line = GetWholeWords(rest);
                Append(line);
            }
        }

        Flush();
        var name = title.Length > 0 ? title : fileName;
        return passages.ConvertAll(p => p with { Title = name });
    }

    /// <summary>Splits a user's query into distinct words. Keeps only letters, digits and their marks, so that it cannot inject search operators.</summary>
    /// <param name="query">The query.</param>
    /// <param name="maxCount">The maximum number of words.</param>
    /// <param name="splitsAtMarks">Whether a combining mark ends a word, as it does in a <see cref="DocumentIndex"/>.</param>
    public static IReadOnlyList<string> Tokenize(string query, int maxCount = 32, bool splitsAtMarks = false)
    {
        var words = new List<string>();
        var word = new StringBuilder();
        foreach (var rune in query.EnumerateRunes())
        {
            if (Rune.IsLetterOrDigit(rune) || (!splitsAtMarks && word.Length > 0 && IsMark(rune)))
            {
                word.Append(rune.ToString());
            }
            else if (word.Length > 0)
            {
                words.Add(word.ToString());
                word.Clear();
            }
        }

        if (word.Length > 0)
        {
            words.Add(word.ToString());
        }

        return words.Distinct(StringComparer.OrdinalIgnoreCase).Take(maxCount).ToList();
    }

    /// <summary>Returns whether a character belongs to the letter before it: a combining mark, or a joiner as in Persian and Sinhala.</summary>
    public static bool IsMark(Rune rune) =>
        rune.Value is 0x200C or 0x200D
        || Rune.GetUnicodeCategory(rune) is UnicodeCategory.NonSpacingMark or UnicodeCategory.SpacingCombiningMark or UnicodeCategory.EnclosingMark;

    /// <summary>Returns the longest start of a line that fits in a passage. It ends inside a word only if that word alone is too long.</summary>
    private static ReadOnlySpan<char> GetWholeWords(ReadOnlySpan<char> line)
    {
        var prefix = Truncation.GetPrefix(line, MaxPassageLength);
        var length = prefix.Length;
        while (prefix.Length < line.Length && length > 0 && (char.IsLetterOrDigit(prefix[length - 1]) || char.IsSurrogate(prefix[length - 1])))
        {
            length--;
        }

        return length == 0 ? prefix : prefix[..length];
    }

    private static string? ParseHeading(ReadOnlySpan<char> line)
    {
        var level = line.IndexOfAnyExcept('#');
        if (level is < 1 or > MaxHeadingLevel || line[level] != ' ')
        {
            return null;
        }

        var text = line[level..].Trim();
        if (text.IsEmpty)
        {
            return null;
        }

        // Trailing '#' characters close a heading only after whitespace (CommonMark 4.2).
        var trimmed = text.TrimEnd('#');
        return trimmed.IsEmpty || char.IsWhiteSpace(trimmed[^1]) ? trimmed.TrimEnd().ToString() : text.ToString();
    }
}
