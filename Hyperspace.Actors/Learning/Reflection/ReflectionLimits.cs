namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Limits of the lessons that a peer draws from its own runs.</summary>
public static class ReflectionLimits
{
    /// <summary>The number of recent runs with failed calls that the reflector compares. Older runs stay stored.</summary>
    public const int MaxRuns = 256;

    /// <summary>The number of recent runs with the same failure after which that failure is no longer new.</summary>
    public const int MaxRepeats = 3;

    /// <summary>The number of characters after which a prompt takes no further run.</summary>
    public const int MaxBatchLength = 16_000;

    /// <summary>The maximum number of current lessons in a prompt.</summary>
    public const int MaxKnownLessons = 32;

    /// <summary>The maximum number of lessons that are read from one answer.</summary>
    public const int MaxProposals = 12;

    /// <summary>The maximum number of characters in a proposed lesson.</summary>
    public const int MaxLessonLength = 600;

    /// <summary>The maximum number of facts about one tool, so that they leave space for other lessons.</summary>
    public const int MaxFactsPerTool = 8;

    /// <summary>The output limit of a reflection, including a model's reasoning. It is raised for a model whose answer is cut off.</summary>
    public const int MaxAnswerTokens = 4_000;

    /// <summary>The time for which one of the peer's own requests waits for a busy model. Later attempts follow.</summary>
    public static readonly TimeSpan MaxWait = TimeSpan.FromMinutes(1);

    /// <summary>The time after which the runs of an unanswered or failed reflection are offered again.</summary>
    public static readonly TimeSpan AnswerTimeout = TimeSpan.FromMinutes(5);
}
