using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>A lesson from feedback, as the selection sees it.</summary>
/// <param name="Id">The lesson's ID.</param>
/// <param name="Tokens">The size of its text.</param>
/// <param name="Evidence">The circle's checks.</param>
internal sealed record Contender(string Id, int Tokens, CheckEvidence Evidence)
{
    /// <summary>The IDs of the lessons that this lesson replaces once it is active.</summary>
    public IReadOnlyList<string> Replaces { get; init; } = [];

    /// <summary>The reason that only a person can activate the lesson, or null.</summary>
    public string? HeldReason { get; init; }

    /// <summary>Whether a person has activated the lesson.</summary>
    public bool IsApproved { get; init; }

    /// <summary>Whether a person has rejected the lesson. Its runs then mark the lessons that repeat it.</summary>
    public bool IsRejected { get; init; }
}

/// <summary>The stage that the checks give a lesson, and their sum.</summary>
internal sealed record Selection(LessonStage Stage, CheckCounts Counts)
{
    /// <summary>The ID of the active lesson that replaces this lesson, or null.</summary>
    public string? ReplacedBy { get; init; }

    /// <inheritdoc cref="Contender.IsApproved"/>
    public bool IsApproved { get; init; }
}

/// <summary>
/// Selects a playbook's lessons from feedback: the best first, then only those that add to them (ADR-0097). The result does not depend on the order of its
/// input, so all members select the same lessons from the same records.
/// </summary>
internal sealed class PlaybookSelection
{
    private readonly List<Contender> _lessons;
    private readonly Dictionary<string, string> _replacedBy = [];
    private readonly HashSet<(string Peer, long Run)> _rejectedRuns;
    private readonly HashSet<(string Peer, long Run)> _replacedRuns;
    private readonly HashSet<(string Peer, long Run)> _covered = [];
    private int _tokens;

    private PlaybookSelection(IEnumerable<Contender> lessons)
    {
        _lessons =
        [
            .. lessons
                .OrderByDescending(lesson => lesson.IsApproved)
                .ThenBy(lesson => lesson.HeldReason is not null)
                .ThenByDescending(lesson => lesson.Evidence.Gain)
                .ThenBy(lesson => lesson.Id, StringComparer.Ordinal),
        ];
        _rejectedRuns = GetRuns(lesson => lesson.IsRejected);
        foreach (var lesson in _lessons.Where(IsReplacement))
        {
            foreach (var id in lesson.Replaces)
            {
                _replacedBy.TryAdd(id, lesson.Id);
            }
        }

        _replacedRuns = GetRuns(lesson => _replacedBy.ContainsKey(lesson.Id));
    }

    /// <summary>Returns the stage of each lesson, by its ID.</summary>
    public static Dictionary<string, Selection> Select(IEnumerable<Contender> lessons)
    {
        var selection = new PlaybookSelection(lessons);
        return selection._lessons.ToDictionary(lesson => lesson.Id, selection.Place);
    }

    private HashSet<(string Peer, long Run)> GetRuns(Func<Contender, bool> isIncluded) =>
        [.. _lessons.Where(isIncluded).SelectMany(lesson => lesson.Evidence.Runs)];

    private bool IsReplacement(Contender lesson)
    {
        if (lesson.Replaces.Count == 0 || lesson.IsRejected)
        {
            return false;
        }

        var passes = lesson.HeldReason is null && lesson.Evidence.FindDoubt() is null && !RepeatsRejected(lesson);
        return lesson.IsApproved || (passes && lesson.Evidence.AddsTo(GetRuns(old => lesson.Replaces.Contains(old.Id))));
    }

    private bool RepeatsRejected(Contender lesson) => lesson.Evidence.Runs.Count(_rejectedRuns.Contains) >= 2;

    private Selection Place(Contender lesson)
    {
        var stage = Decide(lesson);
        _tokens += stage.Kind == StageKind.Active ? lesson.Tokens : 0;

        // Held lessons come last, so they only keep their own duplicates away from the person who decides.
        if (stage.Kind == StageKind.Active || (stage.Kind == StageKind.Held && lesson.HeldReason is not null))
        {
            _covered.UnionWith(lesson.Evidence.Runs);
        }

        return new(stage, lesson.Evidence.Counts) { ReplacedBy = _replacedBy.GetValueOrDefault(lesson.Id), IsApproved = lesson.IsApproved };
    }

    // The first row that applies decides.
    private LessonStage Decide(Contender lesson)
    {
        var doubt = lesson.Evidence.FindDoubt();
        var withinBudget =
            _tokens + lesson.Tokens <= CheckLimits.PlaybookTokens
                ? default
                : new LessonStage(StageReasons.AwaitsCheck, $"the playbook has reached its {CheckLimits.PlaybookTokens} tokens. Delete a lesson to make room");
        return lesson switch
        {
            { IsRejected: true } => new(StageReasons.Rejected, "a person rejected it"),
            _ when _replacedBy.ContainsKey(lesson.Id) => new(StageReasons.Replaced),
            { IsApproved: true } => withinBudget,
            { Evidence.IsHarmful: true } => new(StageReasons.FailedCheck, "it would change more accepted runs than failed ones"),
            _ when doubt is null && IsDuplicate(lesson) => new(StageReasons.FailedCheck, "it adds nothing to other lessons"),
            { HeldReason: { } reason } => new(StageReasons.AwaitsPerson, $"{reason}, so it awaits a person's approval"),
            _ when RepeatsRejected(lesson) => new(
                StageReasons.AwaitsPerson,
                "it is about the same runs as a rejected lesson, so it awaits a person's approval"
            ),
            _ when doubt is null => withinBudget,
            { Evidence.IsExhausted: true } => new(StageReasons.FailedCheck, "the checks found no gain"),
            _ => new(StageReasons.AwaitsCheck, doubt),
        };
    }

    // The duplicates of a replaced lesson must not take its place.
    private bool IsDuplicate(Contender lesson) => !lesson.Evidence.AddsTo(IsReplacement(lesson) ? _covered : [.. _covered, .. _replacedRuns]);
}
