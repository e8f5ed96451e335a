namespace Hyperspace.Actors.Network.Reputation;

/// <summary>The limits on the amount of reputation data that a peer retains, publishes and fetches.</summary>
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
    /// The maximum number of strangers, and of ratings by strangers, that are persisted in a snapshot or in the events after it. Further evidence is held
    /// only in memory. Strangers that this peer has called or rated are exempt.
    /// </summary>
    public const int MaxStoredStrangerEntries = 256;

    /// <summary>The maximum number of journal writes that strangers' evidence can cause between two snapshots.</summary>
    public const int MaxStrangerWrites = 12;

    /// <summary>The number of calls whose arguments a provider can reject before further rejections count as failures.</summary>
    public const int MaxRejections = 3;

    /// <summary>The number of answers that offset one rejection. A provider can therefore reject every fifth call without harm.</summary>
    public const int AnswersPerRejection = 4;

    /// <summary>The maximum number of automatic public ratings in 24 hours.</summary>
    public const int MaxAutomaticRatingsPerDay = 16;

    /// <summary>The maximum number of public ratings by agents in 24 hours. Further ratings count only locally.</summary>
    public const int MaxAgentRatingsPerDay = 32;

    /// <summary>The maximum number of payees for which this peer keeps its ratings in the index. Each payee requires a daily renewal.</summary>
    public const int MaxPublishedPayees = 96;

    /// <summary>The part of <see cref="MaxPublishedPayees"/> that automatic ratings can fill.</summary>
    public const int MaxAutomaticPayees = 64;

    /// <summary>The maximum number of ratings that an index peer stores for one payee or author.</summary>
    public const int MaxRatingsPerKey = 64;

    /// <summary>The number of best-ranked strangers in a search result whose ratings are fetched.</summary>
    public const int MaxFetchedCandidates = 4;

    /// <summary>
    /// The number of most trusted authors whose ratings are fetched by author key. This happens when a payee has more ratings than one read returns.
    /// </summary>
    public const int MaxFetchedAuthors = 16;

    /// <summary>The maximum size of the ratings that one read returns for a payee or an author, in bytes.</summary>
    public const int MaxFetchBytesPerKey = 12_000;

    /// <summary>The daily budget for background reads, in bytes, including lookups and duplicates.</summary>
    public const int MaxFetchBytesPerDay = 4_000_000;

    /// <summary>The maximum number of providers whose reputation topics this peer follows.</summary>
    public const int MaxFollowedProviders = 8;

    /// <summary>The daily limit on ratings received on one topic, in bytes. At the limit, this peer leaves the topic.</summary>
    public const int MaxTopicBytesPerDay = 16_000;

    /// <summary>The daily limit on ratings received on all topics, in bytes. At the limit, this peer leaves the topics.</summary>
    public const int MaxFollowBytesPerDay = 64_000;

    /// <summary>The minimum interval between automatic public ratings of one payee, and between similar ratings from the outcomes of runs.</summary>
    public static readonly TimeSpan AutomaticRatingInterval = TimeSpan.FromHours(6);

    /// <summary>The time for which the index stores a rating.</summary>
    public static readonly TimeSpan IndexLifetime = TimeSpan.FromDays(30);

    /// <summary>The minimum interval between background reads of one key.</summary>
    public static readonly TimeSpan RefreshInterval = TimeSpan.FromHours(12);

    /// <summary>The minimum interval before <c>reputation.get</c> reads a key again.</summary>
    public static readonly TimeSpan MinFetchInterval = TimeSpan.FromMinutes(1);

    /// <summary>The maximum time that <c>reputation.get</c> waits for one index read. A request makes at most two reads.</summary>
    public static readonly TimeSpan FetchTimeout = TimeSpan.FromSeconds(8);

    /// <summary>How long this peer stays subscribed to a provider's reputation topic after the last call to that provider.</summary>
    public static readonly TimeSpan FollowDuration = TimeSpan.FromHours(1);
}
