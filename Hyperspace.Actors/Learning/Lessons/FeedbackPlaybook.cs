using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Reports that a playbook's lessons from feedback, its checks or its counts have changed.</summary>
internal sealed record PlaybookChanged(PlaybookKey Key);

/// <summary>The state of one playbook's lessons from feedback, as every member derives it from the circle's records.</summary>
/// <param name="Control">A person's latest decision about the playbook.</param>
/// <param name="Holdout">The comparison of runs with and without the lessons.</param>
/// <param name="Selections">The stage that the checks give each lesson, by its ID.</param>
internal sealed record FeedbackPlaybook(PlaybookControl Control, HoldoutResult Holdout, IReadOnlyDictionary<string, Selection> Selections)
{
    /// <summary>The stage of a lesson that came after its playbook was frozen.</summary>
    public static readonly LessonStage Frozen = new(StageReasons.Frozen, "its playbook is frozen. Run 'hyperspace playbook resume'");

    /// <summary>A playbook without records.</summary>
    public static FeedbackPlaybook Empty { get; } = new(new(), HoldoutResult.Empty, new Dictionary<string, Selection>());

    /// <summary>Whether feedback changes nothing until a person resumes the playbook.</summary>
    public bool IsPaused => Control.FrozenMs > 0 || Holdout.Verdict == HoldoutVerdict.Harm;

    /// <summary>Returns a lesson with its stage and its counts.</summary>
    public BulletView Apply(BulletView lesson)
    {
        var selection = Selections.GetValueOrDefault(lesson.Id) ?? new(new(StageReasons.AwaitsCheck), new(0, 0, 0, 0));
        var stage = GetStage(lesson.Id, selection.Stage);
        return lesson.Because(stage.Reasons, stage.Explanation) with
        {
            ReplacedBy = lesson.ReplacedBy ?? (stage.Has(StageReasons.Replaced) ? selection.ReplacedBy : null),
            Evidence = lesson.Evidence with { Check = selection.Counts },
        };
    }

    private LessonStage GetStage(string id, LessonStage selected)
    {
        var stage = selected switch
        {
            _ when Control.FrozenMs == 0 || selected.Has(StageReasons.Rejected) => selected,
            _ when Control.Lessons.Contains(id) => default,
            { Kind: StageKind.Active } => Frozen,
            _ => selected,
        };
        return stage.Kind == StageKind.Active && Holdout.Verdict == HoldoutVerdict.Harm
            ? new(
                StageReasons.Suspended,
                "runs with its playbook did worse than runs without it. Delete the wrong lessons, then run 'hyperspace playbook resume'"
            )
            : stage;
    }
}
