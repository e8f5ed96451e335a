using System.Text.Json;
using Hyperspace.Actors.Learning.Reflection;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>The prompts for the agent's roles. Guidance is a list of formatted lessons and examples.</summary>
internal static class PracticePrompts
{
    private const int MaxQuoteLength = 2_000;

    public static string Lesson(string text) => $"<lesson>{text}</lesson>";

    public static string Example(string task, string answer) => $"<example>\nTask: {Quote(task)}\nAccepted answer: {Quote(answer)}\n</example>";

    public static string Solve(IReadOnlyList<string> guidance, PracticeTask task) => Introduce(guidance) + task.Text;

    public static string Repair(Rollout failed) =>
        $"""
            {failed.Prompt}

            An earlier attempt failed its check, and its changes were discarded.
            <attempt>{Quote(failed.Result.Answer)}</attempt>
            <feedback>{failed.Result.Feedback}</feedback>
            Find the cause, then do the task again. Answer as if this were the first attempt, without mentioning the attempt or the feedback.
            """;

    /// <summary>Returns an attempt and its retry as two calls of the check. The tasks are the user's own, so nothing is masked.</summary>
    public static ReflectedRun ToRun(Rollout failed, AgentResult retry) =>
        new(failed.Task.Text, [ToCall(failed.Task, failed.Result), ToCall(failed.Task, retry)]);

    public static string Propose(int count, string check, IEnumerable<PracticeTask> examples, IEnumerable<RatedTask> rated) =>
        $"""
            Propose {count} new practice tasks for an agent that works in a copy of this folder. This command judges each result: {check}
            Your reward is highest for a task that the agent solves about half the time. A task that resembles another task earns less.
            <examples>
            {string.Join('\n', examples.Select(task => task.Json))}
            </examples>
            <earlier-rewards>
            {ToLines(rated)}
            </earlier-rewards>
            Reply with one JSON object per line. The agent sees only its "task" string. The check also needs the other fields of the examples, if any.
            """;

    private static string Introduce(IReadOnlyList<string> guidance) =>
        guidance.Count == 0 ? "" : $"Guidance from earlier tasks:\n{string.Join('\n', guidance)}\n\n";

    private static ReflectedCall ToCall(PracticeTask task, AgentResult result) =>
        new(
            "check",
            [new("task", Quote(task.Text)), new("answer", Quote(result.Answer))],
            result.Passed == true ? null : VisibleText.Sanitize($"The answer was rejected. {result.Feedback}")
        );

    private static string ToLines<T>(IEnumerable<T> items) => string.Join('\n', items.Select(item => JsonSerializer.Serialize(item, ApiJson.Options)));

    private static string Quote(string text) => Truncation.ToLength(text, MaxQuoteLength);
}
