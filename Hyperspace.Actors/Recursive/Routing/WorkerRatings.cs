using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>The ratings of a worker by this peer, members and trusted peers. Errors say nothing about quality, and do not count.</summary>
/// <param name="Scores">The recent scores, from 0 to 1.</param>
/// <param name="Answers">The scores of the raters' latest answers, where an unrated answer counts as right.</param>
/// <param name="HasPraise">Whether any answer was rated as right.</param>
/// <param name="IsImproving">Whether this peer's latest rating is well above the average, as after a repair.</param>
internal readonly record struct WorkerRatings(Tally Scores, Tally Answers, bool HasPraise = false, bool IsImproving = false)
{
    private const double Neutral = MinReputationFilter.Unknown;

    // A vote sums up its rater's answers.
    private const int RatingsPerVote = 2;

    /// <summary>Whether about three or more ratings show that the worker is good.</summary>
    public bool IsGood => Scores.Count >= 2.5 && Scores.For >= 0.7 * Scores.Count;

    /// <summary>Reads a worker's ratings. Without any, the trusted votes on its peer count, since only members share the ratings of single workers.</summary>
    public static WorkerRatings Read(OutcomeLog log, DiscoveredTool worker, Tally trustedVotes)
    {
        var (sum, count) = log.Weigh(OutcomeKind.Worker, worker.Id.Value, worker.PeerId, countsErrors: false);
        if (count == 0)
        {
            var votes = worker.IsTrusted ? default : trustedVotes * RatingsPerVote;
            return new(votes, votes, HasPraise: votes.For > votes.Against);
        }

        var raters = log.FindCounted(OutcomeKind.Worker, worker.Id.Value, worker.PeerId).Where(history => history.Judgements.Any()).ToList();
        var answers = raters.SelectMany(history => history.LatestAnswers).Select(score => score ?? 1).ToList();
        return new(
            new(sum, count - sum),
            new(answers.Sum(), answers.Count - answers.Sum()),
            HasPraise: raters.SelectMany(history => history.Judgements).Any(rating => rating.Score > Neutral),
            IsImproving: raters.Exists(history => history.Reporter == log.Self && history.Judgements.First().Score > (1 + (sum / count)) / 2)
        );
    }
}
