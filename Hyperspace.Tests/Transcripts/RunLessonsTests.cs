using System.Text.Json.Nodes;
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
        var retry = Step("order", "a");
        retry["input"]!["region"] = "eu";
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

    private static JsonObject Step(string name, string input, string? error = null) =>
        new()
        {
            ["name"] = name,
            ["input"] = new JsonObject { ["command"] = input },
            ["ok"] = error is null,
            ["error"] = error,
        };
}
