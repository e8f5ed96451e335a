using System.Collections.Frozen;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Guard;

/// <summary>
/// The redaction rules for secrets that can be recognized by the name that precedes them. Examples include <c>password: x</c>, <c>DB_PASSWORD_PROD=x</c>,
/// <c>--private-key x</c>, <c>["--token", "x"]</c> and <c>-u name:x</c>. JSON such as <c>"api_key": "x"</c> is recognized even if it has been escaped several
/// times.
/// </summary>
internal static class NamedSecretRedaction
{
    private const RegexOptions Linear = RegexOptions.NonBacktracking | RegexOptions.CultureInvariant | RegexOptions.IgnoreCase;
    private const int MinTokenLength = 6;
    private const int MinBareTokenLength = 10;
    private const int MaxCountDigits = 9;
    private const int AddressLength = 42;

    // "token" is ambiguous (text, money, a symbol), so its value must also look like a secret.
    private const string Names =
        "(?:api[ _-]?key|(?:access|auth|refresh|session|bearer|id)[_-]?token|client[ _-]?secret|secret(?:[ _-]?(?:access[ _-]?)?key)?|account[ _-]?key"
        + "|shared[ _-]?access[ _-]?(?:key|signature)|password|passwd|passphrase|pwd|priv(?:ate)?[ _-]?key|mnemonic|seed[ _-]?phrase"
        + "|recovery[ _-]?phrase|(?<token>token))";

    private const string Suffix = "(?<suffix>[_-][a-z0-9_-]{1,40})?";

    // Name endings that indicate metadata about a secret instead of the secret itself.
    private static readonly FrozenSet<string> MetadataSuffixes = FrozenSet.ToFrozenSet(
        [
            "age",
            "alg",
            "algorithm",
            "arn",
            "at",
            "attempts",
            "budget",
            "cost",
            "count",
            "enabled",
            "endpoint",
            "env",
            "expiry",
            "field",
            "file",
            "format",
            "hint",
            "id",
            "in",
            "index",
            "label",
            "len",
            "length",
            "limit",
            "limits",
            "max",
            "min",
            "name",
            "path",
            "policy",
            "position",
            "price",
            "prompt",
            "rate",
            "ref",
            "required",
            "reset",
            "rotation",
            "size",
            "status",
            "stdin",
            "strength",
            "total",
            "ttl",
            "type",
            "types",
            "uri",
            "url",
            "usage",
            "version",
        ],
        StringComparer.OrdinalIgnoreCase
    );

    // Words that follow an option name in prose that describes the option.
    private static readonly FrozenSet<string> ProseWords = FrozenSet.ToFrozenSet(
        [
            "a",
            "an",
            "and",
            "argument",
            "as",
            "at",
            "but",
            "by",
            "can",
            "does",
            "flag",
            "flags",
            "for",
            "from",
            "has",
            "if",
            "in",
            "instead",
            "into",
            "is",
            "it",
            "may",
            "must",
            "needs",
            "not",
            "of",
            "on",
            "option",
            "options",
            "or",
            "parameter",
            "should",
            "so",
            "takes",
            "than",
            "that",
            "the",
            "then",
            "to",
            "value",
            "was",
            "when",
            "which",
            "will",
            "with",
        ],
        StringComparer.Ordinal
    );

    private static readonly Regex Field = new(
        $@"(?<name>{Names}){Suffix}(?: ?\([^()\r\n]{{1,32}}\))?(?<quote>\\*[""'`]?)\s*(?:=>|={{1,3}}|:\s*&?(?:str|string)\??\s*=|:=?)\s*",
        Linear
    );

    private static readonly Regex Option = new(
        $@"--?(?:[a-z0-9]+[_-])*(?<name>{Names}){Suffix}(?:(?<quote>\\*[""'`])\s*,?\s*|[ \t]+(?:\\\r?\n[ \t]*)?)",
        Linear
    );

    private static readonly Regex Login = new(@"-(?:u|-user|-proxy-user)(?:(?<quote>\\*[""'`])\s*,?\s*|=|[ \t]+)", Linear);

    /// <summary>
    /// All redaction rules for secrets that are preceded by a name, such as <c>password: x</c>. Each rule has a pattern that finds the name, and a predicate
    /// that confirms that the following value is a secret. Each rule also has a label, which appears in the text that replaces the secret.
    /// </summary>
    public static IReadOnlyList<NamedSecretRule> All { get; } =
    [new("secret", Field, IsField), new("secret", Option, IsOption), new("credentials", Login, IsLogin)];

    private static bool IsField(string text, Match match, NamedValue value)
    {
        if (!IsSecretValue(match, value))
        {
            return false;
        }

        var name = match.Groups["name"];
        var named =
            match.Groups["quote"].Length > 0
            || name.ValueSpan.IndexOfAnyInRange('a', 'z') < 0
            || (
                name.Index > 0
                && (text[name.Index - 1] is '_' or '-' || (char.IsAsciiLetterLower(text[name.Index - 1]) && char.IsAsciiLetterUpper(text[name.Index])))
            );
        return !match.Groups["token"].Success || IsToken(value, named);
    }

    private static bool IsOption(string text, Match match, NamedValue value) =>
        IsOptionAt(text, match)
        && IsSecretValue(match, value)
        && !value.Head.StartsWith('-')
        && (value.IsQuoted || !ProseWords.Contains(value.Head))
        && (!match.Groups["token"].Success || IsToken(value, named: true));

    /// <summary>Returns whether a value is a <c>name:password</c> login rather than a Unix <c>user:group</c> pair.</summary>
    private static bool IsLogin(string text, Match match, NamedValue value)
    {
        var colon = value.Head.IndexOf(':', StringComparison.Ordinal);
        return IsOptionAt(text, match)
            && colon > 0
            && char.IsLetterOrDigit(value.Head[0])
            && colon + 1 < value.Head.Length
            && value.Head[..colon] != value.Head[(colon + 1)..]
            && value.Head.AsSpan().ContainsAnyExcept("0123456789:");
    }

    private static bool IsOptionAt(string text, Match match)
    {
        var before = match.Index == 0 ? ' ' : text[match.Index - 1];

        // A quote after the option must have a matching quote before it. Otherwise the quote closes a longer string.
        return match.Groups["quote"].Length > 0 ? before is '"' or '\'' or '`' : char.IsWhiteSpace(before) || before is '"' or '\'' or '`' or '(' or '[' or ',';
    }

    /// <summary>
    /// Returns whether the value that follows a name is an actual secret. Returns false if the name refers to metadata about a secret, such as its length or
    /// location.
    /// </summary>
    private static bool IsSecretValue(Match match, NamedValue value)
    {
        if (!match.Groups["suffix"].Success)
        {
            return true;
        }

        var suffix = match.Groups["suffix"].ValueSpan;
        return !MetadataSuffixes.Contains(suffix[(suffix.LastIndexOfAny('_', '-') + 1)..].ToString())
            && value.Head is not ("true" or "false" or "null" or "none" or "yes" or "no")
            && (value.Head.Length > 4 || value.Head.AsSpan().ContainsAnyExceptInRange('0', '9'));
    }

    private static bool IsToken(NamedValue value, bool named)
    {
        var text = value.Head.AsSpan();
        var digits = text.ContainsAnyInRange('0', '9');
        var isCount = !value.IsQuoted && text.Length <= MaxCountDigits && !text.ContainsAnyExcept("0123456789.,_%");
        var isAddress = text.Length == AddressLength && text.StartsWith("0x", StringComparison.Ordinal);
        return text.Length >= MinTokenLength
            && text[0] != '<'
            && !isCount
            && !isAddress
            && (
                named
                || (text.Length >= MinBareTokenLength && digits && text.ContainsAnyExcept("0123456789.,_%") && !text.Contains("://", StringComparison.Ordinal))
            );
    }
}

/// <summary>A rule that redacts a secret based on the name before it.</summary>
/// <param name="Kind">The kind that appears in the placeholder.</param>
/// <param name="Prefix">The non-backtracking pattern that matches the text before the value.</param>
/// <param name="Applies">Returns whether the value is a secret, given the whole text.</param>
internal sealed record NamedSecretRule(string Kind, Regex Prefix, Func<string, Match, NamedValue, bool> Applies);
