using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Practice;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Runs practice sessions with a shell script as the agent. Its answers pass only if they are polite.</summary>
public sealed class PracticeCommandTests() : RealTimeTest(usesTcp: true)
{
    // Enough failures for a reflection on one of the two halves into which the peer divides the runs.
    private const int Tasks = 16;
    private const string Check = "grep -q please || { echo 'HINT: say please' >&2; exit 2; }";
    private const string Agent = """
        prompt=$(cat)
        echo "$PWD" >> "$ROOT/runs"
        if [ "$(wc -l < "$ROOT/runs")" -eq "$KILL_AT" ]; then kill -9 $PPID; rm -r "$PWD"; exit; fi
        case "$prompt" in
          Propose*) echo "$prompt" > "$ROOT/proposer"; echo '{"task":"Toss a coin"}'; echo '{"task":"Ask for item 1"}'; echo '{broken' ;;
          'An agent did'*) echo '{"lessons":[{"when":"answering","do":"Say please.","for":[1,2,3,4,5,6]}]}' ;;
          'Audit lessons'*) echo '{"lessons":[{"lesson":1,"finding":"none"}]}' ;;
          *please*) echo please ;;
          *coin*) if mkdir "$ROOT/tossed" 2>/dev/null; then echo please; else echo now; fi ;;
          *) echo now ;;
        esac
        """;

    private readonly string _root = Directory.CreateTempSubdirectory("practice-test-").FullName;
    private readonly Dictionary<string, string> _variables = new() { ["KILL_AT"] = "0" };

    private string Project => Directory.CreateDirectory(Path.Combine(_root, "manners")).FullName;

    private string[] Runs => File.ReadAllLines(Path.Combine(_root, "runs"));

    public override async Task DisposeAsync()
    {
        await base.DisposeAsync();
        Directory.Delete(_root, recursive: true);
    }

    [ThoroughFact]
    public async Task Interrupted_session_resumes_within_its_limit_and_rates_each_attempt_once()
    {
        var peer = await Network.StartAsync("alice");
        _variables["KILL_AT"] = "4";
        Assert.Equal(137, (await RunAsync(peer, "practice")).ExitCode);
        Assert.Contains("limit of 7 runs", (await RunAsync(peer, "practice", "--max-runs", "7", "--at-once", "4")).Output, StringComparison.Ordinal);
        Assert.Equal(7, Runs.Length);

        await peer.RestartAsync();
        var report = await ReportAsync(peer, "practice", "--rounds", "1", "--export", "../rollouts");

        Assert.Equal((Tasks, 0, Runs.Length), ((int)report["rounds"]![0]!["rated"]!, (int)report["rounds"]![0]!["accepted"]!, (int)report["runs"]!));
        var failed = await peer.CallAsync(new RunsList("manners", Verdict: "failed"));
        Assert.Equal(Tasks + 1, failed.Count);
        Assert.All(failed, run => Assert.True(run.Feedback is [{ By: "reviewer", Correction: "HINT: say please" }]));
        Assert.DoesNotContain(Runs, Directory.Exists);
        var rows = File.ReadLines(Path.Combine(_root, "rollouts")).Select(line => JsonNode.Parse(line)!).ToLookup(row => (string)row["role"]!);
        Assert.Equal([-0.76, 0, 0.76], rows["solver"].Select(row => Math.Round((double)row["advantage"]!, 6)).Distinct().Order());
        Assert.Equal([1.0], rows["proposer"].Select(row => (double)row["reward"]!));

        var inCopy = new LearningRecall("salt", Folder: Runs[0]);
        Assert.Contains("practice run", (await Assert.ThrowsAnyAsync<Exception>(() => peer.CallAsync(inCopy))).Message, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Agent_proposes_a_lesson_that_helps_its_next_round_and_a_member()
    {
        var (alice, bob) = (Network.Add("alice"), await Network.StartAsync("bob"));
        alice.IsPerson = true;
        await alice.StartAsync();
        await Network.CreateCircleAsync([alice, bob]);

        var report = await ReportAsync(alice, "practice");

        Assert.Equal([0, 16], report["rounds"]!.AsArray().Select(round => (int)round!["accepted"]!));
        var proposer = await File.ReadAllTextAsync(Path.Combine(_root, "proposer"));
        Assert.Contains("""{"task":"Toss a coin","successRate":0.5,"reward":1}""", proposer, StringComparison.Ordinal);
        var lesson = Assert.Single((await alice.CallAsync(new LessonsList())).Lessons);
        Assert.Equal(("When answering: Say please.", "active"), (lesson.Text, lesson.Status));

        await Network.PollAsync(() => bob.CallAsync(new LessonsList()), page => page.Lessons is [{ Status: "active" }]);
        await ReportAsync(bob, "practice", "--rounds", "1");

        var runs = await bob.CallAsync(new RunsList("manners"));
        Assert.Contains(runs, run => run.Exposure!.Lessons.Contains(lesson.Id));
        Assert.All(runs, run => Assert.Equal(run.Exposure!.HeldOut ? "failed" : "accepted", run.Verdict));
    }

    [ThoroughFact]
    public async Task Working_copy_protects_the_original_and_a_broken_command_is_no_verdict()
    {
        Skip.If(OperatingSystem.IsWindows(), "The commands need a POSIX shell.");
        var (file, answers, task) = (Path.Combine(Project, "file"), Path.Combine(Project, "answers"), PracticeTask.Parse("Edit"));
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

    private async Task<JsonNode> ReportAsync(TestPeer peer, params string[] arguments)
    {
        var result = await RunAsync(peer, arguments);
        Assert.True(result.ExitCode == 0, result.Output + result.Errors);
        return JsonNode.Parse(result.Output)!;
    }

    private async Task<CliResult> RunAsync(TestPeer peer, params string[] arguments)
    {
        Skip.If(OperatingSystem.IsWindows(), "The agent needs a POSIX shell.");
        _variables["ROOT"] = _root;
        await File.WriteAllLinesAsync(Path.Combine(Project, "tasks"), Enumerable.Range(1, Tasks).Select(i => $"Ask for item {i}"));
        string[] options = ["--agent", Agent, "--check", Check, "--tasks", "tasks", "--json", "--data", peer.DataDirectory];
        using var process = Cli.StartIn(Project, _variables, [.. arguments, .. options]);
        return await Cli.WaitForExitAsync(process);
    }
}
