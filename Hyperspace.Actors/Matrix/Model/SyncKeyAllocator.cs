namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Selects which signed records to list, by key, in a sync reply. An author's records are included only if the two syncing peers have different data for that
/// author. The reply's limited space is shared fairly among those authors.
/// </summary>
internal static class SyncKeyAllocator
{
    /// <summary>
    /// Selects the keys of the signed records to list in a sync reply. If an author has only a few records, all are listed. The remaining space is split
    /// equally among the other authors. For each of those authors, a random range of keys is listed.
    /// </summary>
    /// <param name="authors">The keys of each author.</param>
    /// <param name="maxKeys">The maximum total number of keys.</param>
    /// <param name="random">The random source that picks the start of each author's slice.</param>
    public static IEnumerable<ulong> Allocate(IReadOnlyList<IReadOnlyCollection<ulong>> authors, int maxKeys, Random random)
    {
        var (remainingKeys, remainingAuthors) = (maxKeys, authors.Count);
        foreach (var keys in authors.OrderBy(a => a.Count))
        {
            var share = Math.Min(keys.Count, remainingKeys / remainingAuthors--);
            var start = share < keys.Count ? random.Next(keys.Count) : 0;
            foreach (var key in keys.Skip(start).Concat(keys.Take(start)).Take(share))
            {
                yield return key;
            }

            remainingKeys -= share;
        }
    }
}
