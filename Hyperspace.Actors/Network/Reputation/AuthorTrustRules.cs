using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>
/// The rules that convert evidence to a stranger's trust weight, from 0 to 1. Identities are free, so the weight follows how well the stranger's published
/// outcomes predict this peer's own. The estimate subtracts one standard error, which cancels a few lucky matches. Weights are never shared.
/// </summary>
internal static class AuthorTrustRules
{
    /// <summary>The number of an author's published outcomes that this peer must verify before it adjusts its trust in that author.</summary>
    public const double MinEvidence = 8;

    /// <summary>
    /// The weight of other peers' consensus in the estimate of an author's reliability. A value of N gives the consensus the same weight as N outcomes that
    /// this peer observed itself.
    /// </summary>
    public const double PriorStrength = 16;

    /// <summary>The number of outcomes used to judge a peer's recent accuracy.</summary>
    public const double RecentWindow = 64;

    /// <summary>The trust weight that a new author gets while there are too few trusted peers to confirm its published outcomes.</summary>
    public const double ProvisionalWeight = 0.25;

    /// <summary>
    /// The time that a remote peer needs to regain full trust after it was caught lying. Trust is restored only if the outcomes that the peer publishes
    /// accurately predict later local observations.
    /// </summary>
    public static readonly TimeSpan RecoveryTime = TimeSpan.FromDays(1);

    // The widths of confidence intervals, in standard errors.
    private const double Z = 1;
    private const double RecentZ = 2;
    private const double HighConfidenceZ = 2.5;

    // The agreement rate of random guesses.
    private const double Chance = 0.5;

    private const double MinEvidenceOfLying = 16;
    private const double MinEvidenceToRecover = 64;
    private const double MinReference = 0.1;

    /// <summary>
    /// Returns true if a remote peer's published results agree with this peer's observations less often than random guesses would. The difference must be
    /// statistically significant. Three kinds of published data are tested separately: the success counts used for search ranking, the recorded runs, and the
    /// most recent results.
    /// </summary>
    public static bool IsLying(PeerEvidence record)
    {
        if (record.LieDetectedAt is not null)
        {
            return IsWorseThanChance(record.PredictionsSinceLie.CappedAt(RecentWindow));
        }

        return IsWorseThanChance(record.RecentPredictions)
            || IsWorseThanChance(record.Agreement)
            || IsWorseThanChance(record.Replays.GetValueOrDefault(ReplaySources.Recent));
    }

    /// <summary>
    /// Returns true if most of an author's published results matched this peer's later observations. A minimum number of results must have been compared.
    /// </summary>
    public static bool IsVerified(PeerEvidence record) => record.Predictions.Count >= MinEvidence && record.Predictions.For > record.Predictions.Against;

    /// <summary>
    /// Returns the weight of an unverified author's opinion, from 0 to 1. An author is verified once its published results have correctly predicted this
    /// peer's later observations. The weight is 1 while no author is verified. It falls to 0 as the verified authors' combined weight reaches twice the
    /// required number of confirmations.
    /// </summary>
    public static double GetUnverifiedWitnessWeight(double verified, int confirmations) => Math.Clamp(1 - (verified / (2 * Math.Max(1, confirmations))), 0, 1);

    /// <summary>
    /// Returns true if there is enough evidence to judge a peer by the outcomes that it publishes. This requires either enough comparisons with local
    /// observations, or enough independent peers that report the same outcomes.
    /// </summary>
    public static bool HasEvidence(PeerEvidence record, int confirmations) =>
        record.Predictions.Count >= MinEvidence || record.Agreement.Count >= MinEvidence || IsConfirmed(record, confirmations);

    /// <summary>
    /// Returns the factor by which trust in an author is multiplied, to guard against authors that merely copy this peer's published outcomes. The factor is 1
    /// if the author correctly predicted outcomes before this peer observed them. It is also 1 if other authors confirm the author's outcomes. Otherwise the
    /// factor is 0.5.
    /// </summary>
    public static double GetVerificationFactor(PeerEvidence record, int confirmations) => IsVerified(record) || IsConfirmed(record, confirmations) ? 1 : 0.5;

    /// <summary>
    /// Returns true if enough other authors agree with the outcomes that one author published. In addition, more authors must agree than disagree.
    /// </summary>
    public static bool IsConfirmed(PeerEvidence record, int confirmations) =>
        record.Consensus.For >= confirmations && record.Consensus.For > record.Consensus.Against;

    /// <summary>
    /// Returns true if an author has been caught lying. Also returns true if the author's published outcomes are contradicted by other authors or by local
    /// observations. Such an author does not get the initial trust that new authors can receive.
    /// </summary>
    public static bool IsDoubted(PeerEvidence record) =>
        record.LieDetectedAt is not null || record.Consensus.Against > record.Consensus.For || record.Agreement.UpperBound(Z) < Chance;

    /// <summary>
    /// Returns an author's raw trust score, based on a conservative estimate of how often its published outcomes match local observations. The score is 0 up to
    /// a match rate of 50%, and rises linearly to 1 at 100%. If there are no local observations to compare with, the consensus of other authors is used
    /// instead. A separate comparison of recent outcomes can lower the score but never raise it.
    /// </summary>
    public static double GetRawScore(PeerEvidence record, int confirmations, DateTimeOffset now)
    {
        if (!HasEvidence(record, confirmations))
        {
            return 0;
        }

        var prior = IsConfirmed(record, confirmations) ? record.Consensus.For / (record.Consensus.Count + 1) : Chance;
        var outcomes = record.Agreement.Count > 0 ? record.Agreement : record.Predictions;
        var recentReplays = record.Replays.GetValueOrDefault(ReplaySources.Recent);
        var recentCeiling = Math.Min(record.RecentPredictions.UpperBound(RecentZ), recentReplays.UpperBound(RecentZ));
        var agreement = Math.Min(EstimateAgreement(outcomes, prior), recentCeiling);
        return Math.Max(0, (2 * agreement) - 1) * GetRecoveryFactor(record, now);
    }

    /// <summary>
    /// Returns the score that an author (a peer that publishes outcomes) needs in order to be fully trusted. The threshold is half of the median of the
    /// authors' positive scores, but has a fixed minimum. It is relative because even honest authors are sometimes wrong. A few authors could get high scores
    /// by copying this peer's outcomes, but that barely moves the median.
    /// </summary>
    /// <param name="rawScores">The raw scores of the authors that set the standard. Only positive scores are used.</param>
    public static double GetReferenceScore(IEnumerable<double> rawScores)
    {
        var positive = rawScores.Where(raw => raw > 0).Order().ToList();
        if (positive.Count == 0)
        {
            return MinReference;
        }

        var median = positive[positive.Count / 2];
        return Math.Max(MinReference, median / 2);
    }

    // The agreement rate, shrunk toward the prior and reduced by one standard error.
    private static double EstimateAgreement(Tally outcomes, double prior)
    {
        var count = outcomes.Count + PriorStrength;
        var rate = (outcomes.For + (prior * PriorStrength)) / count;
        return rate - (outcomes.Count > 0 ? Z * Math.Sqrt(rate * (1 - rate) / count) : 0);
    }

    private static double GetRecoveryFactor(PeerEvidence record, DateTimeOffset now)
    {
        if (record.LieDetectedAt is not { } caught)
        {
            return 1;
        }

        if (record.PredictionsSinceLie.Count < MinEvidenceToRecover || record.PredictionsSinceLie.LowerBound(Z) <= Chance)
        {
            return 0;
        }

        return Math.Clamp((now - caught) / RecoveryTime, 0, 1);
    }

    private static bool IsWorseThanChance(Tally tally) => tally.Count >= MinEvidenceOfLying && tally.UpperBound(HighConfidenceZ) < Chance;
}
