namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Limits of the lessons that a peer draws from feedback.</summary>
public static class FeedbackLimits
{
    /// <summary>The number of the latest runs of each kind from which a batch is chosen. Older unread runs follow when those are read.</summary>
    public const int MaxRuns = 256;

    /// <summary>The maximum number of corrected or failed runs in one reflection. The same limit applies to the other new runs.</summary>
    public const int MaxBatchRuns = 48;

    /// <summary>The number of corrected or failed runs that start a reflection once their playbook has spent 40 % of the day's tokens.</summary>
    public const int BusyBatchRuns = 16;

    /// <summary>The maximum number of similar runs that a reflection sees again.</summary>
    public const int MaxEarlierRuns = 12;

    /// <summary>The maximum size of a prompt, in tokens. It is halved for the day when the model cannot handle it.</summary>
    public const int MaxPromptTokens = 12_000;

    /// <summary>The size below which a prompt is not halved, in tokens.</summary>
    public const int MinPromptTokens = 1_500;

    /// <summary>The maximum number of a playbook's runs that are set aside, because the model fails on each alone.</summary>
    public const int MaxRefusedRuns = 64;

    /// <summary>The maximum number of new lessons that are read from one answer.</summary>
    public const int MaxProposals = 64;

    /// <summary>The maximum number of characters in a lesson.</summary>
    public const int MaxLessonLength = 500;

    /// <summary>The output limit of a request, including a model's reasoning. It is raised for a model whose answer is cut off.</summary>
    public const int MaxAnswerTokens = 8_000;

    /// <summary>The time for which a correction waits for others, unless the application flushes.</summary>
    public static readonly TimeSpan BatchDelay = TimeSpan.FromSeconds(25);

    /// <summary>The time after which a batch is read however small it is. For bare ratings, it doubles after a fruitless reflection.</summary>
    public static readonly TimeSpan MaxDelay = TimeSpan.FromHours(1);
}
