using System.Text.Json.Nodes;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.CommandLine;

public sealed class InstructionImportTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>, IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("hyperspace-home-");
    private readonly Dictionary<string, string> _variables = [];

    public void Dispose() => _home.Delete(recursive: true);

    [ThoroughFact]
    public async Task Instructions_stay_private_until_shared_and_follow_their_files()
    {
        await peer.CallAsync("circle.create", new JsonObject { ["name"] = "team" });
        var shop = _home.CreateSubdirectory("shop/.git").Parent!;
        await File.WriteAllTextAsync($"{shop}/AGENTS.md", "# Tests\nSet TZ=UTC.\n# Style\nUse tabs.");
        await File.WriteAllTextAsync($"{shop}/CLAUDE.local.md", "Call me Ann.");
        await File.WriteAllTextAsync($"{shop.CreateSubdirectory("api/.cursor/rules")}/db.mdc", "Quote names.");
        await File.WriteAllTextAsync($"{shop.CreateSubdirectory("node_modules/left-pad")}/AGENTS.md", "Pad left.");
        const string Personal = "CLAUDE.local.md private Call me Ann.";

        Assert.Equal(["AGENTS.md private Style: Use tabs.", "AGENTS.md private Tests: Set TZ=UTC."], await ImportAsync($"{shop}/AGENTS.md"));
        Assert.Equal(
            ["AGENTS.md team Style: Use tabs.", "AGENTS.md team Tests: Set TZ=UTC.", Personal, "api/.cursor/rules/db.mdc team api/: Quote names."],
            await ImportAsync($"{shop}", "--share")
        );

        await File.WriteAllTextAsync($"{shop}/AGENTS.md", "# Style\nUse spaces.\n# Tests\nSet TZ=UTC.");
        Directory.Delete($"{shop}/api", recursive: true);
        Assert.Equal(
            [
                "AGENTS.md private Style: Use spaces.",
                "AGENTS.md team Style: Use tabs.",
                "AGENTS.md team Tests: Set TZ=UTC.",
                Personal,
                "api/.cursor/rules/db.mdc team api/: Quote names.",
            ],
            await ImportAsync($"{shop}")
        );

        // A passage that was taken down blocks no other, and a client's own file stays personal inside a repository.
        var lessons = (await peer.CallAsync("lessons.list", new JsonObject { ["project"] = "shop" }))["result"]!["lessons"]!.AsArray();
        JsonNode GetId(string text) => lessons.Single(lesson => (string?)lesson!["text"] == text)!["id"]!.DeepClone();
        await peer.CallAsync("lessons.review", new JsonObject { ["ids"] = new JsonArray(GetId("Tests: Set TZ=UTC.")), ["decision"] = "takedown" });
        await File.WriteAllTextAsync($"{shop.CreateSubdirectory("dotfiles")}/AGENTS.md", "Be kind.");
        _variables["CODEX_HOME"] = $"{shop}/dotfiles";
        var shared = await ImportAsync($"{shop}", "--share");
        Assert.Equal(["AGENTS.md team Style: Use spaces."], shared.Where(line => line.Contains(" team ")));

        // Importing one file says nothing about a renamed one, and a deleted lesson stays deleted.
        await peer.CallAsync("lessons.delete", new JsonObject { ["id"] = GetId("Call me Ann.") });
        File.Move($"{shop}/AGENTS.md", $"{shop}/CLAUDE.md");
        Assert.Equal(shared.Except([Personal]), await ImportAsync($"{shop}/CLAUDE.local.md"));

        _variables["AI_AGENT"] = "1";
        Assert.Contains(
            "Only a person",
            (await Cli.RunAsync(_variables, "lessons", "import", $"{shop}", "--share", "--yes", "--data", peer.DataDirectory)).Errors
        );
    }

    [ThoroughTheory]
    [InlineData("AGENTS.md", "Pass --yes to import")]
    [InlineData("session.jsonl", "is not an instruction file")]
    public async Task Unconfirmed_or_unsupported_file_is_not_imported(string name, string reason)
    {
        var file = Path.Combine(_home.FullName, name);
        await File.WriteAllTextAsync(file, "Feed the quokka.");

        var result = await Cli.RunAsync(_variables, "lessons", "import", file, "--data", peer.DataDirectory);

        Assert.Contains(reason, result.Output + result.Errors);
        Assert.DoesNotContain("quokka", (await peer.CallAsync("lessons.list", new JsonObject())).ToJsonString());
    }

    private async Task<IEnumerable<string>> ImportAsync(params string[] arguments)
    {
        var result = await Cli.RunAsync(_variables, ["lessons", "import", .. arguments, "--yes", "--data", peer.DataDirectory]);
        Assert.True(result.ExitCode == 0, result.Errors);
        var lessons = (await peer.CallAsync("lessons.list", new JsonObject { ["project"] = "shop" }))["result"]!["lessons"]!.AsArray();
        return lessons.Select(lesson => $"{lesson!["source"]} {lesson["audience"]} {lesson["text"]}").Order(StringComparer.Ordinal);
    }
}
