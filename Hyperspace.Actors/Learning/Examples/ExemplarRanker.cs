using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Learning.Examples;

/// <summary>A run that can be shown to an agent as an example.</summary>
/// <param name="Run">The run.</param>
/// <param name="Value">The product of quality and similarity, from 0 to 1.</param>
internal sealed record Exemplar(StoredTrajectory Run, double Value);

/// <summary>Ranks runs for use as examples. The ranking is deterministic and does no I/O.</summary>
internal static class ExemplarRanker
{
    /// <summary>
    /// The lowest similarity score that a run can get, even if its input is unrelated to the new task. The score is above zero because any example is better
    /// than none.
    /// </summary>
    private const double MinSimilarity = 0.01;

    // Values are rounded so that floating-point noise does not break ties.
    private const int RoundingDigits = 6;

    // A run that was never shown has a quality of one half, which counts as this many outcomes.
    private const double PriorWeight = 4;

    /// <summary>
    /// Ranks runs by their similarity to the input, and by how often agents succeeded after seeing them (arXiv:2505.00234). For variety, every task
    /// contributes its best run before any task contributes a second one. Retries of failed runs come after other successful runs.
    /// </summary>
    /// <param name="bestFirst">The trusted runs, best first.</param>
    /// <param name="input">The input of the new task, or null to match any input.</param>
    /// <param name="weigh">Returns the weighted numbers of successes and of all outcomes after a run was shown.</param>
    /// <param name="vectors">The embeddings, or null to compare words alone.</param>
    public static IReadOnlyList<Exemplar> Rank(
        IReadOnlyList<StoredTrajectory> bestFirst,
        string? input,
        Func<StoredTrajectory, (double Sum, double Count)> weigh,
        VectorStore? vectors = null
    )
    {
        var candidates = bestFirst.Where(run => run.IsExemplar).ToList();
        double Quality((double Sum, double Count) outcomes) => (outcomes.Sum + (PriorWeight / 2)) / (outcomes.Count + PriorWeight);

        var turns = new Dictionary<string, int>(StringComparer.Ordinal);
        return
        [
            .. TrajectoryRetrieval
                .ScoreSimilarity(candidates, input, vectors)
                .Select(near => new Exemplar(near.Run, Math.Round(Quality(weigh(near.Run)) * Math.Max(MinSimilarity, near.Nearness), RoundingDigits)))
                .OrderBy(exemplar => exemplar.Run.IsRepair)
                .ThenByDescending(exemplar => exemplar.Value)
                .ThenByDescending(exemplar => exemplar.Run.Detail)
                .Select(exemplar => (Exemplar: exemplar, Turn: turns[exemplar.Run.Goal] = turns.GetValueOrDefault(exemplar.Run.Goal, -1) + 1))
                .ToList()
                .OrderBy(entry => entry.Turn)
                .Select(entry => entry.Exemplar),
        ];
    }
}
