using System.Globalization;
using Hyperspace.Contracts.Records;
using Hyperspace.Host.Endpoints.Hooks;

namespace Hyperspace.Tests.Host.Hooks;

/// <summary>Verifies when a coding agent's session searches for lessons, shows them and requests a new one.</summary>
public class HookSessionTests
{
    private HookSession _session = new();

    [Theory]
    [InlineData("npm test", "npm test", true)]
    [InlineData("cc -lzstd main.o -o app", "cd /src/app && CC=\"ccache cc\" /usr/bin/cc main.o -lzstd -o app", true)]
    [InlineData("python build.py", "python3 build.py", true)]
    [InlineData("npm install", "pnpm install --frozen-lockfile", true)]
    [InlineData("pytest tests", "TZ=UTC poetry run pytest -x tests", true)]
    [InlineData("pytest", "pip install pytest", false)]
    [InlineData("npm run build", "npm run lint", false)]
    [InlineData("make", "make clean", false)]
    [InlineData("npm test", "npm install", false)]
    [InlineData("npm test 2>&1 | tail -n 20", "npm install 2>&1 | tail -n 20", false)]
    [InlineData("cd app && make", "cd app && ls", false)]
    [InlineData("go build", "cargo build", false)]
    [InlineData("grep -r Price src", "grep -ri Price src", false)]
    public void Lesson_is_requested_only_when_a_success_retries_the_failed_command(string failed, string succeeded, bool isRequested)
    {
        Assert.Null(Fail(failed).Request);
        Assert.Equal(isRequested, Succeed(succeeded).Request is not null);
    }

    [Fact]
    public void Lesson_is_requested_once_per_prompt_and_once_per_command()
    {
        Assert.True(FailAndFix("make"));
        Assert.Null(Succeed("make").Request);
        Assert.False(FailAndFix("terraform apply"));

        Observe(new HookEvent.PromptSubmitted("Next task."));
        Assert.False(FailAndFix("make"));
        Assert.True(FailAndFix("helm upgrade"));
    }

    [Fact]
    public void Lesson_is_not_requested_after_a_report()
    {
        Fail("make");
        Observe(new HookEvent.LessonsReceived([], IsReport: true));
        Assert.False(FailAndFix("helm upgrade"));

        Observe(new HookEvent.PromptSubmitted("Next task."));
        Assert.Null(Succeed("make").Request);
    }

    [Fact]
    public void Lesson_is_shown_once_including_lessons_from_tool_results()
    {
        Observe(new HookEvent.LessonsReceived(["3"], IsReport: false));
        Assert.Equal(["1", "2"], Show(1, 2, 1, 3));
        Assert.Equal(["4"], Show(2, 4));
    }

    [Fact]
    public void Oldest_lessons_and_failures_are_evicted_at_the_limits()
    {
        Show([.. Enumerable.Range(0, HookLimits.MaxShownLessons + 1)]);
        Assert.Equal(["0"], Show(0, 1));

        foreach (var index in Enumerable.Range(0, HookLimits.MaxFailures + 1))
        {
            Fail($"make target{index}");
        }

        Assert.Null(Succeed("make target0").Request);
        Assert.NotNull(Succeed("make target1").Request);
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
    public void Query_remains_until_it_is_answered_and_its_lesson_gets_the_result_of_the_retry()
    {
        Fail("make");
        _session = _session.Answer(Assert.Single(Succeed("ls").Queries), ["a"]);
        _session = Fail("make").Answer(Assert.Single(_session.Queries), ["b"]);
        Assert.Equal([new(OutcomeResult.Failed, "a"), new LessonObservation(OutcomeResult.Succeeded, "b")], Succeed("make").Observations);
    }

    [Theory]
    [InlineData("shopctl seed; echo rc=$?", "no profile selected\nrc=2", "no profile selected")]
    [InlineData("make 2>&1 | tail -20; echo \"exit: $?\"", "make: *** [all] Error 1\nexit: 0", "make: *** [all] Error 1")]
    [InlineData("tsc > out.log 2>&1; cat out.log", "a.ts(1,1): error TS2339: No x.", "a.ts(1,1): error TS2339: No x.")]
    [InlineData("pytest || true", "== 1 failed, 3 passed ==", "== 1 failed, 3 passed ==")]
    [InlineData("npm test | tail", "Error: expected\nTests: 9 passed", null)]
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
    public void Lesson_is_requested_for_a_correction_but_not_for_the_next_one()
    {
        string[] prompts = ["Add a page. Never mind the style.", "that did not work", "No, we use pnpm here.", "Never commit to main."];
        Assert.Equal([false, false, true, false], prompts.Select(prompt => Observe(new HookEvent.PromptSubmitted(prompt)).Request is not null).ToList());
    }

    [Fact]
    public void Reader_that_exits_with_one_is_searched_only_for_its_own_complaint()
    {
        Assert.Empty(Fail("cat FAQ.md; grep zstd Makefile", "fatal error: zlib.h").Queries);
        Assert.Equal("cat: .env: No such file", Assert.Single(Fail("cat FAQ.md .env", "fatal error: zlib.h\ncat: .env: No such file").Queries).Text);
    }

    private bool FailAndFix(string command)
    {
        Fail(command);
        return Succeed(command).Request is not null;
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
