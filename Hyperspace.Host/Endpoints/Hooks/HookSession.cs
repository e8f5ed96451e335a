using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Retrieval;
using Hyperspace.Actors.Learning.Triggers;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Records;
using Hyperspace.Host.Common.Instructions;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>A search for lessons.</summary>
/// <param name="Text">A prompt, or a failed call's output.</param>
/// <param name="Failure">The failed call, or null for a prompt.</param>
internal sealed record HookQuery(string Text, CallFailure? Failure = null);

/// <summary>An observed use or result of the lesson whose ID is the subject. Without a result, the subject is an error line that no lesson explains.</summary>
internal sealed record LessonObservation(OutcomeResult? Result, string Subject, int Tokens = 0);

/// <summary>
/// The state of one context of a coding agent: the lessons that it has, the searches that it is owed, and the calls that failed. When a failed call is retried
/// successfully, the agent is asked to report a lesson: at most once per prompt and once per call, and never after it has reported the prompt's outcome.
/// </summary>
internal sealed partial record HookSession
{
    private const int MinPromptLength = 10;
    private const int MaxQueries = 3;
    private const int PromptsBetweenCorrections = 5;

    /// <summary>The instructions that the client has loaded by itself, or null if they are unknown.</summary>
    public LoadedInstructions? Loaded { get; init; }

    /// <summary>The searches whose lessons have not been delivered. They outlast a hook that times out or cannot add context.</summary>
    public ImmutableList<HookQuery> Queries { get; init; } = [];

    /// <summary>The projects whose opening lessons the context has.</summary>
    public ImmutableList<string> Opened { get; init; } = [];

    /// <summary>The request for a new lesson that the latest event causes, or null if there is none.</summary>
    public string? Request { get; init; }

    /// <summary>The tasks of the latest subagents that started together. A subagent's events do not say which task it has.</summary>
    public ImmutableList<(int Calls, string Prompt)> Subtasks { get; init; } = [];

    /// <summary>The folder in which the agent last worked on the current prompt, relative to its working directory or absolute.</summary>
    public string WorkFolder { get; init; } = "";

    /// <summary>The number of tool results in this context.</summary>
    public int Calls { get; init; }

    /// <summary>The observations that have not been recorded yet.</summary>
    public ImmutableList<LessonObservation> Observations { get; init; } = [];

    private ImmutableList<string> Shown { get; init; } = [];

    // A lesson gets one result per prompt, so that a retry loop cannot withhold it.
    private ImmutableList<string> Judged { get; init; } = [];

    private ImmutableList<HookQuery> Prompts { get; init; } = [];

    private ImmutableList<ToolAttempt> Settled { get; init; } = [];

    private ImmutableList<Lesson> Denials { get; init; } = [];

    private FixDetector Detector { get; init; } = new();

    private HookSession? Parent { get; init; }

    private bool MayAsk { get; init; } = true;

    // The first prompt cannot correct anything.
    private int QuietPrompts { get; init; } = 1;

    /// <summary>Returns the state after an event.</summary>
    public HookSession Observe(HookEvent observed)
    {
        var next = this with { Request = null };
        return observed switch
        {
            HookEvent.PromptSubmitted submitted => (Parent ?? next).SettleDenials([], []).OnPrompt(submitted.Prompt.Trim()),
            HookEvent.ContextStarted => next with { Shown = [], Opened = [], Calls = 0, Queries = Prompts, Loaded = null },
            HookEvent.Delegated { SharesId: true } task => new HookSession { Parent = Parent ?? next }.OnPrompt(task.Prompt),
            HookEvent.Delegated task => next with
            {
                Subtasks = Append(
                    Subtasks.FindAll(other => other.Calls == Calls),
                    [(Calls, Truncation.ToBytes(task.Prompt, HookLimits.MaxQueryBytes))],
                    MaxQueries
                ),
            },
            HookEvent.Returned => Parent ?? next,
            HookEvent.ToolRequested(var attempt, var files) when !attempt.IsRoutine || files.Count > 0 => next.SettleDenials(attempt.Commands, files) with
            {
                WorkFolder =
                    files is [var file, ..] ? Path.GetDirectoryName(file) ?? ""
                    : attempt.Commands is [{ Words: ["cd", var folder] }, ..] ? folder
                    : WorkFolder,
            },
            HookEvent.ToolFinished finished => next.OnResult(finished),
            HookEvent.LessonsReceived { IsReport: true } => next with { Detector = new(), MayAsk = false },
            HookEvent.LessonsReceived received => next with { Shown = Append(Shown, received.ShortIds, HookLimits.MaxShownLessons) },
            _ => next,
        };
    }

    /// <summary>Returns the state after prompts that had no event.</summary>
    public HookSession CatchUp(IEnumerable<string> prompts) => prompts.Aggregate(this, (session, prompt) => session.OnPrompt(prompt.Trim()));

    /// <summary>Returns whether the context has a lesson.</summary>
    public bool HasSeen(string id) => Shown.Contains(Mcp.LessonText.Shorten(id));

    /// <summary>Returns the state after a lesson's delivery.</summary>
    public HookSession Show(string id, int tokens) =>
        this with
        {
            Shown = Append(Shown, [Mcp.LessonText.Shorten(id)], HookLimits.MaxShownLessons),
            Observations = Observations.Add(new(OutcomeResult.Used, id, tokens)),
        };

    /// <summary>Returns the state after a search has found lessons, which the context may already have.</summary>
    public HookSession Answer(HookQuery query, IReadOnlyList<string> ids) =>
        Note(result: null, ids.Count == 0 && query.Failure is { Attempt.IsRoutine: false, Error: { Length: > 0 } error } ? [error] : []) with
        {
            Queries = Queries.Remove(query),
            Detector = query.Failure is null ? Detector : Detector.WithLessons(query.Failure.Attempt, ids),
        };

    /// <summary>Returns the state after a denial. The omitted lessons count as seen, so that a repeat passes.</summary>
    public HookSession Deny(IReadOnlyList<Lesson> reasons, IEnumerable<Lesson> omitted) =>
        Note(OutcomeResult.Denied, reasons.Select(lesson => lesson.Id)) with
        {
            Denials = Append(Denials, reasons, HookLimits.MaxFailures),
            Shown = Append(Shown, omitted.Select(lesson => Mcp.LessonText.Shorten(lesson.Id)), HookLimits.MaxShownLessons),
        };

    private static ImmutableList<T> Append<T>(ImmutableList<T> list, IEnumerable<T> items, int maxCount) => [.. list.Union(items).TakeLast(maxCount)];

    private HookSession Note(OutcomeResult? result, IEnumerable<string> subjects) =>
        this with
        {
            Observations = Observations.AddRange(subjects.Select(subject => new LessonObservation(result, subject))),
        };

    private HookSession SettleDenials(IReadOnlyList<ShellCommand> commands, IReadOnlyList<string> files) =>
        Note(
            OutcomeResult.Stopped,
            Denials.Where(lesson => !ActionWarning.Find(lesson.Text).Exists(w => w.Matches(commands, files))).Select(lesson => lesson.Id)
        ) with
        {
            Denials = [],
        };

    private HookSession OnPrompt(string prompt)
    {
        // A prompt such as "continue" describes no task, but would match any lesson with that word.
        ImmutableList<HookQuery> queries = prompt.Length < MinPromptLength ? [] : [new(Truncation.ToBytes(prompt, HookLimits.MaxQueryBytes))];
        var isCorrection = QuietPrompts <= 0 && queries is [var query] && Correction().IsMatch(query.Text);
        return this with
        {
            Queries = Append(Queries, queries, MaxQueries),
            Prompts = Append(Prompts, queries, MaxQueries),
            MayAsk = !isCorrection,
            Judged = [],
            WorkFolder = isCorrection ? WorkFolder : "",
            QuietPrompts = isCorrection ? PromptsBetweenCorrections : QuietPrompts - 1,
            Request = isCorrection ? HookResponder.CorrectionRequest : null,
        };
    }

    private HookSession OnResult(HookEvent.ToolFinished call)
    {
        var (detector, (error, retried)) = Detector.Observe(call.Attempt, call.Output, call.IsError);
        var isJudged = retried is not null && (error is null || LessonOutcomes.NormalizeError(error) == LessonOutcomes.NormalizeError(retried.Error));
        List<string> judged = isJudged ? [.. retried!.Lessons.Except(Judged)] : [];
        var next = Note(Outcome.ResultOf(error is null), judged) with
        {
            Detector = detector,
            Calls = Calls + 1,
            Judged = Append(Judged, judged, HookLimits.MaxShownLessons),
        };
        if (error is not null && (error.Length > 0 || !call.Attempt.IsRoutine))
        {
            // Most of a long log is progress, and the rest of a reader's output is data.
            var text = call.Attempt is { IsShell: true, IsRoutine: true } ? error : ToolAttempt.RemoveColors(call.Output);
            text = text.Length > HookLimits.MaxQueryBytes ? string.Join('\n', FailureText.GetErrorLines(text)) : text;
            return next with { Queries = Append(Queries, [new(text.Length > 0 ? text : call.Attempt.Text, new(call.Attempt, error))], MaxQueries) };
        }

        return retried is null || !MayAsk || Settled.Exists(call.Attempt.Retries)
            ? next
            : next with
            {
                Settled = Append(Settled, [retried.Attempt], HookLimits.MaxFailures),
                MayAsk = false,
                Request = HookResponder.AskAboutFix(retried.Attempt.Name),
            };
    }

    [GeneratedRegex(
        @"^(?:no|nope|wrong|stop|actually)[,.!:;]? (?!thanks|problem|worries|need).*\b(?:use|not|should|must|always|never|instead|go(?:es)?"
            + @"|belongs?)\b|\bthat(?:'s| is) (?:wrong|not how)"
            + @"|\b(?:we|you should|you must) (?:never|always|don't|do not|use)\b"
            + @"|(?:^|[.,:;!] |please )(?:never (?!mind)|always |(?:don't|do not) (?:ever|use|run|edit|put|commit)\b)"
            + @"|\b(?:I told you|you (?:should(?:n't| not)? have|forgot)|from now on|next time|our convention)\b",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Correction();
}
