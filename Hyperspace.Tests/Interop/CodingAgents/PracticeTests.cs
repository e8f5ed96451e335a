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
        var tasks = File.ReadLines(GetExampleFile("tasks.jsonl")).Where((_, line) => line is 0 or 8);
        await File.WriteAllLinesAsync(Path.Combine(agent.Project, "tasks.jsonl"), tasks);
        agent.Launcher = command =>
            [
                .. (string[])["dotnet", typeof(PeerProcess).Assembly.Location, "practice", "--data", peer.DataDirectory],
                .. "--tasks tasks.jsonl --rounds 1".Split(' '),
                .. (string[])["--agent", $"'{string.Join("' '", command)}'", "--check", $"python3 '{GetExampleFile("check.py")}'"],
            ];
        string[] answers =
        [
            "SELECT COUNT(*) FROM customers",
            "```sql\nSELECT COUNT(*) FROM tickets WHERE closed_on IS NULL AND queue != 9;\n```",
            """{"task":"Count all order rows.","reference":"SELECT COUNT(*) FROM orders"}""",
            "SELECT COUNT(id) FROM orders",
            "SELECT COUNT(*) FROM orders",
        ];

        var edit = ModelStep.Call("Bash", new { command = "touch scratch && ls" });
        var result = await agent.RunAsync([edit, .. answers.Select(ModelStep.Answer)], ["-p", "--allowedTools", "Bash"]);

        Assert.True(result.Output.Contains("Round 1: 1 of 2 attempts at your tasks passed.", StringComparison.Ordinal), result.Output);
        Assert.Contains("\"content\":\"scratch\"", result.Requests[1].ToJsonString(), StringComparison.Ordinal);
        Assert.False(File.Exists(Path.Combine(agent.Project, "scratch")));
        var failed = await peer.CallAsync("runs.list", new() { ["verdict"] = "failed" });
        Assert.Contains("belong to staff", failed.ToJsonString(), StringComparison.Ordinal);
    }

    private static string GetExampleFile(string name) => Repository.PathOf($"examples/sql/{name}");
}
