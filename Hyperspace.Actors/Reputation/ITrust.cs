namespace Hyperspace.Actors.Reputation;

/// <summary>This peer's trust in other peers, as last computed by the reputation actor. Reads are thread-safe and cost one lookup.</summary>
internal interface ITrust
{
    /// <summary>A counter that increases whenever a weight or a reputation changes. Use it to invalidate cached values that depend on trust.</summary>
    long Version { get; }

    /// <summary>
    /// Returns the weight of an author's experience, from 0 to 1. The weight is 0 for an author that is in quarantine or known to lie, and 1 for this peer.
    /// </summary>
    double GetWeight(string peerId);

    /// <summary>
    /// Returns the earned part of <see cref="GetWeight"/>, from 0 to 1. The result is 0 if the weight is only provisional because no peer can confirm the
    /// author yet.
    /// </summary>
    double GetEarnedWeight(string peerId);

    /// <summary>
    /// Returns the weight of an author's vote on other authors, from 0 to 1. Unverified authors lose this weight as local outcomes verify more authors, so
    /// identities that confirm each other gain nothing.
    /// </summary>
    double GetWitnessWeight(string peerId);

    /// <summary>Returns a provider's reputation, from 0 to 1. An unknown provider has a reputation of 0.5.</summary>
    double GetReputation(string peerId);

    /// <summary>Returns true if the peer has failed calls, negative ratings or false claims on record.</summary>
    bool HasNegativeEvidence(string peerId) => GetReputation(peerId) != ProviderScore.Unknown;
}
