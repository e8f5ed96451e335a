using System.Collections.Frozen;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>Splits the input text of a run into words. The words are used to search for runs and to group runs that were given the same task.</summary>
internal static class InputTerms
{
    /// <summary>The maximum number of distinct words that are extracted from a string.</summary>
    public const int MaxTerms = 64;

    private const int MaxTermLength = 32;

    private static readonly FrozenSet<string> Stopwords = FrozenSet.ToFrozenSet(
        [
            "a",
            "an",
            "and",
            "are",
            "as",
            "at",
            "be",
            "by",
            "do",
            "does",
            "for",
            "from",
            "how",
            "in",
            "is",
            "it",
            "its",
            "of",
            "on",
            "or",
            "that",
            "the",
            "this",
            "to",
            "was",
            "what",
            "when",
            "where",
            "which",
            "who",
            "why",
            "with",
        ],
        StringComparer.Ordinal
    );

    /// <summary>
    /// Returns the first <see cref="MaxTerms"/> distinct words of a string, ignoring stop words. The words are lowercased and sorted in ordinal order.
    /// </summary>
    public static IReadOnlyList<string> Extract(string? text)
    {
        var found = new SortedSet<string>(StringComparer.Ordinal);
        var word = new StringBuilder();
        foreach (var c in text ?? "")
        {
            if (char.IsLetterOrDigit(c))
            {
                if (word.Length < MaxTermLength)
                {
                    word.Append(char.ToLowerInvariant(c));
                }
            }
            else if (Flush(word, found) == MaxTerms)
            {
                break;
            }
        }

        Flush(word, found);
        return [.. found.Take(MaxTerms)];
    }

    /// <summary>Returns the hashes of the given words, in ascending order. Runs that are held in memory store these hashes instead of the words.</summary>
    public static uint[] ComputeHashes(IReadOnlyList<string> terms)
    {
        uint[] hashes = [.. terms.Select(Fnv1a.Hash)];
        Array.Sort(hashes);
        return hashes;
    }

    /// <summary>
    /// Computes a key from the words of a run's input, so that runs that were given the same task can be grouped. Inputs that differ only in word order, case
    /// or punctuation get the same key.
    /// </summary>
    public static string ComputeGoal(IReadOnlyList<string> terms) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', terms))), 0, 8);

    private static int Flush(StringBuilder word, SortedSet<string> found)
    {
        if (word.Length > 0)
        {
            var term = word.ToString();
            word.Clear();
            if (!Stopwords.Contains(term))
            {
                found.Add(term);
            }
        }

        return found.Count;
    }
}
