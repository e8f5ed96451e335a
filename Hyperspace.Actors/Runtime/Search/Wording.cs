using System.Collections.Frozen;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>
/// The words of a text, for detecting near-duplicates. The test is strict, because a merged item is hidden and counts as a confirmation. Texts that differ in a
/// negation, a value, a name or the order of their words are not duplicates.
/// </summary>
public sealed class Wording(string text)
{
    private const double MinLengthRatio = 0.75;

    private static readonly char[] Punctuation = [.. ".,;:!?\"'`()。！？"];
    private static readonly FrozenSet<string> Fillers = "a an the is are be it that you we please always should must".Split(' ').ToFrozenSet();

    private static readonly FrozenSet<string> Qualifiers = (
        "no not never cannot dont without avoid stop skip disable except unless instead only if when until before after on off in for with above below "
        + "over under more less longer nicht kein nie pas ne sin"
    )
        .Split(' ')
        .ToFrozenSet();

    private readonly Word[] _words = [.. ReadWords(text)];

    private string Text { get; } = text;

    /// <summary>Returns a key of 16 hex digits that is equal for texts that differ only in word order, inflection, case, punctuation or stop words.</summary>
    public static string GetKey(string text)
    {
        // These stop words turn a task into another one.
        var opposites = text.ToLowerInvariant()
            .Split(' ')
            .Select(word => word.Trim(Punctuation))
            .Intersect(["no", "not", "off", "out", "down", "before", "below"]);
        var key = string.Join(' ', SearchTokenizer.GetStems(text).Distinct().Take(SearchTokenizer.MaxTerms).Concat(opposites).Order(StringComparer.Ordinal));
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(key)), 0, 8);
    }

    /// <summary>Returns the share of the two texts' terms that they have in common, from 0 to 1. Contradicting texts overlap too.</summary>
    public double Overlap(Wording other)
    {
        var own = SearchTokenizer.GetTermSet(Text);
        var others = SearchTokenizer.GetTermSet(other.Text);
        return 2.0 * own.Intersect(others).Count() / Math.Max(1, own.Length + others.Length);
    }

    /// <summary>Returns whether one text is the other text plus a few ordinary words. The two halves of a sentence may be swapped.</summary>
    public bool IsDuplicateOf(Wording other)
    {
        var (shorter, longer) = _words.Length <= other._words.Length ? (_words, other._words) : (other._words, _words);
        if (shorter.Length == 0 || shorter.Length < MinLengthRatio * longer.Length)
        {
            return false;
        }

        for (var start = 1; start < longer.Length; start++)
        {
            // One of the texts must start with a qualifier, as in "If X, do Y" and "Do Y if X".
            var startsWithQualifier = longer[start].IsDecisive || longer[0].IsDecisive;
            if (startsWithQualifier && longer[start] == shorter[0] && Contains(longer, start, shorter))
            {
                return true;
            }
        }

        return Contains(longer, 0, shorter);
    }

    private static IEnumerable<Word> ReadWords(string text)
    {
        foreach (var raw in text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries))
        {
            var word = raw.Trim(Punctuation);
            var lower = word.ToLowerInvariant();
            if (word.Length == 0 || Fillers.Contains(lower))
            {
                continue;
            }

            var isOrdinary = word.All(char.IsAsciiLetter);
            yield return isOrdinary ? new Word(SearchTokenizer.GetTerm(lower), Qualifiers.Contains(lower)) : new Word(Fnv1a.Hash(word), IsDecisive: true);
        }
    }

    private static bool Contains(Word[] longer, int start, Word[] shorter)
    {
        var matched = 0;
        for (var i = 0; i < longer.Length; i++)
        {
            var word = longer[(start + i) % longer.Length];
            if (matched < shorter.Length && word == shorter[matched])
            {
                matched++;
            }
            else if (word.IsDecisive)
            {
                return false;
            }
        }

        return matched == shorter.Length;
    }

    /// <summary>A word of a text. A decisive word, such as a negation or a value, must also occur in a duplicate.</summary>
    private readonly record struct Word(uint Term, bool IsDecisive);
}
