namespace Hyperspace.Actors.Reputation;

/// <summary>
/// The eviction policy for reputation data. Ratings from untrusted peers do not protect an entry, so fabricated peers and ratings displace each other and never
/// this peer's own observations.
/// </summary>
internal static class Eviction
{
    // Retention priority by kind of evidence. Local calls rank highest, because other peers cannot fabricate them.
    private const int OwnCalls = 4;
    private const int KnownLiar = 3;
    private const int OwnOutcomes = 2;
    private const int TrustedRating = 1;

    /// <summary>Returns the <paramref name="count"/> peers with the least evidence. Ties are broken by id.</summary>
    public static IEnumerable<string> Peers(ReputationState state, int count, DateTimeOffset now)
    {
        var trusts = Trusts(state, now);
        return state
            .Peers.Select(p => (Id: p.Key, Worth: WorthOf(p.Value, state.Self, trusts)))
            .OrderBy(p => p.Worth)
            .ThenBy(p => p.Id, StringComparer.Ordinal)
            .Take(count)
            .Select(p => p.Id);
    }

    /// <summary>
    /// Returns the ratings to evict so that <paramref name="kept"/> remain, grouped by rated peer. Ratings from untrusted raters are evicted first, then the
    /// oldest ratings of the most active raters. This peer's ratings are never evicted.
    /// </summary>
    public static ILookup<string, (string Rater, string ReceiptId)> Ratings(ReputationState state, int kept, DateTimeOffset now)
    {
        var trusts = Trusts(state, now);
        return state
            .Peers.SelectMany(p => p.Value.Ratings.Raters.SelectMany(r => r.Value.Values.Select(entry => (Ratee: p.Key, Rater: r.Key, Entry: entry))))
            .GroupBy(r => r.Rater, StringComparer.Ordinal)
            .SelectMany(said =>
                said.OrderByDescending(r => r.Entry.Stamp)
                    .ThenBy(r => r.Ratee, StringComparer.Ordinal)
                    .ThenBy(r => r.Entry.ReceiptId, StringComparer.Ordinal)
                    .Select(
                        (r, later) =>
                            (
                                Rating: r,
                                Rank: said.Key == state.Self ? 0
                                : trusts(said.Key) ? 1
                                : 2,
                                Later: later
                            )
                    )
            )
            .OrderBy(r => r.Rank)
            .ThenBy(r => r.Later)
            .ThenBy(r => r.Rating.Rater, StringComparer.Ordinal)
            .Skip(kept)
            .Where(r => r.Rank > 0)
            .ToLookup(r => r.Rating.Ratee, r => (r.Rating.Rater, r.Rating.Entry.ReceiptId), StringComparer.Ordinal);
    }

    private static (int Kind, double Count) WorthOf(PeerExperience record, string self, Func<string, bool> trusts) =>
        record switch
        {
            { Calls.Count: > 0 } or { PaidCalls: > 0 } => (OwnCalls, record.Calls.Count),
            _ when record.Ratings.Raters.ContainsKey(self) => (OwnCalls, 1),
            { LiedAt: not null } => (KnownLiar, record.Predictions.Count),
            _ when record.Predictions is { Count: > 0 } own => (OwnOutcomes, own.Count),
            _ when record.Ratings.Raters.Keys.Count(trusts) is > 0 and var raters => (TrustedRating, raters),

            // Lowest priority, because it is easy to agree with outcomes that this peer has already published.
            _ => (0, record.Consensus.Count + record.Agreement.Count),
        };

    private static Func<string, bool> Trusts(ReputationState state, DateTimeOffset now)
    {
        var known = new Dictionary<string, bool>(StringComparer.Ordinal);
        return rater =>
        {
            if (!known.TryGetValue(rater, out var trusted))
            {
                known[rater] = trusted = state.Trusts(rater, now);
            }

            return trusted;
        };
    }
}
