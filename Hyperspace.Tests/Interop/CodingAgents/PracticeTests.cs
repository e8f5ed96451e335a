using Hyperspace.Host.Process;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.Interop.CodingAgents;

/// <summary>Runs <c>hyperspace practice</c> on the SQL example, with the real Claude Code on a scripted model.</summary>
[Nightly]
public sealed class PracticeTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [ThoroughFact]
    public async Task Agent_works_in_a_copy_and_the_check_rates_its_answers()
    {
        using var agent = await CodingAgent.CreateAsync(CodingAgentKind.ClaudeCode);
        var tasks = File.ReadLines(GetExampleFile("tasks.jsonl")).Where((_, line) => line is 0 or 8).Reverse();
        await File.WriteAllLinesAsync(Path.Combine(agent.Project, "tasks.jsonl"), tasks);
        agent.Launcher = command =>
            [
                .. (string[])["dotnet", typeof(PeerProcess).Assembly.Location, "practice", "--data", peer.DataDirectory],
                .. "tasks.jsonl --at-once 1 --test 1".Split(' '),
                .. (string[])["--agent", $"'{string.Join("' '", command)}'", "--check", $"python3 '{GetExampleFile("check.py")}'"],
            ];
        string[] answers =
        [
            "```sql\nSELECT COUNT(*) FROM tickets WHERE closed_on IS NULL AND queue != 9;\n```",
            """{"task":"Count all order rows.","reference":"SELECT COUNT(*) FROM orders"}""",
            "SELECT COUNT(id) FROM orders",
            "SELECT COUNT(*) FROM orders",
            "SELECT COUNT(*) FROM customers",
        ];

        var edit = ModelStep.Call("Bash", new { command = "touch scratch && ls" });
        var result = await agent.RunAsync([edit, .. answers.Select(ModelStep.Answer)], ["-p", "--allowedTools", "Bash"]);

        Assert.True(result.Output.Contains("Round 1 of 1: 1 of 1 right.", StringComparison.Ordinal), result.Output);
        Assert.Contains("\"content\":\"scratch\"", result.Requests[1].ToJsonString(), StringComparison.Ordinal);
        Assert.False(File.Exists(Path.Combine(agent.Project, "scratch")));
        Assert.EndsWith("FROM customers,wrong", File.ReadLines(Path.Combine(agent.Project, "tasks.answers.csv")).Last(), StringComparison.Ordinal);
    }

    private static string GetExampleFile(string name) => Repository.PathOf($"examples/sql/{name}");
}
