using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>Provides thread-safe access to the reputation actor's latest trust table. The user's decisions override the table's weights.</summary>
/// <param name="self">This peer's id.</param>
/// <param name="directory">The user's trust decisions, or null if only evidence counts.</param>
internal sealed class CurrentTrust(string self, IPeerDirectory? directory = null) : ITrust
{
    // Grant no provisional trust until the journal is recovered, because an author may already be known to lie.
    private volatile Entry _current = new(TrustTable.From(ReputationState.Empty(self, confirmations: 0), DateTimeOffset.MinValue), 0);

    /// <inheritdoc/>
    public long Version => _current.Version + (directory?.Version ?? 0);

    /// <summary>A callback that is invoked after each change. Set it before the first update.</summary>
    public Action? Changed { get; set; }

    /// <summary>A callback that fetches the ratings of some strangers. Null in a process that has no network.</summary>
    public Func<IReadOnlyList<string>, Task<bool>>? RatingsReader { get; set; }

    /// <summary>The latest trust table.</summary>
    public TrustTable Table => _current.Table;

    /// <summary>Returns 1 for a circle member or a trusted peer, 0 for a blocked peer, and null for a stranger, whose weight depends on evidence.</summary>
    public static double? GetAssignedWeight(IPeerDirectory? directory, string peerId) =>
        directory?.GetRelation(peerId) switch
        {
            null or PeerRelation.Stranger or PeerRelation.Reader => null,
            PeerRelation.Blocked => 0,
            _ => 1,
        };

    /// <inheritdoc/>
    public double GetWeight(string peerId) => GetAssignedWeight(directory, peerId) ?? _current.Table.GetWeight(peerId);

    /// <inheritdoc/>
    public double GetEarnedWeight(string peerId) => GetAssignedWeight(directory, peerId) ?? _current.Table.GetEarnedWeight(peerId);

    /// <inheritdoc/>
    public double GetWitnessWeight(string peerId) => GetAssignedWeight(directory, peerId) ?? _current.Table.GetWitnessWeight(peerId);

    /// <inheritdoc/>
    public double GetReputation(string peerId) => _current.Table.GetReputation(peerId);

    /// <inheritdoc/>
    public Tally GetTrustedVotes(string peerId) => _current.Table.GetTrustedVotes(peerId);

    /// <inheritdoc/>
    public bool HasNegativeEvidence(string peerId) => _current.Table.HasNegativeEvidence(peerId);

    /// <inheritdoc/>
    public Task<bool> FetchRatingsAsync(IEnumerable<string> providers)
    {
        var strangers = providers.Where(peer => peer != self && GetAssignedWeight(directory, peer) is null).Distinct(StringComparer.Ordinal);
        var candidates = strangers.Take(ReputationLimits.MaxFetchedCandidates).ToList();
        return candidates.Count > 0 && RatingsReader is { } read ? read(candidates) : Task.FromResult(false);
    }

    /// <summary>
    /// Replaces the trust table if its values have changed. Normally only the reputation actor calls this method. On a follower, the method is instead
    /// called whenever a replicated copy of the table arrives.
    /// </summary>
    public void Update(TrustTable table)
    {
        if (!table.HasSameValuesAs(_current.Table))
        {
            _current = new Entry(table, _current.Version + 1);
            Changed?.Invoke();
        }
    }

    private sealed record Entry(TrustTable Table, long Version);
}
