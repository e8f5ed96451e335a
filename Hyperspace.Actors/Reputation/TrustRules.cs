using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Reputation;

/// <summary>The rules that convert evidence to trust weights. For the rationale behind the constants, see docs/decisions, ADR-0023.</summary>
internal static class TrustRules
{
    /// <summary>The minimum number of compared outcomes before an author's evidence counts.</summary>
    public const double MinEvidence = 8;

    /// <summary>The number of local outcomes that carry as much weight as the consensus of other authors.</summary>
    public const double PriorStrength = 16;

    /// <summary>The number of latest outcomes that count as recent.</summary>
    public const double RecentWindow = 64;

    /// <summary>The weight of an unconfirmed author while there are too few trusted peers to confirm any author.</summary>
    public const double ProvisionalWeight = 0.25;

    /// <summary>The time that a peer needs to regain its full weight after it was found to lie, provided that it predicts outcomes well.</summary>
    public static readonly TimeSpan RecoveryTime = TimeSpan.FromDays(1);

    /// <summary>The time after which local calls and ratings have decayed to half of their weight.</summary>
    public static readonly TimeSpan HalfLife = TimeSpan.FromDays(30);

    private const double Z = 1;
    private const double HighConfidenceZ = 2.5;
    private const double MinEvidenceOfLying = 16;
    private const double MinEvidenceToRecover = 64;
    private const double MinReference = 0.1;

    /// <summary>Returns the fraction of its weight that evidence retains at the given age.</summary>
    public static double GetDecayFactor(TimeSpan age) => Math.Pow(0.5, Math.Max(0, age / HalfLife));

    /// <summary>
    /// Returns true if, with high confidence, a peer predicts local outcomes worse than chance. The test covers the peer's matrix totals, its runs and its
    /// recent outcomes.
    /// </summary>
    public static bool IsLying(PeerEvidence record)
    {
        var watched = record.LieDetectedAt is null ? record.RecentPredictions : record.PredictionsSinceLie.CappedAt(RecentWindow);
        return IsWorseThanChance(watched)
            || (
                record.LieDetectedAt is null
                && (
                    IsWorseThanChance(record.MatrixAgreement)
                    || IsWorseThanChance(record.RunAgreement)
                    || IsWorseThanChance(record.Replays.GetValueOrDefault(ReplaySources.Recent))
                )
            );
    }

    /// <summary>Returns true if an author has predicted enough local outcomes, and most of the predictions were correct.</summary>
    public static bool IsVerified(PeerEvidence record) => record.Predictions.Count >= MinEvidence && record.Predictions.For > record.Predictions.Against;

    /// <summary>
    /// Returns the vote weight, from 0 to 1, of authors that local outcomes have not verified. The weight is 1 while no author is verified. It falls to 0 when
    /// the total weight of verified authors is twice the number of required confirmations.
    /// </summary>
    public static double GetUnverifiedWitnessWeight(double verified, int confirmations) => Math.Clamp(1 - (verified / (2 * Math.Max(1, confirmations))), 0, 1);

    /// <summary>
    /// Returns true if there is enough evidence to judge an author, either from local outcomes or from enough independent authors that agree.
    /// </summary>
    public static bool HasEvidence(PeerEvidence record, int confirmations) =>
        record.Predictions.Count >= MinEvidence || record.Agreement.Count >= MinEvidence || IsConfirmed(record, confirmations);

    /// <summary>
    /// Returns the factor that is applied to an author's agreement. The factor is 0.5 for an unconfirmed author that agrees only with outcomes that it could
    /// have copied, and 1 otherwise.
    /// </summary>
    public static double GetVerificationFactor(PeerEvidence record, int confirmations) => IsVerified(record) || IsConfirmed(record, confirmations) ? 1 : 0.5;

    /// <summary>Returns true if enough other authors confirm an author, and more confirm it than contradict it.</summary>
    public static bool IsConfirmed(PeerEvidence record, int confirmations) =>
        record.Consensus.For >= confirmations && record.Consensus.For > record.Consensus.Against;

    /// <summary>
    /// Returns true if an author is ineligible for provisional weight, because it has lied or is contradicted by other authors or by local outcomes.
    /// </summary>
    public static bool IsDoubted(PeerEvidence record) =>
        record.LieDetectedAt is not null || record.Consensus.Against > record.Consensus.For || record.Agreement.UpperBound(Z) < 0.5;

    /// <summary>
    /// Returns an author's raw trust score, max(0, 2·agreement − 1). The agreement is a conservative estimate of how often the author's outcomes match local
    /// outcomes. Without local outcomes, the consensus of other authors is used. Recent outcomes can only lower the score.
    /// </summary>
    public static double GetRawScore(PeerEvidence record, int confirmations, DateTimeOffset now)
    {
        if (!HasEvidence(record, confirmations))
        {
            return 0;
        }

        var prior = IsConfirmed(record, confirmations) ? record.Consensus.For / (record.Consensus.Count + 1) : 0.5;
        var agreement = new[]
        {
            EstimateAgreement(record.Agreement.Count > 0 ? record.Agreement : record.Predictions, prior),
            record.RecentPredictions.UpperBound(Z * 2),
            record.Replays.GetValueOrDefault(ReplaySources.Recent).UpperBound(Z * 2),
        }.Min();
        return Math.Max(0, (2 * agreement) - 1) * GetRecoveryFactor(record, now);
    }

    /// <summary>
    /// Returns the raw score at which an author has full weight, which is half of the median score. The threshold is relative because outcomes are noisy and
    /// even honest authors mispredict some. The median prevents a few authors that copy outcomes from setting the standard.
    /// </summary>
    /// <param name="rawScores">The raw scores of the authors that set the standard. Only positive scores are used.</param>
    public static double GetReferenceScore(IEnumerable<double> rawScores) =>
        rawScores.Where(raw => raw > 0).Order().ToList() is { Count: > 0 } ordered ? Math.Max(MinReference, ordered[ordered.Count / 2] / 2) : MinReference;

    // The agreement rate, shrunk toward the prior and reduced by one standard error.
    private static double EstimateAgreement(Tally outcomes, double prior)
    {
        var count = outcomes.Count + PriorStrength;
        var rate = (outcomes.For + (prior * PriorStrength)) / count;
        return rate - (outcomes.Count > 0 ? Z * Math.Sqrt(rate * (1 - rate) / count) : 0);
    }

    private static double GetRecoveryFactor(PeerEvidence record, DateTimeOffset now) =>
        record.LieDetectedAt is not { } caught ? 1
        : record.PredictionsSinceLie.Count < MinEvidenceToRecover || record.PredictionsSinceLie.LowerBound(Z) <= 0.5 ? 0
        : Math.Clamp((now - caught) / RecoveryTime, 0, 1);

    private static bool IsWorseThanChance(Tally tally) => tally.Count >= MinEvidenceOfLying && tally.UpperBound(HighConfidenceZ) < 0.5;
}
