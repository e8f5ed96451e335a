using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Evidence;

namespace Hyperspace.Actors.Learning.Hooks;

/// <summary>Counts the errors of one session's tool calls, and asks the agent for a lesson when it gets past an error that has returned.</summary>
internal sealed class CallObserver(LessonOutcomes outcomes, ObservedSession session)
{
    /// <summary>The opening text of the request for a lesson.</summary>
    public const string LessonRequest = "Hyperspace: this error has now occurred in";

    /// <summary>Adds the line that a lesson knows to the result of a command whose exit code is hidden. Other events are returned unchanged.</summary>
    public async Task<HookEvent> RecognizeAsync(HookEvent observed) =>
        observed is HookEvent.ToolFinished { IsError: false } call && call.Attempt.GetUncheckedLines(call.Output) is [_, ..] lines
            ? call with
            {
                KnownLine = await outcomes.FindKnownLineAsync(lines, session.Scope, CancellationToken.None).ConfigureAwait(false),
            }
            : observed;

    /// <summary>Records the latest call, even if its hook times out.</summary>
    public Task RecordAsync(RecentErrors errors) => outcomes.RecordCallAsync(session, errors.Latest, CancellationToken.None);

    /// <summary>Returns the request for a lesson that the latest call causes, or null if there is none.</summary>
    public string? TakeRequest(RecentErrors errors)
    {
        foreach (var error in errors.Passed)
        {
            if (outcomes.TryRequestLesson(error, session, out var count))
            {
                return $"{LessonRequest} {count} sessions of this project: \"{error.Text}\". If you know how to avoid it, call the hyperspace tool "
                    + "report_outcome before you finish, with one lesson that quotes the error and states the fix, and with the failing action in 'before'. "
                    + "Report nothing if the cause was temporary, or if the fix bypasses a check.";
            }
        }

        return null;
    }
}
