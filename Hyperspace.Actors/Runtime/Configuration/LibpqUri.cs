using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>
/// Splits a libpq connection URI into its parameters. <see cref="Uri"/> cannot, because every part is optional and there can be several hosts.
/// </summary>
internal static partial class LibpqUri
{
    public const string FormatHint =
        "Use postgres://USER:PASSWORD@HOST/DATABASE and percent-encode special characters in the password: %40 for @, %26 for &, %2F for /";

    /// <summary>Adds a URI's parameters to a dictionary. Returns an error that quotes no possible part of a password, or null.</summary>
    public static string? Read(string text, Dictionary<string, string> parameters)
    {
        var uri = Syntax().Match(text.Trim());
        if (!uri.Success || text.Contains("%00", StringComparison.Ordinal))
        {
            return $"Invalid PostgreSQL URL. {FormatHint}.";
        }

        Add("user", uri.Groups["user"].Value);
        Add("password", uri.Groups["password"].Value);
        Add("host", string.Join(',', uri.Groups["host"].Captures.Select(host => host.Value)));
        Add("port", string.Join(',', uri.Groups["port"].Captures.Select(port => port.Value.TrimStart(':'))));
        Add("dbname", uri.Groups["dbname"].Value);
        return ReadQuery(uri.Groups["query"].Value, parameters);

        void Add(string name, string value)
        {
            if (value.Length > 0)
            {
                parameters[name] = Uri.UnescapeDataString(value);
            }
        }
    }

    /// <summary>Replaces each secret in a URI that <see cref="Read"/> accepts with asterisks.</summary>
    public static string Redact(string text)
    {
        text = text.Trim();
        var groups = Syntax().Match(text).Groups;
        if (groups["query"] is { Success: true } query)
        {
            text = text[..query.Index] + string.Join('&', query.Value.Split('&').Select(RedactParameter));
        }

        return groups["password"] is { Length: > 0 } password ? $"{text[..password.Index]}***{text[(password.Index + password.Length)..]}" : text;

        static string RedactParameter(string part) => part.Split('=', 2) is [var key, _] && IsSecret(Uri.UnescapeDataString(key)) ? $"{key}=***" : part;
    }

    private static bool IsSecret(string name) => name is "password" or "sslpassword" or "oauth_client_secret" or "scram_client_key" or "scram_server_key";

    private static string? ReadQuery(string query, Dictionary<string, string> parameters)
    {
        // After an unescaped '/' or '&', the rest of a password looks like a parameter.
        var mayBeSecret = query.Contains('@');
        foreach (var part in query.Split('&', StringSplitOptions.RemoveEmptyEntries))
        {
            if (part.Split('=', 2) is not [var key, var text])
            {
                return $"A parameter of the PostgreSQL URL has no '='. {FormatHint}.";
            }

            var (name, value) = (Uri.UnescapeDataString(key), Uri.UnescapeDataString(text)) switch
            {
                ("ssl", "true") or ("requiressl", "1") => ("sslmode", "require"),
                ("requiressl", "0") => ("sslmode", "prefer"),
                var pair => pair,
            };
            if (LibpqParameters.ValidateName(name) is { } error)
            {
                return mayBeSecret ? $"The PostgreSQL URL has an unknown parameter. {FormatHint}." : error;
            }

            parameters[name] = value;
            mayBeSecret |= IsSecret(name);
        }

        return null;
    }

    // Unlike in libpq, a host or a database name has no unescaped '@'. Such a name is the end of a password, and messages would show it.
    [GeneratedRegex(
        """
            ^postgres(?:ql)?://
            (?:(?<user>[^:@/?]*)(?::(?<password>(?:
                (?![?&][\w%]*(?:p|%70)(?:a|%61)(?:s|%73){2}(?:w|%77)(?:o|%6f)(?:r|%72)(?:d|%64)=)  # An @ in a password parameter does not end a login.
                [^@/]
            )*))?@)?
            (?:\[(?<host>[^\]@/]+)\]|(?<host>[^\[:@/?,]*))(?<port>:[^@/?,]*|)
            (?:,(?:\[(?<host>[^\]@/]+)\]|(?<host>[^\[:@/?,]*))(?<port>:[^@/?,]*|))*
            (?:/(?<dbname>[^@?]*))?
            (?:\?(?<query>.*))?$
            """,
        RegexOptions.IgnorePatternWhitespace | RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex Syntax();
}
