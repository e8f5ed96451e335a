namespace Hyperspace.Actors.Reputation;

/// <summary>This peer's trust in other peers, as last computed by the reputation actor. Reads are thread-safe and cost one lookup.</summary>
internal interface ITrust
{
    /// <summary>A counter that increases whenever a weight or a reputation changes. Use it to invalidate cached values that depend on trust.</summary>
    long Version { get; }

    /// <summary>
    /// Returns how much the outcomes that a peer publishes count, from 0 to 1. The weight is 1 for this peer itself. It is 0 for a peer that is known to lie,
    /// or that is quarantined until its outcomes are confirmed.
    /// </summary>
    double GetWeight(string peerId);

    /// <summary>
    /// Returns the part of <see cref="GetWeight"/> that is backed by evidence, from 0 to 1. While there are too few trusted peers to confirm a new author, the
    /// author gets a provisional weight. This method returns 0 for such an author.
    /// </summary>
    double GetEarnedWeight(string peerId);

    /// <summary>
    /// Returns how much an author's vote counts when authors are compared with each other, from 0 to 1. An author is verified once it has correctly predicted
    /// this peer's own outcomes. The more authors are verified, the less the votes of unverified authors count. Fake identities therefore gain nothing by
    /// confirming each other.
    /// </summary>
    double GetWitnessWeight(string peerId);

    /// <summary>Returns a provider's reputation, from 0 to 1. An unknown provider has a reputation of 0.5.</summary>
    double GetReputation(string peerId);

    /// <summary>Returns true if the peer has failed calls, negative ratings or false claims on record.</summary>
    bool HasNegativeEvidence(string peerId) => GetReputation(peerId) != ProviderScore.Unknown;
}
