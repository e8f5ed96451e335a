using System.Text;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Guard;

/// <summary>The result of redacting a string.</summary>
/// <param name="Text">The redacted text, which is safe to send to other peers.</param>
/// <param name="CountsByKind">The number of replaced secrets, keyed by the kind in the <c>[redacted:kind]</c> placeholder.</param>
internal sealed record RedactedText(string Text, IReadOnlyDictionary<string, int> CountsByKind);

/// <summary>
/// Redacts data that must not leave the peer. This includes credentials, keys, tokens, cookies, seed phrases, payment card numbers and IBANs. It also includes
/// phone numbers, email addresses, private network addresses, and user names in paths. Redaction is idempotent, runs in linear time and has no side effects.
/// Public addresses and hashes are preserved, because recorded runs need them. A hexadecimal key cannot be distinguished from a hash, so it is redacted only if
/// it follows a name that indicates a secret.
/// </summary>
public static class Redaction
{
    private const int MaxRounds = 8;

    /// <summary>Returns the text with its secrets redacted.</summary>
    public static string Apply(string text) => Scan(text).Text;

    /// <summary>Redacts a string and counts the secrets of each kind.</summary>
    internal static RedactedText Scan(string text)
    {
        var counts = new Dictionary<string, int>(StringComparer.Ordinal);

        // Redacting one secret can expose an adjacent secret, so repeat until nothing changes.
        for (var round = 0; round < MaxRounds && ApplyRulesOnce(text, counts) is var next && !ReferenceEquals(next, text); round++)
        {
            text = next;
        }

        return new RedactedText(text, counts);
    }

    /// <summary>Applies every rule once. Returns the same string instance if no rule matched.</summary>
    private static string ApplyRulesOnce(string text, Dictionary<string, int> counts)
    {
        var before = counts.Values.Sum();
        var result = RedactionPatterns.Credentials.Aggregate(text, (rest, rule) => Replace(rest, rule, counts));
        result = NamedSecretRedaction.All.Aggregate(result, (rest, rule) => Replace(rest, rule, counts));
        result = RedactionPatterns.PersonalData.Aggregate(result, (rest, rule) => Replace(rest, rule, counts));
        foreach (var (kind, find) in RedactionScanners.All)
        {
            result = ReplaceScanned(result, kind, find, counts);
        }

        return counts.Values.Sum() == before ? text : result;
    }

    private static string Replace(string text, RedactionPattern rule, Dictionary<string, int> counts) => rule.Pattern.Replace(text, match =>
        {
            var replaced = rule.Applies(text, match) ? match.Result(rule.Replacement) : match.Value;
            if (replaced != match.Value)
            {
                Increment(counts, rule.Kind);
            }

            return replaced;
        });

    private static string Replace(string text, NamedSecretRule rule, Dictionary<string, int> counts)
    {
        StringBuilder? builder = null;
        var copied = 0;
        for (var match = rule.Prefix.Match(text); match.Success; )
        {
            var next = match.Index + match.Length;
            if (NamedValue.ParseAt(text, next) is { } value && rule.Applies(text, match, value))
            {
                (builder ??= new StringBuilder()).Append(text, copied, value.Start - copied).Append("[redacted:").Append(rule.Kind).Append(']');
                Increment(counts, rule.Kind);
                copied = next = value.FindEnd(text);
            }

            match = rule.Prefix.Match(text, next);
        }

        return builder?.Append(text, copied, text.Length - copied).ToString() ?? text;
    }

    private static string ReplaceScanned(string text, string kind, SecretScanner find, Dictionary<string, int> counts)
    {
        StringBuilder? builder = null;
        var copied = 0;
        for (var i = 0; i < text.Length; i++)
        {
            if (find(text, i, copied) is var end && end > i)
            {
                (builder ??= new StringBuilder()).Append(text, copied, i - copied).Append("[redacted:").Append(kind).Append(']');
                Increment(counts, kind);
                copied = end;
                i = end - 1;
            }
        }

        return builder?.Append(text, copied, text.Length - copied).ToString() ?? text;
    }

    private static void Increment(Dictionary<string, int> counts, string kind) => counts[kind] = counts.GetValueOrDefault(kind) + 1;
}

/// <summary>A redaction rule based on a regular expression.</summary>
/// <param name="Kind">The kind that appears in the placeholder.</param>
/// <param name="Pattern">The non-backtracking pattern that matches the secret.</param>
/// <param name="Replacement">The replacement pattern, in the syntax of <see cref="Match.Result"/>.</param>
/// <param name="Applies">
/// Returns whether a match is a secret, given the whole text. This predicate is needed because non-backtracking patterns cannot look behind.
/// </param>
internal sealed record RedactionPattern(string Kind, Regex Pattern, string Replacement, Func<string, Match, bool> Applies);
