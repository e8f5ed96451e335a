namespace Hyperspace.Actors.Network.Reputation;

/// <summary>This peer's trust in other peers, as last computed by the reputation actor. Reads are thread-safe and cost one lookup.</summary>
internal interface ITrust
{
    /// <summary>
    /// A counter that increases whenever any peer's trust weight or reputation changes. Use it to invalidate cached values that depend on trust.
    /// </summary>
    long Version { get; }

    /// <summary>
    /// Returns the weight, from 0 to 1, that is given to the outcomes that a peer publishes. The local peer, circle members and trusted peers have a
    /// weight of 1. The weight is 0 for a blocked peer, a known liar, and a stranger that is quarantined until others confirm its outcomes.
    /// </summary>
    double GetWeight(string peerId);

    /// <summary>
    /// Returns the part of a peer's trust weight (see <see cref="GetWeight"/>) that is backed by evidence, from 0 to 1. A new peer is trusted provisionally
    /// when there are too few trusted peers to confirm the results that it publishes. Provisional trust is not backed by evidence, so this method returns 0 for
    /// such a peer.
    /// </summary>
    double GetEarnedWeight(string peerId);

    /// <summary>
    /// Returns how much a peer's opinion counts, from 0 to 1, when it confirms or contradicts outcomes that others published. A peer becomes verified once its
    /// own published outcomes have correctly predicted later local results. As more peers become verified, unverified peers count less. Fake identities
    /// therefore gain nothing by confirming each other.
    /// </summary>
    double GetWitnessWeight(string peerId);

    /// <summary>Returns a provider's reputation, from 0 to 1. An unknown provider has a reputation of 0.5.</summary>
    double GetReputation(string peerId);

    /// <summary>Returns the votes of this peer, members and trusted peers that have judged a provider's answers.</summary>
    Tally GetTrustedVotes(string peerId) => default;

    /// <summary>
    /// Returns true if the peer has failed this peer or a trusted one, has made false claims, or if at least three raters report
    /// that over 40 % of all calls were bad.
    /// </summary>
    bool HasNegativeEvidence(string peerId) => GetReputation(peerId) != MinReputationFilter.Unknown;

    /// <summary>
    /// Fetches the ratings of a search's best candidates, unless they are cached. The task returns whether any arrived, once they have taken effect. It does
    /// not have to be awaited.
    /// </summary>
    /// <param name="providers">The candidates' peer IDs, best first.</param>
    Task<bool> FetchRatingsAsync(IEnumerable<string> providers) => Task.FromResult(false);
}
