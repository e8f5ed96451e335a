using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests the learning, matrix and reputation commands by running the CLI as a child process.</summary>
public sealed class LearningCommandTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    private const string TaskType = "greeting";
    private const string Stranger = "12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5";

    // Other commands show the same data in more detail. Only the dashboard lists events.
    private static readonly string[] MethodsWithoutCommand = ["learning.context", "lessons.poll", "reputation.get"];

    [ThoroughFact]
    public async Task Recorded_run_appears_in_the_list_and_the_curriculum()
    {
        Assert.Equal(TaskType, (await JsonAsync("playbook", "follow", TaskType))["taskType"]!.GetValue<string>());
        Assert.Contains(TaskType, await TextAsync("playbook", "status"), StringComparison.Ordinal);
        var dry = await TextAsync("runs", "record", Run("use password=hunter2", 1), "--preview");
        Assert.Contains("[redacted:secret]", dry, StringComparison.Ordinal);
        Assert.Contains("Nothing was recorded.", dry, StringComparison.Ordinal);
        Assert.Empty((await JsonAsync("runs", "list", TaskType)).AsArray());

        var failed = (await JsonAsync("runs", "record", Run("say hello", 0)))["trajectoryId"]!.GetValue<string>();
        var recorded = (await JsonAsync("runs", "record", Run("say hello", 1)))["trajectoryId"]!.GetValue<string>();
        Assert.Equal(recorded, (await JsonAsync("runs", "list", TaskType, "--input", "hello", "--limit", "1"))[0]!["runId"]!.GetValue<string>());
        Assert.Contains("echo", await TextAsync("runs", "show", failed), StringComparison.Ordinal);
        Assert.Contains("say hello", await TextAsync("runs", "suggest", TaskType), StringComparison.Ordinal);
        Assert.Equal(0.5, (await JsonAsync("runs", "suggest", TaskType, "--limit", "1"))[0]!["successRate"]!.GetValue<double>());
    }

    [ThoroughFact]
    public async Task Agents_run_can_be_rated_and_erased_and_its_playbook_frozen()
    {
        var id = Guid.NewGuid().ToString();
        var run = new JsonObject
        {
            ["calls"] = new JsonArray(),
            ["answer"] = "general",
            ["id"] = id,
        };
        await peer.CallAsync(
            "agent.step",
            new()
            {
                ["taskType"] = "triage",
                ["task"] = "Why this fee?",
                ["user"] = "ann",
                ["run"] = run,
            }
        );

        await TextAsync("runs", "rate", id, "false", "--correction", "Use billing.");
        Assert.Matches(@"triage, failed(.|\n)*reviewer +0 Use billing\.", await TextAsync("runs", "list", "triage"));
        Assert.Contains("triage: No live result yet", await TextAsync("playbook", "status"), StringComparison.Ordinal);
        Assert.Contains("Frozen at", await TextAsync("playbook", "freeze", "triage", "--at", "2h"), StringComparison.Ordinal);
        Assert.Contains("playbook resume triage", await TextAsync("status"), StringComparison.Ordinal);
        Assert.Equal(1, (await JsonAsync("runs", "erase", "ann"))["runs"]!.GetValue<int>());
    }

    [ThoroughFact]
    public async Task Agent_can_be_registered_found_rated_and_unregistered()
    {
        var id = (await JsonAsync("matrix", "register", "agent", "helm-deploy", "Deploys charts to kubernetes.", "--tag", "kubernetes"))[
            "id"
        ]!.GetValue<string>();
        Assert.Contains(id.Split('/', 2)[1], await TextAsync("matrix", "search", "deploy a chart", "--type", "agent"), StringComparison.Ordinal);
        Assert.Equal(1, (await JsonAsync("matrix", "feedback", id, "deploy a chart", "up"))["outcomes"]!.GetValue<int>());
        Assert.Equal(1, (await JsonAsync("matrix", "feedback", $"{Stranger}/helm-deploy", "deploy a chart", "up"))["outcomes"]!.GetValue<int>());
        Assert.Equal(id, (await JsonAsync("matrix", "unregister", "agent", "helm-deploy"))["id"]!.GetValue<string>());
        Assert.DoesNotContain((await JsonAsync("matrix", "search", "deploy a chart")).AsArray(), hit => hit!["id"]!.GetValue<string>() == id);
    }

    [ThoroughFact]
    public async Task Peer_can_be_rated_and_its_reputation_shown()
    {
        Assert.Equal(0, (await JsonAsync("rate", "-0.5", "--peer", Stranger))["gossiped"]!.GetValue<int>());
        var told = await TextAsync("reputation", Stranger);
        Assert.Matches(@"\+0\.00 -(?!0\.00)[\d.]+  .*rat(ed|ing)", told);
        var refused = await Cli.RunAsync(null, "rate", "1", "--request", "req_nobody", "--data", peer.DataDirectory);
        Assert.Equal((1, true), (refused.ExitCode, refused.Errors.StartsWith("INVALID_PARAMS: No receipt", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Every_learning_method_has_a_command_or_an_exemption_and_every_command_is_documented()
    {
        var root = Repository.Root;
        string[] folders = ["Batch", "Commands", "Practice"];
        var sources = string.Concat(
            folders.SelectMany(folder => Directory.EnumerateFiles(Path.Combine(root, "Hyperspace.Host", "Cli", folder))).Select(File.ReadAllText)
        );
        string[] prefixes = ["selfImproving.", "learning.", "lessons.", "playbook.", "matrix.", "reputation."];
        var without = peer
            .Methods.Where(method => !Regex.IsMatch(sources, $"new (ApiCommand<)?{method.Request.Type.Name}[(>]"))
            .Select(method => method.Name)
            .Except(["learning.beginReflection", "learning.endReflection"]) // Only middleware has a model to lend.
            .Where(name => Array.Exists(prefixes, prefix => name.StartsWith(prefix, StringComparison.Ordinal)));
        Assert.Equal(MethodsWithoutCommand, without.Order(StringComparer.Ordinal));

        var page = await File.ReadAllTextAsync(Path.Combine(root, "docs", "reference", "command-line.md"));
        var listed = CommandTree
            .GetLeafCommands(CommandTree.CreateRoot())
            .Where(leaf => !leaf.Command.Hidden)
            .Select(leaf => string.Join(' ', leaf.Path))
            .ToList();
        Assert.Contains("runs suggest", listed);
        Assert.Contains("ledger close-round", listed);
        Assert.All(listed, command => Assert.Matches($@"`{command}[ `]", page));
    }

    private static string Run(string input, int reward) =>
        new JsonObject
        {
            ["taskType"] = TaskType,
            ["input"] = input,
            ["steps"] = new JsonArray(
                new JsonObject
                {
                    ["name"] = "peer/echo",
                    ["input"] = new JsonObject { ["message"] = "hi" },
                    ["output"] = "hi",
                    ["ok"] = reward > 0,
                }
            ),
            ["output"] = "hi",
            ["reward"] = reward,
        }.ToJsonString();

    private async Task<string> TextAsync(params string[] arguments)
    {
        var result = await Cli.RunAsync(null, [.. arguments, "--data", peer.DataDirectory]);
        Assert.True(result.ExitCode == 0, result.Output + result.Errors);
        return result.Output;
    }

    private async Task<JsonNode> JsonAsync(params string[] arguments) => JsonNode.Parse(await TextAsync([.. arguments, "--json"]))!;
}
