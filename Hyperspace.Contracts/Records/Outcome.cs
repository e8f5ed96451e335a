using Hyperspace.Contracts.Circles;

namespace Hyperspace.Contracts.Records;

/// <summary>The kinds of subjects that have outcomes. The numbers are stored, and 6 and 7 are reserved.</summary>
public enum OutcomeKind
{
    /// <summary>A lesson, by its ID.</summary>
    Lesson = 0,

    /// <summary>A skill, by its ID.</summary>
    Skill = 1,

    /// <summary>A run that was shown as an example, by its ID.</summary>
    Exemplar = 2,

    /// <summary>A tool or another search result, by its capability ID.</summary>
    Tool = 3,

    /// <summary>The worker of a task's step, by its tool ID.</summary>
    Worker = 4,

    /// <summary>The sessions that met an error, by project and signature. They never leave this peer.</summary>
    Failure = 5,

    /// <summary>The deliveries of all lessons from feedback together.</summary>
    Conventions = 8,

    /// <summary>The requests with which a model drew and audited lessons.</summary>
    Reflection = 9,

    /// <summary>The number of steps that a stranger's worker has earned to hold, by its tool ID. It never leaves this peer.</summary>
    Window = 10,
}

/// <summary>The event that followed a choice. The numbers are stored.</summary>
public enum OutcomeResult
{
    /// <summary>The subject was shown or has answered, and nobody has judged the result.</summary>
    Used = 0,

    /// <summary>The work succeeded.</summary>
    Succeeded = 1,

    /// <summary>The work failed.</summary>
    Failed = 2,

    /// <summary>A hook denied an action because of the subject.</summary>
    Denied = 3,

    /// <summary>The agent changed its action after a denial.</summary>
    Changed = 4,

    /// <summary>The user reviewed the subject and found it right, so the earlier outcomes no longer weigh.</summary>
    Confirmed = 5,

    /// <summary>The agent repeated its action after a denial.</summary>
    Repeated = 6,
}

/// <summary>An outcome that was counted on a UTC day, and that a later judgement of its occasion replaces.</summary>
public sealed record EarlierOutcome(DateOnly Day, OutcomeResult Result, bool IsPublic);

/// <summary>One observation: the subject that was chosen or shown, the situation, and the event that followed.</summary>
/// <param name="Kind">The kind of the subject.</param>
/// <param name="Subject">The subject's ID, at most 256 characters.</param>
/// <param name="Result">The event that followed.</param>
/// <param name="Audience">The peers that may learn of the outcome. They must be allowed to know the subject.</param>
public sealed record Outcome(OutcomeKind Kind, string Subject, OutcomeResult Result, Audience Audience)
{
    /// <summary>The query for which a tool was chosen. Only hashes of its words are stored or shared.</summary>
    public string Situation { get; init; } = "";

    /// <summary>The ID of the step or context, or null. A later outcome of the same subject and occasion replaces this one, unless it is only a use.</summary>
    public string? Occasion { get; init; }

    /// <summary>The caller's judgement of an occasion, from 0 to 1, or null if the result is all that is known.</summary>
    public double? Score { get; init; }

    /// <summary>Whether the subject failed without an answer, so that the score is no judgement of its quality.</summary>
    public bool IsError { get; init; }

    /// <summary>How specific a judgement is. It never replaces one with a higher value.</summary>
    public int Precedence { get; init; } = 1;

    /// <summary>Whether strangers may learn of the judgement, as part of a rating of the subject's provider.</summary>
    public bool IsPublic { get; init; }

    /// <summary>The occasion's earlier outcome, or null. The log remembers only its latest occasions, and relies on this for an older one.</summary>
    public EarlierOutcome? Replaces { get; init; }

    /// <summary>Returns the result for a success or a failure.</summary>
    public static OutcomeResult ResultOf(bool isSuccess) => isSuccess ? OutcomeResult.Succeeded : OutcomeResult.Failed;

    /// <summary>Returns the result for a score from 0 to 1, or for no judgement. A score of 0.5 is neither a success nor a failure.</summary>
    public static OutcomeResult ResultOf(double? score) => score is null or 0.5 ? OutcomeResult.Used : ResultOf(score > 0.5);
}
