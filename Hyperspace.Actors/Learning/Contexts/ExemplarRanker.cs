using Hyperspace.Actors.Learning.Trajectories;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>A run that can be shown to an agent as an example.</summary>
/// <param name="Run">The run.</param>
/// <param name="Value">The product of quality (Q), similarity and trust, from 0 to 1.</param>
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

    /// <summary>
    /// Ranks runs for use as examples. The rank depends on a run's quality, its similarity to the input, and the trust in its author. For variety, every task
    /// contributes its best run before any task contributes a second one. Retries of failed runs come after other successful runs. Runs by untrusted authors
    /// are used only if there are none by trusted authors.
    /// </summary>
    /// <param name="bestFirst">The stored runs, best first.</param>
    /// <param name="input">The input of the new task, or null to match any input.</param>
    /// <param name="scorer">The source of quality scores and author weights.</param>
    /// <param name="isAllowed">A predicate that returns whether a run belongs to the exemplar set in use.</param>
    public static IReadOnlyList<Exemplar> Rank(
        IReadOnlyList<StoredTrajectory> bestFirst,
        string? input,
        ExemplarScorer scorer,
        Func<StoredTrajectory, bool> isAllowed
    )
    {
        var candidates = bestFirst.Where(run => run.IsExemplar && isAllowed(run)).ToList();
        double Weight(StoredTrajectory run) => run.Author == scorer.Self ? 1 : scorer.WeightOf(run.Author);
        if (candidates.Exists(run => Weight(run) > 0))
        {
            candidates.RemoveAll(run => Weight(run) <= 0);
        }

        var turns = new Dictionary<string, int>(StringComparer.Ordinal);
        return
        [
            .. TrajectoryRetrieval
                .ScoreSimilarity(candidates, input)
                .Select(near => new Exemplar(
                    near.Run,
                    Math.Round(
                        scorer.Score(near.Run) * Math.Max(MinSimilarity, near.Nearness) * (Weight(near.Run) is > 0 and var weight ? weight : 1),
                        RoundingDigits
                    )
                ))
                .OrderBy(exemplar => exemplar.Run.IsRepair)
                .ThenByDescending(exemplar => exemplar.Value)
                .Select(exemplar => (Exemplar: exemplar, Turn: turns[exemplar.Run.Goal] = turns.GetValueOrDefault(exemplar.Run.Goal, -1) + 1))
                .ToList()
                .OrderBy(entry => entry.Turn)
                .Select(entry => entry.Exemplar),
        ];
    }
}
