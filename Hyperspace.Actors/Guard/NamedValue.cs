using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Guard;

/// <summary>A value that follows a name in JSON, YAML, source code, a shell command or a connection string.</summary>
/// <param name="Start">The index of the value's first character, after any opening quote.</param>
/// <param name="Quote">The quote character, or null if the value is unquoted.</param>
/// <param name="Escapes">The number of backslashes before the opening quote.</param>
/// <param name="Head">The first characters of the value, still escaped. Rules inspect only these characters, so each check takes bounded time.</param>
internal readonly partial record struct NamedValue(int Start, char? Quote, int Escapes, string Head)
{
    /// <summary>The pattern of the optional prefix of a string literal.</summary>
    public const string Prefix = "([bBrRfFuU]|[bf]r|r[bf]|[$@]{1,2})?";

    private const int MaxHeadLength = 64;
    private const int MaxNextNameLength = 64;

    /// <summary>Whether the value is quoted.</summary>
    public bool IsQuoted => Quote is not null;

    /// <summary>Whether the value is an interpolated string with a hole, as in <c>f"id-{x}"</c>.</summary>
    public bool IsTemplate { get; private init; }

    // The delimiter of a string in triple quotes, which can span lines.
    private string? Fence { get; init; }

    /// <summary>Parses the value that starts at <paramref name="at"/>. Its head is empty if the value is empty or is a nested structure.</summary>
    public static NamedValue Parse(string text, int at)
    {
        var opening = Opening.Match(text, at);
        var value = new NamedValue(Start: at + opening.Length, Quote: null, Escapes: opening.Groups["escapes"].Length, Head: "");
        if (opening.Success)
        {
            var quote = opening.Groups["quote"].ValueSpan[0];
            value = value with { Quote = quote == '{' ? '}' : quote, Fence = opening.Groups["fence"] is { Success: true } fence ? fence.Value : null };
        }

        var head = text[value.Start..value.FindEnd(text, Math.Min(text.Length, value.Start + MaxHeadLength))];
        return value with { Head = head, IsTemplate = opening.Groups["prefix"].ValueSpan.ContainsAny("fF$") && head.Contains('{', StringComparison.Ordinal) };
    }

    /// <summary>Returns the index at which the value ends, before any closing quote.</summary>
    public int FindEnd(string text) => FindEnd(text, text.Length);

    /// <summary>Returns the index after the closing quote, or <paramref name="limit"/> if the value is not closed before it.</summary>
    public int FindClose(string text, int limit)
    {
        var close = Fence ?? new string('\\', Escapes) + Quote;
        var rest = text.AsSpan(..limit)[Math.Min(limit, FindEnd(text, limit))..];
        return rest.StartsWith(close) ? limit - rest.Length + close.Length : limit;
    }

    private int FindEnd(string text, int limit)
    {
        if (Fence is not null && Start < limit && text.AsSpan(Start..limit).IndexOf(Fence) is >= 0 and var length)
        {
            return Start + text.AsSpan(Start, length).TrimEnd().Length;
        }

        return Quote is { } quote ? FindQuotedEnd(text, Start, limit, quote, Escapes) : FindUnquotedEnd(text, Start, limit);
    }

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

    // A quote with any prefix, as in b'x' or @"x". A connection string quotes with braces, unless they hold the hole of a template.
    [GeneratedRegex(
        $$"""
            \G( (?<prefix>{{Prefix}})((?<=(=\ ?|\(|["']:\ |(\?\?|or|else)\ )[\w$@]{0,2})
                  (?<fence>(?<escapes>\\{0,8})(?<quote>["'])(\k<escapes>\k<quote>){2})\s{0,64}
                | (?<escapes>\\{0,64})(?<quote>["'`]))
              | (?<==\ ?)(?<quote>\{)(?=[^\s{}"'`]{6,64}\}(?![^\s;"'\\]))
                ((?=[^}]{0,64};) | (?<=;\ ?\w{1,40}\ ?=\ ?\{)(?<!(\$@?|\bf)\\{0,8}["'][^\n]{0,256})(?![^}]{0,64}{{SourceCode.VariableWord}})) )
            """,
        FormatRules.Options
    )]
    private static partial Regex Opening { get; }
}
