using System.Collections.Frozen;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Matrix.Search;

/// <summary>
/// Measures how well the words of a query match the words of a capability, on an absolute scale. This shows whether a search result is actually relevant. The
/// <see cref="RankerScores"/> cannot show that, because they are relative to the best result, which may itself be a poor match.
/// </summary>
internal sealed class QueryRelevance(string query)
{
    /// <summary>The <see cref="GetCoverage"/> of a capability whose description has a third of the query's words.</summary>
    public const double MinCoverage = 0.23;

    /// <summary>The score of a word in a description. Any inexact match scores less.</summary>
    public const double DescriptionWeight = 0.7;

    /// <summary>The score of a word in a name or a tag.</summary>
    public const double NameWeight = 0.9;

    // The discount for fuzzy matches: typos, and inflections or compounds that the stemmer misses.
    private const double FuzzyMatchFactor = 0.7;
    private const int MinStemLength = 4;
    private const double MinStemFraction = 0.6;
    private const int MinTypoWordLength = 5;

    // Words that occur in the descriptions of many unrelated tools.
    private static readonly FrozenSet<string> GenericWords = SearchTokenizer
        .GetStems(
            "agent all allowed also available based call complete content create current data detailed each existing find following given information input "
                + "into list make multiple must new not one only optional other output parameter perform provide provided request response result return "
                + "returns service single something specific specified support than then tool use used user using value via within without"
        )
        .ToFrozenSet(StringComparer.Ordinal);

    private readonly string[] _words = [.. SearchTokenizer.GetStems(query).Distinct(StringComparer.Ordinal).Take(SearchTokenizer.MaxTerms)];

    /// <summary>The number of distinct words in the query.</summary>
    public int Count => _words.Length;

    /// <summary>
    /// Returns a score for how well each query word matches a capability, such as a tool. A word that does not occur scores 0. A word that occurs in the name
    /// or a tag gets the highest score, 0.9.
    /// </summary>
    public double[] Match(string name, IEnumerable<string> tags, string description)
    {
        var scores = new double[_words.Length];
        MatchText(scores, name, NameWeight);
        MatchText(scores, string.Join(' ', tags), NameWeight);
        MatchText(scores, description, DescriptionWeight);
        return scores;
    }

    /// <summary>Returns the mean score of <see cref="Match"/>, from 0 to 0.9. Generic words count only if the query has no others.</summary>
    public double GetCoverage(double[] matches)
    {
        var specific = matches.Where((_, i) => !IsGeneric(_words[i])).ToList();
        return specific.Count > 0 ? specific.Average() : matches.DefaultIfEmpty().Average();
    }

    /// <summary>Returns whether a stem occurs in the descriptions of many unrelated tools.</summary>
    public static bool IsGeneric(string stem) => GenericWords.Contains(stem);

    /// <summary>Returns whether two words share a long prefix or differ by one typo.</summary>
    internal static bool AreSimilar(string a, string b)
    {
        var shorter = Math.Min(a.Length, b.Length);
        var longer = Math.Max(a.Length, b.Length);
        var common = a.AsSpan().CommonPrefixLength(b);
        if (common >= MinStemLength && common >= MinStemFraction * longer)
        {
            return true;
        }

        if (common == 0 || longer < MinTypoWordLength || longer - shorter > 1)
        {
            return false;
        }

        var suffix = 0;
        while (suffix < shorter - common && a[^(suffix + 1)] == b[^(suffix + 1)])
        {
            suffix++;
        }

        // One inserted, deleted or substituted letter.
        var differing = longer - common - suffix;
        if (differing <= 1)
        {
            return true;
        }

        // Two transposed letters.
        return a.Length == b.Length && differing == 2 && a[common] == b[common + 1] && a[common + 1] == b[common];
    }

    private void MatchText(double[] scores, string text, double weight)
    {
        var fuzzyWeight = weight * FuzzyMatchFactor;
        foreach (var word in SearchTokenizer.GetStems(text))
        {
            for (var i = 0; i < _words.Length; i++)
            {
                if (scores[i] < weight && _words[i] == word)
                {
                    scores[i] = weight;
                }
                else if (scores[i] < fuzzyWeight && AreSimilar(_words[i], word))
                {
                    scores[i] = fuzzyWeight;
                }
            }
        }
    }
}
