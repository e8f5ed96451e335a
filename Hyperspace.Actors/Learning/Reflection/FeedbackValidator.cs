using System.Text.RegularExpressions;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Contracts.SelfImproving;
using Side = Hyperspace.Contracts.Wire.CountedRun.Types.Side;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A reflection's findings about one lesson.</summary>
/// <param name="Runs">The runs for and against the lesson.</param>
/// <param name="Replaced">The lessons that it replaces.</param>
internal sealed record LessonChange(IReadOnlyList<(RatedRun Run, Side Side)> Runs, IReadOnlyList<KnownLesson> Replaced)
{
    /// <summary>The corrected or failed runs that the lesson would have put right.</summary>
    public List<RatedRun> Grounds => [.. Runs.Where(counted => counted is { Side: Side.For, Run.Logged.IsFaulted: true }).Select(counted => counted.Run)];
}

/// <summary>A lesson that a model drew from feedback.</summary>
/// <param name="Text">The lesson.</param>
/// <param name="Change">Its runs, and the lessons that it replaces.</param>
/// <param name="HeldReason">The reason that it waits for a person, or null.</param>
internal sealed record FeedbackLesson(string Text, LessonChange Change, string? HeldReason = null)
{
    /// <summary>Whether the lesson stays on this peer until a person approves it.</summary>
    public bool IsConfidential { get; init; }

    /// <summary>Whether the lesson has the words of a risky order, or adds a risky tool. It is then held, unless the audit finds it restrictive.</summary>
    public bool MayBeRisky { get; init; }

    /// <summary>The reviewers' corrections on which the lesson rests.</summary>
    public IEnumerable<string> Corrections => Change.Grounds.Where(run => run.Logged.IsReviewed).SelectMany(run => run.Logged.Corrections);

    public string GetId(string taskType) => PlaybookRules.ComputeBulletId(taskType, PlaybookSections.Feedback, Text);
}

/// <summary>Verifies the answers to a reflection and to its audit, and collects what may be saved. This type does no I/O.</summary>
internal sealed partial class FeedbackValidator(FeedbackBatch batch)
{
    private readonly Dictionary<RatedRun, string> _reasons = [];

    public FeedbackBatch Batch => batch;

    /// <summary>The findings about current lessons.</summary>
    public List<(KnownLesson Lesson, LessonChange Change)> Changes { get; } = [];

    /// <summary>The new lessons that await their audit.</summary>
    public List<FeedbackLesson> Unaudited { get; } = [];

    /// <summary>The new lessons to save.</summary>
    public List<FeedbackLesson> Audited { get; } = [];

    /// <summary>The reason for each discarded lesson. It quotes no text.</summary>
    public List<string> Rejected { get; } = [];

    /// <summary>Reads a reflection's answer. Returns false if it has another format.</summary>
    public bool ReadReflection(string answer)
    {
        var proposals = ModelAnswer.Parse<FeedbackPrompts.Proposal>(answer);
        foreach (var proposal in proposals?.OfType<FeedbackPrompts.Proposal>() ?? [])
        {
            if (proposal is { When: null, Do: null, Lesson: { } number })
            {
                Pick(batch.Lessons, [number]).ForEach(lesson => ReadCurrent(lesson, proposal));
            }
            else if (ReadNew(proposal) is { } fault)
            {
                Discard(Pick(batch.Runs, proposal.For), $"A lesson was discarded, because it {fault}.");
            }
        }

        return proposals is not null;
    }

    /// <summary>Reads the audit of the first unaudited lessons. Those without exactly one finding stay. Returns false if none has one.</summary>
    public bool ReadAudit(string answer, int count)
    {
        var findings = FeedbackPrompts.ReadFindings(answer);
        var before = Unaudited.Count;
        foreach (var (index, lesson) in Unaudited[..count].Index())
        {
            switch (findings.GetValueOrDefault(index + 1))
            {
                case "personal":
                    Discard(lesson.Change.Grounds, "A lesson was discarded, because it tells of a private person.");
                    break;
                case "unsupported" when batch.First.IsReviewed:
                    Discard(lesson.Change.Grounds, "A lesson was discarded, because it demands more than the reviewers did.");
                    break;

                // The first finding hides any later one, so an end user's unsupported wish may be confidential too.
                case "confidential"
                or "unsupported":
                    Audited.Add(lesson with { HeldReason = lesson.HeldReason ?? "it tells one party's terms or plans", IsConfidential = true });
                    break;

                // A poor audit finds nothing, so that finding cannot clear a suspicion.
                case "none" when lesson.MayBeRisky:
                case "risky":
                    Audited.Add(lesson with { HeldReason = lesson.HeldReason ?? "it may spend, grant or skip a check" });
                    break;
                case "restrictive" or "none":
                    Audited.Add(lesson);
                    break;
                default:
                    continue;
            }

            Unaudited.Remove(lesson);
        }

        return Unaudited.Count < before;
    }

    /// <summary>Notes why the lesson of some runs is not saved.</summary>
    public void Discard(List<RatedRun> runs, string reason)
    {
        Rejected.Add(reason);
        runs.ForEach(run => _reasons[run] = reason);
    }

    /// <summary>Returns the result for each run that a reviewer corrected or failed. A run that was read before has one only if it supports a lesson.</summary>
    public IEnumerable<Journal.ReadRun> Trace(IEnumerable<LessonInfo> saved)
    {
        var added = Audited.Join(saved, lesson => lesson.GetId(batch.First.Playbook.TaskType), view => view.Id, (lesson, view) => (view.Id, lesson.Change));
        var lessons = added.Concat(Changes.Select(current => (current.Lesson.Id, current.Change))).ToList();
        return from run in batch.Runs
            let ids = lessons.Where(lesson => lesson.Change.Grounds.Contains(run)).Select(lesson => lesson.Id).ToList()
            where run.Logged is { IsReviewed: true, IsFaulted: true } && (ids.Count > 0 || run.Logged.Reading != Runs.Reading.Done)
            select new Journal.ReadRun
            {
                Number = run.Logged.Number,
                Lessons = { ids },
                Reason = _reasons.GetValueOrDefault(run, ""),
            };
    }

    private static List<T> Pick<T>(IReadOnlyList<T> items, int[]? numbers) =>
        [.. (numbers ?? []).Distinct().Where(number => number >= 1 && number <= items.Count).Select(number => items[number - 1])];

    // End users' ratings neither support nor end a reviewer's lesson, and outside text only counts.
    private void ReadCurrent(KnownLesson lesson, FeedbackPrompts.Proposal proposal)
    {
        if (lesson.Basis is null || !(batch.First.IsReviewed || lesson.Basis.RestsOnUsers))
        {
            return;
        }

        var mayEnd = batch.First is { IsReviewed: true, HasOutsideText: false };
        var mayReplace = mayEnd && !lesson.IsPrivate && !lesson.Stage.Has(StageReasons.Rejected);
        var change = ReadChange(mayReplace ? proposal : proposal with { Replaces = null }, lesson);
        if (lesson.Stage.Has(StageReasons.AwaitsPerson))
        {
            change = change with { Replaced = [.. change.Replaced.Where(old => old.Stage.Has(StageReasons.AwaitsPerson))] };
        }

        var latest = change.Runs.LastOrDefault(counted => counted.Side == Side.Against).Run ?? batch.Runs[^1];
        Changes.Add((lesson, mayEnd && proposal.Obsolete is true ? new([(latest, Side.Obsolete)], []) : change));
    }

    // An unrated run only defends a lesson that it received. It may repeat the very mistake that a new lesson ends.
    private LessonChange ReadChange(FeedbackPrompts.Proposal proposal, KnownLesson? current)
    {
        var replaced = Pick(batch.Lessons, proposal.Replaces).Where(old => old != current && !old.IsPrivate).Take(PlaybookRules.MaxReplaced).ToList();
        var rivals = replaced.Select(old => old.Id).Concat(current?.Stage.Kind == StageKind.Candidate ? batch.Lessons.Select(old => old.Id) : []);
        var against = Pick(batch.Runs, proposal.Against).FindAll(run => run.Logged.RatedMs > 0 || run.Content.Lessons.Intersect(rivals).Any());
        var supporting = Pick(batch.Runs, proposal.For).Except(against).Where(run => run.Logged.RatedMs > 0 || run.Content.Lessons.Contains(current?.Id ?? ""));
        return new([.. supporting.Select(run => (run, Side.For)), .. against.Select(run => (run, Side.Against))], replaced);
    }

    private string? ReadNew(FeedbackPrompts.Proposal proposal)
    {
        var condition = LeadingWord().Replace(VisibleText.Sanitize(proposal.When ?? ""), "").TrimEnd('.', ',', ':', ' ');
        var action = batch.Origins.WithFilesAsPaths(VisibleText.Sanitize(proposal.Do ?? ""));
        condition = batch.Origins.WithFilesAsPaths(condition);
        condition = batch.Origins.WithoutHosts(LeadingArticle().Replace(condition, article => article.Value.ToLowerInvariant()));

        // The first word gives an untrusted lesson its own ID, so that it cannot hold back a reviewer's.
        var opening = batch.First is { IsReviewed: true, HasOutsideText: false } ? "When" : "If";
        var lesson = new FeedbackLesson($"{opening} {condition}: {action}", ReadChange(proposal, current: null));
        var rewords = lesson.Change.Replaced.Any(old => old.Basis is not null) && lesson.Change.Grounds.Count == 0;
        var fault = lesson switch
        {
            _ when condition.Length == 0 || action.Length == 0 => "lacks \"when\" or \"do\"",
            _ when lesson.Text.Length > FeedbackLimits.MaxLessonLength || !PlaybookRules.IsValidText(lesson.Text) => "is too long",
            _ when Unaudited.Count >= FeedbackLimits.MaxProposals => $"follows {FeedbackLimits.MaxProposals} others in one answer",
            _ when !(rewords && batch.First.IsReviewed) && !lesson.Corrections.Any() && !RatedRun.HaveSeveralSources(lesson.Change.Grounds) =>
                "cites neither a reviewer's correction nor the failed runs of two users or conversations",
            _ when Redactor.FindCredential(lesson.Text) is not null => "contains a credential",
            _ => batch.Origins.FindFault(condition, action),
        };
        if (fault is null)
        {
            Unaudited.Add(lesson with { HeldReason = FindHold(lesson.Change, action), MayBeRisky = MayBeRisky(lesson.Change, action) });
        }

        return fault;
    }

    private bool MayBeRisky(LessonChange change, string action)
    {
        var addsRiskyTool = batch
            .Runs.SelectMany(run => run.Content.Agent.Tools.Select(ReflectedCall.GetName).Concat(run.Tools))
            .Except(change.Grounds.SelectMany(run => run.Tools))
            .Intersect(RunValues.Split(action))
            .Any(tool => CheckOverrides.IsTool(tool) || CheckOverrides.Spends(tool));
        return addsRiskyTool || CheckOverrides.IsRiskyOrder(LessonOrigins.WithoutLinks(action));
    }

    private string? FindHold(LessonChange change, string action)
    {
        var guarded = change.Replaced.FirstOrDefault(old => old.Basis is null || old.Stage.Has(StageReasons.AwaitsPerson));
        return batch.First switch
        {
            { HasOutsideText: true } => DerivedLesson.OutsideText,
            { IsReviewed: false } => "it rests on end users' feedback",
            _ when batch.Origins.MayRepeatOrder(action) => "it shares words with an end user's message",
            _ when guarded is not null => $"it replaces lesson {guarded.Id[..8]}, which is a person's to decide",
            _ when change.Grounds.Count == 0 && change.Replaced.Any(old => old.Stage.Kind == StageKind.Retired) => "it rewords a retired lesson",
            _ => null,
        };
    }

    [GeneratedRegex(@"^(?:when|if)\s+", RegexOptions.IgnoreCase)]
    private static partial Regex LeadingWord();

    [GeneratedRegex("^(?:An?|The) ")]
    private static partial Regex LeadingArticle();
}
