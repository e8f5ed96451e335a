using System.Collections.Frozen;
using System.Text;
using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Matrix.Search;

/// <summary>
/// Converts a query into terms, which are the keys under which successes and failures are counted. A term is the 32-bit FNV-1a hash of the UTF-8 bytes of one
/// lowercased and stemmed word. The counts that peers share therefore contain no readable words. The conversion is identical on every peer.
/// </summary>
internal static class MatrixTerms
{
    /// <summary>The maximum number of distinct terms (hashed words) extracted from a string. Later words are ignored.</summary>
    public const int MaxTerms = 64;

    private const int MaxWordLength = 32;

    private static readonly FrozenSet<string> Stopwords = FrozenSet.ToFrozenSet(
        [
            "a",
            "about",
            "am",
            "an",
            "and",
            "any",
            "are",
            "as",
            "at",
            "be",
            "by",
            "can",
            "could",
            "did",
            "do",
            "does",
            "for",
            "from",
            "get",
            "give",
            "has",
            "have",
            "help",
            "how",
            "i",
            "in",
            "is",
            "it",
            "its",
            "me",
            "my",
            "need",
            "of",
            "on",
            "or",
            "please",
            "s",
            "should",
            "so",
            "some",
            "t",
            "tell",
            "that",
            "the",
            "their",
            "them",
            "there",
            "these",
            "they",
            "this",
            "to",
            "us",
            "want",
            "was",
            "we",
            "what",
            "when",
            "where",
            "which",
            "who",
            "why",
            "will",
            "with",
            "would",
            "you",
            "your",
        ],
        StringComparer.Ordinal
    );

    /// <summary>Returns the distinct terms (hashed words) of a string, in ascending order.</summary>
    public static uint[] FromText(string text)
    {
        var found = new HashSet<uint>();
        foreach (var word in Tokenize(text))
        {
            found.Add(Hash(word));
            if (found.Count == MaxTerms)
            {
                break;
            }
        }

        uint[] terms = [.. found];
        Array.Sort(terms);
        return terms;
    }

    /// <summary>Returns the words of a string in order. Words are lowercased, truncated to 32 characters and stemmed, and stop words are removed.</summary>
    public static IEnumerable<string> Tokenize(string text)
    {
        var word = new StringBuilder();
        for (var i = 0; i <= text.Length; i++)
        {
            if (i < text.Length && char.IsLetterOrDigit(text[i]))
            {
                if (word.Length < MaxWordLength)
                {
                    word.Append(char.ToLowerInvariant(text[i]));
                }
            }
            else if (word.Length > 0)
            {
                var whole = word.ToString();
                word.Clear();
                if (!Stopwords.Contains(whole))
                {
                    yield return Stem(whole);
                }
            }
        }
    }

    /// <summary>Returns the hash that represents an already normalized word.</summary>
    public static uint Hash(string word) => Fnv1a.Hash(word);

    // A minimal English stemmer, sufficient to match a plural or participle in a query to the word in a description.
    private static string Stem(string word) =>
        word switch
        {
            { Length: > 4 } when word.EndsWith("ies", StringComparison.Ordinal) || word.EndsWith("ied", StringComparison.Ordinal) => word[..^3] + "y",
            { Length: > 5 } when word.EndsWith("ing", StringComparison.Ordinal) => Undouble(word[..^3]),
            { Length: > 4 } when word.EndsWith("ed", StringComparison.Ordinal) => Undouble(word[..^2]),
            { Length: > 4 }
                when word.EndsWith("ses", StringComparison.Ordinal)
                    || word.EndsWith("xes", StringComparison.Ordinal)
                    || word.EndsWith("hes", StringComparison.Ordinal) => word[..^2],
            { Length: > 3 } when word[^1] == 's' && word[^2] is not ('s' or 'u' or 'i') => TrimSilentE(word[..^1]),
            _ => TrimSilentE(word),
        };

    private static string Undouble(string word) => word.Length > 3 && word[^1] == word[^2] && word[^1] is not ('l' or 's' or 'z') ? word[..^1] : word;

    private static string TrimSilentE(string word) => word.Length > 4 && word[^1] == 'e' ? word[..^1] : word;
}
