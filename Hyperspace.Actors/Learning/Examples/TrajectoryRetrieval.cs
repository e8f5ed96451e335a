using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Learning.Examples;

/// <summary>Ranks the runs of one task type by the similarity of their inputs to a query.</summary>
internal static class TrajectoryRetrieval
{
    /// <summary>Returns the most similar runs. Equally similar runs keep their order.</summary>
    public static IReadOnlyList<StoredTrajectory> Query(IReadOnlyList<StoredTrajectory> bestFirst, string? input, int limit, VectorStore? vectors = null) =>
        [.. ScoreSimilarity(bestFirst, input, vectors).OrderByDescending(near => near.Nearness).Select(near => near.Run).Take(limit)];

    /// <summary>Returns the runs in their original order, each with its score relative to the best one. If none matches, every run scores 1.</summary>
    public static IEnumerable<(StoredTrajectory Run, double Nearness)> ScoreSimilarity(
        IReadOnlyList<StoredTrajectory> runs,
        string? input,
        VectorStore? vectors = null
    )
    {
        // Only one run of each task is embedded.
        var byId = vectors?.Compare(VectorKind.Run, input ?? "") ?? [];
        var embedded = runs.Where(run => byId.ContainsKey(run.Id)).DistinctBy(run => run.Goal);
        var cosines = embedded.ToDictionary(run => run.Goal, run => byId[run.Id]);
        var matches = new SearchQuery(input ?? "").Match(runs.Select(run => run.Terms));
        var scores = runs.Zip(matches, (run, match) => match.With(cosines, run.Goal).Score).ToList();
        var best = scores.DefaultIfEmpty().Max();
        return runs.Zip(scores, (run, score) => (run, best > 0 ? score / best : 1));
    }
}
