using System.Text;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Guard;

/// <summary>The result of redacting a string.</summary>
/// <param name="Text">The redacted text, which is safe to send to other peers.</param>
/// <param name="Found">The number of replaced secrets, keyed by the kind in the <c>[redacted:kind]</c> placeholder.</param>
internal sealed record RedactedText(string Text, IReadOnlyDictionary<string, int> Found);

/// <summary>
/// Redacts data that must not leave the peer: credentials, keys, tokens, cookies, payment card numbers, IBANs, phone numbers, email addresses, seed phrases,
/// private network addresses, and user names in paths. Redaction is idempotent, runs in linear time and has no side effects. Public addresses and bare hashes
/// are preserved because runs depend on them. A hex key looks like a hash, so it is detected only by the name before it.
/// </summary>
public static class Redaction
{
    private const int MaxRounds = 8;

    /// <summary>Returns the text with its secrets redacted.</summary>
    public static string Apply(string text) => Scan(text).Text;

    /// <summary>Redacts a string and counts the secrets of each kind.</summary>
    internal static RedactedText Scan(string text)
    {
        var found = new Dictionary<string, int>(StringComparer.Ordinal);

        // Redacting one secret can expose an adjacent secret, so repeat until nothing changes.
        for (var round = 0; round < MaxRounds && Pass(text, found) is var next && !ReferenceEquals(next, text); round++)
        {
            text = next;
        }

        return new RedactedText(text, found);
    }

    /// <summary>Applies every rule once. Returns the same string instance if no rule matched.</summary>
    private static string Pass(string text, Dictionary<string, int> found)
    {
        var before = found.Values.Sum();
        var passed = RedactionPatterns.Credentials.Aggregate(text, (rest, rule) => Replace(rest, rule, found));
        passed = NamedSecrets.All.Aggregate(passed, (rest, rule) => Replace(rest, rule, found));
        passed = RedactionPatterns.People.Aggregate(passed, (rest, rule) => Replace(rest, rule, found));
        foreach (var (kind, find) in RedactionScans.All)
        {
            passed = Cut(passed, kind, find, found);
        }

        return found.Values.Sum() == before ? text : passed;
    }

    private static string Replace(string text, RedactionPattern rule, Dictionary<string, int> found) => rule.Pattern.Replace(text, match =>
        {
            var replaced = rule.Applies(text, match) ? match.Result(rule.Replacement) : match.Value;
            if (replaced != match.Value)
            {
                Count(found, rule.Kind);
            }

            return replaced;
        });

    private static string Replace(string text, NamedSecret rule, Dictionary<string, int> found)
    {
        StringBuilder? cut = null;
        var copied = 0;
        for (var match = rule.Before.Match(text); match.Success; )
        {
            var next = match.Index + match.Length;
            if (NamedValue.At(text, next) is { } value && rule.Applies(text, match, value))
            {
                (cut ??= new StringBuilder()).Append(text, copied, value.Start - copied).Append("[redacted:").Append(rule.Kind).Append(']');
                Count(found, rule.Kind);
                copied = next = value.EndIn(text);
            }

            match = rule.Before.Match(text, next);
        }

        return cut?.Append(text, copied, text.Length - copied).ToString() ?? text;
    }

    private static string Cut(string text, string kind, SecretScan find, Dictionary<string, int> found)
    {
        StringBuilder? cut = null;
        var copied = 0;
        for (var i = 0; i < text.Length; i++)
        {
            if (find(text, i, copied) is var end && end > i)
            {
                (cut ??= new StringBuilder()).Append(text, copied, i - copied).Append("[redacted:").Append(kind).Append(']');
                Count(found, kind);
                copied = end;
                i = end - 1;
            }
        }

        return cut?.Append(text, copied, text.Length - copied).ToString() ?? text;
    }

    private static void Count(Dictionary<string, int> found, string kind) => found[kind] = found.GetValueOrDefault(kind) + 1;
}

/// <summary>A redaction rule based on a regular expression.</summary>
/// <param name="Kind">The kind that appears in the placeholder.</param>
/// <param name="Pattern">The non-backtracking pattern that matches the secret.</param>
/// <param name="Replacement">The replacement pattern, in the syntax of <see cref="Match.Result"/>.</param>
/// <param name="Applies">
/// Returns whether a match is a secret, given the whole text. This predicate is needed because non-backtracking patterns cannot look behind.
/// </param>
internal sealed record RedactionPattern(string Kind, Regex Pattern, string Replacement, Func<string, Match, bool> Applies);
