using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Common;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>The actions to take for a <see cref="HookEvent"/>.</summary>
/// <param name="Queries">The queries with which to search for lessons.</param>
/// <param name="Fixed">The fixed call about which the agent is asked to report a lesson, or null if no lesson is requested.</param>
internal sealed record HookDecision(IReadOnlyList<string> Queries, ToolAttempt? Fixed = null);

/// <summary>
/// The state of one coding agent's session: the lessons shown and the calls that failed. When a failed call is retried successfully, the agent is asked to
/// report a lesson. The agent is asked at most once per prompt and once per call, and never after it has reported the prompt's outcome.
/// </summary>
internal sealed partial record HookSession
{
    private const int MinPromptLength = 10;

    private ImmutableList<string> Shown { get; init; } = [];

    private ImmutableList<ToolAttempt> Unfixed { get; init; } = [];

    private ImmutableList<ToolAttempt> Settled { get; init; } = [];

    private bool MayAsk { get; init; } = true;

    // The query for a failure whose hook could not return lessons.
    private string? DeferredQuery { get; init; }

    private bool HasShownNotice { get; init; }

    /// <summary>Returns whether to show the notice about an unbound project, which each session gets once.</summary>
    public (HookSession Session, bool IsDue) ShowNotice() => (this with { HasShownNotice = true }, !HasShownNotice);

    /// <summary>Returns the state after an event, and the actions to take.</summary>
    public (HookSession Session, HookDecision Decision) Observe(HookEvent observed)
    {
        string[] deferred = DeferredQuery is null ? [] : [DeferredQuery];
        var next = this with { DeferredQuery = null };
        return observed switch
        {
            // A prompt such as "continue" describes no task, but would match any lesson with that word.
            HookEvent.PromptSubmitted submitted when submitted.Prompt.Trim().Length < MinPromptLength => (next with { MayAsk = true }, new([])),
            HookEvent.PromptSubmitted submitted => (next with { MayAsk = true }, new([.. ToQueries(submitted.Prompt.Trim())])),
            HookEvent.ToolFailed { AcceptsContext: false } failed => (
                AddFailure(failed.Attempt) with
                {
                    DeferredQuery = ToQueries(failed).FirstOrDefault(),
                },
                new([])
            ),
            HookEvent.ToolFailed failed => (next.AddFailure(failed.Attempt), new([.. ToQueries(failed), .. deferred])),
            HookEvent.ToolSucceeded succeeded when Unfixed.FindLast(succeeded.Attempt.Retries) is { } failure => (
                next with
                {
                    Unfixed = Unfixed.RemoveAll(succeeded.Attempt.Retries),
                    Settled = MayAsk ? Append(Settled, [failure], HookLimits.MaxFailures) : Settled,
                    MayAsk = false,
                },
                new(deferred, MayAsk ? failure : null)
            ),
            HookEvent.ToolSucceeded => (next, new(deferred)),
            HookEvent.OutcomeReported => (this with { Unfixed = [], Settled = Append(Settled, Unfixed, HookLimits.MaxFailures), MayAsk = false }, new([])),
            HookEvent.LessonsReceived received => (this with { Shown = Append(Shown, received.ShortIds, HookLimits.MaxShownLessons) }, new([])),
            _ => throw new ArgumentOutOfRangeException(nameof(observed)),
        };
    }

    /// <summary>Returns the items that the session has not seen yet, and a new session state that marks them as seen.</summary>
    public (HookSession Session, IReadOnlyList<RecalledItem> Unseen) Show(IEnumerable<RecalledItem> items)
    {
        var unseen = items.ExceptBy(Shown, item => item.ShortId).ToList();
        return (this with { Shown = Append(Shown, unseen.Select(item => item.ShortId), HookLimits.MaxShownLessons) }, unseen);
    }

    private HookSession AddFailure(ToolAttempt attempt) =>
        attempt.IsRoutine || Settled.Exists(attempt.Retries) ? this : this with { Unfixed = Append(Unfixed, [attempt], HookLimits.MaxFailures) };

    private static ImmutableList<T> Append<T>(ImmutableList<T> list, IEnumerable<T> items, int maxCount) => [.. list.Union(items).TakeLast(maxCount)];

    private static IEnumerable<string> ToQueries(string text) => text.Length == 0 ? [] : [Truncation.ToBytes(text, HookLimits.MaxQueryBytes)];

    private static IEnumerable<string> ToQueries(HookEvent.ToolFailed failed)
    {
        var error = TerminalEscape().Replace(failed.Error, "").Trim();
        if (error.Length > HookLimits.MaxQueryBytes)
        {
            // Most of a long log is progress. Search for the lines that look like errors, or else for the end of the log.
            var lines = error.Split('\n');
            error = string.Join('\n', lines.Where(line => ErrorWord().IsMatch(line)).Distinct().ToList() is [_, ..] errors ? errors : lines.TakeLast(20));
        }

        return error.Length == 0 && failed.Attempt.IsRoutine ? [] : ToQueries($"{failed.Attempt}\n{error}".Trim());
    }

    [GeneratedRegex(@"\e\[[0-9;?]*[A-Za-z]")]
    private static partial Regex TerminalEscape();

    [GeneratedRegex("err(or|!)|fail|fatal|exception|panic|cannot|can't|could not|unable|not found|no such|undefined|denied|refused", RegexOptions.IgnoreCase)]
    private static partial Regex ErrorWord();
}
