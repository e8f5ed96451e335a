using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Actors.Learning.Delivery.Caveats;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>The reasons that an occasion may have to omit a lesson.</summary>
[Flags]
internal enum Caveats
{
    None = 0,

    /// <summary>The lesson awaits a person's approval, or its writer had read a stranger's text.</summary>
    Held = 1,

    /// <summary>The lesson's writer had read a web page.</summary>
    Web = 2,

    /// <summary>The lesson awaits an admin's review, so only its author has it.</summary>
    Unreviewed = 4,

    /// <summary>The lesson was rated wrong more often than helpful.</summary>
    Disputed = 8,

    /// <summary>The lesson was derived from runs.</summary>
    Generated = 16,

    /// <summary>The lesson belongs to a project in which the reader does not work.</summary>
    OtherProject = 32,

    /// <summary>Agents mostly repeat the actions that the lesson stops, and no person wrote or confirmed it.</summary>
    Overridden = 64,

    /// <summary>The lesson is a publisher's, and arrived through a subscription.</summary>
    Subscribed = 128,
}

/// <summary>The lessons that an occasion may deliver. Only the reflector receives lessons that are not active.</summary>
/// <param name="Accepted">The caveats that a delivered lesson may have.</param>
/// <param name="MaxLessons">The maximum number of lessons.</param>
/// <param name="MaxTokens">The maximum size of the lessons with their headers.</param>
internal sealed record DeliveryRule(Caveats Accepted, int MaxLessons = int.MaxValue, int MaxTokens = int.MaxValue)
{
    private const Caveats AnyAdvice = Web | Unreviewed | Disputed | Generated | OtherProject | Overridden | Subscribed;

    /// <summary>The playbook of the reader's task type.</summary>
    public Playbook? Playbook { get; init; }

    private Occasion? Moment { get; init; }

    /// <summary>Returns the rule of an occasion.</summary>
    public static DeliveryRule For(Occasion occasion) => GetRow(occasion) with { Moment = occasion };

    private static DeliveryRule GetRow(Occasion occasion) =>
        occasion switch
        {
            Occasion.Denial => new(Unreviewed, DeliveryLimits.MaxTriggeredLessons),
            Occasion.Triggered => new(Web | Unreviewed | Generated | Overridden, DeliveryLimits.MaxTriggeredLessons),
            Occasion.Opening => new(Web | Unreviewed | Overridden, MaxTokens: DeliveryLimits.OpeningTokens),
            Occasion.Prompt or Occasion.Failure => new(AnyAdvice, RecallLimits.MaxHookLessons, DeliveryLimits.MatchTokens),
            Occasion.NetworkTool => new(AnyAdvice & ~Subscribed),
            Occasion.Run or Occasion.Feed => new(AnyAdvice),
            Occasion.Reflection => new((AnyAdvice & ~(Web | Subscribed)) | Held),
            Occasion.Recall => new(AnyAdvice | Held),
            _ => throw new ArgumentOutOfRangeException(nameof(occasion)),
        };

    /// <summary>Returns the caveats of a lesson for a reader in a scope, or in the lesson's own project if the scope is null.</summary>
    public static Caveats GetCaveats(LessonInfo lesson, ProjectScope? scope)
    {
        var isVouchedFor = lesson.Origin == TextOrigin.Person || lesson.Evidence.IsConfirmedByPerson;
        return When(lesson.IsQuarantined, Held)
            | When(lesson.Origin == TextOrigin.Web, Web)
            | When(lesson.Stage.Has(StageReasons.AwaitsReview), Unreviewed)
            | When(lesson.Stage.Has(StageReasons.Disputed), Disputed)
            | When(lesson.IsSubscribed, Subscribed)
            | When(lesson.IsGenerated, Generated)
            | When(lesson.Project is not null && scope?.IsInProject(lesson.Project) == false, OtherProject)
            | When(lesson.Evidence.Observed.IsOverridden && !isVouchedFor, Overridden);

        static Caveats When(bool applies, Caveats caveat) => applies ? caveat : None;
    }

    /// <summary>Returns whether a reader may receive a lesson that is in its scope.</summary>
    public bool Admits(LessonInfo lesson, LessonReader reader) =>
        (!lesson.IsGenerated || lesson.TaskType == Moment?.DerivedFrom)
        && (lesson.TenantId.Length == 0 || lesson.TaskType == Moment?.DerivedFrom || Moment is Occasion.Recall || reader.Scope.IsTenantOf(lesson.TenantId))
        && (!lesson.IsSubscribed || lesson.TaskType == Moment?.DerivedFrom || Moment is Occasion.Recall)
        && (GetCaveats(lesson, reader.Scope) & ~Accepted) == None
        && (Moment is Occasion.Reflection ? MayReflectOn(lesson, reader.AnswersTo) : MayReceive(lesson, reader));

    // A freeze also covers other task types' lessons. An answer that leaves the peer must not bypass a circle's review.
    private bool MayReceive(LessonInfo lesson, LessonReader reader) =>
        lesson.IsDelivered
        && MayReach(lesson, reader.AnswersTo)
        && (reader.AnswersTo.IsPrivate || !lesson.Stage.Has(StageReasons.AwaitsReview))
        && (Playbook is null || lesson.TaskType == Playbook.TaskType || !Playbook.FreezesOut(lesson, reader.Scope));

    private static bool MayReach(LessonInfo lesson, Audience audience) => audience.IsPrivate || lesson.Audience.IsPublic || lesson.Audience == audience;

    // A new lesson can repeat a known one, so that one must have been meant for the audience, and must not rest on a stranger's text.
    private static bool MayReflectOn(LessonInfo lesson, Audience audience)
    {
        if (lesson.IsDelivered)
        {
            return MayReach(lesson, audience) && !GetCaveats(lesson, scope: null).HasFlag(Held);
        }

        var wasShared = lesson.HeldFor == audience || (lesson.Stage.Has(StageReasons.Rejected) && lesson.Audience.Owner == audience.Owner);
        return lesson is { IsGenerated: true, ReplacedBy: null, Origin: < TextOrigin.Web } && (wasShared || MayReach(lesson, audience));
    }
}
