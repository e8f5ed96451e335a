using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Practice;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Learning;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Runs practice sessions with a scripted model, and with a shell script whose answers pass only if they are polite.</summary>
public sealed class PracticeCommandTests() : RealTimeTest(usesTcp: true)
{
    private const int Tasks = 16;
    private const string Check = "grep -q please || { echo 'HINT: say please' >&2; exit 2; }";
    private const string Agent = """
        prompt=$(cat)
        echo "$PWD" >> "$ROOT/runs"
        if [ "$(wc -l < "$ROOT/runs")" -eq 4 ]; then kill -9 $PPID; rm -r "$PWD"; exit; fi
        case "$prompt" in
          Propose*) echo "$prompt" > "$ROOT/proposer"; echo '{"task":"Toss a coin"}'; echo '{"task":"Ask for item 16"}'; echo '{broken' ;;
          'An agent did'*) echo '{"lessons":[{"when":"answering","do":"Say please.","for":[1,2,3,4,5,6]}]}' ;;
          'Audit lessons'*) echo '{"lessons":[{"lesson":1,"finding":"none"}]}' ;;
          *please*) echo please ;;
          *coin*) if mkdir "$ROOT/tossed" 2>/dev/null; then echo please; else echo now; fi ;;
          *) echo now ;;
        esac
        """;

    private readonly string _root = Directory.CreateTempSubdirectory("practice-test-").FullName;

    private string Project => Directory.CreateDirectory(Path.Combine(_root, "manners")).FullName;

    private string[] Runs => File.ReadAllLines(Path.Combine(_root, "runs"));

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        Directory.Delete(_root, recursive: true);
    }

    [ThoroughFact, Nightly]
    public async Task Killed_session_resumes_without_a_peer_and_exports_its_proposed_tasks()
    {
        Skip.If(OperatingSystem.IsWindows(), "The agent needs a POSIX shell.");
        await File.WriteAllLinesAsync(Path.Combine(Project, "tasks"), Enumerable.Range(1, Tasks).Select(i => $"Ask for item {i}"));
        string[] arguments = ["tasks", "--test", "8", "--agent", Agent, "--check", Check, "--json", "--data", "../data", "--export", "../rollouts"];
        Assert.Equal(137, (await RunAsync([.. arguments, "--at-once", "1"])).ExitCode);

        var resumed = await RunAsync(arguments);

        Assert.True(resumed.ExitCode == 0, resumed.Output + resumed.Errors);
        Assert.Equal(Tasks / 2, (int)JsonNode.Parse(resumed.Output)!["fixed"]!);

        // Eight cases and the killed attempt, a proposal with two attempts, a reflection and its audit, and the test.
        Assert.Equal(9 + 3 + 2 + 16, Runs.Length);
        Assert.DoesNotContain(Runs, Directory.Exists);
        Assert.DoesNotContain("item 9", await File.ReadAllTextAsync(Path.Combine(_root, "proposer")), StringComparison.Ordinal);
        var rows = File.ReadLines(Path.Combine(_root, "rollouts")).Select(line => JsonNode.Parse(line)!).ToLookup(row => (string)row["role"]!);
        Assert.Equal([-0.76, 0, 0.76], rows["solver"].Select(row => Math.Round((double)row["advantage"]!, 6)).Distinct().Order());
        Assert.Equal([1.0], rows["proposer"].Select(row => (double)row["reward"]!));

        var peer = await Network.StartAsync("alice");
        var inCopy = new LearningRecall("salt", Folder: Runs[0]);
        Assert.Contains("practice run", (await Assert.ThrowsAnyAsync<Exception>(() => peer.CallAsync(inCopy))).Message, StringComparison.Ordinal);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Model_learns_without_the_test_cases_and_changes_the_playbook_only_on_request()
    {
        var peer = await Network.StartAsync("alice");
        var desk = new TriageDesk();
        var requests = 0;
        await using var server = await LoopbackSite.StartAsync(app => app.MapPost("/v1/chat/completions", Answer));
        var rows = Enumerable.Range(0, Tasks).Select(i => $"Question {i} about fees.,Use billing.").ToList();
        await File.WriteAllLinesAsync(Path.Combine(Project, "triage.csv"), ["task,expected", rows[^1], .. rows]);
        string[] arguments = ["triage.csv", "--test", "8", "--model", server.Urls.First(), "--model-name", "m", "--data", peer.DataDirectory];

        var learned = await RunAsync(arguments);

        const string Result = "Learned 1 lesson from 8 cases. On 8 other cases: 100 % right, against 0 % without (8 fixed, 0 broken).";
        Assert.Contains(Result, learned.Output + learned.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain(desk.Prompts, prompt => prompt.Contains("Question 15", StringComparison.Ordinal));
        Assert.Equal($"18,{rows[^1]},Use billing.,general,fixed", File.ReadLines(Path.Combine(Project, "triage.answers.csv")).Last());
        Assert.Empty((await peer.CallAsync(new LessonsList())).Lessons);
        Assert.Empty(await peer.CallAsync(new RunsList()));

        var before = requests;
        Assert.Equal(0, (await RunAsync([.. arguments, "--apply"])).ExitCode);
        Assert.Equal(before, requests);
        Assert.True((await peer.CallAsync(new LessonsList())).Lessons is [{ Status: "active", Check: not null }]);

        await File.AppendAllLinesAsync(Path.Combine(Project, "triage.csv"), ["Question 16 about pins.,Use security."]);
        var scored = await RunAsync([.. arguments, "--score", "--min", "95"]);
        Assert.Contains("88 % right", scored.Output, StringComparison.Ordinal);
        Assert.Equal(1, scored.ExitCode);

        IResult Answer(JsonObject request, HttpResponse response)
        {
            response.Headers.RetryAfter = "0";
            var content = $"{request["messages"]![0]!["content"]}" switch
            {
                var prompt when request.ContainsKey("max_tokens") => desk.Answer(prompt),
                var prompt => prompt.Contains("billing", StringComparison.Ordinal) ? "Use billing." : "general",
            };
            return Interlocked.Increment(ref requests) == 1
                ? Results.StatusCode(429)
                : Results.Json(new { choices = new[] { new { message = new { content } } } });
        }
    }

    [ThoroughFact]
    [Nightly]
    public async Task Sorted_prose_is_split_by_hash_and_judged_by_the_model_and_a_wrong_column_stops_once()
    {
        var requests = 0;
        await using var server = await LoopbackSite.StartAsync(app => app.MapPost("/v1/chat/completions", Answer));
        var rows = Enumerable
            .Range(0, 24)
            .Select(i => $"{(i < 12 ? "Early" : "Late")} {i}?,Order {i} ships on the next Monday.,Row {i} was checked by a colleague.");
        await File.WriteAllLinesAsync(Path.Combine(Project, "faq.csv"), ["task,expected,remark", .. rows]);
        string[] arguments = ["faq.csv", "--model", server.Urls.First(), "--model-name", "m", "--data", "../data"];

        var misread = await RunAsync([.. arguments, "--expected", "remark"]);

        Assert.Equal((1, 20), (misread.ExitCode, requests));
        Assert.Matches("(?s)Expected: Row.*Monday.*misread", misread.Errors);
        Assert.Equal(0, (await RunAsync([.. arguments, "--expected", "remark"])).ExitCode);

        Assert.Matches("(?s)100 % right.*The model judged 24 answers", (await RunAsync(arguments)).Output);
        Assert.InRange(File.ReadLines(Path.Combine(Project, "faq.answers.csv")).Count(line => line.Contains("Early", StringComparison.Ordinal)), 3, 9);

        IResult Answer(JsonObject request)
        {
            Interlocked.Increment(ref requests);
            var content = $"{request["messages"]![0]!["content"]}".Split("<reference>\n") switch
            {
                [_, var reference] => reference.StartsWith("Order", StringComparison.Ordinal) ? "**Yes**." : "NO",
                _ => "On Monday.",
            };
            return Results.Json(new { choices = new[] { new { message = new { content } } } });
        }
    }

    [ThoroughFact]
    public async Task Working_copy_protects_the_original_and_a_broken_command_is_no_verdict()
    {
        Skip.If(OperatingSystem.IsWindows(), "The commands need a POSIX shell.");
        var (file, answers, task) = (Path.Combine(Project, "file"), Path.Combine(Project, "answers"), new PracticeTask("Edit", "{}"));
        await File.WriteAllTextAsync(file, "original");
        await File.WriteAllTextAsync(answers, "42");
        File.CreateSymbolicLink(Path.Combine(Project, "link"), file);
        Directory.CreateDirectory(Path.Combine(Project, ".git"));
        var agent = new PracticeAgent("echo changed > link; ls -A", "grep changed file", Project, [answers], TimeSpan.FromMinutes(5));

        Assert.Equal(new AgentResult("file\nlink", true, "changed"), await agent.RunAsync("", task, default));
        Assert.Equal("original", await File.ReadAllTextAsync(file));
        Assert.Null((await (agent with { Check = "exit 125" }).RunAsync("", task, default)).Passed);
        Assert.False((await (agent with { Agent = "sleep 600", Timeout = TimeSpan.FromMilliseconds(50) }).RunAsync("", task, default)).Passed);
        await Assert.ThrowsAsync<CommandException>(() => (agent with { Agent = "exit 1" }).RunAsync("", task, default));
        await Assert.ThrowsAsync<CommandException>(() => (agent with { Check = "./missing" }).RunAsync("", task, default));
    }

    [ThoroughFact]
    public async Task Link_to_another_package_and_path_in_a_prompt_lead_to_the_copy()
    {
        Skip.If(OperatingSystem.IsWindows(), "The commands need a POSIX shell.");
        Directory.CreateDirectory(Path.Combine(Project, ".git"));
        var root = Actors.Network.Access.GitRepository.Find(Project)!.Root;
        var (app, lib) = (Directory.CreateDirectory(Path.Combine(root, "app")).FullName, Directory.CreateDirectory(Path.Combine(root, "lib")).FullName);
        Directory.CreateSymbolicLink(Path.Combine(app, "lib"), "../lib");
        var agent = new PracticeAgent("touch lib/a \"$(cat)\"; ls ../lib", "true", app, [], TimeSpan.FromMinutes(5));

        Assert.Equal("a\nb", (await agent.RunAsync(Path.Combine(lib, "b"), null, default)).Answer);
        Assert.Empty(Directory.GetFiles(lib));
    }

    private async Task<CliResult> RunAsync(string[] arguments)
    {
        using var process = Cli.StartIn(
            Project,
            new Dictionary<string, string> { ["ROOT"] = _root, [ApiClient.GrantVariable] = "1" },
            ["practice", .. arguments]
        );
        return await Cli.WaitForExitAsync(process);
    }
}
