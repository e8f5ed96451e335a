using System.Globalization;
using System.Text;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>
/// Formats and parses the parameters of an HTTP authentication scheme (RFC 9110, section 11.2). Characters that are not valid in a header are escaped as
/// <c>\uXXXX</c> inside the quotes, as the mppx library does.
/// </summary>
internal static class AuthParams
{
    /// <summary>Formats a header value as <c>Scheme a="…", b="…"</c>. Parameters with a null value are omitted.</summary>
    /// <exception cref="FormatException">A value contains a control character.</exception>
    public static string Write(string scheme, params ReadOnlySpan<(string Name, string? Value)> parameters)
    {
        var text = new StringBuilder(scheme);
        var separator = " ";
        foreach (var (name, value) in parameters)
        {
            if (value is not null)
            {
                AppendQuoted(text.Append(separator).Append(name).Append('='), value);
                separator = ", ";
            }
        }

        return text.ToString();
    }

    /// <summary>
    /// Parses a header value and returns the parameters of each challenge that uses the specified authentication scheme. The value can also contain challenges
    /// of other schemes.
    /// </summary>
    /// <exception cref="FormatException">The header value is not a valid list of challenges.</exception>
    public static IReadOnlyList<IReadOnlyDictionary<string, string>> Read(string header, string scheme)
    {
        var found = new List<IReadOnlyDictionary<string, string>>();
        Dictionary<string, string>? current = null;
        var position = 0;
        while (true)
        {
            SkipBlanksAndCommas(header, ref position);
            if (position == header.Length)
            {
                return found;
            }

            var token = ReadToken(header, ref position);
            var afterToken = position;
            SkipBlanks(header, ref position);
            if (position < header.Length && header[position] == '=')
            {
                position++;
                SkipBlanks(header, ref position);
                var value = ReadValue(header, ref position);
                if (current is not null && !current.TryAdd(token, value))
                {
                    throw new FormatException($"Duplicate parameter '{token}'.");
                }
            }
            else
            {
                // A token without '=' starts a new challenge. Collect its parameters only if it has the requested scheme.
                current = token.Equals(scheme, StringComparison.OrdinalIgnoreCase) ? new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase) : null;
                if (current is not null)
                {
                    found.Add(current);
                }

                if (position > afterToken)
                {
                    SkipToken68(header, ref position);
                }
            }
        }
    }

    private static void AppendQuoted(StringBuilder text, string value)
    {
        text.Append('"');
        foreach (var c in value)
        {
            text.Append(
                c switch
                {
                    '"' => "\\\"",
                    '\\' => "\\\\",
                    < ' ' or '\x7f' => throw new FormatException("A parameter cannot contain a control character."),
                    > '\x7e' => $"\\u{(int)c:x4}",
                    _ => c.ToString(),
                }
            );
        }

        text.Append('"');
    }

    private static string ReadValue(string text, ref int position)
    {
        if (position < text.Length && text[position] == '"')
        {
            position++;
            return ReadQuoted(text, ref position);
        }

        var start = position;
        while (position < text.Length && text[position] is not (',' or ' ' or '\t'))
        {
            position++;
        }

        return text[start..position];
    }

    private static string ReadQuoted(string text, ref int position)
    {
        var value = new StringBuilder();
        while (position < text.Length)
        {
            var c = text[position++];
            if (c == '"')
            {
                return value.ToString();
            }

            if (c != '\\' || position == text.Length)
            {
                value.Append(c);
                continue;
            }

            c = text[position++];
            if (
                c == 'u'
                && position + 4 <= text.Length
                && ushort.TryParse(text.AsSpan(position, 4), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var unit)
            )
            {
                value.Append((char)unit);
                position += 4;
            }
            else
            {
                value.Append(c);
            }
        }

        throw new FormatException("A quoted parameter is missing its closing quote.");
    }

    private static string ReadToken(string text, ref int position)
    {
        var start = position;
        while (position < text.Length && (char.IsAsciiLetterOrDigit(text[position]) || "!#$%&'*+-.^_`|~".Contains(text[position], StringComparison.Ordinal)))
        {
            position++;
        }

        return position > start ? text[start..position] : throw new FormatException($"Expected a parameter name at position {start}.");
    }

    /// <summary>
    /// Skips a <c>token68</c> value (RFC 9110, section 11.2). A challenge can contain such a value instead of parameters. In that case, the value is the last
    /// part of the challenge.
    /// </summary>
    private static void SkipToken68(string text, ref int position)
    {
        var end = position;
        while (end < text.Length && (char.IsAsciiLetterOrDigit(text[end]) || "-._~+/".Contains(text[end], StringComparison.Ordinal)))
        {
            end++;
        }

        var padding = end;
        while (end < text.Length && text[end] == '=')
        {
            end++;
        }

        if (padding > position && (end == text.Length || text[end] == ','))
        {
            position = end;
        }
    }

    private static void SkipBlanks(string text, ref int position)
    {
        while (position < text.Length && text[position] is ' ' or '\t')
        {
            position++;
        }
    }

    private static void SkipBlanksAndCommas(string text, ref int position)
    {
        while (position < text.Length && text[position] is ' ' or '\t' or ',')
        {
            position++;
        }
    }
}
