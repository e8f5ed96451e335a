using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Transcripts;

namespace Hyperspace.Tests.Transcripts;

public class RunLessonsTests
{
    [Fact]
    public void Step_that_makes_a_failed_call_succeed_yields_a_lesson() =>
        Assert.Equal(
            ["When Write fails with \"File has not been read yet.\", call Read first."],
            RunLessons.Extract([Step("Write", "a", "File has not been read yet.\nMore"), Step("Read", "a"), Step("Write", "a")])
        );

    [Fact]
    public void Success_of_a_different_call_yields_no_lesson() =>
        Assert.Empty(RunLessons.Extract([Step("Write", "a", "Disk full."), Step("Read", "a"), Step("Write", "b")]));

    [Fact]
    public void Command_that_succeeds_after_an_edit_yields_no_lesson() =>
        Assert.Empty(RunLessons.Extract([Step("Bash", "test", "1 failed"), Step("Edit", "a"), Step("Bash", "test")]));

    private static JsonObject Step(string name, string input, string? error = null) =>
        new()
        {
            ["name"] = name,
            ["input"] = input,
            ["ok"] = error is null,
            ["error"] = error,
        };
}
