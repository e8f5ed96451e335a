namespace Hyperspace.Contracts.SelfImproving;

/// <summary>The four stages of a lesson. Agents receive only active lessons.</summary>
public enum StageKind
{
    /// <summary>Agents receive the lesson.</summary>
    Active,

    /// <summary>The lesson waits for a person. No count releases it.</summary>
    Held,

    /// <summary>The lesson waits for more rated runs in its favor.</summary>
    Candidate,

    /// <summary>The lesson stays listed, but is out of use.</summary>
    Retired,
}

/// <summary>The facts that decide a lesson's stage. Several can apply.</summary>
[Flags]
public enum StageReasons
{
    /// <summary>Nothing restricts the lesson.</summary>
    None = 0,

    /// <summary>A newer lesson replaces the lesson.</summary>
    Replaced = 1,

    /// <summary>Several people, and most voters, rated the lesson as wrong, or the votes favor the lesson that it corrects.</summary>
    Outvoted = 2,

    /// <summary>The curator found that the lesson may be unsafe or unfounded.</summary>
    AwaitsPerson = 4,

    /// <summary>The reader's checkout lacks a file that the lesson names.</summary>
    MissingFile = 16,

    /// <summary>The latest rated runs do not support the lesson.</summary>
    AwaitsCheck = 32,

    /// <summary>No admin of the circle has approved the lesson yet. Only its author has it, and the author's agents need it immediately.</summary>
    AwaitsReview = 64,

    /// <summary>The lesson ranks last: most of its ratings say that it is wrong, or the user wrote it and rated it as wrong.</summary>
    Disputed = 128,

    /// <summary>A person rejected the lesson, or another lesson about the same error.</summary>
    Rejected = 256,

    /// <summary>The lesson is obsolete, or its corrections were withdrawn.</summary>
    FailedCheck = 512,

    /// <summary>The holdout found that the lesson's playbook does harm.</summary>
    Suspended = 1024,

    /// <summary>The lesson came after the time at which its playbook is frozen.</summary>
    Frozen = 2048,

    /// <summary>The lesson was derived from runs, and no admin of the circle has approved it yet.</summary>
    DerivedAwaitsReview = 4096,
}

/// <summary>A lesson's stage and the reasons for it. The default value is an active lesson without restrictions.</summary>
/// <param name="Reasons">All reasons that apply.</param>
/// <param name="Explanation">A clause that completes "because …" for the deciding reason, or null if the reason's name suffices.</param>
public readonly record struct LessonStage(StageReasons Reasons, string? Explanation = null)
{
    // The first row whose reason applies decides.
    private static readonly (StageReasons Reason, StageKind Kind, string? Name)[] Rules =
    [
        (StageReasons.Rejected, StageKind.Retired, "rejected"),
        (StageReasons.Replaced, StageKind.Retired, "replaced"),
        (StageReasons.Outvoted, StageKind.Retired, "outvoted"),
        (StageReasons.FailedCheck, StageKind.Retired, "failed-check"),
        (StageReasons.AwaitsPerson, StageKind.Held, "awaits-person"),
        (StageReasons.MissingFile, StageKind.Retired, "missing-file"),
        (StageReasons.Suspended, StageKind.Retired, "suspended"),
        (StageReasons.Frozen, StageKind.Held, "frozen"),
        (StageReasons.DerivedAwaitsReview, StageKind.Held, "awaits-review"),
        (StageReasons.AwaitsCheck, StageKind.Candidate, "awaits-check"),
        (StageReasons.AwaitsReview, StageKind.Active, "awaits-review"),
        (StageReasons.Disputed, StageKind.Active, "disputed"),
    ];

    /// <summary>The stage.</summary>
    public StageKind Kind => Decide().Kind;

    /// <summary>The one reason that decides the stage.</summary>
    public StageReasons Reason => Decide().Reason;

    /// <summary>The stage's name in the API.</summary>
    public string Status => Kind.ToString().ToLowerInvariant();

    /// <summary>The deciding reason's name in the API, or null if nothing restricts the lesson.</summary>
    public string? ReasonName => Decide().Name;

    /// <summary>Returns whether a reason applies, even if another one decides.</summary>
    public bool Has(StageReasons reason) => (Reasons & reason) != StageReasons.None;

    /// <summary>Adds a reason. The explanation is kept only if that reason decides the stage.</summary>
    public LessonStage Because(StageReasons reason, string? explanation = null)
    {
        var next = this with { Reasons = Reasons | reason };
        return next.Reason == Reason ? next : next with { Explanation = explanation };
    }

    private (StageReasons Reason, StageKind Kind, string? Name) Decide()
    {
        foreach (var rule in Rules)
        {
            if (Has(rule.Reason))
            {
                return rule;
            }
        }

        return (StageReasons.None, StageKind.Active, null);
    }
}
