using System.Globalization;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Micropayments.Mpp;

/// <summary>
/// Formats and parses the parameters of an HTTP authentication scheme (RFC 9110, section 11.2). Characters that are not valid in a header are escaped as
/// <c>\uXXXX</c> inside the quotes, as the mppx library does.
/// </summary>
internal static partial class AuthParams
{
    /// <summary>Formats a header value as <c>Scheme a="…", b="…"</c>.</summary>
    /// <exception cref="FormatException">A value contains a control character.</exception>
    public static string Write(string scheme, IEnumerable<(string Name, string Value)> parameters) =>
        $"{scheme} {string.Join(", ", parameters.Select(p => $"{p.Name}=\"{NeedsEscape().Replace(p.Value, Escape)}\""))}";

    /// <summary>
    /// Parses a header value and returns the parameters of each challenge that uses the specified authentication scheme. The value can also contain challenges
    /// of other schemes.
    /// </summary>
    /// <exception cref="FormatException">The header value is not a valid list of challenges.</exception>
    public static IReadOnlyList<IReadOnlyDictionary<string, string>> Read(string header, string scheme)
    {
        var found = new List<IReadOnlyDictionary<string, string>>();
        Dictionary<string, string>? current = null;
        foreach (Match match in Element().Matches(header))
        {
            var name = match.Groups["name"].Value;
            var quoted = match.Groups["quoted"];
            var bare = match.Groups["bare"];
            if (name.Length == 0)
            {
                throw new FormatException($"The WWW-Authenticate header is malformed at position {match.Index}.");
            }

            if (!quoted.Success && !bare.Success)
            {
                current = name.Equals(scheme, StringComparison.OrdinalIgnoreCase) ? new(StringComparer.OrdinalIgnoreCase) : null;
                if (current is not null)
                {
                    found.Add(current);
                }
            }
            else if (current is not null)
            {
                var value = quoted.Success ? Escaped().Replace(quoted.Value, Unescape) : bare.Value;
                if (!current.TryAdd(name, value))
                {
                    throw new FormatException($"Duplicate parameter '{name}'.");
                }
            }
        }

        return found;
    }

    private static string Escape(Match match) =>
        match.ValueSpan[0] switch
        {
            '"' or '\\' => $"\\{match.Value}",
            < ' ' or '\x7f' => throw new FormatException("A parameter cannot contain a control character."),
            var c => $"\\u{(int)c:x4}",
        };

    private static string Unescape(Match match)
    {
        if (match.Length == 2)
        {
            return match.Value[1..];
        }

        var character = (char)ushort.Parse(match.ValueSpan[2..], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
        return character.ToString();
    }

    // The atomic groups keep the matching time linear.
    [GeneratedRegex(
        """
            (?<name>(?>[-A-Za-z0-9!#$%&'*+.^_`|~]+))
            (?: (?>[\ \t]*) = (?>[\ \t]*) (?: "(?<quoted>(?>(?:[^"\\]+|\\.)*))" | (?!")(?<bare>[^,\ \t]*) )  # a parameter
              | (?>[\ \t]+[-A-Za-z0-9._~+/]+=*) (?=,|\z)                                                     # a scheme with a token68 value
            )?
            | [^,\ \t]                                                                                       # an invalid character
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Element();

    [GeneratedRegex("""["\\]|[^ -~]""")]
    private static partial Regex NeedsEscape();

    [GeneratedRegex(@"\\(?:u[0-9A-Fa-f]{4}|.)")]
    private static partial Regex Escaped();
}
