namespace Hyperspace.Actors.Network.Reputation;

/// <summary>
/// The evidence about a provider, and the formula for its reputation. Each rater has one vote. Amounts have no effect, because payments between an
/// attacker's identities are free.
/// </summary>
/// <param name="Calls">This peer's calls, corrected by the outcomes of their runs.</param>
/// <param name="KnownRatings">The votes of this peer, of the peers that the user trusts, and of strangers whose reports predicted local outcomes.</param>
/// <param name="AnonymousRatings">The votes of all other strangers.</param>
/// <param name="Replays">The honesty of the provider's own published outcomes.</param>
/// <param name="HasNegativeEvidence">Whether <c>minReputation</c> can exclude the provider.</param>
internal readonly record struct ProviderReputation(Tally Calls, Tally KnownRatings, Tally AnonymousRatings, Tally Replays, bool HasNegativeEvidence)
{
    private const double MaxCallEvidence = 32;
    private const double MaxRatingEvidence = 8;
    private const double MaxReplayEvidence = 4;

    // The weight of the prior, in calls. Anonymous votes only set the prior's mean, so any number of them weighs no more than this.
    private const double PriorStrength = 2;

    private const double AnonymousWeight = 0.25;
    private const double UnjudgedWeight = AnonymousWeight / 4;

    // One failure counts as negative evidence for one half-life.
    private const double MinNegativeEvidence = 0.5;

    // More than two strangers must complain.
    private const double MaxIgnoredComplaints = 2;

    // Well below a half, so that a dozen buyers of one call each expose a seller that fails every second call.
    private const double MaxIgnoredShare = 0.4;

    // Otherwise a seller that turns bad would live on its earlier answers.
    private const int WrongRunsToLeave = 2;

    /// <summary>Whether the provider's latest answers were wrong, so that it ranks below an unknown provider whatever the other evidence.</summary>
    public bool HasTurnedBad { get; init; }

    /// <inheritdoc cref="ITrust.GetTrustedVotes"/>
    public Tally TrustedVotes { get; init; }

    /// <summary>The reputation, from 0 to 1.</summary>
    public double Score
    {
        get
        {
            var known = Calls + KnownRatings + Replays;
            var prior = (AnonymousRatings.For + 1) / (AnonymousRatings.Count + 2);

            // Strangers cannot contradict this peer's own experience.
            var lean = Calls.For - Calls.Against;
            prior = lean * (prior - MinReputationFilter.Unknown) < 0 ? MinReputationFilter.Unknown : prior;
            var score = (known.For + (PriorStrength * prior)) / (known.Count + PriorStrength);
            score = HasTurnedBad ? Math.Min(score, MinReputationFilter.Unknown) : score;

            // Exactly 0.5 is reserved for unknown peers.
            return (HasNegativeEvidence || known.Count + AnonymousRatings.Count > 0) && score == MinReputationFilter.Unknown ? Math.BitDecrement(score) : score;
        }
    }

    /// <summary>Collects the evidence about a provider. Old evidence counts less, and the influence of each kind is limited.</summary>
    /// <param name="state">The evidence about all peers.</param>
    /// <param name="peerId">The provider's peer ID.</param>
    /// <param name="getVerifiedWeight">Returns the weight that a peer has earned by predicting local outcomes, from 0 to 1.</param>
    /// <param name="now">The current time.</param>
    public static ProviderReputation From(ReputationState state, string peerId, Func<string, double> getVerifiedWeight, DateTimeOffset now)
    {
        var record = state.GetEvidence(peerId);
        var decay = EvidenceDecay.GetFactor(now - record.CallsUpdatedAt);
        var calls = (record.Calls + new Tally(0, record.ExcessRejections)) * decay;
        calls = calls.CappedAt(MaxCallEvidence);
        Tally trusted = default,
            judged = default,
            verified = default,
            anonymous = default,
            reported = default;
        foreach (var vote in state.GetVotes(peerId, now))
        {
            var (rater, tally, isJudged) = vote;
            reported += vote.Outcomes;
            if (rater == state.Self || state.GetAssignedWeight(rater) > 0)
            {
                trusted += tally;
                judged += isJudged ? vote.Outcomes : default;
                continue;
            }

            if (getVerifiedWeight(rater) is > 0 and var weight)
            {
                verified += tally * weight;
            }
            else
            {
                // Every bad call counts, or a seller that fails half of them would look unrated.
                anonymous += new Tally(tally.For, vote.Outcomes.Against) * (isJudged ? AnonymousWeight : UnjudgedWeight);
            }
        }

        // A trusted peer is not a liar, even if its outcomes differ from this peer's.
        var honesty = getVerifiedWeight(peerId);
        var isLiar = record.LieDetectedAt is not null && honesty == 0 && state.GetAssignedWeight(peerId) is not > 0;
        var replays = isLiar ? new Tally(0, MaxReplayEvidence) : new Tally(honesty * MaxReplayEvidence, 0);

        var isVotedDown = reported.Against > Math.Max(MaxIgnoredComplaints, reported.Count * MaxIgnoredShare) && calls.For <= calls.Against;
        var hasNegativeEvidence = isVotedDown || (calls + trusted + replays).Against >= MinNegativeEvidence;
        return new(calls, (trusted + verified).CappedAt(MaxRatingEvidence), anonymous, replays, hasNegativeEvidence)
        {
            TrustedVotes = judged,
            HasTurnedBad = record.WrongRuns >= WrongRunsToLeave && decay >= MinNegativeEvidence,
        };
    }
}
