namespace Hyperspace.Actors.Matrix.Model;

/// <summary>Divides the keys of one sync reply fairly among the authors whose digests differ.</summary>
internal static class SyncKeyAllocator
{
    /// <summary>
    /// Selects the keys for a reply. Authors with few keys get all of theirs. The remaining capacity is split equally among the other authors, with a random
    /// slice for each.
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
