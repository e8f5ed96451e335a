using System.Text.Json.Nodes;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Runs;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Fits runs, the lessons that may apply to them, and similar runs into one prompt. This type does no I/O.</summary>
internal sealed class FeedbackBatch
{
    // The sentences that this many of the latest runs share are the agent's current prompt.
    private const int PromptWitnesses = 3;

    // A rule for every task shares no word with a batch, so a few written or well supported lessons are always shown.
    private const int GeneralLessons = 3;

    // Even one correction is shown with this many tokens of lessons, and of other runs.
    private const int MinContextTokens = 700;
    private const int LessonTokensPerRun = 80;

    // Lessons already stand for a corrected run that was read before, so only a short one is worth showing again.
    private const int MaxRepeatedRunTokens = 300;

    /// <summary>Composes a batch.</summary>
    /// <param name="due">The runs to read, the most urgent first. At least the first is taken.</param>
    /// <param name="others">The other runs that the model may see, newest first.</param>
    /// <param name="lessons">The playbook's lessons, newest first.</param>
    /// <param name="maxTokens">The prompt's maximum size.</param>
    /// <param name="jobPrompt">The system prompt of a job, whose tasks record none, or null.</param>
    public FeedbackBatch(
        IReadOnlyList<RatedRun> due,
        IReadOnlyList<RatedRun> others,
        IReadOnlyList<KnownLesson> lessons,
        int maxTokens,
        string? jobPrompt = null
    )
    {
        First = due[0].Logged;
        var latest = due.Concat(others).OrderByDescending(run => run.Logged.Number).Take(PromptWitnesses).ToList();
        var current = RatedRun.GetCommonPrompt(latest);
        var agent = FeedbackPrompts.DescribeAgent(jobPrompt ?? string.Concat(current), latest.SelectMany(run => run.Content.Agent.Tools), maxTokens / 4);
        var space = maxTokens - FeedbackPrompts.InstructionTokens - FeedbackPrompts.Measure(agent);
        var lines = new Dictionary<RatedRun, JsonObject>();

        // Any part of a corrected run can hold the deciding fact. Its size earns it no more runs for comparison.
        var dueTokens = Take(due, FeedbackLimits.MaxBatchRuns, space / 2, First.IsFaulted ? space / 2 : RatedRun.UsualTokens);
        dueTokens = Math.Min(dueTokens, lines.Count * RatedRun.UsualTokens);
        lines.TryAdd(due[0], due[0].ToJson(current, space / 2));
        var topics = lines.Keys.Select(GetTopic).ToList();
        var similar = Rankings.ByRelevance(others, GetTopic, topics).ToLookup(run => run.Logged.Reading == Reading.Done);

        // A batch without new runs only looks for duplicates, which are among the newest lessons.
        var isComparison = First.Reading == Reading.Done;
        var lessonBudget = new TokenBudget(isComparison ? space : Math.Min(space / 2, MinContextTokens + (LessonTokensPerRun * lines.Count)));
        var ranked = Rankings.ByRelevance(lessons, lesson => lesson.Text, isComparison ? [] : topics);
        var general = lessons.OrderByDescending(lesson => lesson.Basis is null).ThenByDescending(lesson => lesson.Counts.For).Take(GeneralLessons);
        Lessons = lessonBudget.Take(Rankings.Interleave([ranked, general]).Distinct(), lesson => FeedbackPrompts.Measure(lesson.ToJson(0)));
        space -= lessonBudget.Spent;

        Take(similar[false], isComparison ? 0 : FeedbackLimits.MaxBatchRuns, Math.Min(space * 3 / 4, MinContextTokens + (2 * dueTokens)), RatedRun.UsualTokens);

        var earlier = similar[true].Take(FeedbackLimits.MaxEarlierRuns).Where(run => !run.Logged.Corrections.Any() || IsShort(run));
        Take(earlier, First.IsFaulted && !isComparison ? FeedbackLimits.MaxEarlierRuns : 0, Math.Min(space, MinContextTokens), RatedRun.UsualTokens);

        Runs = [.. lines.Keys.OrderBy(run => run.Logged.Number)];
        Origins = new LessonOrigins([.. Runs.Union(latest)], Lessons);
        var numbered = Lessons.Select((lesson, index) => lesson.ToJson(index + 1));
        Prompt = isComparison ? FeedbackPrompts.Compare(numbered) : FeedbackPrompts.Reflect(agent, numbered, Runs.Select(run => lines[run]));

        string GetTopic(RatedRun run) => string.Join('\n', [.. run.Logged.Corrections, run.GetOwnPrompt(current), run.Content.Run.Input, .. run.Tools]);

        bool IsShort(RatedRun run) => FeedbackPrompts.Measure(run.ToJson(current, int.MaxValue)) <= MaxRepeatedRunTokens;

        int Take(IEnumerable<RatedRun> runs, int maxRuns, int tokens, int tokensPerRun)
        {
            var budget = new TokenBudget(tokens);
            var shown = runs.Select(run => (Run: run, Line: run.ToJson(current, tokensPerRun)));
            budget.Take(shown, run => FeedbackPrompts.Measure(run.Line), maxRuns).ForEach(run => lines.Add(run.Run, run.Line));
            space -= budget.Spent;
            return budget.Spent;
        }
    }

    /// <summary>The most urgent run. All rated runs of a batch have its kind of rater and of text.</summary>
    public LoggedRun First { get; }

    /// <summary>The runs, oldest first.</summary>
    public IReadOnlyList<RatedRun> Runs { get; }

    /// <summary>The lessons, in the order of their numbers.</summary>
    public IReadOnlyList<KnownLesson> Lessons { get; }

    /// <summary>The origins of the prompt's words.</summary>
    public LessonOrigins Origins { get; }

    /// <summary>The request for a reflection.</summary>
    public string Prompt { get; }
}
