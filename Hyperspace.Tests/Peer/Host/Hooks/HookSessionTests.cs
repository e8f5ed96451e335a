using System.Globalization;
using Hyperspace.Actors.Learning.Hooks;

namespace Hyperspace.Tests.Host.Hooks;

/// <summary>Verifies when a coding agent's session searches for lessons, shows them and requests a new one.</summary>
public class HookSessionTests
{
    private HookSession _session = new();

    [Theory]
    [InlineData("python -m pytest", "/usr/bin/python: No module named pytest", "PATH: No module named pytest")]
    [InlineData("gh pr diff 88 --stat", "unknown flag: --stat\n\nUsage: gh pr diff\n  -w, --web  Open it", "unknown flag: --stat")]
    [InlineData("python x.py", "(eval):1: command not found: python", "python: command not found")]
    [InlineData("python x.py", "/bin/bash: line 12: python: command not found", "python: command not found")]
    [InlineData("bun run seed", "error: script \"seed\" exited with code 1\nError: lock 3fa9c01d is held for 12 s", "Error: lock N is held for N s")]
    [InlineData("git add out", "These paths are ignored:\nout\nhint: Use -f to add them.", "These paths are ignored:")]
    [InlineData("go build", "./main.go:5:2: \"os\" imported and not used", null)]
    [InlineData("node a.js", "TypeError: x is not a function", null)]
    [InlineData("pytest", "E  AssertionError: totals differ", null)]
    [InlineData("git add a", "fatal: pathspec 'a' did not match any files", null)]
    [InlineData("git push", "Hook PreToolUse:Bash denied this tool", null)]
    [InlineData("make", "make: *** [all] Error 1", null)]
    public void Only_an_error_that_can_outlast_the_session_has_a_signature(string command, string output, string? signature) =>
        Assert.Equal(signature, Fail(command, output).Errors.Latest?.Text);

    [Theory]
    [InlineData(true, "uv run pytest")]
    [InlineData(true, "gh pr diff 88 --name-only")]
    [InlineData(true, "ls", "cat a", "cat b", "cat c", "make")]
    [InlineData(false, "ls", "cat a", "cat b", "cat c", "cat d", "make")]
    [InlineData(false, "cat pyproject.toml")]
    [InlineData(false, "sed -i s/a/b/ setup.py", "pytest")]
    [InlineData(false, "make", "make")]
    public void Error_is_passed_by_the_first_command_that_is_no_reader_within_five_calls_and_before_an_edit(bool isPassed, params string[] commands)
    {
        Fail("python -m pytest", "No module named pytest");
        Assert.Equal(isPassed, commands.Select(Succeed).ToList()[^1].Errors.Passed.Count == 1);
    }

    [Fact]
    public void Error_is_forgotten_after_a_report()
    {
        Fail("pytest", "No module named pytest");
        Observe(new HookEvent.LessonsReceived([], IsReport: true));
        Assert.Empty(Succeed("uv run pytest").Errors.Passed);
    }

    [Fact]
    public void Lesson_is_shown_once_including_lessons_from_tool_results()
    {
        Observe(new HookEvent.LessonsReceived(["3"], IsReport: false));
        Assert.Equal(["1", "2"], Show(1, 2, 1, 3));
        Assert.Equal(["4"], Show(2, 4));
    }

    [Fact]
    public void Oldest_lessons_are_evicted_at_the_limit()
    {
        Show([.. Enumerable.Range(0, HookLimits.MaxShownLessons + 1)]);
        Assert.Equal(["0"], Show(0, 1));
    }

    [Fact]
    public void Query_for_a_long_log_has_the_command_and_the_error_lines()
    {
        var progress = string.Concat(Enumerable.Repeat("Compiling a module\n", 500));
        Assert.Equal("error: no zstd", Assert.Single(Fail("make all", $"{progress}\e[31merror\e[0m: no zstd\n{progress}").Queries).Text);
    }

    [Fact]
    public void Search_without_a_match_and_successes_need_no_query()
    {
        Assert.Empty(Fail("grep Price src", "").Queries);
        Assert.Empty(Succeed("make").Queries);
    }

    [Fact]
    public void Query_remains_until_it_is_answered_and_an_explained_error_is_forgotten()
    {
        Fail("make", "error: no zstd here");
        _session = _session.Answer(Assert.Single(Succeed("ls").Queries), ["a"]);
        Assert.Empty(_session.Queries);
        Assert.Empty(Succeed("make").Errors.Passed);
    }

    [Theory]
    [InlineData("shopctl seed; echo rc=$?", "no profile selected\nrc=2", "no profile selected")]
    [InlineData("make 2>&1 | tail -20; echo \"exit: $?\"", "make: *** [all] Error 1\nexit: 0", "make: *** [all] Error 1")]
    [InlineData("tsc > out.log 2>&1; cat out.log", "a.ts(1,1): error TS2339: No x.", "a.ts(1,1): error TS2339: No x.")]
    [InlineData("pytest || true", "== 1 failed, 3 passed ==", "== 1 failed, 3 passed ==")]
    [InlineData("npm test | tail", "Error: expected\nTests: 9 passed", null)]
    [InlineData("bun test", "error: expected by a test\n1219 pass\n0 fail\nRan 1219 tests", null)]
    [InlineData("bun test | tail", "1219 pass\n2 fail", "2 fail")]
    [InlineData("make; echo $?", "cc errors.c\n0 errors\n0", null)]
    [InlineData("cat build.log | tail", "fatal error: zlib.h", null)]
    [InlineData("git show HEAD", "fatal error: zlib.h", null)]
    [InlineData("make && cat FAQ.md", "fatal error: zlib.h", null)]
    [InlineData("make; cat FAQ.md", "fatal error: zlib.h", null)]
    [InlineData("make && grep -i error notes", "fatal error: zlib.h", null)]
    [InlineData("git ls-files -z | xargs -0 grep -h zlib", "fatal error: zlib.h", null)]
    [InlineData("date; docker exec app cat build.log", "fatal error: zlib.h", null)]
    [InlineData("make | tail && git diff --stat", "fatal error: zlib.h", "fatal error: zlib.h")]
    [InlineData("cd a && grep x a.py && pytest -q | tail", "1 failed, 2 passed", "1 failed, 2 passed")]
    [InlineData("npx playwright test | tail", "1 failed\ncart.spec.ts\n5 passed (3s)", "1 failed")]
    [InlineData("jest | tail", "Test Suites: 1 failed, 2 total\nTests: 9 passed", "Test Suites: 1 failed, 2 total")]
    public void Command_that_exits_with_zero_is_judged_by_its_output(string command, string output, string? error) =>
        Assert.Equal(error, ToolAttempt.FromCommand(command).FindError(output, isError: false));

    [Fact]
    public void Reader_that_exits_with_one_is_searched_only_for_its_own_complaint()
    {
        Assert.Empty(Fail("cat FAQ.md; grep zstd Makefile", "fatal error: zlib.h").Queries);
        Assert.Equal("cat: .env: No such file", Assert.Single(Fail("cat FAQ.md .env", "fatal error: zlib.h\ncat: .env: No such file").Queries).Text);
    }

    private HookSession Fail(string command, string error = "failed") => Observe(new HookEvent.ToolFinished(ToolAttempt.FromCommand(command), error, true));

    private HookSession Succeed(string command) => Observe(new HookEvent.ToolFinished(ToolAttempt.FromCommand(command), "", false));

    private HookSession Observe(HookEvent observed) => _session = _session.Observe(observed);

    private List<string> Show(params int[] numbers)
    {
        var ids = numbers.Select(number => number.ToString(CultureInfo.InvariantCulture));
        var unseen = ids.Distinct().Where(id => !_session.HasSeen(id)).ToList();
        unseen.ForEach(id => _session = _session.Show(id, 0));
        return unseen;
    }
}
