using System.Collections.Immutable;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Records;

namespace Hyperspace.Actors.Learning.Hooks;

/// <summary>A search for lessons.</summary>
/// <param name="Text">A prompt, or a failed call's output.</param>
/// <param name="Failure">The failed call, or null for a prompt.</param>
internal sealed record HookQuery(string Text, ToolAttempt? Failure = null)
{
    /// <summary>Returns the occasion of the search.</summary>
    public Occasion ToOccasion() => Failure is null ? new Occasion.Prompt(Text) : new Occasion.Failure(Text, Failure.Name);
}

/// <summary>An observed use or result of the lesson whose ID is the subject.</summary>
internal sealed record LessonObservation(OutcomeResult Result, string Subject, int Tokens = 0);

/// <summary>
/// The state of one context of a coding agent: the lessons that it has, the searches that it is owed, and the calls that failed.
/// </summary>
internal sealed record HookSession
{
    private const int MinPromptLength = 10;
    private const int MaxQueries = 3;
    private const int ShortIdLength = 8;

    /// <summary>Returns whether the client loaded a text by itself when the context started. Null before the context's first event.</summary>
    public Func<string, bool>? IsLoaded { get; init; }

    /// <summary>The triggers that have stopped an action.</summary>
    public TriggerWatch Stops { get; private init; } = new();

    /// <summary>The lessons that a running action has triggered, to be delivered with its result.</summary>
    public ImmutableList<SelectedLesson> Advice { get; init; } = [];

    /// <summary>Whether the latest event announced a call of this peer.</summary>
    public bool IsCallingPeer { get; init; }

    /// <summary>The searches whose lessons have not been delivered. They outlast a hook that times out or cannot add context.</summary>
    public ImmutableList<HookQuery> Queries { get; init; } = [];

    /// <summary>The projects whose opening lessons the context has.</summary>
    public ImmutableList<string> Opened { get; init; } = [];

    /// <summary>The errors of the latest calls.</summary>
    public RecentErrors Errors { get; init; } = new();

    /// <summary>The tasks of the latest subagents that started together. A subagent's events do not say which task it has.</summary>
    public ImmutableList<(int Calls, string Prompt)> Subtasks { get; init; } = [];

    /// <summary>The folder in which the agent last worked on the current prompt, or null if it is unknown.</summary>
    public string? WorkFolder { get; init; }

    /// <summary>The number of tool results in this context.</summary>
    public int Calls { get; init; }

    /// <summary>The observations that have not been recorded yet.</summary>
    public ImmutableList<LessonObservation> Observations { get; init; } = [];

    private ImmutableList<string> Shown { get; init; } = [];

    private ImmutableList<HookQuery> Prompts { get; init; } = [];

    private TriggerWatch Advised { get; init; } = new();

    private ToolAttempt? Denied { get; init; }

    private HookSession? Parent { get; init; }

    /// <summary>Returns the state after an event.</summary>
    public HookSession Observe(HookEvent observed)
    {
        return observed switch
        {
            HookEvent.PromptSubmitted submitted => (Parent ?? this)
                .Judge(stops => stops.Observe(action: null, isLookUp: false))
                .OnPrompt(submitted.Prompt.Trim()),
            HookEvent.ContextStarted => this with { Shown = [], Opened = [], Calls = 0, Queries = Prompts, IsLoaded = null, Stops = new(), Advised = new() },
            HookEvent.Delegated { SharesId: true } task => new HookSession { Parent = Parent ?? this }.OnPrompt(task.Prompt),
            HookEvent.Delegated task => AddSubtask(task.Prompt),
            HookEvent.Returned => Parent ?? this,
            HookEvent.ToolRequested(var attempt, var action) => Judge(stops => stops.Observe(action, attempt.IsRoutine && action.Edits.Count == 0)),

            // A recorded session, or a client that ignores denials, runs the command anyway.
            HookEvent.ToolFinished { Attempt.IsShell: true } finished when finished.Attempt == Denied => Judge(stops => stops.Override()).OnResult(finished),
            HookEvent.ToolFinished finished => OnResult(finished),
            HookEvent.LessonsReceived { IsReport: true } => this with { Errors = new() },
            HookEvent.LessonsReceived received => this with { Shown = Append(Shown, received.ShortIds, HookLimits.MaxShownLessons) },
            _ => this,
        };
    }

    /// <summary>Returns the state after prompts that had no event.</summary>
    public HookSession CatchUp(IEnumerable<string> prompts) => prompts.Aggregate(this, (session, prompt) => session.OnPrompt(prompt.Trim()));

    /// <summary>Returns whether the context has a lesson.</summary>
    public bool HasSeen(string id) => Shown.Contains(Shorten(id));

    /// <summary>Returns the state after a lesson's delivery.</summary>
    public HookSession Show(string id, int tokens) =>
        this with
        {
            Shown = Append(Shown, [Shorten(id)], HookLimits.MaxShownLessons),
            Observations = Observations.Add(new(OutcomeResult.Used, id, tokens)),
        };

    /// <summary>Returns the state after a search has found lessons, which the context may already have.</summary>
    public HookSession Answer(HookQuery query, IReadOnlyList<string> ids) =>
        this with
        {
            Queries = Queries.Remove(query),
            Errors = query.Failure is null || ids.Count == 0 ? Errors : Errors.Without(query.Failure),
        };

    /// <summary>Returns the state after a project's opening.</summary>
    public HookSession Open(string project) => this with { Opened = Append(Opened, [project], HookLimits.MaxProjects) };

    /// <summary>Returns the state after lessons have stopped an action. Its repetition passes.</summary>
    public HookSession Deny(IReadOnlyList<SelectedLesson> reasons, ToolAttempt attempt, AgentAction action) =>
        this with
        {
            Stops = Stops.Fire(reasons.Select(reason => reason.Lesson), action),
            Denied = attempt,
            Observations = Observations.AddRange(reasons.Select(reason => new LessonObservation(OutcomeResult.Denied, reason.Entry.Id))),
        };

    /// <summary>Returns the state after an action has triggered lessons that do not stop it. Each trigger advises once.</summary>
    public HookSession Advise(IEnumerable<SelectedLesson> triggered, AgentAction action)
    {
        var fired = triggered.Where(advice => Advised.IsNew(advice.Lesson, action) && Stops.IsNew(advice.Lesson, action)).ToList();
        return this with
        {
            Advised = Advised.Fire(fired.Select(advice => advice.Lesson), action),
            Advice = Append(Advice, fired, DeliveryLimits.MaxTriggeredLessons),
        };
    }

    // The results of the peer's tools name lessons only by their short IDs.
    private static string Shorten(string id) => id[..Math.Min(id.Length, ShortIdLength)];

    private static ImmutableList<T> Append<T>(ImmutableList<T> list, IEnumerable<T> items, int maxCount) => [.. list.Union(items).TakeLast(maxCount)];

    private HookSession Judge(Func<TriggerWatch, TriggerWatch> transition)
    {
        var next = transition(Stops);
        var results = next.GetResultsSince(Stops).Select(judged => new LessonObservation(judged.Result, judged.LessonId));
        return this with { Stops = next, Observations = Observations.AddRange(results) };
    }

    private HookSession AddSubtask(string prompt)
    {
        var siblings = Subtasks.FindAll(other => other.Calls == Calls);
        var truncated = Truncation.ToBytes(prompt, HookLimits.MaxQueryBytes);
        return this with { Subtasks = Append(siblings, [(Calls, truncated)], MaxQueries) };
    }

    private HookSession OnPrompt(string prompt)
    {
        // A prompt such as "continue" describes no task, but would match any lesson with that word.
        ImmutableList<HookQuery> queries = prompt.Length < MinPromptLength ? [] : [new(Truncation.ToBytes(prompt, HookLimits.MaxQueryBytes))];
        return this with { Queries = Append(Queries, queries, MaxQueries), Prompts = Append(Prompts, queries, MaxQueries), WorkFolder = null };
    }

    private HookSession OnResult(HookEvent.ToolFinished call)
    {
        var next = this with { Calls = Calls + 1 };
        var error = call.Attempt.FindError(call.Output, call.IsError);
        if (error is not null)
        {
            var isFileMiss = call.Attempt is { IsShell: false, IsRoutine: true };
            next = next with { Errors = Errors.AfterFailure(call.Attempt, isFileMiss ? null : ErrorSignature.From(error)) };
            return error.Length == 0 && call.Attempt.IsRoutine ? next : next.Search(GetQuery(call, error), call.Attempt);
        }

        // A lesson can also hold a line that reports success.
        var errors =
            call.KnownLine is { } line && FailureText.HasErrorWord(line)
                ? Errors.AfterFailure(call.Attempt, ErrorSignature.From(line))
                : Errors.AfterSuccess(call.Attempt);
        next = next with { Errors = errors };
        return call.KnownLine is null ? next : next.Search(call.KnownLine, call.Attempt);
    }

    private HookSession Search(string text, ToolAttempt failed) => this with { Queries = Append(Queries, [new(text, failed)], MaxQueries) };

    // Most of a long log is progress, and the rest of a reader's output is data.
    private static string GetQuery(HookEvent.ToolFinished call, string error)
    {
        var text = call.Attempt is { IsShell: true, IsRoutine: true } ? error : ToolAttempt.RemoveColors(call.Output);
        return text.Length switch
        {
            0 => call.Attempt.Text,
            > HookLimits.MaxQueryBytes => string.Join('\n', FailureText.GetErrorLines(text)),
            _ => text,
        };
    }
}
