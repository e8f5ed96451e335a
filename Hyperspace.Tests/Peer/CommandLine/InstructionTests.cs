using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.CodingAgents.Instructions;

namespace Hyperspace.Tests.CommandLine;

public sealed class InstructionTests : IDisposable
{
    private const string Migrate = "Never run `shopctl migrate` without `--db local`, because staging is the default.";
    private const string Money = "Store every amount in cents, because floating point numbers lose precision.";

    private readonly DirectoryInfo _project = Directory.CreateTempSubdirectory("hyperspace-instructions-");

    public void Dispose() => _project.Delete(recursive: true);

    [Theory]
    [InlineData($"# CLAUDE.md\nThis file provides guidance.\n## Data\n- {Migrate}\n- {Money}", $"Data: {Migrate}", $"Data: {Money}")]
    [InlineData(
        "# A\r\n## B\r\nNever:\r\n- commit **keys**\r\n- push\r\n## C\r\n<!-- hidden -->\r\nUse tabs.",
        "A › B: Never: commit keys; push",
        "A › C: Use tabs."
    )]
    [InlineData("Release\n---\n1. Tag.\n1. Run:\n   ```sh\n   make ship # slow\n   ```", "Release: (1) Tag. (2) Run: `make ship` (slow).")]
    [InlineData("---\nglobs: **/*.ts\n---\n<rules>\n- Avoid `any`.\n</rules>", "**/*.ts: Avoid `any`.")]
    [InlineData("Wrap it:\n```html\n<div>\n</div>\n```", "Wrap it: `<div> ⏎ </div>`")]
    [InlineData("| Task | Command |\n|---|---|\n| Test | `make check` |", "Task: Test, Command: `make check`")]
    [InlineData("@AGENTS.md\n\n- [Layout](#layout)\n# Layout\nThe folders:\n```\n├── src\n```")]
    [InlineData("# R&amp;D #\nFish &amp; chips,<br>in snake\\_case.", "R&D: Fish & chips, in snake_case.")]
    [InlineData("Follow [it][p].\n\n<!--\nOld\n-->\n\n[//]: # (Hidden text)\n\n[p]: https://example.com/p", "Follow [it](https://example.com/p).")]
    [InlineData("- Use tabs.\n\n  [//]: # (Hidden)\n\n[//]: # (Hidden too)\n> Use UTC.", "Use tabs.", "Use UTC.")]
    public void Lesson_keeps_the_context_that_it_needs(string markdown, params string[] lessons) =>
        Assert.Equal(lessons, new MarkdownLessons(markdown, "").Lessons);

    [Fact]
    public void Long_list_repeats_its_introduction_in_each_lesson()
    {
        var lessons = new MarkdownLessons($"Never:\n{string.Concat(Enumerable.Range(0, 200).Select(i => $"- delete table{i}\n"))}", "db/").Lessons;
        Assert.All(lessons, lesson => Assert.Matches("^db/: Never: .{1,1000}$", lesson));
        Assert.Equal(200, lessons.Sum(lesson => lesson.AsSpan().Count("table")));
    }

    [Theory]
    [InlineData("AGENTS.md", false)]
    [InlineData("AGENTS.override.md", true)]
    [InlineData("CLAUDE.local.md", true)]
    [InlineData(".claude/CLAUDE.md", false)]
    [InlineData(".claude/rules/db/money.md", false)]
    [InlineData("GEMINI.md", false)]
    [InlineData(".github/copilot-instructions.md", false)]
    [InlineData(".github/instructions/money.md", false)]
    [InlineData(".cursor/rules/money.mdc", false)]
    [InlineData(".clinerules", false)]
    public void File_of_each_client_is_found_and_applies_to_its_folder(string name, bool isPersonal)
    {
        _project.CreateSubdirectory(".git");
        var path = Path.Combine(_project.FullName, "src", name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, Money);
        File.WriteAllText(Path.Combine(_project.FullName, "README.md"), Money);

        var file = new InstructionFile(Assert.Single(InstructionFile.FindIn(_project.FullName, isRecursive: true)), _project.FullName);

        Assert.Equal("src/", file.Location);
        Assert.Equal(isPersonal, file.IsPersonal);
    }

    [Fact]
    public void Rule_in_a_subfolder_counts_as_loaded()
    {
        File.WriteAllText($"{_project.CreateSubdirectory(".claude/rules/backend")}/money.md", Money);
        Assert.True(new LoadedInstructions(KnownClients.FindAgent("claude")!, _project.FullName).Contains(Money));
    }

    [Theory]
    [InlineData("codex", "", true)]
    [InlineData("gemini", "", false)]
    [InlineData("claude", "Be brief.", false)]
    [InlineData("claude", "See @AGENTS.md and @CLAUDE.md.", true)]
    public void Only_the_text_that_a_client_reads_counts_as_loaded(string client, string claudeFile, bool isLoaded)
    {
        _project.CreateSubdirectory(".git");
        File.WriteAllText(Path.Combine(_project.FullName, "AGENTS.md"), $"# Data\n- {Money}");
        File.WriteAllText(Path.Combine(_project.FullName, "CLAUDE.md"), claudeFile);
        var loaded = new LoadedInstructions(KnownClients.FindAgent(client)!, _project.CreateSubdirectory("src").FullName);
        Assert.Equal((isLoaded, isLoaded, false), (loaded.Contains($"Data: {Money}"), loaded.Contains(Money), loaded.Contains($"Data: {Money} Except fees.")));
    }
}
