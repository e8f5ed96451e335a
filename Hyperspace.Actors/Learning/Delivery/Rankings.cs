using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>Combines rankings, so that each gets its share of a token budget.</summary>
internal static class Rankings
{
    /// <summary>Returns the first item of each list, then the second of each, and so on.</summary>
    public static IEnumerable<T> Interleave<T>(IEnumerable<IEnumerable<T>> lists) =>
        lists.SelectMany(list => list.Index()).OrderBy(ranked => ranked.Index).Select(ranked => ranked.Item);

    /// <summary>Orders items by the rare words that they share with each query in turn. Ties and unrelated items keep their order.</summary>
    public static List<T> ByRelevance<T>(IReadOnlyList<T> items, Func<T, string> getText, IEnumerable<string> queries)
    {
        var index = new TextIndex<int>();
        for (var i = items.Count - 1; i >= 0; i--)
        {
            index.Put(i, SearchTokenizer.CountWords(getText(items[i])));
        }

        var matches = Interleave(queries.Select(query => index.Search(new SearchQuery(query), items.Count).Select(hit => hit.Key)));
        return [.. matches.Union(Enumerable.Range(0, items.Count)).Select(i => items[i])];
    }
}
