using System.Collections.Frozen;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>The term statistics of a note, as used by the search index.</summary>
/// <param name="Terms">The hash of each distinct word stem and its frequency.</param>
/// <param name="Length">The number of words.</param>
/// <param name="IsQuestion">Whether the text ends with a question mark.</param>
internal sealed record WordCounts(IReadOnlyDictionary<uint, int> Terms, int Length, bool IsQuestion);

/// <summary>Splits texts into search terms. Tokenization is identical on every peer, so a query's terms match the notes that other peers store.</summary>
/// <param name="stemmer">The stemmer that reduces words to their stems.</param>
internal sealed class NoteTokenizer(Stemmer stemmer)
{
    private const int MaxWordLength = 32;

    // Scripts from this code point on are written without spaces, so each pair of characters is a word.
    private const char FirstUnspaced = '\u2E80';
    private const char FirstHangul = '\uAC00';
    private const char LastHangul = '\uD7A3';

    private static readonly FrozenSet<string> Stopwords = FrozenSet.ToFrozenSet(
        (
            "a about above after again against all am an and any are as at be because been before being below between both but by can could d did do does "
            + "doing don down during each few for from further get give had has have having he help her here his how i if in into is it its just ll m me more "
            + "most my need no nor not now of off on once only or other our out over own please re s same she should so some such t tell than that the their "
            + "them then there these they this through to too under until up us ve very want was we were what when where which while who why will with would y "
            + "you your"
        ).Split(' '),
        StringComparer.Ordinal
    );

    /// <summary>Returns whether a string ends with a question mark.</summary>
    public static bool IsQuestion(string text) => text.AsSpan().TrimEnd() is [.., '?' or '？' or '؟'];

    /// <summary>Counts the terms of a note.</summary>
    public WordCounts CountWords(string text)
    {
        var (terms, length) = (new Dictionary<uint, int>(), 0);
        foreach (var word in Split(text))
        {
            var term = stemmer.Hash(word);
            terms[term] = terms.GetValueOrDefault(term) + 1;
            length++;
        }

        return new WordCounts(terms, length, IsQuestion(text));
    }

    /// <summary>Returns the distinct terms of a query, in order of first occurrence.</summary>
    public IReadOnlyList<uint> GetQueryTerms(string text) => [.. Split(text).Select(stemmer.Hash).Distinct().Take(MemoryLimits.MaxTerms)];

    private static IEnumerable<string> Split(string text)
    {
        for (var i = 0; i < text.Length; )
        {
            if (!char.IsLetterOrDigit(text[i]))
            {
                i++;
                continue;
            }

            var (start, unspaced) = (i, IsUnspaced(text[i]));
            while (i < text.Length && char.IsLetterOrDigit(text[i]) && IsUnspaced(text[i]) == unspaced)
            {
                i++;
            }

            if (unspaced)
            {
                for (var at = start; at < Math.Max(start + 1, i - 1); at++)
                {
                    yield return text[at..Math.Min(at + 2, i)];
                }

                continue;
            }

            var word = text[start..Math.Min(i, start + MaxWordLength)].ToLowerInvariant();
            if (!Stopwords.Contains(word))
            {
                yield return word;
            }
        }
    }

    private static bool IsUnspaced(char c) => c >= FirstUnspaced && c is < FirstHangul or > LastHangul;
}
