namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Limits of this peer's runs, and of their feedback.</summary>
public static class RunLogLimits
{
    /// <summary>The number of a playbook's latest corrections whose results a reviewer can see.</summary>
    public const int MaxReadRuns = 256;

    /// <summary>The maximum size of all runs, in bytes. Beyond it, the largest task types lose runs, unrated first. <c>doctor</c> reports that.</summary>
    public const long MaxBytes = 2L * 1024 * 1024 * 1024;

    /// <summary>The number of a task type's latest runs from which this peer's own examples are selected.</summary>
    public const int MaxRankedRuns = 16_384;

    /// <summary>The number of the latest runs with one input that count as earlier attempts.</summary>
    public const int MaxCountedAttempts = 1_023;

    /// <summary>The number of characters that the successful tool results of a conversation's run share. The longest are cut first.</summary>
    public const int MaxResultsLength = 7_000;

    /// <summary>The maximum number of raters of one run.</summary>
    public const int MaxRaters = 16;

    /// <summary>The maximum size of the feedback that one remote tenant seals per day for runs that this peer does not have, in bytes.</summary>
    public const int MaxSealedBytesPerDay = 4 * 1024 * 1024;

    /// <summary>The number of a playbook's first conversations with lessons from feedback that a peer never holds out.</summary>
    public const int TrialConversations = 50;

    /// <summary>The number of days for which the holdout's counts and the changes of a playbook are kept.</summary>
    public const int HistoryDays = 90;

    /// <summary>The time after which a run, its feedback and its copies are deleted, unless <c>retention</c> is shorter.</summary>
    public static readonly TimeSpan RunLifetime = TimeSpan.FromDays(30);

    /// <summary>The time for which feedback waits for the peer that has its run.</summary>
    public static readonly TimeSpan FeedbackLifetime = TimeSpan.FromDays(14);
}
