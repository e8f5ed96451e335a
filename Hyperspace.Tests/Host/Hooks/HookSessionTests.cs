using System.Globalization;
using Hyperspace.Client.Api;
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
    [InlineData("npm test", "npm install", false)]
    [InlineData("npm test 2>&1 | tail -n 20", "npm install 2>&1 | tail -n 20", false)]
    [InlineData("cd app && make", "cd app && ls", false)]
    [InlineData("go build", "cargo build", false)]
    [InlineData("grep -r Price src", "grep -ri Price src", false)]
    public void Lesson_is_requested_only_when_a_success_retries_the_failed_command(string failed, string succeeded, bool isRequested)
    {
        Assert.Null(Fail(failed).Fixed);
        Assert.Equal(isRequested, Succeed(succeeded).Fixed is not null);
    }

    [Fact]
    public void Lesson_is_requested_once_per_prompt_and_once_per_command()
    {
        Assert.True(FailAndFix("make"));
        Assert.Null(Succeed("make").Fixed);
        Assert.False(FailAndFix("terraform apply"));

        Observe(new HookEvent.PromptSubmitted("Next task."));
        Assert.False(FailAndFix("make"));
        Assert.True(FailAndFix("helm upgrade"));
    }

    [Fact]
    public void Lesson_is_not_requested_after_a_report()
    {
        Fail("make");
        Observe(new HookEvent.OutcomeReported());
        Assert.False(FailAndFix("helm upgrade"));

        Observe(new HookEvent.PromptSubmitted("Next task."));
        Assert.Null(Succeed("make").Fixed);
    }

    [Fact]
    public void Lesson_is_shown_once_including_lessons_from_tool_results()
    {
        Observe(new HookEvent.LessonsReceived(["3"]));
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

        Assert.Null(Succeed("make target0").Fixed);
        Assert.NotNull(Succeed("make target1").Fixed);
    }

    [Fact]
    public void Query_for_a_long_log_has_the_command_and_the_error_lines()
    {
        var progress = string.Concat(Enumerable.Repeat("Compiling a module\n", 500));
        Assert.Equal(["make all\nerror: no zstd"], Fail("make all", $"{progress}\e[31merror\e[0m: no zstd\n{progress}").Queries);
    }

    [Fact]
    public void Search_without_a_match_and_successes_need_no_query()
    {
        Assert.Empty(Fail("grep Price src", "").Queries);
        Assert.Empty(Succeed("make").Queries);
    }

    [Fact]
    public void Query_is_deferred_to_the_next_call_if_the_client_discards_the_context()
    {
        Assert.Empty(Observe(new HookEvent.ToolFailed(ToolAttempt.FromTool("web_fetch"), "403", AcceptsContext: false)).Queries);
        Assert.Equal(["web_fetch\n403"], Succeed("ls").Queries);
        Assert.Empty(Succeed("ls").Queries);
    }

    private bool FailAndFix(string command)
    {
        Fail(command);
        return Succeed(command).Fixed is not null;
    }

    private HookDecision Fail(string command, string error = "failed") => Observe(new HookEvent.ToolFailed(ToolAttempt.FromCommand(command), error));

    private HookDecision Succeed(string command) => Observe(new HookEvent.ToolSucceeded(ToolAttempt.FromCommand(command)));

    private HookDecision Observe(HookEvent observed)
    {
        (_session, var decision) = _session.Observe(observed);
        return decision;
    }

    private List<string> Show(params int[] numbers)
    {
        var ids = numbers.Select(number => number.ToString(CultureInfo.InvariantCulture));
        (_session, var unseen) = _session.Show(ids.Select(id => new RecalledItem("lesson", id, id, "", 1, "", null, default, null, false, 0, null, null)));
        return [.. unseen.Select(item => item.ShortId)];
    }
}
