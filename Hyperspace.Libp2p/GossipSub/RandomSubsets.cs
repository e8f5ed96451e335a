namespace Hyperspace.Libp2p.GossipSub;

/// <summary>Selects random peers and message ids for the router.</summary>
internal static class RandomSubsets
{
    /// <summary>Reduces the list to <paramref name="count"/> random candidates, in random order.</summary>
    public static void KeepSubset<T>(this Random random, List<T> candidates, int count)
    {
        var keep = Math.Clamp(count, 0, candidates.Count);
        for (var i = 0; i < keep; i++)
        {
            var j = random.Next(i, candidates.Count);
            (candidates[i], candidates[j]) = (candidates[j], candidates[i]);
        }

        candidates.RemoveRange(keep, candidates.Count - keep);
    }
}
