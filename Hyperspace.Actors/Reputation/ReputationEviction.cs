namespace Hyperspace.Actors.Reputation;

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

        return state
            .Peers.SelectMany(p => p.Value.Ratings.Raters.SelectMany(r => r.Value.Values.Select(entry => (Ratee: p.Key, Rater: r.Key, Entry: entry))))
            .GroupBy(r => r.Rater, StringComparer.Ordinal)
            .SelectMany(raterRatings =>
                raterRatings
                    .OrderByDescending(r => r.Entry.Stamp)
                    .ThenBy(r => r.Ratee, StringComparer.Ordinal)
                    .ThenBy(r => r.Entry.ReceiptId, StringComparer.Ordinal)
                    .Select((r, later) => (Rating: r, Rank: Rank(raterRatings.Key), Later: later))
            )
            .OrderBy(r => r.Rank)
            .ThenBy(r => r.Later)
            .ThenBy(r => r.Rating.Rater, StringComparer.Ordinal)
            .Skip(retainCount)
            .Where(r => r.Rank > 0)
            .ToLookup(r => r.Rating.Ratee, r => (r.Rating.Rater, r.Rating.Entry.ReceiptId), StringComparer.Ordinal);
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

        var surplus = peers
            .SelectMany(p =>
                p.Value.Ratings.Raters.Where(r => state.IsStranger(r.Key)).SelectMany(r => r.Value.Values.Select(e => (Ratee: p.Key, Rater: r.Key, Entry: e)))
            )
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

    private static (int Kind, double Count) GetPriority(PeerEvidence record, string self, Func<string, bool> isTrusted) =>
        record switch
        {
            { Calls.Count: > 0 } or { PaidCalls: > 0 } => (LocalCallsPriority, record.Calls.Count),
            _ when record.Ratings.Raters.ContainsKey(self) => (LocalCallsPriority, 1),
            { LieDetectedAt: not null } => (KnownLiarPriority, record.Predictions.Count),
            _ when record.Predictions is { Count: > 0 } predictions => (LocalOutcomesPriority, predictions.Count),
            _ when record.Ratings.Raters.Keys.Count(isTrusted) is > 0 and var raters => (TrustedRatingPriority, raters),

            // Lowest priority, because it is easy to agree with outcomes that this peer has already published.
            _ => (0, record.Consensus.Count + record.Agreement.Count),
        };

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
}
