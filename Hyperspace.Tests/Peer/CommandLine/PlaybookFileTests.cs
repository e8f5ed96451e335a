using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Exports and imports playbooks and runs on the command line.</summary>
[ThoroughClass]
public sealed class PlaybookFileTests() : RealTimeTest(usesTcp: true)
{
    private readonly string _root = Directory.CreateTempSubdirectory("playbook-test-").FullName;

    private string ListPath => Path.Combine(_root, "lessons.md");

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        Directory.Delete(_root, recursive: true);
    }

    [Fact]
    public async Task Export_is_the_same_after_an_import_outside_the_circle()
    {
        var ada = await Network.StartAsync("ada");
        var outsider = await Network.StartAsync("outsider");
        await ada.CallAsPersonAsync(new LessonsAdd("# Keep *.md, C:\\*.txt\nand <!-- this --> &amp; Café.", TaskType, Convention: true));
        await ada.CallAsync(new LessonsAdd("Never run `terraform destroy` here.", TaskType));
        await ada.CallAsync(new LessonsAdd("Deploy atomically.", TaskType, Tools: ["deploy"], Before: [new("helm upgrade", Unless: ["--atomic"])]));
        var export = await RunAsync(ada, "playbook", "export", TaskType);

        Assert.Contains("3 to add", await ImportAsync(outsider, export));

        Assert.Equal(export, await RunAsync(outsider, "playbook", "export", TaskType));
        Assert.Equal(await DescribeAsync(ada), await DescribeAsync(outsider));
        Assert.Contains("Nothing was changed.", await ImportAsync(outsider, export));
        Assert.Contains("Nothing was changed.", await ImportAsync(ada, export));

        static async Task<IEnumerable<string>> DescribeAsync(TestPeer peer) =>
            (await peer.CallAsync(new LessonsList(TaskType))).Lessons.Select(lesson => $"{lesson.Text} {lesson.Stops} {lesson.Generated}").Order();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Edited_export_changes_only_its_own_lessons_and_reports_a_deletion_that_needs_an_admin(int editor)
    {
        await Network.StartCircleAsync(2);
        var peer = Network.Peers[editor];
        var desk = new TriageDesk();
        await desk.WorkAsync(Network.Peers[0], 3);
        await LearnAsync(Network.Peers[0], desk);
        await Network.PollAsync(() => ListActiveAsync(peer), lessons => lessons.Count == 3);
        var export = await RunAsync(peer, "playbook", "export", TaskType);
        await peer.CallAsPersonAsync(new LessonsAdd("Added later.", TaskType, Convention: true));
        var edited = string.Join('\n', export.Split('\n').Where(line => !line.Contains("pins"))).Replace("billing", "payments") + "\n* Be brief.\n";
        await File.WriteAllTextAsync(ListPath, edited);

        var preview = await Cli.RunAsync(null, "playbook", "import", ListPath, "--data", peer.DataDirectory);
        Assert.Matches("(?s)add +Be brief.*edit .*billing.*to .*payments.*delete .*pins", preview.Output);
        Assert.Contains("--yes", preview.Errors);
        Assert.Contains(await ListActiveAsync(peer), text => text.Contains("pins"));

        var isAdmin = editor == 0;
        Assert.Equal(!isAdmin, (await ImportAsync(peer, edited)).Contains("lessons takedown"));
        Assert.Contains("Nothing was changed.", await ImportAsync(peer, edited));
        await ImportAsync(peer, (await RunAsync(peer, "playbook", "export", TaskType)).Replace("payments", "treasury"));

        string[] expected =
        [
            "Added later.",
            "Be brief.",
            "When a question is about fees: Route to treasury.",
            "When a question is about limits: Route to risk.",
        ];
        Assert.Equal(expected, await ListActiveAsync(peer));
        string[] atMember = isAdmin ? expected : [.. expected, "When a question is about pins: Route to security."];
        await Network.PollAsync(() => ListActiveAsync(Network.Peers[1 - editor]), lessons => lessons.SequenceEqual(atMember));
    }

    [Fact]
    public async Task Older_export_keeps_an_imported_edit_and_names_the_remedy_for_a_deletion()
    {
        var peer = await Network.StartAsync("ada");
        await ImportAsync(peer, "- Use tabs.\n- Use UTC.", "--task-type", TaskType);
        var export = await RunAsync(peer, "playbook", "export", TaskType);
        await ImportAsync(peer, string.Join('\n', export.Split('\n').Where(line => !line.Contains("UTC"))).Replace("tabs", "spaces"));
        Assert.Equal(["Use spaces."], await ListActiveAsync(peer));

        var id = System.Text.RegularExpressions.Regex.Match(await ImportAsync(peer, export), "lessons restore ([0-9a-f]+)").Groups[1].Value;
        Assert.Equal(["Use spaces."], await ListActiveAsync(peer));
        await RunAsync(peer, "lessons", "restore", id);

        Assert.Equal(["Use UTC.", "Use spaces."], await ListActiveAsync(peer));
    }

    [Theory]
    [InlineData("- Taxi is Travel", 0)]
    [InlineData("", 0)]
    [InlineData("- Taxi is Cabs", 1)]
    public async Task Second_copy_of_an_export_keeps_the_edit_of_the_first(string taxi, int exitCode)
    {
        var peer = await Network.StartAsync("ada");
        await ImportAsync(peer, "- Taxi is Travel\n- Water is Utilities", "--task-type", TaskType);
        var export = await RunAsync(peer, "playbook", "export", TaskType);
        await ImportAsync(peer, export.Replace("Travel", "Ground transport"));
        await File.WriteAllTextAsync(ListPath, export.Replace("- Taxi is Travel", taxi).Replace("Utilities", "Bills"));

        var result = await Cli.RunAsync(null, "playbook", "import", ListPath, "--yes", "--data", peer.DataDirectory);

        Assert.Equal(["Taxi is Ground transport", "Water is Bills"], await ListActiveAsync(peer));
        Assert.Equal((exitCode, exitCode == 1), (result.ExitCode, result.Output.Contains("changed after the export")));
    }

    [Fact]
    public async Task Export_of_another_task_type_changes_only_the_lessons_that_were_imported_from_an_export()
    {
        var peer = await Network.StartAsync("ada");
        await ImportAsync(peer, "- Taxi is Travel\n- Water is Utilities", "--task-type", "source");
        await ImportAsync(peer, "- Water is Utilities", "--task-type", TaskType);
        var export = await RunAsync(peer, "playbook", "export", "source");
        await ImportAsync(peer, export, "--task-type", TaskType);

        await ImportAsync(peer, export.Replace("- Water", "\nWater").Replace("Travel", "Cabs"), "--task-type", TaskType);

        Assert.Equal(["Taxi is Cabs", "Water is Utilities"], await ListActiveAsync(peer));
    }

    [Fact]
    public async Task Truncated_run_is_exported_whole_from_its_task_or_else_without_an_expected_answer()
    {
        var peer = await Network.StartAsync("ada");
        var text = string.Concat(Enumerable.Repeat("long ", 6000)) + "END";
        await using var worker = await TaskAgent.ServeAsync(peer, TaskType, (_, _) => Task.FromResult<JsonNode?>(text));
        var task = await peer.CallAsync(new RecursiveRun(text, TaskType));
        await peer.CallAsync(new RecursiveRate(task.TaskId, 1, null, null, "reviewer"));
        await peer.CallAsync(new SelfImprovingRecordTrajectory(TaskType, [new("route")], 1, text, "billing"));

        var rows = (await RunAsync(peer, "runs", "export", TaskType)).TrimEnd().Split('\n').Select(line => JsonNode.Parse(line)!).ToList();

        var whole = Assert.Single(rows, row => row["taskId"] is not null);
        Assert.Equal((text, text), ($"{whole["input"]}", $"{whole["expected"]}"));
        Assert.Null(Assert.Single(rows, row => row["taskId"] is null)["expected"]);
    }

    [Fact]
    public async Task Held_lesson_is_not_exported_and_its_text_in_a_list_approves_nothing()
    {
        var peer = await Network.StartAsync("ada");
        var desk = new TriageDesk();
        await desk.WorkAsync(peer, 3, by: "user", topic: "fees");
        await LearnAsync(peer, desk);
        var held = Assert.Single((await peer.CallAsync(new LessonsList(Status: "held"))).Lessons);

        var export = await RunAsync(peer, "playbook", "export", TaskType);
        Assert.DoesNotContain("fees", export);
        Assert.Contains("skip", await ImportAsync(peer, $"{export}- {held.Text}\n"));

        Assert.Equal("held", Assert.Single((await peer.CallAsync(new LessonsList())).Lessons).Status);
        var agent = new Dictionary<string, string> { ["AI_AGENT"] = "1" };
        Assert.Contains("person", (await Cli.RunAsync(agent, "playbook", "import", ListPath, "--yes", "--data", peer.DataDirectory)).Errors);
    }

    [Fact]
    public async Task Instruction_import_fails_on_a_playbook_and_on_an_unreadable_file()
    {
        var peer = await Network.StartAsync("ada");
        await ImportAsync(peer, "- Use tabs.", "--task-type", TaskType);
        foreach (var command in new[] { "export", "show" })
        {
            await File.WriteAllTextAsync(ListPath, await RunAsync(peer, "playbook", command, TaskType));
            await AssertFailsAsync("hyperspace playbook import");
        }

        await File.WriteAllTextAsync(ListPath, "- When Café Müller charges £20: Answer Catering", Encoding.Latin1);
        await AssertFailsAsync("UTF-8");
        await using (var file = File.Create(ListPath))
        {
            file.SetLength(200 << 20);
        }

        await AssertFailsAsync("1 MiB");

        async Task AssertFailsAsync(string cause)
        {
            var result = await Cli.RunAsync(null, "lessons", "import", ListPath, "--yes", "--data", peer.DataDirectory);
            Assert.Contains(cause, result.Errors);
            Assert.Equal((1, 1), (result.ExitCode, (await peer.CallAsync(new LessonsList())).Total));
        }
    }

    [Fact]
    public async Task Exported_runs_are_scored_by_practice_which_names_the_lesson_that_broke_a_case()
    {
        var peer = await Network.StartAsync("ada");
        await using var worker = await TaskAgent.ServeAsync(peer, TaskType, (_, _) => Task.FromResult<JsonNode?>("007"));
        var accepted = await peer.CallAsync(new RecursiveRun($"Cards {new string('x', 120)}", TaskType));
        var corrected = await peer.CallAsync(new RecursiveRun("Fees", TaskType));
        var unrated = await peer.CallAsync(new RecursiveRun("Café", TaskType));
        await peer.CallAsync(new RecursiveRate(accepted.TaskId, 1, null, null, "reviewer"));
        await peer.CallAsync(new RecursiveRate(corrected.TaskId, 0, null, "billing", "reviewer"));
        await ImportAsync(peer, "- Be brief.\n- Fees are billing.\n- Cards are risk.\n- Be polite.\n- Use UTC.", "--task-type", TaskType);

        var export = await RunAsync(peer, "runs", "export", TaskType);

        var rows = export.TrimEnd().Split('\n').Select(line => JsonNode.Parse(line)!).ToDictionary(row => $"{row["taskId"]}");
        Assert.Equal("Café|007|||", Format(unrated));
        Assert.Equal("Fees|007|0|billing|billing", Format(corrected));
        Assert.EndsWith("x|007|1||007", Format(accepted));
        Assert.Contains(new string('x', 120), await RunAsync(peer, "runs", "list"));
        Assert.Matches(@"(?s)add about \d+ tokens.*practice triage\.jsonl --score", await RunAsync(peer, "playbook", "status", TaskType));

        var cases = Path.Combine(_root, "triage.jsonl");
        await File.WriteAllTextAsync(cases, export);
        await using var server = await LoopbackSite.StartAsync(app => app.MapPost("/v1/chat/completions", Answer));
        var report = await RunAsync(peer, "practice", cases, "--score", "--test", "2", "--model", server.Urls.First(), "--model-name", "m", "--out", _root);
        Assert.Matches(@"(?s)1 fixed, 1 broken.*add about \d+ tokens.*Broke 1 \(line 3\): Cards are risk\.", report);

        string Format(TaskResult task) => string.Join('|', "input answer rating correction expected".Split(' ').Select(name => rows[task.TaskId][name]));

        static IResult Answer(JsonObject request)
        {
            var messages = request["messages"]!.AsArray();
            var topic = $"{messages[^1]!["content"]}".Split(' ')[0];
            var rule = System.Text.RegularExpressions.Regex.Match($"{messages[0]!["content"]}", $@"{topic} are (\w+)");
            return Results.Json(new { choices = new[] { new { message = new { content = rule.Success ? rule.Groups[1].Value : "007" } } } });
        }
    }

    [Fact]
    public async Task Rated_task_and_its_workers_run_are_one_case()
    {
        var peer = await Network.StartAsync("ada");
        await using var worker = await TaskAgent.ServeAsync(peer, TaskType, async (_, task) =>
        {
            var recorded = await peer.Api.CallAsync(new AgentStep(TaskType, "model", [], "Fees", Run: new([], "general", Guid.NewGuid().ToString())));
            await peer.Api.CallAsync(new RecursiveComplete($"{task["taskId"]}", ToJson("general"), Runs: [new(recorded.RunId!, TaskType)]));
            return null;
        });
        var task = await peer.CallAsync(new RecursiveRun("Fees", TaskType));
        await peer.CallAsync(new RecursiveRate(task.TaskId, 0, null, "billing", "reviewer"));
        Assert.Equal(2, (await peer.CallAsync(new RunsList())).Count);

        Assert.Contains(task.TaskId, Assert.Single((await RunAsync(peer, "runs", "export")).TrimEnd().Split('\n')));
    }

    private static async Task LearnAsync(TestPeer peer, TriageDesk desk)
    {
        while (await peer.CallAsync(new LearningBeginReflection(TaskType, "model")) is { Id: { } id, Prompt: { } prompt })
        {
            await peer.CallAsync(new LearningEndReflection(id, desk.Answer(prompt)));
        }
    }

    private static async Task<List<string>> ListActiveAsync(TestPeer peer) =>
        [.. (await peer.CallAsync(new LessonsList(TaskType, Status: "active"))).Lessons.Select(lesson => lesson.Text).Order(StringComparer.Ordinal)];

    private static async Task<string> RunAsync(TestPeer peer, params string[] arguments) => (await SucceedAsync(peer, arguments)).Output;

    private static async Task<CliResult> SucceedAsync(TestPeer peer, string[] arguments)
    {
        var result = await Cli.RunAsync(null, [.. arguments, "--data", peer.DataDirectory]);
        Assert.True(result.ExitCode == 0, result.Output + result.Errors);
        return result;
    }

    private async Task<string> ImportAsync(TestPeer peer, string markdown, params string[] options)
    {
        await File.WriteAllTextAsync(ListPath, markdown);
        var result = await SucceedAsync(peer, ["playbook", "import", ListPath, "--yes", .. options]);
        return result.Output + result.Errors;
    }
}
