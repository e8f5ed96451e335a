namespace Hyperspace.Actors.Network.Reputation;

/// <summary>
/// Decides which reputation data to evict. Ratings from untrusted peers do not protect an entry from eviction. An attacker's fake peers and ratings therefore
/// displace only each other, and never evidence that was observed locally.
/// </summary>
internal static class ReputationEviction
{
    // Retention priority by kind of evidence. Local calls rank highest, because other peers cannot fabricate them.
    private const int LocalCallsPriority = 4;
    private const int KnownLiarPriority = 3;
    private const int LocalOutcomesPriority = 2;
    private const int TrustedRatingPriority = 1;

    /// <summary>
    /// Selects <paramref name="count"/> peers to evict from the reputation data. The peers about which the least is known are selected first. Ties are broken
    /// by peer id.
    /// </summary>
    public static IEnumerable<string> SelectPeers(ReputationState state, int count, DateTimeOffset now)
    {
        var isTrusted = CreateTrustPredicate(state, now);
        return state
            .Peers.Select(p => (Id: p.Key, Worth: GetPriority(p.Value, state.Self, isTrusted)))
            .OrderBy(p => p.Worth)
            .ThenBy(p => p.Id, StringComparer.Ordinal)
            .Take(count)
            .Select(p => p.Id);
    }

    /// <summary>
    /// Selects the ratings to evict so that <paramref name="retainCount"/> ratings remain. The result is grouped by the peer that was rated. Ratings from
    /// untrusted peers are evicted first. Next come the oldest ratings from the peers that gave the most ratings. The local peer's own ratings are never
    /// evicted.
    /// </summary>
    public static ILookup<string, (string Rater, string ReceiptId)> SelectRatings(ReputationState state, int retainCount, DateTimeOffset now)
    {
        var isTrusted = CreateTrustPredicate(state, now);
        int Rank(string rater)
        {
            if (rater == state.Self)
            {
                return 0;
            }

            return isTrusted(rater) ? 1 : 2;
        }

        var ranked = ListRatings(state.Peers, includesRater: _ => true)
            .GroupBy(r => r.Rater, StringComparer.Ordinal)
            .SelectMany(ratings => OrderNewestFirst(ratings).Select((rating, newer) => (Rating: rating, Rank: Rank(ratings.Key), NewerCount: newer)));
        var bestFirst = ranked.OrderBy(r => r.Rank).ThenBy(r => r.NewerCount).ThenBy(r => r.Rating.Rater, StringComparer.Ordinal);
        var evicted = bestFirst.Skip(retainCount).Select(r => r.Rating).Where(rating => rating.Rater != state.Self);
        return evicted.ToLookup(rating => rating.Ratee, rating => (rating.Rater, rating.Entry.ReceiptId), StringComparer.Ordinal);
    }

    /// <summary>Returns the evidence to include in a snapshot. See <see cref="ReputationLimits.MaxStoredStrangerEntries"/>.</summary>
    public static IReadOnlyDictionary<string, PeerEvidence> SelectForDisk(ReputationState state, DateTimeOffset now)
    {
        const int Limit = ReputationLimits.MaxStoredStrangerEntries;
        var isTrusted = CreateTrustPredicate(state, now);
        var peers = state.Peers.ToDictionary(StringComparer.Ordinal);
        var strangers = state
            .Peers.Where(p => state.IsStranger(p.Key) && p.Value.Ratings.Raters.Keys.All(state.IsStranger))
            .Select(p => (Id: p.Key, Worth: GetPriority(p.Value, state.Self, isTrusted)))
            .Where(p => p.Worth.Kind < LocalCallsPriority)
            .OrderByDescending(p => p.Worth);
        foreach (var (id, _) in strangers.Skip(Limit))
        {
            peers.Remove(id);
        }

        var surplus = ListRatings(peers, includesRater: state.IsStranger)
            .OrderByDescending(r => isTrusted(r.Rater))
            .ThenByDescending(r => r.Entry.Stamp)
            .Skip(Limit)
            .ToLookup(r => r.Ratee, r => (r.Rater, r.Entry.ReceiptId), StringComparer.Ordinal);
        foreach (var ratings in surplus)
        {
            peers[ratings.Key] = peers[ratings.Key] with { Ratings = peers[ratings.Key].Ratings.Without(ratings) };
        }

        return peers;
    }

    private static IEnumerable<GivenRating> ListRatings(IEnumerable<KeyValuePair<string, PeerEvidence>> peers, Func<string, bool> includesRater) =>
        from peer in peers
        from rater in peer.Value.Ratings.Raters
        where includesRater(rater.Key)
        from entry in rater.Value.Values
        select new GivenRating(peer.Key, rater.Key, entry);

    private static IEnumerable<GivenRating> OrderNewestFirst(IEnumerable<GivenRating> ratings) =>
        ratings.OrderByDescending(r => r.Entry.Stamp).ThenBy(r => r.Ratee, StringComparer.Ordinal).ThenBy(r => r.Entry.ReceiptId, StringComparer.Ordinal);

    private static (int Kind, double Count) GetPriority(PeerEvidence record, string self, Func<string, bool> isTrusted)
    {
        if (record.Calls.Count > 0 || record.Rejections > 0 || record.PaidCalls > 0)
        {
            return (LocalCallsPriority, record.Calls.Count);
        }

        if (record.Ratings.Raters.ContainsKey(self))
        {
            return (LocalCallsPriority, 1);
        }

        if (record.LieDetectedAt is not null)
        {
            return (KnownLiarPriority, record.Predictions.Count);
        }

        if (record.Predictions.Count > 0)
        {
            return (LocalOutcomesPriority, record.Predictions.Count);
        }

        var trustedRaters = record.Ratings.Raters.Keys.Count(isTrusted);
        if (trustedRaters > 0)
        {
            return (TrustedRatingPriority, trustedRaters);
        }

        // Lowest priority, because it is easy to agree with outcomes that this peer has already published.
        return (0, record.Consensus.Count + record.Agreement.Count);
    }

    private static Func<string, bool> CreateTrustPredicate(ReputationState state, DateTimeOffset now)
    {
        var cache = new Dictionary<string, bool>(StringComparer.Ordinal);
        return rater =>
        {
            if (!cache.TryGetValue(rater, out var trusted))
            {
                trusted = state.IsTrusted(rater, now);
                cache[rater] = trusted;
            }

            return trusted;
        };
    }

    private readonly record struct GivenRating(string Ratee, string Rater, RatingEntry Entry);
}
