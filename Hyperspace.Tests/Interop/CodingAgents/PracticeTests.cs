using Hyperspace.Host.Process;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.Interop.CodingAgents;

/// <summary>Runs <c>hyperspace practice</c> on the SQL example, with the real Claude Code on a scripted model.</summary>
[Nightly]
public sealed class PracticeTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    private const string Lesson = "Exclude customers of kind 3 and tickets in queue 9.";

    [ThoroughFact]
    public async Task Lesson_that_helps_on_held_out_tasks_is_kept_and_examples_that_do_not_are_discarded()
    {
        using var agent = await CodingAgent.CreateAsync(CodingAgentKind.ClaudeCode);
        var tasks = File.ReadLines(GetExampleFile("tasks.jsonl")).Where((_, line) => line is 0 or 1 or 8 or 9);
        await File.WriteAllLinesAsync(Path.Combine(agent.Project, "tasks.jsonl"), tasks);
        agent.Launcher = command =>
            [
                .. (string[])["dotnet", typeof(PeerProcess).Assembly.Location, "practice", "--data", peer.DataDirectory],
                .. "--tasks tasks.jsonl --rounds 1 --samples 1".Split(' '),
                .. (string[])["--agent", $"'{string.Join("' '", command)}'", "--check", $"python3 '{GetExampleFile("check.py")}'"],
            ];
        const string Customers = "SELECT COUNT(*) FROM customers WHERE kind != 3";
        const string Tickets = "SELECT COUNT(*) FROM tickets WHERE closed_on IS NULL AND queue != 9";
        const string Wrong = "SELECT COUNT(*) FROM customers";
        string[][] phases =
        [
            [Wrong, Wrong],
            ["""{"task":"Count all order rows.","reference":"SELECT COUNT(*) FROM orders"}"""],
            [Wrong, Tickets, "SELECT COUNT(id) FROM orders"],
            [$"```sql\n{Customers};\n```"],
            [$$"""{"lessons":[{"tool":"check","text":"{{Lesson}}","quote":"Accounts of kind 3 belong to staff."}]}"""],
            [Customers + " AND country = 'FR'", Tickets + " AND topic = 'billing'"],
            [Wrong, Wrong],
        ];

        var edit = ModelStep.Call("Bash", new { command = "touch scratch && ls" });
        var result = await agent.RunAsync([edit, .. phases.SelectMany(answers => answers).Select(ModelStep.Answer)], ["-p", "--allowedTools", "Bash"]);

        Assert.True(result.Output.Contains("Lessons kept: 1. Examples kept: 0. Runs: 12.", StringComparison.Ordinal), result.Output);
        Assert.Equal([1], FindRequests("\"content\":\"scratch\""));
        Assert.False(File.Exists(Path.Combine(agent.Project, "scratch")));
        Assert.Equal([7, 8], FindRequests("belong to staff"));
        Assert.Equal([9, 10], FindRequests(Lesson));
        Assert.Equal([11, 12], FindRequests("Accepted answer"));
        Assert.Equal([0, 1, 9, 11], FindRequests("live in France"));
        var lessons = await Cli.RunAsync(null, "lessons", "list", "--data", peer.DataDirectory);
        Assert.Contains(Lesson, lessons.Output, StringComparison.Ordinal);

        IEnumerable<int> FindRequests(string text) =>
            result.Requests.Index().Where(request => request.Item.ToJsonString().Contains(text, StringComparison.Ordinal)).Select(request => request.Index);
    }

    private static string GetExampleFile(string name) => Repository.PathOf($"examples/sql/{name}");
}
