using Hyperspace.Actors.Learning.Trajectories;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>A run that can be shown to an agent as an example.</summary>
/// <param name="Run">The run.</param>
/// <param name="Value">The product of quality (Q), similarity and trust, from 0 to 1.</param>
internal sealed record Exemplar(KeptTrajectory Run, double Value);

/// <summary>Ranks runs for use as examples. The ranking is deterministic and does no I/O.</summary>
internal static class ExemplarChoice
{
    /// <summary>The similarity assigned to a run with an unrelated input, so that any example is better than no example.</summary>
    private const double Afar = 0.01;

    // Values are rounded so that floating-point noise does not break ties.
    private const int Digits = 6;

    /// <summary>
    /// Ranks all candidates by quality (Q), similarity to the input, and trust in the author. The best run of every goal comes before the second-best run of
    /// any goal, and repairs come after runs that succeeded without repair. Runs by untrusted authors are used only if no trusted author has a candidate.
    /// </summary>
    /// <param name="bestFirst">The stored runs, best first.</param>
    /// <param name="input">The input of the new task, or null to match any input.</param>
    /// <param name="value">The source of quality scores and author weights.</param>
    /// <param name="allowed">A predicate that returns whether a run belongs to the exemplar set in use.</param>
    public static IReadOnlyList<Exemplar> Rank(IReadOnlyList<KeptTrajectory> bestFirst, string? input, ExemplarValue value, Func<KeptTrajectory, bool> allowed)
    {
        var candidates = bestFirst.Where(run => run.IsExemplar && allowed(run)).ToList();
        double Weight(KeptTrajectory run) => run.Author == value.Self ? 1 : value.WeightOf(run.Author);
        if (candidates.Exists(run => Weight(run) > 0))
        {
            candidates.RemoveAll(run => Weight(run) <= 0);
        }

        var turns = new Dictionary<string, int>(StringComparer.Ordinal);
        return
        [
            .. TrajectoryRetrieval
                .Near(candidates, input)
                .Select(near => new Exemplar(
                    near.Run,
                    Math.Round(value.Of(near.Run) * Math.Max(Afar, near.Nearness) * (Weight(near.Run) is > 0 and var weight ? weight : 1), Digits)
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
