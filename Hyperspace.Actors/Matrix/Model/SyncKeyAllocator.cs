namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Selects the signed envelopes whose keys are listed in a sync reply. Only authors for which the two peers have different data are included. The reply's
/// limited space is shared fairly among those authors.
/// </summary>
internal static class SyncKeyAllocator
{
    /// <summary>
    /// Selects the envelope keys to list in a sync reply. Authors with few keys have all of their keys listed. The remaining space is split equally among the
    /// other authors. For each of those authors, a random range of keys is listed.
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
