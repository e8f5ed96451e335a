using Hyperspace.Actors.Learning.Trajectories;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>
/// Scores how useful a run is as an example (arXiv:2505.00234). The score is how often agents succeeded after being shown this example. If an agent fails after
/// seeing the example, the score drops, although the failed run never becomes an example itself. The score differs between peers, because each peer gives more
/// weight to reports from authors that it trusts.
/// </summary>
/// <param name="Self">This peer's id.</param>
/// <param name="Credits">The signed exemplar counters of all peers.</param>
/// <param name="WeightOf">A function that returns the weight of a peer id, from 0 to 1. This peer has weight 1.</param>
/// <param name="LocalCounters">This peer's current counters, which may be newer than its signed counters, or null to use the signed counters.</param>
internal sealed record ExemplarScorer(
    string Self,
    ILookup<string, ExemplarCreditRecord> Credits,
    Func<string, double> WeightOf,
    IReadOnlyDictionary<string, ExemplarTally>? LocalCounters = null
)
{
    /// <summary>The score of an example run not yet shown to an agent.</summary>
    public const double Prior = 0.5;

    /// <summary>
    /// The weight of the initial score (<see cref="Prior"/>), expressed as a number of outcomes. Once an example run has been shown this many times, its
    /// observed outcomes count as much as the initial score.
    /// </summary>
    public const double PriorRetrievals = 4;

    /// <summary>
    /// The maximum number of times that one peer's reported uses of an example run are counted in that run's score. This keeps a peer from dominating the score
    /// by reporting many uses.
    /// </summary>
    public const ulong MaxRetrievalsPerAuthor = 32;

    /// <summary>
    /// Returns the run's quality as an example, from 0 to 1, based on how often it helped agents succeed. A remote peer's reports about its own run are
    /// ignored.
    /// </summary>
    public double Score(StoredTrajectory run)
    {
        var (succeeded, retrieved) = (Prior * PriorRetrievals, PriorRetrievals);
        void Count(double weight, ExemplarTally credit)
        {
            // Scale the counts down to the cap while preserving the success rate.
            weight *= Math.Min(1, MaxRetrievalsPerAuthor / (double)credit.Retrieved);
            succeeded += weight * credit.Succeeded;
            retrieved += weight * credit.Retrieved;
        }

        if (LocalCounters is not null && LocalCounters.TryGetValue(run.Id, out var local))
        {
            Count(1, local);
        }

        foreach (var record in Credits[run.Id])
        {
            var isLocal = record.Author == Self;
            if (isLocal ? LocalCounters?.ContainsKey(run.Id) != true : record.Author != run.Author)
            {
                Count(isLocal ? 1 : WeightOf(record.Author), new ExemplarTally(record.Retrieved, record.Succeeded));
            }
        }

        return succeeded / retrieved;
    }
}
