using System.Collections.Frozen;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>How well a text matches a query, on a scale that does not depend on the other results.</summary>
/// <param name="Lexical">The normalized BM25 score. One rare word of a short query gives about 0.5.</param>
/// <param name="Terms">The number of query terms in the text.</param>
/// <param name="Cosine">The similarity of the embeddings, or null if the text or the query has none.</param>
internal readonly record struct TextMatch(double Lexical, int Terms, double? Cosine = null)
{
    /// <summary>The part of the score that comes from words.</summary>
    public double Words => 0.3 * Lexical;

    /// <summary>The cosine, or its estimate from the words, so that a text without an embedding can compete.</summary>
    public double Similarity => Cosine ?? Math.Min(0.7, 0.5 * Lexical);

    /// <summary>The combined score.</summary>
    public double Score => Similarity + Words;

    /// <summary>Returns the match with an item's cosine, if the item has one.</summary>
    public TextMatch With<TKey>(Dictionary<TKey, double>? cosines, TKey key)
        where TKey : notnull
    {
        if (cosines is null || !cosines.TryGetValue(key, out var cosine))
        {
            return this;
        }

        return this with
        {
            Cosine = cosine,
        };
    }
}

/// <summary>The distinct terms of a query, and their weights.</summary>
internal sealed class SearchQuery(string text)
{
    /// <summary>A smaller collection is scored as if it had this many texts, because it cannot show which words are rare.</summary>
    public const int MinCollectionSize = 30;

    /// <summary>The highest weight of a common word. It is the weight of a word that occurs in a tenth of 1,000 texts.</summary>
    public const double CommonWeight = 0.35;

    private const int MaxTerms = 512;

    // Words of any conversation or error message, which may still be rare in one collection.
    private static readonly FrozenSet<uint> CommonTerms = SearchTokenizer
        .Tokenize(
            "across almost already also although always another anything anyway around back become cannot done either else enough etc even ever every "
                + "everything first go however keep last least less let like look made make many may might much must never next none nothing often ok okay one "
                + "otherwise per perhaps put rather really see seem several show since something sometimes still take thanks thing those though two upon use "
                + "via well whatever whether whole within without yes yet try work good right wrong continue check fix run "
                + "error fatal fail failure warning exit code line file directory command found find"
        )
        .Select(token => token.Term)
        .ToFrozenSet();

    /// <summary>The terms, with whole words first.</summary>
    public IReadOnlyList<uint> Terms { get; } = SearchTokenizer.GetQueryTerms(text, MaxTerms);

    /// <summary>Terms that the query may have meant. They count half.</summary>
    public IReadOnlyList<uint> Guesses { get; init; } = [];

    /// <summary>Returns whether a term occurs in texts on any subject.</summary>
    public static bool IsCommon(uint term) => CommonTerms.Contains(term);

    /// <summary>Returns a term's inverse document frequency relative to that of a term that occurs in one text, from 0 to 1.</summary>
    public static double GetWeight(uint term, int textsWithTerm, int texts)
    {
        var size = Math.Max(MinCollectionSize, texts) + 1;
        var rarity = Math.Log(size / (textsWithTerm + 0.5)) / Math.Log(size / 1.5);
        return Math.Min(IsCommon(term) ? CommonWeight : 1, rarity);
    }

    /// <summary>Scores a list of texts that are not in an index. Each text is given by its distinct terms.</summary>
    public TextMatch[] Match(IEnumerable<IReadOnlyList<uint>> texts)
    {
        var index = new TextIndex<int>();
        var wanted = Terms.ToHashSet();
        foreach (var (number, terms) in texts.Index())
        {
            var counts = terms.Where(wanted.Contains).ToDictionary(term => term, _ => 1);
            index.Put(number, new WordCounts(counts, terms.Count, IsQuestion: false));
        }

        var matches = new TextMatch[index.Count];
        foreach (var (number, match) in index.Search(this, matches.Length))
        {
            matches[number] = match;
        }

        return matches;
    }
}
