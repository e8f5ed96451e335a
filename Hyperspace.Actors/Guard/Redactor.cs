using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Guard;

/// <summary>A redaction rule.</summary>
/// <param name="Kind">The kind that appears in the <c>[redacted:kind]</c> placeholder.</param>
/// <param name="Pattern">The pattern of a candidate. A failed attempt must read a bounded number of characters, so that a scan takes linear time.</param>
/// <param name="Locate">Returns the range to redact, given the text and a candidate, or null if the candidate is harmless.</param>
internal sealed record RedactionRule(string Kind, Regex Pattern, Func<string, Match, Range?> Locate);

/// <summary>
/// Redacts the fields of one record for an audience, and lists the changes for the author. Credentials are redacted for every audience. Addresses and other
/// personal data are redacted only for the public. Redaction is idempotent and takes linear time.
/// </summary>
public sealed partial class Redactor(Audience audience)
{
    private const int MaxRounds = 8;
    private const int MaxReportedFields = 3;

    // Every rule recognizes a credential of several words within this many characters.
    private const int MaxPhraseLength = 512;

    private static readonly RedactionRule[] CredentialRules = [.. FormatRules.Credentials, .. ContextRules.All];
    private static readonly RedactionRule[] PublicRules = [.. CredentialRules, .. FormatRules.PersonalData];

    private readonly List<Replacement> _replacements = [];

    /// <summary>The changes made so far, by field and kind.</summary>
    public IReadOnlyList<Replacement> Replacements => _replacements;

    /// <summary>A sentence that lists the changes without quoting the removed text, or null if nothing was changed.</summary>
    public string? Report => _replacements.Count == 0 ? null : $"Redacted: {string.Join("; ", _replacements.GroupBy(r => r.Kind).Select(Describe))}.";

    /// <summary>Redacts text that has no author to report to, such as a model's output or a search query.</summary>
    public static string Apply(string text, Audience audience) => new Redactor(audience).Redact("text", text);

    /// <summary>Removes the last word of a text that was cut, because a part of a credential would not be recognized.</summary>
    public static ReadOnlySpan<char> DropLastWord(ReadOnlySpan<char> text) => text[..(text.LastIndexOfAnyExceptInRange('#', '~') + 1)];

    /// <summary>Returns the kind of a credential in JSON or plain text, such as <c>api-key</c>, or null if none is recognized.</summary>
    public static string? FindCredential(string text) => FindCredentials(text).FirstOrDefault().Kind;

    /// <summary>Returns the kind, position and value of every credential in JSON or plain text.</summary>
    internal static IEnumerable<(string Kind, int Index, string Value)> FindCredentials(string text)
    {
        var (decoded, offsets) = Decode(text);
        return CredentialRules.SelectMany(
            rule => Find(decoded, rule),
            (rule, found) => (rule.Kind, offsets?[found.Start] ?? found.Start, decoded[found.Start..found.End])
        );
    }

    /// <summary>Returns a refusal if a field that cannot be redacted, such as an ID, contains a credential. Otherwise returns null.</summary>
    public static Refusal? Validate(string field, string text) =>
        FindCredential(text) is { } kind
            ? new Refusal(ErrorCodes.InvalidParams, $"'{field}' contains a credential ({kind}). Nothing was shared. Remove the credential.")
            : null;

    /// <summary>Returns the redacted text of a field, and adds the changes to the report.</summary>
    public string Redact(string field, string text)
    {
        // Redacting one secret can expose an adjacent secret, so repeat until nothing changes.
        var kinds = new List<string>();
        var view = Decode(text);
        var previous = "";
        for (var round = 0; round < MaxRounds && text != previous; round++)
        {
            previous = text;
            foreach (var rule in audience.IsPublic ? PublicRules : CredentialRules)
            {
                StringBuilder? result = null;
                var copied = 0;
                foreach (var (start, end) in Find(view.Text, rule))
                {
                    (result ??= new()).Append(text.AsSpan(copied..(view.Offsets?[start] ?? start))).Append("[redacted:").Append(rule.Kind).Append(']');
                    copied = view.Offsets?[end] ?? end;
                    kinds.Add(rule.Kind);
                }

                if (result is not null)
                {
                    text = result.Append(text.AsSpan(copied)).ToString();
                    view = Decode(text);
                }
            }
        }

        _replacements.AddRange(kinds.CountBy(kind => kind).Select(kind => new Replacement(field, kind.Key, kind.Value)));
        return text;
    }

    /// <summary>Returns the redacted start of a text, of at most a number of characters. It scans only a little further.</summary>
    public string RedactStart(string field, string text, int maxLength)
    {
        var window = maxLength + MaxPhraseLength;
        var words = text.Length <= window ? text : DropLastWord(Truncation.GetPrefix(text, window)).ToString();
        var redacted = Redact(field, words);

        // The end of the window can hold the first words of a credential, such as three groups of a card's number.
        var unsafeLength = text.Length <= window ? 0 : Math.Max(0, words.Length - maxLength);
        var length = Math.Clamp(redacted.Length - unsafeLength, 0, maxLength);
        return Truncation.GetPrefix(redacted, length).ToString();
    }

    /// <summary>Adds a field that the caller removed to the report.</summary>
    internal void ReportRemoved(string field, string kind) => _replacements.Add(new Replacement(field, kind, 1));

    internal static IEnumerable<(int Start, int End)> Find(string text, RedactionRule rule)
    {
        for (var start = 0; start <= text.Length && rule.Pattern.Match(text, start) is { Success: true } match; )
        {
            // The regex engine has returned matches that begin before the start, so progress must not depend on it.
            var range = match.Index < start ? null : rule.Locate(text, match);
            if (range is { } found)
            {
                yield return (found.Start.Value, found.End.Value);
            }

            start = Math.Max(Math.Max(start, match.Index) + 1, range?.End.Value ?? match.Index + match.Length);
        }
    }

    /// <summary>
    /// Decodes the escape sequences of JSON text, because they can split a secret. Quotes and backslashes stay escaped, so that strings keep their bounds. The
    /// offsets map each decoded index to the original text, and are null if nothing was decoded.
    /// </summary>
    private static (string Text, List<int>? Offsets) Decode(string text)
    {
        if (!text.Contains('\\', StringComparison.Ordinal) || !JsonStart.IsMatch(text))
        {
            return (text, null);
        }

        var offsets = new List<int>(text.Length + 1);
        var copied = 0;
        var decoded = JsonEscape.Replace(text, escape =>
        {
            var value = Regex.Unescape(escape.Value);
            if (value is "\"" or "\\")
            {
                value = '\\' + value;
            }

            offsets.AddRange(Enumerable.Range(copied, escape.Index - copied));
            offsets.AddRange(Enumerable.Repeat(escape.Index, value.Length));
            copied = escape.Index + escape.Length;
            return value;
        });
        offsets.AddRange(Enumerable.Range(copied, text.Length + 1 - copied));
        return (decoded, offsets);
    }

    private static string Describe(IGrouping<string, Replacement> kind) =>
        $"{kind.Key} {kind.Sum(r => r.Count)}× in {string.Join(", ", kind.Take(MaxReportedFields).Select(r => r.Field))}"
        + (kind.Count() > MaxReportedFields ? " and other fields" : "");

    [GeneratedRegex("""^\s*(?:[{\[][\s{\[\d,]*"|"(?>(?:[^"\\]+|\\.)*)"\s*$)""")]
    private static partial Regex JsonStart { get; }

    [GeneratedRegex("""\\(?:u[0-9a-fA-F]{4}|[bfnrt"/\\])""")]
    private static partial Regex JsonEscape { get; }
}
