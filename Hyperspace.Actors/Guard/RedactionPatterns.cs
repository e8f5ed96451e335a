using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Guard;

/// <summary>The redaction rules based on regular expressions, in the order in which they are applied.</summary>
internal static class RedactionPatterns
{
    private const RegexOptions Linear = RegexOptions.NonBacktracking | RegexOptions.CultureInvariant;

    private const string QuerySecrets =
        "(?:api[_-]?key|(?:access_|auth_|id_|refresh_)?token|sig|signature|auth|password|passwd|pwd|secret|client_secret|session(?:id)?|sid|jwt|"
        + "x-amz-(?:signature|credential|security-token)|x-goog-(?:signature|credential))";

    /// <summary>The redaction rules that recognize credentials by their format or by the name of the header that contains them.</summary>
    public static IReadOnlyList<RedactionPattern> Credentials { get; } =
    [
        CreateRule("private-key", @"-----BEGIN [A-Z ]*PRIVATE KEY(?: BLOCK)?-----[\s\S]*?(?:-----END [A-Z ]*PRIVATE KEY(?: BLOCK)?-----|$)"),
        // Header rules run before the rules for bare values. The scheme is preserved because it shows how to make the call.
        CreateRule("token", @"\bbearer\s+[A-Za-z0-9._~+/=-]{8,}", "Bearer [redacted:token]", RegexOptions.IgnoreCase),
        CreateRule(
            "token",
            @"(authorization\\*[""']?\s*[:=]\s*\\*[""']?(?:basic|token|apikey|bot|negotiate|ntlm)\s+)[^\s""'\\,;\[\]]+",
            "${1}[redacted:token]",
            RegexOptions.IgnoreCase
        ),
        CreateRule(
            "token",
            @"(authorization\\*[""']?\s*[:=]\s*\\*[""']?(?:digest|aws4-hmac-sha256)\s)[^\r\n\[\]]+",
            "${1}[redacted:token]",
            RegexOptions.IgnoreCase
        ),
        CreateRule(
            "token",
            @"(authorization\\*[""']?\s*[:=]\s*\\*[""']?(?:[A-Za-z][A-Za-z0-9-]{1,20}\s+)?)([A-Za-z0-9._~+/=:-]{16,})",
            "${1}[redacted:token]",
            RegexOptions.IgnoreCase,
            (_, match) => LooksRandom(match.Groups[2].ValueSpan)
        ),
        CreateRule(
            "token",
            @"(\bx-(?:api-key|auth-token|amz-security-token|csrf-token)\\*[""']?\s*[:=]\s*\\*[""']?)[^\s""'\\,;\[\]]+",
            "${1}[redacted:token]",
            RegexOptions.IgnoreCase
        ),
        CreateRule(
            "cookie",
            @"(\b(?:set-)?cookie\\*[""']?\s*[:=]\s*\\*[""']?)[^\s=;,""'\\\[\]]+=[^""'\\\r\n]+",
            "${1}[redacted:cookie]",
            RegexOptions.IgnoreCase
        ),
        CreateRule("token", @"\beyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]*"),
        CreateRule("credentials", @"(\b[a-z][a-z0-9+.-]{0,31}://)[^\s/?#@""'\\<>:]*:[^\s/""'\\<>]*@", "${1}[redacted:credentials]@", RegexOptions.IgnoreCase),
        CreateRule(
            "credentials",
            @"(\b[a-z][a-z0-9+.-]{0,31}://)[^\s/?#@""'\\<>:\[]+:([^\s/@""'\\<>]+)/[^\s@""'\\<>]*@",
            "${1}[redacted:credentials]@",
            RegexOptions.IgnoreCase,
            (_, match) => !IsPort(match.Groups[2].ValueSpan)
        ),
        CreateRule("credentials", @"(\bhttps?://)[A-Za-z0-9_-]{16,}@", "${1}[redacted:credentials]@", RegexOptions.IgnoreCase),
        CreateRule("secret", "([?&]" + QuerySecrets + @"=)[^\s&#""'\\<>\[\]]+", "${1}[redacted:secret]", RegexOptions.IgnoreCase),
        CreateRule("secret", @"([?&](?:key|code)=)[A-Za-z0-9._~%+/-]{16,}", "${1}[redacted:secret]", RegexOptions.IgnoreCase),
        CreateRule("api-key", @"\b(?:sk|pk|rk)[-_][A-Za-z0-9_-]{16,}"),
        CreateRule("api-key", @"\b(?:AKIA|ASIA|ABIA|ACCA)[0-9A-Z]{16}\b"),
        CreateRule(
            "api-key",
            @"\b(?:gh[pousr]_|github_pat_|glpat-|xox[abeprs]-|xapp-|AIza|ya29\.|GOCSPX-|npm_|hf_|pypi-|shp(?:at|ca|pa|ss)_|do[opr]_v1_)[A-Za-z0-9._-]{16,}"
        ),
        CreateRule("api-key", @"\bSG\.[A-Za-z0-9_-]{16,}\.[A-Za-z0-9_-]{16,}"),
        CreateRule("private-key", @"\bAGE-SECRET-KEY-1[0-9A-Z]{40,}"),
        CreateRule("private-key", @"\bnsec1[02-9ac-hj-np-z]{58}\b"),
        CreateRule("private-key", @"\b[xyztuv]prv[1-9A-HJ-NP-Za-km-z]{90,}"),
        CreateRule("private-key", @"\b[5KL][1-9A-HJ-NP-Za-km-z]{50,51}\b"),
        // Unquoted seed phrases. Other named values are handled by NamedSecretRedaction.
        CreateRule(
            "secret",
            @"((?:(?:mnemonic|(?:seed|recovery)[ _-]?phrase)\s*(?:[:=]|is)|--?mnemonic)\s*)[a-z]{3,8}(?:\s+[a-z]{3,8}){11,23}",
            "${1}[redacted:secret]",
            RegexOptions.IgnoreCase
        ),
    ];

    /// <summary>
    /// The rules for data that identifies a person. These rules run after the credential rules, because personal data can be part of a credential.
    /// </summary>
    public static IReadOnlyList<RedactionPattern> PersonalData { get; } =
    [
        CreateRule("email", @"[A-Za-z0-9._%+-]+@[A-Za-z0-9-]+(?:\.[A-Za-z0-9-]+)*\.[A-Za-z]{2,}"),
        CreateRule("user", @"(/(?:home|Users)/)([^/\s""'\\:;,<>|*?()\[\]]+)", "${1}[redacted:user]", RegexOptions.None, IsHomeDirectory),
        CreateRule(
            "user",
            @"([A-Za-z]:\\{1,4}(?:Users|Documents and Settings)\\{1,4})([^/\s""'\\:;,<>|*?()\[\]]+)",
            "${1}[redacted:user]",
            RegexOptions.IgnoreCase,
            IsHomeDirectory
        ),
    ];

    private static RedactionPattern CreateRule(
        string kind,
        string pattern,
        string? replacement = null,
        RegexOptions options = RegexOptions.None,
        Func<string, Match, bool>? applies = null
    ) => new(kind, new Regex(pattern, Linear | options), replacement ?? $"[redacted:{kind}]", applies ?? ((_, _) => true));

    /// <summary>Returns whether a value looks like a random token instead of an ordinary word or a URL.</summary>
    private static bool LooksRandom(ReadOnlySpan<char> text) =>
        !text.Contains("://", StringComparison.Ordinal) && (text.ContainsAnyInRange('0', '9') || text[1..].ContainsAnyInRange('A', 'Z') || text.Length >= 24);

    /// <summary>Returns whether a value is a port number or a placeholder for a port.</summary>
    private static bool IsPort(ReadOnlySpan<char> text) =>
        !text.ContainsAnyExceptInRange('0', '9') || text[0] is '$' or '{' or '%' || text.Equals("port", StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Returns whether a match is a user's home directory. Returns false for built-in account names, and for a match in the middle of another path or a URL.
    /// </summary>
    private static bool IsHomeDirectory(string text, Match match) =>
        (match.Index == 0 || !(char.IsLetterOrDigit(text[match.Index - 1]) || text[match.Index - 1] is '.' or '_' or '-' or '~' or ']' or '}'))
        && match.Groups[2].Value is not ("Shared" or "Public" or "Default" or "All" or "." or "..");
}
