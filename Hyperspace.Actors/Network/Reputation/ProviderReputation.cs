namespace Hyperspace.Actors.Network.Reputation;

/// <summary>The formula for a provider's reputation score.</summary>
internal static class ProviderReputation
{
    private const double MaxCallEvidence = 32;
    private const double MaxRatingEvidence = 8;
    private const double MaxReplayEvidence = 4;

    /// <summary>
    /// Returns the three kinds of evidence that determine a provider's reputation. They are the results of calls to the provider, the ratings that it received,
    /// and the honesty of its published outcomes. Old evidence counts less, and the influence of each kind is limited.
    /// </summary>
    public static (Tally Calls, Tally Ratings, Tally Replays) GetEvidence(PeerEvidence record, double earned, Tally ratings, DateTimeOffset now) =>
        (
            (record.Calls * EvidenceDecay.GetFactor(now - record.CallsUpdatedAt)).CappedAt(MaxCallEvidence),
            ratings.CappedAt(MaxRatingEvidence),
            record.LieDetectedAt is not null && earned == 0 ? new Tally(0, MaxReplayEvidence) : new Tally(earned * MaxReplayEvidence, 0)
        );

    /// <summary>Computes a provider's reputation, from 0 to 1.</summary>
    public static (double Reputation, bool HasNegativeEvidence) Compute(ReputationState state, string peerId, double earned, Tally ratings, DateTimeOffset now)
    {
        var (calls, rated, replays) = GetEvidence(state.GetEvidence(peerId), earned, ratings, now);

        // A trusted peer is not a liar, even if its outcomes differ from this peer's.
        var sum = calls + rated + (state.GetAssignedWeight(peerId) > 0 ? new Tally(replays.For, 0) : replays);
        var reputation = (sum.For + 1) / (sum.Count + 2);

        // Exactly 0.5 is reserved for unknown peers.
        return (sum.Count > 0 && reputation == MinReputationFilter.Unknown ? Math.BitDecrement(reputation) : reputation, sum.Against > 0);
    }
}
