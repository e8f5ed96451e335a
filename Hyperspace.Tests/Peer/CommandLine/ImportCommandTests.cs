using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Transcripts;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests <c>hyperspace lessons import</c> against a running peer, with Claude Code and Codex transcripts in the home directory.</summary>
public sealed class ImportCommandTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>, IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("hyperspace-home-");

    [ThoroughFact]
    public async Task Transcripts_are_previewed_and_recorded_once_after_confirmation()
    {
        Copy("claude-code.jsonl", ".claude/projects/-home-jane-src-acme-billing/d8e4e19e.jsonl");
        Copy("codex.jsonl", ".codex/sessions/2026/12/22/rollout-2026-12-22.jsonl");

        var shown = await ImportAsync("--audience", "public");
        Assert.DoesNotMatch("(?i)jane|acme|/home", shown);
        Assert.Contains("Redacted: ", shown, StringComparison.Ordinal);
        Assert.Contains("[redacted:path].py", shown, StringComparison.Ordinal);
        Assert.Contains("Pass --yes", shown, StringComparison.Ordinal);
        Assert.Contains("Nothing was recorded.", shown, StringComparison.Ordinal);
        Assert.Empty((await QueryRunsAsync("code-change")).AsArray());

        Assert.Contains("Recorded 3 runs.", await ImportAsync("--yes"), StringComparison.Ordinal);
        var known = await QueryRunsAsync("code-change");
        Assert.Equal(2, known.AsArray().Count);
        Assert.Single((await QueryRunsAsync("shell")).AsArray());
        Assert.Contains("/home/jane/src/acme-billing", known.ToJsonString(), StringComparison.Ordinal);

        var again = JsonNode.Parse(await ImportAsync("--yes", "--json"))!;
        Assert.Equal((0, 3), (again["runs"]!.AsArray().Count, again["alreadyRecorded"]!.GetValue<int>()));
        Assert.Equal(2, (await QueryRunsAsync("code-change")).AsArray().Count);
    }

    [ThoroughFact]
    public async Task Run_goes_to_its_own_folders_circle_and_names_its_project_only_there()
    {
        foreach (var project in new[] { "webshop", "diary" })
        {
            var folder = _home.CreateSubdirectory($"{project}/.git").Parent!.FullName;
            object[] items =
            [
                new { type = "UserMessage", message = $"Order from {project}" },
                CreateMcpCall("1", $"order{project.Length}", "failed"),
                CreateMcpCall("2", "login", "completed"),
                CreateMcpCall("3", $"order{project.Length}", "completed"),
                new { type = "task_complete" },
            ];
            await File.WriteAllLinesAsync(
                Path.Combine(_home.CreateSubdirectory("codex/archived_sessions").FullName, $"rollout-{project}.jsonl"),
                items
                    .Select(payload => JsonSerializer.Serialize(new { type = "event_msg", payload }))
                    .Prepend(JsonSerializer.Serialize(new { type = "session_meta", payload = new { cwd = folder } }))
            );
        }

        // A run that moves from the circle's project into the private one.
        var moving = Path.Combine(_home.FullName, "codex/archived_sessions/rollout-moving.jsonl");
        var lines = await File.ReadAllLinesAsync(moving.Replace("-moving.", "-webshop."));
        await File.WriteAllLinesAsync(moving, [lines[0], lines[1].Replace("Order", "Move"), lines[0].Replace("webshop", "diary"), .. lines[2..]]);

        await peer.CallAsync("circle.create", new JsonObject { ["name"] = "team" });
        await peer.CallAsync("circle.setDefault", new JsonObject { ["name"] = "private" });
        var bound = await Cli.RunAsync(null, "circle", "use", "team", "--folder", Path.Combine(_home.FullName, "webshop"), "--data", peer.DataDirectory);
        Assert.True(bound.ExitCode == 0, bound.Errors);

        Assert.Equal(["private diary", "private webshop"], await GetRecipientsAsync());
        Assert.Equal(["private diary", "team webshop"], await GetRecipientsAsync("--share"));
        File.Delete(moving);
        await ImportAsync("--task-type", "drafts", "--yes");
        await Eventually.PollAsync(QueryDraftsAsync, runs => runs.Contains("Order from webshop"));
        Assert.Equal(["public ", "public "], await GetRecipientsAsync("--audience", "public"));
        Assert.Equal(["team ", "team webshop"], await GetRecipientsAsync("--audience", "team", "--task-type", "Shop Orders", "--yes"));
        await peer.CallAsync("circle.setDefault", new JsonObject { ["name"] = "team" });
        await Eventually.PollAsync(() => QueryRunsAsync("shop-orders"), runs => runs.AsArray().Count == 2);
        Assert.Empty((await peer.CallAsync("lessons.list", new JsonObject { ["taskType"] = "shop-orders" }))["result"]!["lessons"]!.AsArray());
        await Eventually.PollAsync(QueryDraftsAsync, runs => !runs.Contains("Order from webshop"));

        async Task<string> QueryDraftsAsync()
        {
            using var client = Hyperspace.Host.Api.ApiClient.ForDataDirectory(peer.DataDirectory).InProject(Path.Combine(_home.FullName, "webshop"));
            return JsonSerializer.Serialize(await client.CallAsync(new Hyperspace.Client.Api.SelfImprovingQuery("drafts")));
        }
    }

    public void Dispose() => _home.Delete(recursive: true);

    private static object CreateMcpCall(string id, string tool, string status) =>
        new
        {
            type = "McpToolCall",
            id,
            server = "shop",
            tool,
            status,
            error = new { message = "The session has expired." },
        };

    private async Task<IEnumerable<string>> GetRecipientsAsync(params string[] options) =>
        JsonNode.Parse(await ImportAsync(["--json", .. options]))!["recipients"]!
            .AsArray()
            .Select(to => $"{to!["audience"]} {to["project"]}")
            .Order(StringComparer.Ordinal);

    private void Copy(string sample, string path)
    {
        var target = Path.Combine(_home.FullName, path);
        Directory.CreateDirectory(Path.GetDirectoryName(target)!);
        File.Copy(TranscriptReaderTests.PathOf(sample), target);
    }

    private async Task<JsonNode> QueryRunsAsync(string taskType) =>
        (await peer.CallAsync("selfImproving.query", new JsonObject { ["taskType"] = taskType }))["result"]!;

    private async Task<string> ImportAsync(params string[] options)
    {
        var home = new Dictionary<string, string>
        {
            ["HOME"] = _home.FullName,
            ["USERPROFILE"] = _home.FullName,
            ["CODEX_HOME"] = Path.Combine(_home.FullName, "codex"),
            ["CLAUDE_CONFIG_DIR"] = "",
            ["XDG_CONFIG_HOME"] = "",
        };
        var result = await Cli.RunAsync(home, ["lessons", "import", .. options, "--data", peer.DataDirectory]);
        Assert.True(result.ExitCode == 0, result.Output + result.Errors);
        return result.Output;
    }
}
