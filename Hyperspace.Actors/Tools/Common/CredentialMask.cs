using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>
/// Removes the credentials among a provider's headers and environment variables from that provider's output. A credential is recognized by its name or by the
/// form of its value. Other settings, such as a region or a folder, are not masked.
/// </summary>
internal sealed partial class CredentialMask
{
    private const string Placeholder = "[secret]";
    private const int MinLength = 6;

    // Longest first, because one credential can contain another. Includes the spelling of JSON encoders that escape slashes.
    private readonly string[] _credentials;

    /// <summary>Finds the credentials in a provider's headers and environment variables.</summary>
    public CredentialMask(IEnumerable<KeyValuePair<string, string>> settings) =>
        _credentials = [
            .. settings
                .SelectMany(s => FindCredentials(s.Key, s.Value))
                .Where(c => c.Length >= MinLength)
                .SelectMany(c => new[] { c, c.Replace("/", "\\/", StringComparison.Ordinal) })
                .Distinct()
                .OrderByDescending(c => c.Length),
        ];

    /// <summary>Whether the provider has no credentials.</summary>
    public bool IsEmpty => _credentials.Length == 0;

    /// <summary>Masks the credentials in text.</summary>
    public string Apply(string text) => _credentials.Aggregate(text, (rest, credential) => rest.Replace(credential, Placeholder, StringComparison.Ordinal));

    /// <summary>Masks the credentials in the string values of JSON text, however they are escaped. JSON without credentials is returned unchanged.</summary>
    public string ApplyToJson(string json)
    {
        if (IsEmpty)
        {
            return json;
        }

        var bytes = Encoding.UTF8.GetBytes(json);
        var masked = new StringBuilder();
        var copied = 0;
        var reader = new Utf8JsonReader(bytes);
        while (reader.Read())
        {
            var text = reader.TokenType is JsonTokenType.String or JsonTokenType.PropertyName ? reader.GetString()! : "";
            var clean = Apply(text);
            if (clean != text)
            {
                var start = (int)reader.TokenStartIndex;
                masked.Append(Encoding.UTF8.GetString(bytes, copied, start - copied));
                masked.Append('"').Append(JsonEncodedText.Encode(clean, JavaScriptEncoder.UnsafeRelaxedJsonEscaping).Value).Append('"');
                copied = start + reader.ValueSpan.Length + "\"\"".Length;
            }
        }

        return copied == 0 ? json : masked.Append(Encoding.UTF8.GetString(bytes, copied, bytes.Length - copied)).ToString();
    }

    private static IEnumerable<string> FindCredentials(string name, string value)
    {
        var words = WordBoundary().Replace(name, "_").ToUpperInvariant();
        var isCredential = Scheme().IsMatch(value) || (!DescriptiveName().IsMatch(words) && (CredentialName().IsMatch(words) || OpaqueValue().IsMatch(value)));
        var embedded = EmbeddedCredential().Matches(value).Select(m => m.Groups["value"].Value);
        if (!isCredential)
        {
            return embedded;
        }

        // Servers also echo a token without its scheme, and a cookie without its name.
        var cookies = words.Contains("COOKIE", StringComparison.Ordinal) ? value.Split(';').Select(c => c.Split('=', 2)[^1].Trim()) : [];
        return [value, value[(value.LastIndexOf(' ') + 1)..], .. cookies, .. embedded];
    }

    [GeneratedRegex("(?<=[a-z])(?=[A-Z])|[^A-Za-z0-9]+")]
    private static partial Regex WordBoundary();

    [GeneratedRegex(
        "SECRET|PASSW|PASSPHRASE|CREDENTIAL|COOKIE|MNEMONIC|WEBHOOK|(TOKEN|KEY|AUTH|AUTHORIZATION|AUTHENTICATION|SIGNATURE)(_|$|[0-9])"
            + "|(^|_)(PASS|PAT|JWT|DSN|SESSION|BEARER|KEYS)(_|$)|_PWD$"
    )]
    private static partial Regex CredentialName();

    // Such a name describes a credential or identifies something. A session ID and a webhook's URL are credentials themselves.
    [GeneratedRegex(
        "(^|_)((?<!SESSION_)ID|(?<!WEBHOOK_)UR[LI]|PATH|FILE|DIR|HOST|ENDPOINT|REGION|NAME|USER|USERNAME|EMAIL|TYPE|MODE|METHOD|VERSION|MODEL"
            + "|LIMIT|COUNT|SIZE|TTL|TIMEOUT|SECONDS|MS|SCOPES?|HEADER|PROVIDER|ENABLED)$"
    )]
    private static partial Regex DescriptiveName();

    [GeneratedRegex(@"^(Bearer|Basic|Token) \S+$", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Scheme();

    // A single word that has a digit and a long run of random-looking characters.
    [GeneratedRegex(@"^(?!/)(?=[\w.+/=~-]+$)(?=.*[0-9])(?=.*[A-Za-z]).*[A-Za-z0-9]{20}")]
    private static partial Regex OpaqueValue();

    // The password in a URL, or a named credential in a query, a connection string or JSON.
    [GeneratedRegex(
        """://[^/:@\s]*:(?<value>[^/@\s]+)@|(password|pwd|secret|token|key|sig)"?\s*[=:]\s*"?(?<value>[^\s;&",]+)|\bBearer (?<value>[^\s",]+)""",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex EmbeddedCredential();
}
