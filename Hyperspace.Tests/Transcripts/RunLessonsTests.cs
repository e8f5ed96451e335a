using System.Text.Json;
using Hyperspace.Host.Cli.Transcripts;

namespace Hyperspace.Tests.Transcripts;

public class RunLessonsTests
{
    private const string Expired = "The session has expired.";

    [Fact]
    public void Call_that_makes_a_failed_call_succeed_yields_a_lesson() =>
        Assert.Equal(
            ["When order fails with \"The session has expired.\", call login first."],
            RunLessons.Extract([Step("order", "a", Expired + "\nMore"), Step("login", "a"), Step("order", "a")])
        );

    [Fact]
    public void Added_argument_that_makes_a_call_succeed_yields_a_lesson()
    {
        var retry = Step("order", "a") with { Input = JsonElement.Parse("""{"command":"a","region":"eu"}""") };
        Assert.Equal(["When order fails with \"No such item.\", also pass `region`."], RunLessons.Extract([Step("order", "a", "No such item."), retry]));
        Assert.Empty(RunLessons.Extract([Step("order", "b", "No such item."), retry]));
    }

    [Fact]
    public void Setup_command_that_makes_a_command_succeed_yields_a_lesson() =>
        Assert.Equal(
            ["When `npm test` fails with \"Error: Cannot find module 'pg'\", run `npm ci` first."],
            RunLessons.Extract([Step("Bash", "npm test", "Exit code 1\nError: Cannot find module 'pg'"), Step("Bash", "npm ci"), Step("Bash", "npm test")])
        );

    [Fact]
    public void Success_of_a_different_call_yields_no_lesson() =>
        Assert.Empty(RunLessons.Extract([Step("order", "a", Expired), Step("login", "a"), Step("order", "b")]));

    [Theory]
    [InlineData("Write", "File has not been read yet.", "Read", "a")]
    [InlineData("order", Expired, "Read", "a")]
    [InlineData("order", "Failed.", "login", "a")]
    [InlineData("order", "The request timed out.", "login", "a")]
    [InlineData("Bash", "Error: 1 test failed", "Edit", "a")]
    [InlineData("Bash", "Error: 1 test failed", "Bash", "sed -i s/a/b/ app.js")]
    [InlineData("Bash", "Exit code 1", "Bash", "npm ci")]
    public void Generic_or_coincidental_fix_yields_no_lesson(string tool, string error, string between, string input) =>
        Assert.Empty(RunLessons.Extract([Step(tool, "npm test", error), Step(between, input), Step(tool, "npm test")]));

    [Theory]
    [InlineData("`pytest tests -q --import-mode=append` instead", "pytest tests -q --import-mode=append")]
    [InlineData("`PYTHONPATH=src pytest tests -q` instead", "PYTHONPATH=src pytest tests -q")]
    [InlineData("`uv run pytest tests -q` instead", "git status", "uv run pytest tests -q")]
    [InlineData("`pytest -q tests` instead", "pytest -q tests")]
    [InlineData("`pip install -e .` first", "ls", "pip install -e .", "date", "pytest tests -q | tail")]
    public void Changed_or_prepared_command_yields_a_lesson(string fix, params string[] commands)
    {
        const string Error = "ImportError: No module named shop";
        Assert.Equal(
            [$"When `pytest tests -q` fails with \"{Error}\", run {fix}."],
            RunLessons.Extract([Step("Bash", "pytest tests -q", $"{new string('.', 500)}\n{Error}"), .. commands.Select(command => Step("Bash", command))])
        );
    }

    private static TranscriptToolCall Step(string name, string command, string? error = null) =>
        new(name, JsonSerializer.SerializeToElement(new { command }), error ?? "", error is null, TimeSpan.Zero);
}
