using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests questions, approvals, resumed tasks, files and large outputs, with paid workers on another peer.</summary>
[ThoroughClass]
public sealed class TaskInteractionTests(TaskInteractionTests.TwoPeers peers) : IClassFixture<TaskInteractionTests.TwoPeers>
{
    private const decimal Price = 0.01m;

    [Fact]
    public async Task Question_in_a_nested_plan_survives_a_restart_and_is_answered_to_the_same_worker()
    {
        var before = await GetExpenseAsync();
        await using var agent = await ServeAsync("book", task =>
            task["answers"] is JsonArray and [{ } asked]
                ? $"{asked["question"]} Booked {asked["answer"]}."
                : JsonNode.Parse("""{"state":"input-required","taskId":"trip-7","question":"Which city?"}""")
        );
        var asking = await RunAsync("""{"id":"trip","plan":{"steps":[{"id":"hotel","taskType":"book"}]}}""");
        var taskId = Text(asking["taskId"]);
        await peers.Caller.RestartAsync();

        var waiting = await CallAsync("recursive.get", new { taskId, wait = true });
        Assert.Equal(("input-required", "input-required"), (Text(waiting["status"]), Text(waiting["steps"]![0]!["status"])));
        Assert.Equal("""[{"stepId":"trip.hotel","text":"Which city?","data":null,"approval":false,"round":0}]""", waiting["questions"]!.ToJsonString());
        await Eventually.TrueAsync(async () =>
            (await CallAsync("recursive.list", new { })).AsArray().Any(task => Text(task!["taskId"]) == taskId && Text(task["status"]) == "input-required")
        );

        var done = await CallAsync("recursive.answer", new { taskId, input = "Oslo" });
        Assert.Equal(("Which city? Booked Oslo.", 2 * Price, 2), (Text(done["output"]), Spent(done), agent.Tasks.Count));
        await AssertExpenseAsync(before + Spent(done));
    }

    [Fact]
    public async Task Denied_approval_in_a_planners_plan_is_not_retried_and_cannot_be_resumed()
    {
        await using var sender = await ServeAsync("send", _ => "sent");
        await using var planner = await ServeAsync("make-plan", _ =>
            JsonNode.Parse("""{"steps":[{"id":"ok","approval":"Send?"},{"id":"send","taskType":"send","after":["ok"]}]}""")
        );
        var asking = await RunAsync("""{"id":"planner","taskType":"make-plan"},{"id":"do","tries":3,"plan":{"$from":"planner"}}""");
        var taskId = Text(asking["taskId"]);
        Assert.True(asking["questions"]![0]!["approval"]!.GetValue<bool>());

        var denied = await CallAsync("recursive.answer", new { taskId, input = "no" });
        Assert.StartsWith("OPERATION_DENIED: The approval was denied.", Text(denied["error"]), StringComparison.Ordinal);
        Assert.Single(denied["steps"]![1]!["history"]!.AsArray());
        Assert.Equal(ErrorCodes.OperationDenied, await GetErrorCodeAsync("recursive.resume", new { taskId }));
        Assert.Equal(ErrorCodes.Conflict, await GetErrorCodeAsync("recursive.answer", new { taskId, input = "yes" }));
        Assert.Equal((0, 1), (sender.Tasks.Count, planner.Tasks.Count));
    }

    [Fact]
    public async Task Resumed_task_runs_and_pays_for_only_its_unfinished_steps()
    {
        var (isBroken, before) = (true, await GetExpenseAsync());
        await using var writer = await ServeAsync("write", task => $"{task["task"]}+");
        await using var printer = await ServeAsync("print", task => isBroken ? throw new InvalidDataException("No paper.") : $"{task["task"]} printed");
        var asking = await RunAsync(
            """
            {"id":"draft","taskType":"write"},
            {"id":"ok","approval":"Print?","input":{"$from":"draft"}},
            {"id":"finish","input":{"$from":"ok"},"plan":{"steps":[
                {"id":"edit","taskType":"write"},{"id":"print","taskType":"print","tries":1,"input":{"$from":"edit"}}]}}
            """
        );
        var taskId = Text(asking["taskId"]);
        Assert.Equal("x+", Text(asking["questions"]![0]!["data"]));
        Assert.Equal(ErrorCodes.Conflict, await GetErrorCodeAsync("recursive.resume", new { taskId }));
        Assert.Equal("failed", Text((await CallAsync("recursive.answer", new { taskId, input = true }))["status"]));

        isBroken = false;
        var sessionId = Text((await CallAsync("state.begin", new { budget = new { max = 0.5 } }))["id"]);
        Assert.Equal(
            ErrorCodes.BudgetExceeded,
            await GetErrorCodeAsync(
                "recursive.resume",
                new
                {
                    taskId,
                    sessionId,
                    budget = 2,
                }
            )
        );
        var done = await CallAsync("recursive.resume", new { taskId, sessionId });
        Assert.Equal(("x++ printed", 3 * Price), (Text(done["output"]), Spent(done)));
        var unfunded = await CallAsync("recursive.get", new { taskId = Text(done["resumedFrom"]) });
        Assert.Equal((taskId, 2 * Price), (Text(unfunded["resumedFrom"]), Spent(unfunded)));
        await AssertExpenseAsync(before + (3 * Price));
        Assert.Equal(Text(done["taskId"]), Text((await CallAsync("recursive.resume", new { taskId }))["taskId"]));
        Assert.Equal((2, 2), (writer.Tasks.Count, printer.Tasks.Count));
    }

    [Fact]
    public async Task File_of_a_worker_reaches_the_result_through_a_nested_plan()
    {
        var file = new JsonObject
        {
            ["type"] = "resource",
            ["resource"] = new JsonObject { ["uri"] = "file:///report.pdf", ["blob"] = Convert.ToBase64String(new byte[100_000]) },
        };
        await using var agent = await peers.ServeAsync("report", async (self, task) =>
        {
            var result = new JsonObject
            {
                ["taskId"] = Text(task["taskId"]),
                ["output"] = "Here.",
                ["blocks"] = new JsonArray(file.DeepClone()),
            };
            await self.CallAsync("recursive.complete", result);
            return null;
        });
        var done = await RunAsync("""{"id":"outer","plan":{"steps":[{"id":"inner","taskType":"report"}]}}""");

        // The peer stores the file, and gives its block a name and a type.
        (file["name"], file["resource"]!["mimeType"]) = ("report.pdf", "application/octet-stream");
        Assert.True(JsonNode.DeepEquals(new JsonArray(new JsonObject { ["type"] = "text", ["text"] = "Here." }, file.DeepClone()), done["blocks"]));
        Assert.Empty(done["steps"]![0]!["blocks"]!.AsArray());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Output_of_four_megabytes_is_delivered(bool isStructured)
    {
        var (text, type) = (new string('x', 4_000_000), isStructured ? "large-data" : "large-text");
        await using var agent = await ServeAsync(type, _ => isStructured ? new JsonArray(text) : (JsonNode)text);
        var done = await RunAsync($$"""{"id":"a","taskType":"{{type}}"}""");
        Assert.Equal((null, Price), (done["error"]?.ToString(), Spent(done)));
        Assert.Equal(text, Text(isStructured ? done["output"]![0] : done["output"]));
    }

    [Fact]
    public async Task Program_output_of_any_size_is_delivered_or_fails_once_and_is_refunded()
    {
        const string Script = """head -c "$(sed 's/.*"task":"\([0-9]*\)".*/\1/')" /dev/zero | tr '\0' x""";
        using var serve = Cli.Start(null, "task", "serve", "bytes", "--price", "0.01", "--data", peers.Worker.DataDirectory, "--", "sh", "-c", Script);
        try
        {
            Assert.StartsWith("Serving", await serve.StandardError.ReadLineAsync().WaitAsync(HangGuard.Timeout), StringComparison.Ordinal);
            await peers.DiscoverAsync("bytes");
            var before = await GetExpenseAsync();
            var done = await RunAsync("""{"id":"a","taskType":"bytes","input":"600000"}""");
            Assert.Equal((600_000, Price), (Text(done["output"]).Length, Spent(done)));

            // The peer rejects the first size. The second size does not fit in a request to the peer.
            foreach (var size in new[] { 4_150_000, 5_000_000 })
            {
                var failed = await RunAsync($$"""{"id":"a","taskType":"bytes","input":"{{size}}"}""");
                Assert.StartsWith(ErrorCodes.TooLarge, Text(failed["error"]), StringComparison.Ordinal);
                Assert.Equal((0m, 1), (Spent(failed), failed["steps"]![0]!["attempts"]!.GetValue<int>()));
            }

            await AssertExpenseAsync(before + Price);
        }
        finally
        {
            serve.Kill(entireProcessTree: true);
        }
    }

    [ThoroughFact]
    public async Task Program_output_that_is_not_UTF8_fails_and_is_refunded()
    {
        const string Script = @"if grep -q latin; then printf 'Gr\374n'; else printf '\357\273\277Gr\303\274n'; fi";
        using var serve = Cli.Start(null, "task", "serve", "color", "--price", "0.01", "--data", peers.Worker.DataDirectory, "--", "sh", "-c", Script);
        try
        {
            Assert.StartsWith("Serving", await serve.StandardError.ReadLineAsync().WaitAsync(HangGuard.Timeout), StringComparison.Ordinal);
            await peers.DiscoverAsync("color");
            Assert.Equal("Grün", Text((await RunAsync("""{"id":"a","taskType":"color"}"""))["output"]));
            var failed = await RunAsync("""{"id":"a","taskType":"color","input":"latin","tries":1}""");
            Assert.Contains("not valid UTF-8", Text(failed["error"]), StringComparison.Ordinal);
            Assert.Equal(0, Spent(failed));
        }
        finally
        {
            serve.Kill(entireProcessTree: true);
        }
    }

    [ThoroughFact]
    public async Task Program_receives_paths_and_returns_only_files_from_its_folder()
    {
        // The program returns the file that the task's text names.
        const string Script = """
            read -r work; cd "$HYPERSPACE_FILES"; ln -s /etc/passwd link
            tr a-z A-Z < "$(echo "$work" | sed 's/.*"path":"\([^"]*\)".*/\1/')" > loud.txt
            echo "$work" | sed 's/.*"task":"\([^"]*\)".*/{"$file":"\1","name":"..\/evil.sh"}/'
            """;
        using var folders = new Clusters.TemporaryDirectories();
        var folder = folders.Next();
        await File.WriteAllTextAsync(Path.Combine(folder, "note.txt"), "hello");
        using var serve = Cli.Start(null, "task", "serve", "shout", "--data", peers.Worker.DataDirectory, "--", "sh", "-c", Script);
        try
        {
            Assert.StartsWith("Serving", await serve.StandardError.ReadLineAsync().WaitAsync(HangGuard.Timeout), StringComparison.Ordinal);
            string[] options = ["--type", "shout", "--file", Path.Combine(folder, "note.txt"), "--out", folder, "--data", peers.Caller.DataDirectory];
            Assert.StartsWith("saved ", (await Cli.RunAsync(null, ["task", "run", "loud.txt", .. options])).Output, StringComparison.Ordinal);
            Assert.Equal("HELLO", await File.ReadAllTextAsync(Path.Combine(folder, "result-1.txt")));
            foreach (var path in (string[])["/etc/passwd", "../../etc/passwd", "link"])
            {
                var failed = await RunAsync($$"""{"id":"a","taskType":"shout","input":"{{path}}","tries":1}""");
                Assert.Contains("HYPERSPACE_FILES", Text(failed["error"]), StringComparison.Ordinal);
            }
        }
        finally
        {
            serve.Kill(entireProcessTree: true);
        }
    }

    [Fact]
    public async Task Commands_list_a_sessions_tasks_and_save_files_only_on_request()
    {
        using var folders = new Clusters.TemporaryDirectories();
        var (folder, inputs) = (folders.Next(), folders.Next());
        var (scan, plan) = (Path.Combine(inputs, "scan.txt"), Path.Combine(inputs, "plan.json"));
        await File.WriteAllTextAsync(scan, "hello");
        await File.WriteAllTextAsync(plan, """{"steps":[{"id":"ok","approval":"Publish?"}]}""");
        var session = Text((await CallAsync("state.begin", new { budget = 1 }))["id"]);
        List<string> ids = [];
        foreach (var text in (string[])["first", "second"])
        {
            var asking = await RunAsync("task", "run", text, "--file", scan, "--plan", plan, "--session", session);
            Assert.Contains("scan.txt (text/plain, 5 bytes)", asking.Output, StringComparison.Ordinal);
            ids.Add(Text((await CallAsync("recursive.list", new { sessionId = session }))[0]!["taskId"]));
        }

        Assert.Contains(session, (await RunAsync("session", "list")).Output, StringComparison.Ordinal);
        var first = await RunAsync("task", "list", "--session", session, "--limit", "1");
        Assert.Contains("second · scan.txt", first.Output, StringComparison.Ordinal);
        Assert.Contains($"--before {ids[1]}", first.Errors, StringComparison.Ordinal);
        var last = await RunAsync("task", "list", "--session", session, "--limit", "1", "--before", ids[1][^8..]);
        Assert.Equal((true, ""), (last.Output.Contains("first · scan.txt", StringComparison.Ordinal), last.Errors));
        Assert.DoesNotContain("scan.txt", (await RunAsync("task", "list", "--session", session, "--status", "failed")).Output, StringComparison.Ordinal);

        await RunAsync("task", "get", ids[0], "--out", inputs);
        Assert.Equal("hello", await File.ReadAllTextAsync(Path.Combine(inputs, "result-1.txt")));
        Assert.Contains("--out", (await RunAsync("task", "answer", ids[0], "yes")).Errors, StringComparison.Ordinal);
        await RunAsync("task", "get", ids[0]);
        await RunAsync("task", "cancel", ids[1]);
        Assert.Empty(Directory.GetFiles(folder));

        Task<CliResult> RunAsync(params string[] arguments) => Cli.RunInAsync(folder, null, [.. arguments, "--data", peers.Caller.DataDirectory]);
    }

    [Fact]
    public async Task Commands_count_a_sessions_tasks_and_give_the_reason_of_a_failed_one()
    {
        var sessionId = Text((await CallAsync("state.begin", new { budget = 1 }))["id"]);
        var plan = JsonNode.Parse("""{"steps":[{"id":"ok","approval":"Publish?"}]}""");
        await CallAsync(
            "recursive.run",
            new
            {
                sessionId,
                task = "first",
                plan,
            }
        );
        var denied = await CallAsync(
            "recursive.run",
            new
            {
                sessionId,
                task = "second",
                plan,
            }
        );
        await CallAsync("recursive.answer", new { taskId = Text(denied["taskId"]), input = "no" });

        var session = await RunAsync("session", "get", sessionId);
        var failed = await RunAsync("task", "list", "--session", sessionId, "--status", "failed");

        Assert.Contains("1 asking", session.Output, StringComparison.Ordinal);
        Assert.Contains("1 failed", session.Output, StringComparison.Ordinal);
        Assert.All([session, failed], result => Assert.Contains("denied", result.Output, StringComparison.Ordinal));
        Assert.Contains("second", failed.Output, StringComparison.Ordinal);

        Task<CliResult> RunAsync(params string[] arguments) => Cli.RunAsync(null, [.. arguments, "--data", peers.Caller.DataDirectory]);
    }

    [ThoroughFact]
    public async Task Program_rejects_its_input_with_exit_code_65_and_is_not_run_again()
    {
        using var folders = new Clusters.TemporaryDirectories();
        var runs = Path.Combine(folders.Next(), "runs");
        var script = $"echo >> '{runs}'; echo The scan is blank.; echo reading >&2; exit 65";
        using var serve = Cli.Start(null, "task", "serve", "picky", "--data", peers.Worker.DataDirectory, "--", "sh", "-c", script);
        try
        {
            Assert.StartsWith("Serving", await serve.StandardError.ReadLineAsync().WaitAsync(HangGuard.Timeout), StringComparison.Ordinal);
            var failed = await RunAsync("""{"id":"a","taskType":"picky"}""");
            Assert.Contains("The scan is blank.", Text(failed["error"]), StringComparison.Ordinal);
            Assert.Single(await File.ReadAllLinesAsync(runs));
        }
        finally
        {
            serve.Kill(entireProcessTree: true);
        }
    }

    [ThoroughFact]
    [Nightly]
    public async Task Program_that_leaves_a_background_process_completes_when_it_exits()
    {
        // The background process holds stdout for as long as the serve command runs.
        const string Script = "(while kill -0 $PPID; do sleep 1; done) 2>/dev/null & echo done";
        using var serve = Cli.Start(null, "task", "serve", "daemon", "--data", peers.Worker.DataDirectory, "--", "sh", "-c", Script);
        try
        {
            Assert.StartsWith("Serving", await serve.StandardError.ReadLineAsync().WaitAsync(HangGuard.Timeout), StringComparison.Ordinal);
            await peers.DiscoverAsync("daemon");
            Assert.Equal("done", Text((await RunAsync("""{"id":"a","taskType":"daemon"}"""))["output"]));
        }
        finally
        {
            serve.Kill(entireProcessTree: true);
        }
    }

    [Fact]
    public async Task Result_that_the_provider_would_truncate_fails_and_is_refunded()
    {
        // The response fits the limit. Its text does not, because UTF-8 needs two bytes for each of these characters.
        var body = Enumerable.Repeat((byte)0xF8, 3_000_000).ToArray();
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", () => Results.Bytes(body, "text/plain; charset=iso-8859-1")));
        var tool = new
        {
            name = "latin",
            description = "Returns a long text.",
            inputSchema = new { type = "object" },
            capabilities = new[] { "task.latin" },
            provider = new { type = "http", url = site.Urls.First() },
            price = Price,
            audience = "public",
        };
        await peers.Worker.CallAsync("tool.register", tool);
        await peers.DiscoverAsync("latin");
        var failed = await RunAsync("""{"id":"a","tool":"latin","input":{}}""");
        Assert.StartsWith("TOO_LARGE: The result exceeds the limit", Text(failed["error"]), StringComparison.Ordinal);
        Assert.Equal(0, Spent(failed));
    }

    [Fact]
    public async Task Command_line_resumes_a_canceled_task_and_answers_its_approval()
    {
        var taskId = Text((await RunAsync("""{"id":"ok","approval":"Ship it?"}"""))["taskId"]);
        Assert.Equal("canceled", Text((await CallAsync("recursive.cancel", new { taskId }))["status"]));

        var resumed = await Cli.RunAsync(null, "task", "resume", taskId, "--data", peers.Caller.DataDirectory);
        Assert.Equal((3, "x\nShip it?\n"), (resumed.ExitCode, resumed.Output));
        var hint = resumed.Errors.Replace("yes|no", "yes", StringComparison.Ordinal).Split("hyperspace ")[1].Split('\n')[0];
        var answered = await Cli.RunAsync(null, [.. hint.Split(' '), "--data", peers.Caller.DataDirectory]);
        Assert.Equal((0, "x\n"), (answered.ExitCode, answered.Output));
    }

    [Fact]
    public async Task Only_provider_is_retried_unless_tries_is_1_and_the_command_line_reports_attempts_and_how_to_resume()
    {
        var calls = 0;
        await using var site = await LoopbackSite.StartAsync(app => app.MapPost("/", () => Results.Conflict(Interlocked.Increment(ref calls))));
        var tool = new
        {
            name = "broken",
            description = "Always fails.",
            inputSchema = new { type = "object" },
            capabilities = new[] { "task.broken" },
            provider = new { type = "http", url = site.Urls.First() },
            price = Price,
            audience = "public",
        };
        await peers.Worker.CallAsync("tool.register", tool);
        await peers.DiscoverAsync("broken");
        await RunAsync("""{"id":"a","tool":"broken","input":{},"tries":1}""");
        Assert.Equal(1, calls);
        var taskId = Text((await RunAsync("""{"id":"a","tool":"broken","input":{}}"""))["taskId"]);
        Assert.Equal(4, calls);

        var failed = await Cli.RunAsync(null, "task", "get", taskId, "--data", peers.Caller.DataDirectory);
        Assert.Contains("Step 'a' failed after 3 attempts.", failed.Errors, StringComparison.Ordinal);
        Assert.EndsWith($"hyperspace task resume {taskId}", failed.Errors.Trim(), StringComparison.Ordinal);
        var resumed = await Cli.RunAsync(null, "task", "resume", taskId, "--budget", "0.001", "--data", peers.Caller.DataDirectory);
        Assert.EndsWith("--budget AMOUNT", resumed.Errors.Trim(), StringComparison.Ordinal);
    }

    private static string Text(JsonNode? node) => node?.GetValue<string>() ?? "";

    private static decimal Spent(JsonNode task) => task["spent"]!.GetValue<decimal>();

    private Task<TaskAgent> ServeAsync(string taskType, Func<JsonNode, JsonNode?> work) => peers.ServeAsync(taskType, (_, task) => Task.FromResult(work(task)));

    private Task<JsonNode> RunAsync(string steps) =>
        CallAsync("recursive.run", JsonNode.Parse($$$"""{"task":"x","budget":1,"timeoutMs":120000,"plan":{"steps":[{{{steps}}}]}}""")!);

    private async Task<JsonNode> CallAsync(string method, object parameters) => (await peers.Caller.CallAsync(method, parameters))!;

    private async Task<decimal> GetExpenseAsync() =>
        (await CallAsync("ledger.balances", new { prefix = "session:" }))["balances"]!.AsArray().Sum(account => account!["balance"]!.GetValue<decimal>());

    private Task AssertExpenseAsync(decimal expected) => Eventually.TrueAsync(async () => await GetExpenseAsync() == expected);

    private async Task<string?> GetErrorCodeAsync(string method, object parameters) =>
        (await Assert.ThrowsAsync<CommandException>(() => CallAsync(method, parameters))).Code;

    /// <summary>A caller and a worker's peer in one circle.</summary>
    public sealed class TwoPeers : IAsyncLifetime
    {
        private readonly TestNetwork _network = TestNetwork.OnRealTime();

        internal TestPeer Worker { get; private set; } = null!;

        internal TestPeer Caller { get; private set; } = null!;

        public async Task InitializeAsync()
        {
            await _network.StartCircleAsync(2);
            (Worker, Caller) = (_network.Peers[0], _network.Peers[1]);
        }

        public async Task DisposeAsync() => await _network.DisposeAsync();

        internal async Task<TaskAgent> ServeAsync(string taskType, Func<TaskAgent, JsonNode, Task<JsonNode?>> work)
        {
            var agent = await TaskAgent.ServeAsync(Worker, taskType, work, (double)Price);
            await DiscoverAsync(taskType);
            return agent;
        }

        internal Task DiscoverAsync(string taskType) =>
            Eventually.TrueAsync(async () =>
                (await Caller.CallAsync("tool.discover", new { capabilities = new[] { $"task.{taskType}" } }))!.AsArray().Count > 0
            );
    }
}
