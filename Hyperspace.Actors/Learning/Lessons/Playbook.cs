using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>An immutable snapshot of a task type's selection and controls, which its <see cref="PlaybookCuratorActor"/> publishes.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="Parts">One part for each circle or private scope that has records. An agent can read several.</param>
internal sealed record Playbook(string TaskType, IReadOnlyList<PlaybookPart> Parts)
{
    private static readonly Selection Unchecked = new(new(StageReasons.AwaitsCheck), new(0, 0, 0));

    /// <summary>Returns the part to which an audience's records belong.</summary>
    public PlaybookPart GetPart(Audience audience) =>
        Parts.FirstOrDefault(part => part.Owner == audience.Owner) ?? new(new PlaybookKey(TaskType, audience).ToOwner());

    /// <summary>Returns the parts whose controls bind a scope's agents.</summary>
    public IEnumerable<PlaybookPart> GetBinding(ProjectScope scope) => Parts.Where(part => part.Binds(scope));

    /// <summary>Returns the comparison that suspends a scope's lessons, or else the one to which its runs count.</summary>
    public HoldoutResult GetHoldout(ProjectScope scope) => (GetBinding(scope).FirstOrDefault(part => part.IsSuspended) ?? GetPart(scope.Audience)).Holdout;

    /// <summary>Returns whether a lesson from feedback can be active in any scope.</summary>
    public bool MayActivate(string id) => Parts.Any(part => part.Kept.Contains(id) || part.Selections.GetValueOrDefault(id)?.Stage.Kind == StageKind.Active);

    /// <summary>Returns the number of recent runs that support a lesson from feedback.</summary>
    public int CountSupport(string id) => Parts.Sum(part => part.Selections.GetValueOrDefault(id)?.Counts.For ?? 0);

    /// <summary>Returns whether a freeze keeps a lesson, of any task type, from this task type's agents.</summary>
    public bool FreezesOut(LessonInfo lesson, ProjectScope scope) => Parts.Any(part => part.FreezesOut(lesson) && part.Binds(scope));

    /// <summary>Returns whether a freeze or a suspension keeps a lesson from a scope's agents, even after an approval.</summary>
    public bool Withholds(LessonInfo lesson, ProjectScope scope) =>
        FreezesOut(lesson, scope) || (PlaybookSections.IsFromFeedback(lesson) && GetBinding(scope).Any(part => part.IsSuspended));

    /// <summary>Returns one of the task type's lessons with the stage that it has for a scope's agents. Every route to a lesson passes here.</summary>
    public LessonInfo Apply(LessonInfo lesson, ProjectScope scope)
    {
        var isFromFeedback = PlaybookSections.IsFromFeedback(lesson);
        var paused = Parts.Where(part => part.IsPaused && part.Binds(scope)).ToList();
        if (lesson.Revision is { } revision && paused.Exists(part => part.UndoesRevision(lesson)))
        {
            lesson = lesson with { Stage = revision.StageBefore, ReplacedBy = null };
        }

        if (isFromFeedback)
        {
            lesson = ApplySelection(lesson, scope, isKept: paused.Exists(part => part.Kept.Contains(lesson.Id)));
        }

        return lesson switch
        {
            { Audience.CircleId: null } when Parts.Any(part => part.IsOrphaned && part.Copy.Rejected.Contains(lesson.Id)) => lesson.Because(
                StageReasons.Rejected,
                "it was taken down in a circle that this peer has left"
            ),
            _ when paused.Count == 0 || !lesson.IsDelivered => lesson,
            _ when isFromFeedback && paused.Exists(part => part.IsSuspended) => lesson.Because(
                StageReasons.Suspended,
                "runs with its playbook did worse than runs without it. Delete the wrong lessons, then run 'hyperspace playbook resume'"
            ),
            _ when FreezesOut(lesson, scope) => lesson.Because(StageReasons.Frozen, "its playbook is frozen. Run 'hyperspace playbook resume'"),
            _ => lesson,
        };
    }

    private LessonInfo ApplySelection(LessonInfo lesson, ProjectScope scope, bool isKept)
    {
        // A private lesson keeps its stage until the circle has decided on it.
        var own = GetPart(scope.Audience).Selections.GetValueOrDefault(lesson.Id);
        var earlier = Parts.Where(part => !part.IsCircle).Select(part => part.Selections.GetValueOrDefault(lesson.Id));
        var selection = own is { Stage.Kind: not StageKind.Candidate } ? own : earlier.Prepend(own).MinBy(known => known?.Stage.Kind) ?? Unchecked;
        var stage = isKept && !selection.Stage.Has(StageReasons.Rejected) ? default : selection.Stage;
        return lesson with
        {
            Stage = (lesson.Stage with { Reasons = lesson.Stage.Reasons & ~StageReasons.AwaitsCheck }).Because(stage.Reasons, stage.Explanation),
            ReplacedBy = lesson.ReplacedBy ?? (stage.Has(StageReasons.Replaced) ? selection.ReplacedBy : null),
            Evidence = lesson.Evidence with { Check = selection.Counts },
        };
    }
}
