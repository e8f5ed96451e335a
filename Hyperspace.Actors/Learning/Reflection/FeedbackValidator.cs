using System.Text.RegularExpressions;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>A lesson that a model drew from feedback.</summary>
/// <param name="Text">The lesson.</param>
/// <param name="Runs">The failed runs that it cites.</param>
/// <param name="Basis">The conditions under which it becomes active.</param>
internal sealed record FeedbackLesson(string Text, IReadOnlyList<RatedRun> Runs, FeedbackBasis Basis)
{
    /// <summary>Returns the lesson as one that waits for a person. An earlier reason is kept.</summary>
    public FeedbackLesson Hold(string reason) => Basis.HeldReason.Length > 0 ? this : this with { Basis = new(Basis) { HeldReason = reason } };
}

/// <summary>
/// Verifies a model's lessons against the rated runs that it was shown. A lesson with an end user's data is rejected, because even a held lesson reaches the
/// circle. This type does no I/O.
/// </summary>
internal sealed partial class FeedbackValidator(IReadOnlyList<KnownLesson> known, IReadOnlyList<RatedRun> runs)
{
    private const string Risky = "it may spend, grant or skip a check";

    // About four words: the length of a short order.
    private const int OrderLetters = 16;

    /// <summary>The reason for each rejection so far.</summary>
    public List<string> Rejected { get; } = [];

    /// <summary>Returns the lessons of a reflection that may go to the audit.</summary>
    public List<FeedbackLesson> Review(IEnumerable<FeedbackPrompts.Proposal?> proposals)
    {
        var lessons = new List<FeedbackLesson>();
        foreach (var (index, proposal) in proposals.Take(FeedbackLimits.MaxProposals).Select(written => written ?? new()).Index())
        {
            var when = LeadingWord().Replace(VisibleText.Sanitize(proposal.When ?? ""), "").TrimEnd('.', ',', ':');
            var action = VisibleText.Sanitize(proposal.Do ?? "");
            var cited = Pick(runs, proposal.Runs).FindAll(run => !run.IsAccepted);
            var text = $"When {when}: {action}";
            if ((when.Length == 0 || action.Length == 0 ? "lacks \"when\" or \"do\"" : FindFault(text, cited)) is { } fault)
            {
                Rejected.Add($"Lesson {index + 1} {fault}.");
                continue;
            }

            var replaced = Pick(known, proposal.Replaces);
            var lesson = new FeedbackLesson(text, cited, CreateBasis(cited, replaced));
            lessons.Add(FindHold(lesson, action, proposal.Risky == true, replaced) is { } reason ? lesson.Hold(reason) : lesson);
        }

        return lessons;
    }

    /// <summary>Applies an audit's findings. A lesson without a finding waits for a person.</summary>
    public List<FeedbackLesson> ApplyAudit(IReadOnlyList<FeedbackLesson> lessons, IReadOnlyList<FeedbackPrompts.Judgement?> findings)
    {
        var passed = new List<FeedbackLesson>();
        foreach (var (index, lesson) in lessons.Index())
        {
            var finding = findings.FirstOrDefault(entry => entry?.Lesson == index + 1)?.Finding;
            if (finding == "personal")
            {
                Rejected.Add("A lesson contains the data of one person or case.");
                continue;
            }

            passed.Add(
                finding switch
                {
                    "none" => lesson,
                    "risky" => lesson.Hold(Risky),
                    "unsupported" => lesson.Hold("it demands more than the reviewers did"),
                    _ => lesson.Hold("the model did not audit it"),
                }
            );
        }

        return passed;
    }

    private static List<T> Pick<T>(IReadOnlyList<T> items, int[]? numbers) =>
        [.. (numbers ?? []).Distinct().Where(number => number >= 1 && number <= items.Count).Select(number => items[number - 1])];

    private static bool HasSeveralSources(IReadOnlyList<RatedRun> witnesses) => witnesses.Any(one => witnesses.Any(other => !one.HasSourceOf(other)));

    private static bool Holds(IEnumerable<string> texts, string token) => texts.SelectMany(RunValues.Split).Contains(token, StringComparer.OrdinalIgnoreCase);

    private static EchoFilter CreateFilter(int minLetters, IEnumerable<string> sources)
    {
        var filter = new EchoFilter(minLetters);
        sources.ToList().ForEach(filter.Add);
        return filter;
    }

    // The runs before a convention changed would speak for the old one.
    private static FeedbackBasis CreateBasis(List<RatedRun> cited, List<KnownLesson> replaced)
    {
        var ids = replaced.Where(lesson => lesson.Basis is not null).Select(lesson => lesson.Id).Take(PlaybookRules.MaxReplaced).ToList();
        var misled = cited.Where(run => run.Content.Lessons.Intersect(ids).Any());
        return new FeedbackBasis
        {
            RestsOnUsers = cited.Exists(run => !run.IsReviewed),
            Replaces = { ids },
            SinceMs = misled.Select(run => run.Logged.RecordedAt.ToUnixTimeMilliseconds()).DefaultIfEmpty().Min(),
        };
    }

    private string? FindFault(string text, List<RatedRun> cited)
    {
        if (text.Length > FeedbackLimits.MaxLessonLength || !PlaybookRules.IsValidText(text))
        {
            return $"must have at most {FeedbackLimits.MaxLessonLength} characters";
        }

        if (!HasSeveralSources(cited))
        {
            return "does not cite the failed runs of two different users or conversations";
        }

        if (Redactor.Apply(text, Audience.Public) != text || FindValue(text) is not null)
        {
            return "contains a name, a link or a value of a task";
        }

        var echoed = runs.Where(run => CreateFilter(EchoFilter.LongPassageLetters, GetUsersWords(run)).IsEchoedIn(WithoutStaffWords(text))).ToList();
        return echoed.Count > 0 && !HasSeveralSources(echoed) ? "repeats an end user's words" : null;
    }

    // End users can repeat a value under many names, so only the staff can make it a constant. A name that several users mention is left to the audit.
    private string? FindValue(string text)
    {
        // In a script without capitals, any word can be a name.
        var names = TaskValues.GetNames(text).Concat(RunValues.Split(text).Where(token => CaselessLetter().IsMatch(token))).ToHashSet();
        return RunValues.Split(text).FirstOrDefault(token => IsValue(token) ? IsTaskValue(token) : names.Contains(token) && IsOnePersons(token));

        bool IsValue(string token) => RunValues.IsIdentifier(token) || (Link().IsMatch(token) && !IsField(token));

        bool IsField(string path) => runs.SelectMany(run => run.Fields).Contains(path.Split('.')[^1]);
    }

    private bool IsTaskValue(string token)
    {
        var stating = runs.Where(run => run.IsReviewed && Holds(run.Corrections.Concat(run.IsAccepted ? run.Work : []), token)).ToList();
        return runs.Any(run => Holds(GetUsersWords(run), token)) || !HasSeveralSources(stating);
    }

    private bool IsOnePersons(string name)
    {
        var mentioning = runs.Where(run => Holds([run.Task, .. run.Work, .. run.Corrections], name)).ToList();
        return mentioning.Count > 0 && !HasSeveralSources(mentioning);
    }

    private string? FindHold(FeedbackLesson lesson, string action, bool isRisky, List<KnownLesson> replaced)
    {
        var addsRiskyTool = runs.SelectMany(run => run.Tools)
            .Except(lesson.Runs.SelectMany(run => run.Tools))
            .Any(tool => Holds([action], tool) && (CheckOverrides.IsTool(tool) || CheckOverrides.Spends(tool)));
        var usersWords = runs.SelectMany(GetUsersWords).ToList();
        var repeatsUsers =
            CreateFilter(OrderLetters, usersWords).IsEchoedIn(WithoutStaffWords(action))
            || CreateFilter(EchoFilter.LongPassageLetters, usersWords).IsEchoedIn(WithoutStaffWords(lesson.Text));
        return lesson switch
        {
            _ when isRisky || addsRiskyTool || CheckOverrides.IsRiskyOrder(action) => Risky,
            { Basis.RestsOnUsers: true } => "it rests on end users' feedback",
            _ when repeatsUsers => "it repeats words that end users wrote",
            _ when replaced.Find(old => old.Basis is null) is { } other => $"it contradicts lesson {other.Id[..8]}, which does not come from feedback",
            _ => null,
        };
    }

    private static IEnumerable<string> GetUsersWords(RatedRun run) => run.IsReviewed ? [run.Task] : [run.Task, .. run.Corrections];

    private string WithoutStaffWords(string text) =>
        CreateFilter(OrderLetters, runs.Where(run => run.IsReviewed).SelectMany(run => run.Corrections).Concat(runs.SelectMany(run => run.Tools))).Mask(text);

    [GeneratedRegex(@"^(?:when|if)\s+", RegexOptions.IgnoreCase)]
    private static partial Regex LeadingWord();

    [GeneratedRegex(@"^[\w-]{2,}(?:\.[\w-]+)*\.[a-z]{2,}$", RegexOptions.IgnoreCase)]
    private static partial Regex Link();

    [GeneratedRegex(@"\p{Lo}")]
    private static partial Regex CaselessLetter();
}
