namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Limits of the lessons that a peer draws from feedback.</summary>
public static class FeedbackLimits
{
    /// <summary>The number of a task type's latest rated runs on which a model reflects.</summary>
    public const int MaxRuns = 512;

    /// <summary>The maximum number of failed runs in one reflection. The same limit applies to accepted runs.</summary>
    public const int MaxBatchRuns = 64;

    /// <summary>The number of new failed runs that start a reflection or a check. Where many runs fail, a reflection waits for more.</summary>
    public const int MinNewFailures = 8;

    /// <summary>The number of the latest rated runs on which a new candidate is checked.</summary>
    public const int MaxCheckRuns = 256;

    /// <summary>The number of new rated runs that start a check, even if few of them failed.</summary>
    public const int MinNewRuns = 50;

    /// <summary>The number of characters of runs after which a prompt takes no further run.</summary>
    public const int MaxPromptLength = 48_000;

    /// <summary>The maximum number of lessons that a reflection is told about.</summary>
    public const int MaxKnownLessons = 64;

    /// <summary>The maximum number of lessons in one check. Active lessons come first, then the newest.</summary>
    public const int MaxCheckedLessons = 192;

    /// <summary>The maximum number of lessons that are read from one answer.</summary>
    public const int MaxProposals = 24;

    /// <summary>The maximum number of characters in a lesson.</summary>
    public const int MaxLessonLength = 400;

    /// <summary>The maximum number of output tokens of one request, including a model's reasoning.</summary>
    public const int MaxAnswerTokens = 8_000;

    /// <summary>The time after which even a few new runs start a reflection or a check.</summary>
    public static readonly TimeSpan MaxDelay = TimeSpan.FromHours(1);
}
