using System.Text.Json;
using Hyperspace.Actors.Guard;
using Hyperspace.Host.Cli.Transcripts;
using static Hyperspace.Tests.Interop.ModelStep;

namespace Hyperspace.Tests.Interop;

/// <summary>Runs the real Claude Code and Codex, and reads the transcripts that they write as <c>lessons import</c> does.</summary>
public class TranscriptImportTests
{
    private const string Secret = "proprietary";
    private const string Shop = "mcp__shop";

    // Sends Ctrl+C to the agent, and runs until the agent stops the command.
    private const string Interrupt = "kill -INT $PPID; exec tail --pid=$PPID -f /dev/null";

    // By default, Codex stops waiting for a script or a command after 10 seconds.
    private const string Script = """
        // @exec: {"yield_time_ms": 600000}
        await tools.exec_command({ cmd: "exit 3", login: false, yield_time_ms: 30000 });
        await tools.mcp__shop__order({});
        """;

    private static readonly string ShopServer = Path.Combine(NpmFolder.PathOf(CodingAgent.Folder), "shop-server.mjs");
    private static readonly object None = new();

    [ThoroughFact]
    public async Task Claude_Code_runs_contain_only_the_users_requests_and_the_calls_that_ran()
    {
        using var agent = await CodingAgent.CreateAsync(CodingAgentKind.ClaudeCode);
        agent.Variables["CLAUDE_CONFIG_DIR"] = Path.Combine(agent.Home, "elsewhere");
        await File.WriteAllTextAsync(Path.Combine(agent.Project, "CLAUDE.md"), Secret);
        await File.WriteAllTextAsync(Path.Combine(Directory.CreateDirectory(Path.Combine(agent.Project, ".claude/commands")).FullName, "redo.md"), Secret);
        var servers = JsonSerializer.Serialize(
            new
            {
                mcpServers = new
                {
                    shop = new
                    {
                        command = "node",
                        args = new[] { ShopServer },
                        alwaysLoad = true,
                    },
                },
            }
        );
        var blocks = new[] { $"<ide_selection>{Secret}</ide_selection>", "Order a lamp" }.Select(text => new { type = "text", text });
        await RunAsync(
            agent,
            [
                Call("ToolSearch", new { query = "select:mcp__shop__order,mcp__shop__login,mcp__shop__screenshot" }),
                Call("mcp__shop__order", None),
                Call("mcp__shop__login", None),
                Call("ToolSearch", new { query = "shop" }),
                Call("mcp__shop__order", None),
                Call("Bash", new { command = "touch denied" }),
                Call("ToolSearch", new { query = "lamp" }),
                Call("mcp__shop__screenshot", None),
                Call(
                    "Agent",
                    new
                    {
                        description = "Check",
                        prompt = "Check the order",
                        run_in_background = false,
                    }
                ),
                Call("Bash", new { command = "ls" }),
                Answer("Checked."),
                Answer("Ordered."),
            ],
            [
                "-p",
                "--input-format=stream-json",
                "--output-format=stream-json",
                "--verbose",
                "--permission-mode=default",
                $"--mcp-config={servers}",
                $"--allowedTools={Shop}",
            ],
            JsonSerializer.Serialize(new { type = "user", message = new { role = "user", content = blocks } }) + "\n"
        );
        await RunAsync(agent, [Answer("A summary.")], ["-p", "-c", "/compact"]);
        await RunAsync(agent, [Call("Bash", new { command = "exit 3" }), Answer("It fails.")], ["-p", "-c", "/redo the order", "--allowedTools=Bash"]);
        await agent.RunAsync(
            [Call("Bash", new { command = "ls" }), Call("Bash", new { command = Interrupt })],
            ["-p", "-c", "No, a chair", "--allowedTools=Bash"]
        );
        await RunAsync(agent, [Answer("Bye.")], ["-p", "-c", "Thanks"]);

        var runs = ReadRuns(agent);
        Assert.Equal(
            [
                "Order a lamp: ✘mcp__shop__order mcp__shop__login mcp__shop__order mcp__shop__screenshot Agent = Ordered. (Answered)",
                "redo the order: ✘Bash = It fails. (Corrected)",
                "No, a chair: Bash =  (Interrupted)",
            ],
            runs.Select(Describe)
        );
        Assert.Equal("Checked.", runs[0].Calls[^1].Output);
        AssertShopRun(agent, runs[0], "mcp__shop__order");
    }

    [ThoroughFact]
    public async Task Codex_runs_have_the_status_of_each_call()
    {
        using var agent = await CodingAgent.CreateAsync(CodingAgentKind.Codex);
        await File.WriteAllTextAsync(Path.Combine(agent.Project, "AGENTS.md"), Secret);
        string[] exec = ["exec", "--skip-git-repo-check", "--sandbox=danger-full-access"];
        var shop = $$"""--config=mcp_servers.shop={command="node",args=["{{ShopServer}}"],required=true,startup_timeout_sec=600}""";
        await RunAsync(
            agent,
            [
                Call("order", None, Shop),
                Call("login", None, Shop),
                Call("update_plan", None),
                Call("order", None, Shop),
                Call("screenshot", None, Shop),
                Call("exec_command", new { cmd = "rm -rf denied" }),
                Call("apply_patch", Patch("Update File: AGENTS.md\n@@\n-missing")),
                Call("apply_patch", Patch("Add File: AGENTS.md/child")),
                Call("apply_patch", Patch("Add File: order.txt")),
                Answer("Ordered."),
            ],
            [.. exec, shop, $"# Context from my IDE setup:\n\n## Active selection of the file:\n{Secret}\n## My request for Codex:\nOrder a lamp"]
        );
        await RunAsync(agent, [Call("exec", Script), Answer("Both fail.")], [.. exec, shop, "--enable=code_mode", "resume", "--last", "Use a script"]);

        // The low limit compacts the conversation after the call.
        await agent.RunAsync([Shell("ls"), Error(400)], [.. exec, "--config=model_auto_compact_token_limit=15", "resume", "--last", "List the files"]);
        await agent.RunAsync([Shell("ls"), Shell(Interrupt)], [.. exec, "resume", "--last", "Wait"]);

        var runs = ReadRuns(agent);
        Assert.Equal(
            [
                "Order a lamp: ✘mcp__shop__order mcp__shop__login mcp__shop__order mcp__shop__screenshot ✘apply_patch ✘apply_patch apply_patch"
                    + " = Ordered. (Answered)",
                "Use a script: ✘exec_command ✘mcp__shop__order = Both fail. (Answered)",
                "List the files: exec_command =  (Failed)",
                "Wait: exec_command =  (Interrupted)",
            ],
            runs.Select(Describe)
        );
        AssertShopRun(agent, runs[0], "code-change");
    }

    [ThoroughFact]
    public async Task Codex_session_is_read_once_after_it_was_archived_and_compressed()
    {
        using var agent = await CodingAgent.CreateAsync(CodingAgentKind.Codex);
        var home = agent.Variables["CODEX_HOME"] = Directory.CreateDirectory(Path.Combine(agent.Home, "elsewhere")).FullName;
        string[] exec = ["exec", "--skip-git-repo-check", "--sandbox=danger-full-access"];

        // A review runs in a subagent, whose rollout repeats the request and the call.
        await RunAsync(agent, [Shell("ls"), Answer("Fine.")], [.. exec, "review", "Review it"]);
        var rollouts = Directory.GetFiles(home, "rollout-*.jsonl", SearchOption.AllDirectories);
        Assert.Equal(2, rollouts.Length);
        var parent = rollouts.Single(file => !File.ReadLines(file).First().Contains("parent_thread_id", StringComparison.Ordinal));
        await RunAsync(agent, [], ["archive", Path.GetFileNameWithoutExtension(parent)[^36..]]);

        // Codex compresses old rollouts in the background while it runs.
        var archived = Path.Combine(home, "archived_sessions", Path.GetFileName(parent));
        File.SetLastWriteTimeUtc(archived, DateTime.UtcNow.AddDays(-30));
        await RunAsync(
            agent,
            [Shell($"while [ -e '{archived}' ]; do sleep 0.05; done"), Answer("Compressed.")],
            [.. exec, "--enable=local_thread_store_compression", "Wait"]
        );

        Assert.True(File.Exists(archived + ".zst"));
        Assert.Equal(["Review it: exec_command = Fine. (Answered)", "Wait: exec_command = Compressed. (Answered)"], ReadRuns(agent).Select(Describe));
    }

    private static void AssertShopRun(CodingAgent agent, TranscriptRun run, string taskType)
    {
        // Check that the screenshots produced a line of more than 1 MiB.
        Assert.Contains(FindFiles(agent).SelectMany(file => File.ReadLines(file.FullName)), line => line.Length > 1024 * 1024);
        var recorded = TranscriptRunConverter.ToRecordParameters(run, null, new PersonalDataRedactor([]));
        Assert.Equal((taskType, agent.Project), (recorded.TaskType, run.Folder));
        Assert.DoesNotContain(Secret, JsonSerializer.Serialize(recorded), StringComparison.Ordinal);
    }

    private static async Task RunAsync(CodingAgent agent, IReadOnlyList<ModelStep> script, string[] arguments, string input = "")
    {
        var result = await agent.RunAsync(script, arguments, input);
        Assert.True(result.ExitCode == 0, result.Output);
    }

    private static ModelStep Shell(string cmd) =>
        Call(
            "exec_command",
            new
            {
                cmd,
                login = false,
                yield_time_ms = 30_000,
            }
        );

    private static string Patch(string change) => $"*** Begin Patch\n*** {change}\n+lamp\n*** End Patch";

    private static IEnumerable<FileInfo> FindFiles(CodingAgent agent) =>
        TranscriptFolders.Find(null, TranscriptFolders.GetDefaults(agent.Home, name => agent.Variables.GetValueOrDefault(name)));

    private static List<TranscriptRun> ReadRuns(CodingAgent agent) =>
        [.. FindFiles(agent).SelectMany(file => TranscriptFolders.Read(file).Runs).OrderBy(run => run.At)];

    private static string Describe(TranscriptRun run) =>
        $"{run.Request}: {string.Join(' ', run.Calls.Select(call => call.Ok ? call.Name : "✘" + call.Name))} = {run.Answer} ({run.Ending})";
}
