using System.Globalization;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>Builds a human-readable explanation of a peer's reputation.</summary>
internal static class ReputationExplainer
{
    // The recent results are reported if they are worse than chance by this many standard errors.
    private const double RecentZ = 2;
    private const double Chance = 0.5;

    /// <summary>Creates a report on a peer's reputation, with one explanation for each kind of evidence on record.</summary>
    public static ReputationView Explain(ReputationState state, TrustTable table, string peerId, DateTimeOffset now)
    {
        var record = state.GetEvidence(peerId);
        var weight = state.GetAssignedWeight(peerId) ?? table.GetWeight(peerId);
        var earned = table.GetEarnedWeight(peerId);
        var provider = ProviderReputation.From(state, peerId, table.GetVerifiedWeight, now);
        var calls = provider.Calls;
        List<ReputationReason> reasons = [];
        if (peerId == state.Self)
        {
            reasons.Add(CreateReason("quarantine", default, "This is the local peer, so the outcomes that it records are fully trusted."));
            return new ReputationView(peerId, table.GetReputation(peerId), weight, Quarantined: false, reasons);
        }

        reasons.AddRange(ExplainPublishedResults(record));

        if (calls.Count > 0)
        {
            var text =
                $"About {calls.For:0.#} calls to the peer succeeded and {calls.Against:0.#} failed. In total, {record.PaidCalls} were paid "
                + $"calls. A rating of a call or of its run counts instead of the call's result. Older calls have less weight.";
            reasons.Add(CreateReason("calls", calls, text));
        }

        if (!record.Ratings.Raters.IsEmpty)
        {
            reasons.Add(CreateReason("ratings", provider.KnownRatings + provider.AnonymousRatings, DescribeRaters(record, state.Self)));
        }

        if (state.GetAssignedWeight(peerId) is null && record.LieDetectedAt is { } caught)
        {
            var text =
                $"On {caught.UtcDateTime.ToString("yyyy-MM-dd HH:mm", CultureInfo.InvariantCulture)} UTC, the outcomes that the peer reported "
                + $"were found to be false. Since then, its reports have predicted {record.PredictionsSinceLie.For:0} local outcomes correctly and "
                + $"{record.PredictionsSinceLie.Against:0} incorrectly.";
            reasons.Add(CreateReason("caught", record.PredictionsSinceLie, text));
        }

        reasons.Add(CreateReason("quarantine", default, DescribeWeight(state, peerId, record, earned, weight)));
        return new ReputationView(peerId, table.GetReputation(peerId), weight, Quarantined: weight == 0, reasons);
    }

    private static IEnumerable<ReputationReason> ExplainPublishedResults(PeerEvidence record)
    {
        if (record.Predictions is { Count: > 0 } replayed)
        {
            var text =
                $"The peer's published results were used to predict {replayed.Count:0} outcomes that were later observed locally. "
                + $"{replayed.For:0} of the predictions were correct ({replayed.For / replayed.Count:P0}).";
            yield return CreateReason("replay", replayed, text);
        }

        if (record.RecentPredictions is { Count: > 0 } recent && recent.UpperBound(RecentZ) < Chance)
        {
            var text = $"Recently, the peer's published results contradicted locally observed outcomes in {recent.Against:0} of {recent.Count:0} cases.";
            yield return CreateReason("replay", recent, text);
        }

        if (record.Consensus is { Count: > 0 } consensus)
        {
            var text =
                $"The outcomes that the peer reported agree with those of about {consensus.For:0.#} others on the network, and disagree with "
                + $"those of about {consensus.Against:0.#}. This comparison matters less as more outcomes are observed locally.";
            yield return CreateReason("consensus", consensus, text);
        }
    }

    private static string DescribeRaters(PeerEvidence record, string self)
    {
        var isRatedLocally = record.Ratings.Raters.ContainsKey(self);
        var otherRaters = record.Ratings.Raters.Count - (isRatedLocally ? 1 : 0);
        if (otherRaters == 0)
        {
            return "The local agent rated the peer.";
        }

        var local = isRatedLocally ? "The local agent and " : "";
        var noun = otherRaters == 1 ? "peer" : "peers";
        return $"{local}{otherRaters} other {noun} rated this "
            + $"provider. Ratings from other peers count only with a payment receipt. "
            + $"Each rater counts at most once and is weighted by how much it is trusted.";
    }

    private static string DescribeWeight(ReputationState state, string peerId, PeerEvidence record, double earned, double weight)
    {
        if (state.GetAssignedWeight(peerId) is { } assigned)
        {
            return assigned > 0
                ? "The peer is a circle member or a trusted peer, so the outcomes that it reports have full weight."
                : "The peer is blocked, so the outcomes that it reports are ignored.";
        }

        if (earned > 0)
        {
            return $"The outcomes that the peer reports are given a trust weight of {weight:0.##}.";
        }

        if (weight > 0)
        {
            return $"No other peer can confirm the peer yet, so the outcomes that it reports are given a provisional trust weight of {weight:0.##}.";
        }

        if (record.LieDetectedAt is not null)
        {
            return "The outcomes that the peer reports are stored but ignored until they have matched locally observed outcomes for some time.";
        }

        if (AuthorTrustRules.HasEvidence(record, state.RequiredConfirmations))
        {
            return "The outcomes that the peer reports are ignored, because they are no more accurate than random guesses.";
        }

        return $"The peer is in quarantine, so the outcomes that it reports are ignored. Its reports will count once they have been compared with "
            + $"{AuthorTrustRules.MinEvidence:0} locally observed outcomes, or once {state.RequiredConfirmations} independent peers confirm them.";
    }

    private static ReputationReason CreateReason(string kind, Tally tally, string text) =>
        new(kind, Math.Round(tally.For, 3), Math.Round(tally.Against, 3), text);
}
