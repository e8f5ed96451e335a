using System.Text.Json;
using FsCheck.Xunit;
using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Builtin.Review;
using Hyperspace.Actors.Tools.Runners;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Tools;

/// <summary>Tests the code review tool. Tests that perform a review run the real ShellCheck and are skipped if it is not installed.</summary>
public sealed class CodeReviewToolTests : IDisposable
{
    private const string Script = "#!/bin/sh\nold=$1\necho $old\nnew=$2\necho $new\n";
    private const string Diff = """
        diff --git a/tools/run.sh b/tools/run.sh
        --- a/tools/run.sh
        +++ b/tools/run.sh
        @@ -2,2 +2,4 @@ something
         old=$1
         echo $old
        +new=$2
        +echo $new
        diff --git a/notes.txt b/notes.txt
        --- a/notes.txt
        +++ b/notes.txt
        @@ -1 +1 @@
        --- old
        +++ new
        """;

    private readonly string _folder = Directory.CreateTempSubdirectory("hyperspace-code-").FullName;
    private readonly FetchPageTool _pages = new();

    public CodeReviewToolTests()
    {
        Directory.CreateDirectory(Path.Combine(_folder, "tools"));
        File.WriteAllText(Path.Combine(_folder, "tools", "run.sh"), Script);
    }

    public void Dispose()
    {
        _pages.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public void Diff_is_parsed_with_its_new_line_numbers()
    {
        var files = UnifiedDiff.Parse(Diff + "\n--- /dev/null\n+++ b/new file.py\t2026-01-01\n@@ -0,0 +1 @@\n+x = 1\n");
        Assert.Equal(["tools/run.sh", "notes.txt", "new file.py"], files.Select(f => f.Path));
        Assert.Equal([(4, "new=$2"), (5, "echo $new")], files[0].Added.Select(l => (l.Key, l.Value)));
        Assert.Equal([(1, "++ new")], files[1].Added.Select(l => (l.Key, l.Value)));
        Assert.Equal([false, false, true], files.Select(f => f.IsNew));
        Assert.True(files[0].IsAppliedTo(Script));
        Assert.False(files[0].IsAppliedTo("#!/bin/sh\n"));
    }

    [Property]
    public void Malformed_diff_is_parsed_without_throwing(byte[] parts)
    {
        string[] lines =
        [
            "--- a/x",
            "+++ b/x",
            "+++ ",
            "--- /dev/null",
            "@@ -1 +0,9 @@",
            "@@ -0,0 +2147483647,3 @@",
            "@@ -9,99999999999 +1 @@",
            "+a",
            "-b",
            " c",
            "",
            "\\ No newline",
        ];
        foreach (var file in UnifiedDiff.Parse(string.Join('\n', parts.Select(part => lines[part % lines.Length]))))
        {
            Assert.NotEmpty(file.Added);
            Assert.False(file.IsAppliedTo(""));
        }
    }

    [Fact]
    public void Executable_inside_the_reviewed_project_is_not_used_as_a_linter()
    {
        var folders = new ToolFolders([_folder], "/nowhere");
        Assert.True(folders.Contains(Path.Combine(_folder, ".venv", "bin")));
        Assert.False(folders.Contains(Path.GetTempPath()));
        Assert.NotNull(LinterRunner.FindExecutable("dotnet", folders.Contains));
        Assert.Null(LinterRunner.FindExecutable("dotnet", _ => true));
    }

    [Theory]
    [InlineData("0/file.py:1:8: F401 [*] `os` imported but unused", "warning", "F401 [*] `os` imported but unused")]
    [InlineData("0/file.py:1:7: invalid-syntax: Expected a parameter", "error", "invalid-syntax: Expected a parameter")]
    [InlineData("0/file.sh:1:7: note: Double quote. [SC2086]", "note", "Double quote. [SC2086]")]
    [InlineData("0/file.yml:1:7: [error] duplication of key (key-duplicates)", "error", "duplication of key (key-duplicates)")]
    public void Linter_output_lines_are_parsed_into_findings(string line, string severity, string message) =>
        Assert.Equal([new LintFinding(0, 1, severity, message)], Linter.ParseLines($"{line}\nFound 1 error.\n"));

    [Theory]
    [InlineData("github.com/my/repo", "https://github.com/my/repo/pull/42.diff")]
    [InlineData("https://github.com/my/repo.git", "https://github.com/my/repo/pull/42.diff")]
    [InlineData("gitlab.com/group/sub/repo", "https://gitlab.com/group/sub/repo/-/merge_requests/42.diff")]
    [InlineData("codeberg.org/my/repo", "https://codeberg.org/my/repo/pulls/42.diff")]
    [InlineData("github.com/owner/owner.github.io", "https://github.com/owner/owner.github.io/pull/42.diff")]
    [InlineData("https://www.github.com/owner/.github.git/", "https://www.github.com/owner/.github/pull/42.diff")]
    [InlineData("repo", null)]
    public void Pull_request_diff_url_depends_on_the_host(string repository, string? diff) =>
        Assert.Equal(diff, PullRequest.Create(repository, 42)?.DiffUrl.ToString());

    [SkippableFact]
    public async Task Folder_review_returns_files_lines_and_a_score()
    {
        var result = await ReviewAsync(new { path = "." });
        Assert.Equal([("tools/run.sh", 3), ("tools/run.sh", 5)], Findings(result));
        Assert.InRange(result.GetProperty("score").GetDouble(), 0.01, 0.99);
        File.WriteAllText(Path.Combine(_folder, "tools", "run.sh"), "#!/bin/sh\necho \"$1\"\n");
        Assert.Equal(1, (await ReviewAsync(new { path = "tools/run.sh" })).GetProperty("score").GetDouble());
    }

    [SkippableFact]
    public async Task Diff_review_reports_only_added_lines()
    {
        var result = await ReviewAsync(new { diff = Diff });
        Assert.Equal([("tools/run.sh", 5)], Findings(result));
        Assert.Equal("notes.txt (no linter supports this file type)", result.GetProperty("skipped")[0].GetString());
    }

    [SkippableFact]
    public async Task Pull_request_is_fetched_from_its_host()
    {
        // Serves the diff as Gitea and Forgejo do.
        await using var host = await LoopbackSite.StartAsync(site => site.MapGet("/my/repo/pulls/42.diff", () => Results.Text(Diff)));
        var result = await ReviewAsync(new { repo = $"{host.Urls.First()}/my/repo", pr = 42 });
        Assert.Equal([("tools/run.sh", 5)], Findings(result));
    }

    [Fact]
    public async Task Input_that_cannot_be_reviewed_fails_with_a_remedy()
    {
        Assert.Contains("Pass path, diff, or both repo and pr", (await RunAsync(new { repo = "github.com/my/repo" })).Error, StringComparison.Ordinal);
        Assert.Contains("or pass the change as diff", (await RunAsync(new { repo = "http://127.0.0.1:1/my/repo", pr = 1 })).Error, StringComparison.Ordinal);
        File.WriteAllText(Path.Combine(_folder, "a.rs"), "fn main() {}\n");
        Assert.Contains("a.rs (no linter supports this file type)", (await RunAsync(new { path = "a.rs" })).Error, StringComparison.Ordinal);
        Assert.Contains("has no access to any folder", (await RunAsync(new { path = "a.rs" }, local: false)).Error, StringComparison.Ordinal);
    }

    private static List<(string, int)> Findings(JsonElement result) =>
        [.. result.GetProperty("findings").EnumerateArray().Select(f => (f.GetProperty("file").GetString()!, f.GetProperty("line").GetInt32()))];

    private async Task<JsonElement> ReviewAsync(object parameters, bool local = true)
    {
        Skip.If(LinterRunner.FindExecutable("shellcheck", _ => false) is null, "ShellCheck is not installed.");
        var run = await RunAsync(parameters, local);
        Assert.True(run.Ok, run.Error);
        return JsonDocument.Parse(run.Structured!).RootElement;
    }

    private Task<ToolRunResult> RunAsync(object parameters, bool local = true) =>
        new CodeReviewTool(new ToolFolders([_folder], "/nowhere"), _pages).RunAsync(
            JsonSerializer.SerializeToElement(new { local, allowPrivate = true }),
            JsonSerializer.SerializeToElement(parameters),
            CancellationToken.None
        );
}
