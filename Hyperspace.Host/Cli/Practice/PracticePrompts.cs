using System.Text.Json;
using Hyperspace.Client;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>The prompt with which the agent proposes tasks.</summary>
internal static class PracticePrompts
{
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

    private static string ToLines<T>(IEnumerable<T> items) => string.Join('\n', items.Select(item => JsonSerializer.Serialize(item, ApiJson.Options)));
}
