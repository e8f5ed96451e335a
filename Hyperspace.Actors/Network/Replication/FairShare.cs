namespace Hyperspace.Actors.Network.Replication;

/// <summary>
/// Orders the items of a size-limited set so that no author can crowd out the others. Every author's first item comes before any author's second item. If an
/// author's items are divided into groups, the groups take turns in the same way. Adding items never moves an existing item toward the front. The set therefore
/// keeps the same items regardless of the order in which they arrive. It also makes no difference whether the set is truncated after every insertion or only at
/// the end.
/// </summary>
internal static class FairShare
{
    /// <summary>Returns all items, sorted from most to least worth keeping. Evict items from the end.</summary>
    /// <param name="items">The items, which must be distinct according to <paramref name="bestFirst"/>.</param>
    /// <param name="bestFirst">A total order that puts the best item first.</param>
    /// <param name="keySelectors">The functions that return an item's group, from outermost to innermost (for example, author and then goal).</param>
    public static IReadOnlyList<T> Order<T>(IEnumerable<T> items, IComparer<T> bestFirst, params ReadOnlySpan<Func<T, string>> keySelectors)
    {
        var ranked = items.Select(item => new Ranked<T>(item, [])).ToList();
        var comparer = Comparer<Ranked<T>>.Create((a, b) => a.CompareTo(b, bestFirst));
        ranked.Sort(comparer);
        for (var depth = keySelectors.Length; depth > 0; depth--)
        {
            // The inner ranks stay in the sort key after the new rank. This is required for the order to be monotonic under insertion.
            var next = new Dictionary<string, int>(StringComparer.Ordinal);
            foreach (var entry in ranked)
            {
                var share = BuildKey(entry.Item, keySelectors[..depth]);
                var rank = next.GetValueOrDefault(share);
                next[share] = rank + 1;
                entry.Ranks.Insert(0, rank);
            }

            ranked.Sort(comparer);
        }

        return ranked.ConvertAll(entry => entry.Item);
    }

    private static string BuildKey<T>(T item, ReadOnlySpan<Func<T, string>> keySelectors)
    {
        var path = "";
        foreach (var share in keySelectors)
        {
            path += share(item) + '\n';
        }

        return path;
    }

    private sealed record Ranked<T>(T Item, List<int> Ranks)
    {
        public int CompareTo(Ranked<T> other, IComparer<T> bestFirst)
        {
            for (var i = 0; i < Ranks.Count; i++)
            {
                if (Ranks[i] != other.Ranks[i])
                {
                    return Ranks[i].CompareTo(other.Ranks[i]);
                }
            }

            return bestFirst.Compare(Item, other.Item);
        }
    }
}
