namespace Hyperspace.Actors.Network.Records;

/// <summary>The limits of the record store.</summary>
internal static class RecordLimits
{
    /// <summary>
    /// The maximum size of one author's records for one audience, in bytes, history excluded. Further writes are refused, and nothing is evicted. The vectors
    /// of its notes have a second quota of this size.
    /// </summary>
    public const long MaxAuthorBytes = 256L * 1024 * 1024;

    /// <summary>
    /// The maximum size of the history (runs, ratings and settlements) for one audience, in bytes. The largest author's oldest history is evicted.
    /// </summary>
    public const long MaxHistoryBytes = 512L * 1024 * 1024;

    /// <summary>The maximum number of IDs in one record list. A list of this size crosses a limited relay circuit.</summary>
    public const int MaxListedIds = 448;

    /// <summary>The number of days for which outcomes are counted.</summary>
    public const int OutcomeDays = 90;

    /// <summary>The maximum number of one peer's subjects whose outcomes are in memory. Those without recent outcomes stay on disk only.</summary>
    public const int MaxOutcomeSubjects = 8_192;

    /// <summary>The number of usage counts at which a peer publishes them before the day ends. There is one count for each subject, audience and day.</summary>
    public const int DraftUsageCounts = 4_096;

    /// <summary>The maximum number of usage counts that a peer holds while it cannot write them.</summary>
    public const int MaxDraftUsageCounts = 16_384;

    /// <summary>The maximum number of one peer's usage counts in memory. Its further records stay on disk only, and are not counted.</summary>
    public const int MaxUsageCountsPerAuthor = 524_288;

    /// <summary>The maximum length of an outcome's subject, in characters.</summary>
    public const int MaxOutcomeSubjectLength = 256;

    /// <summary>The number of a subject's latest occasions whose scores are kept.</summary>
    public const int MaxOccasions = 64;

    /// <summary>The number of a project's latest sessions in which errors are counted.</summary>
    public const int MaxObservedSessions = 200;

    /// <summary>The time for which records stay on disk, unused, after a removal excluded them. The removal may still turn out to be void.</summary>
    public static readonly TimeSpan WithheldLifetime = TimeSpan.FromDays(30);

    /// <summary>The time for which an author keeps an expired note on disk, unused, because its clock may be fast.</summary>
    public static readonly TimeSpan ExpiredNoteLifetime = TimeSpan.FromDays(30);
}
