namespace Hyperspace.Actors.Guard;

/// <summary>A value that follows a name in JSON, YAML, source code, a shell command or a connection string.</summary>
/// <param name="Start">The index of the value's first character, after any opening quote.</param>
/// <param name="Quote">The quote character, or null if the value is unquoted.</param>
/// <param name="Escapes">The number of backslashes before the opening quote.</param>
/// <param name="Head">The first characters of the value, still escaped. Rules inspect only these characters, so each check takes bounded time.</param>
internal readonly record struct NamedValue(int Start, char? Quote, int Escapes, string Head)
{
    private const int MaxHeadLength = 64;
    private const int MaxNextNameLength = 64;

    /// <summary>Whether the value is quoted.</summary>
    public bool IsQuoted => Quote is not null;

    /// <summary>Parses the value that starts at <paramref name="at"/>. Returns null if the value is empty or is a nested structure.</summary>
    public static NamedValue? ParseAt(string text, int at)
    {
        // The prefix of a bytes or raw literal, as in b'key', is not the value.
        var opening = text.AsSpan(at) is ['b' or 'r', '"' or '\'' or '\\', ..] ? at + 1 : at;
        var begin = opening;
        while (begin < text.Length && text[begin] == '\\')
        {
            begin++;
        }

        var quoted = begin < text.Length && text[begin] is '"' or '\'' or '`';
        var value = quoted
            ? new NamedValue(Start: begin + 1, Quote: text[begin], Escapes: begin - opening, Head: "")
            : new NamedValue(Start: at, Quote: null, Escapes: 0, Head: "");
        var end = value.FindEnd(text, Math.Min(text.Length, value.Start + MaxHeadLength));
        return end == value.Start ? null : value with { Head = text[value.Start..end] };
    }

    /// <summary>Returns the index at which the value ends, before any closing quote.</summary>
    public int FindEnd(string text) => FindEnd(text, text.Length);

    private int FindEnd(string text, int limit) => Quote is { } quote ? FindQuotedEnd(text, Start, limit, quote, Escapes) : FindUnquotedEnd(text, Start, limit);

    /// <summary>
    /// Finds the end of a quoted value. The value may be nested inside another string, in which case its quotes are escaped. <paramref name="escapes"/> is the
    /// number of backslashes before the opening quote, and the closing quote must have the same number. A quote with additional escaping is part of the value.
    /// A quote with fewer backslashes closes the enclosing string, and therefore also ends the value. The value never extends past the end of the line.
    /// </summary>
    private static int FindQuotedEnd(string text, int start, int limit, char quote, int escapes)
    {
        for (var i = start; i < limit; i++)
        {
            var run = i;
            while (i < limit && text[i] == '\\')
            {
                i++;
            }

            if (i == limit || text[i] == '\n')
            {
                return run;
            }

            if (text[i] != quote)
            {
                continue;
            }

            var backslashes = i - run;
            if (backslashes < escapes)
            {
                return run;
            }

            // Trailing backslashes that are not part of the closing quote belong to the value.
            var literalBackslashLength = 2 * (escapes + 1);
            if ((backslashes - escapes) % literalBackslashLength == 0)
            {
                return i - escapes;
            }
        }

        return limit;
    }

    /// <summary>
    /// Finds the end of an unquoted value. The value ends at the first whitespace, quote or backslash. It also ends at punctuation such as a comma, unless the
    /// punctuation is in the middle of the value, as in <c>a,b</c>.
    /// </summary>
    private static int FindUnquotedEnd(string text, int start, int limit)
    {
        if (start < text.Length && IsEmptyOrNested(text, start))
        {
            return start;
        }

        for (var i = start; i < limit; i++)
        {
            var isEnd = text[i] switch
            {
                '"' or '\'' or '\\' or '`' => true,
                ',' or ';' or ')' or ']' or '}' or '&' => EndsAt(text, i + 1),
                '.' => i + 1 == text.Length || char.IsWhiteSpace(text[i + 1]) || text[i + 1] == '"',
                '<' => text.AsSpan(i).StartsWith("</"),
                var other => char.IsWhiteSpace(other),
            };
            if (isEnd)
            {
                return i;
            }
        }

        return limit;
    }

    private static bool IsEmptyOrNested(string text, int start) =>
        text[start] switch
        {
            ':' or ',' or ';' or ')' or ']' or '}' => true,
            '{' or '[' => EndsAt(text, start + 1),
            _ => false,
        };

    /// <summary>
    /// Returns whether a value ends at index <paramref name="i"/>. A value ends at the end of the text, at whitespace or a delimiter, or where the next
    /// name-value pair begins.
    /// </summary>
    private static bool EndsAt(string text, int i)
    {
        if (i >= text.Length || IsDelimiter(text[i]))
        {
            return true;
        }

        var name = i;
        while (i < text.Length && i - name <= MaxNextNameLength && IsNameCharacter(text[i]))
        {
            i++;
        }

        return i > name && i < text.Length && text[i] is ':' or '=';
    }

    private static bool IsDelimiter(char c) => char.IsWhiteSpace(c) || c is '"' or '\'' or '\\' or '`' or ',' or ';' or ')' or ']' or '}' or '.';

    private static bool IsNameCharacter(char c) => char.IsLetterOrDigit(c) || c is '_' or '-' or '.';
}
