namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>
/// Finds runs that are similar to an input. Similarity is the cosine of the word vectors, with each word weighted by its rarity among the stored runs.
/// </summary>
internal static class TrajectoryRetrieval
{
    /// <summary>
    /// Returns successful and unsuccessful runs, ordered by similarity to the input and then by reward. Without an input, the runs are ordered by reward only.
    /// </summary>
    public static IReadOnlyList<StoredTrajectory> Query(IReadOnlyList<StoredTrajectory> bestFirst, string? input, int limit) =>
        [.. RankBySimilarity(bestFirst, input).Take(limit)];

    /// <summary>
    /// Returns the runs in their original order, each with its similarity to the input, from 0 to 1. Without an input, every run has a similarity of 1.
    /// </summary>
    public static IEnumerable<(StoredTrajectory Run, double Nearness)> ScoreSimilarity(IReadOnlyList<StoredTrajectory> runs, string? input)
    {
        var query = InputTerms.ComputeHashes(InputTerms.Extract(input));
        if (query.Length == 0)
        {
            return runs.Select(run => (run, 1.0));
        }

        var frequency = new Dictionary<uint, int>();
        foreach (var term in runs.SelectMany(run => run.Terms))
        {
            frequency[term] = frequency.GetValueOrDefault(term) + 1;
        }

        double Weight(uint term) => Math.Pow(Math.Log(1 + ((runs.Count + 1.0) / (frequency.GetValueOrDefault(term) + 0.5))), 2);
        var queryTerms = query.ToHashSet();
        var queryNorm = Math.Sqrt(query.Sum(Weight));

        // Round so that floating-point noise does not break ties.
        return runs.Select(run =>
            (run, Math.Round(run.Terms.Where(queryTerms.Contains).Sum(Weight) / (queryNorm * Math.Max(1e-9, Math.Sqrt(run.Terms.Sum(Weight)))), 3))
        );
    }

    // The sort is stable, so equally similar runs stay in best-first order.
    private static IEnumerable<StoredTrajectory> RankBySimilarity(IReadOnlyList<StoredTrajectory> bestFirst, string? input) =>
        ScoreSimilarity(bestFirst, input).OrderByDescending(near => near.Nearness).Select(near => near.Run);
}
