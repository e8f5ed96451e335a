namespace Hyperspace.Actors.Reputation;

/// <summary>The limits on the amount of reputation data that a peer retains.</summary>
internal static class ReputationLimits
{
    /// <summary>The maximum number of tracked peers. The peers about which there is the least evidence are evicted first.</summary>
    public const int MaxPeers = 10_000;

    /// <summary>The maximum number of ratings for all peers combined.</summary>
    public const int MaxRatings = 16_384;

    /// <summary>
    /// The maximum number of receipts that are kept for this peer's payments. A receipt is needed to publish a rating of the call. The oldest receipts are
    /// evicted first.
    /// </summary>
    public const int MaxReceipts = 512;

    /// <summary>
    /// The maximum number of strangers, and of ratings by strangers, in a snapshot or in the events that follow it. Further evidence is held in memory. Peers
    /// that this peer has called or rated do not count.
    /// </summary>
    public const int MaxStoredStrangerEntries = 256;

    /// <summary>The maximum number of journal writes that strangers' evidence can cause between two snapshots.</summary>
    public const int MaxStrangerWrites = 12;
}
