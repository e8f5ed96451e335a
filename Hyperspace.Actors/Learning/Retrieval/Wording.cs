using System.Collections.Frozen;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Search;

namespace Hyperspace.Actors.Learning.Retrieval;

/// <summary>
/// The words of a text, for detecting near-duplicates. The test is strict, because a merged item is hidden and counts as a confirmation. Texts that differ in a
/// negation, a value, a name or the order of their words are not duplicates.
/// </summary>
internal sealed class Wording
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

    private readonly (uint Term, bool IsDecisive)[] _words;

    public Wording(string text, SearchTokenizer tokenizer) =>
        _words = [
            .. from raw in text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)
            let word = raw.Trim(Punctuation)
            let lower = word.ToLowerInvariant()
            where word.Length > 0 && !Fillers.Contains(lower)
            select word.All(char.IsAsciiLetter) ? (tokenizer.GetTerm(lower), Qualifiers.Contains(lower)) : (Fnv1a.Hash(word), true),
        ];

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
            if ((longer[start].IsDecisive || longer[0].IsDecisive) && longer[start] == shorter[0] && Contains(longer, start, shorter))
            {
                return true;
            }
        }

        return Contains(longer, 0, shorter);
    }

    private static bool Contains((uint Term, bool IsDecisive)[] longer, int start, (uint Term, bool IsDecisive)[] shorter)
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
}
