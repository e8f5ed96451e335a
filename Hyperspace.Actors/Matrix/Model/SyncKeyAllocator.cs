namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Selects the envelope keys to list in a sync reply. The limited space is shared fairly among the authors whose data differs between the two peers.
/// </summary>
internal static class SyncKeyAllocator
{
    /// <summary>
    /// Selects the envelope keys for a sync reply. If an author has few keys, all of them are included. The remaining space is split equally among the other
    /// authors, and each share is filled with a random range of that author's keys.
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
