using System.CommandLine;
using System.Text.RegularExpressions;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;

namespace Hyperspace.Tests.CommandLine;

public class HelpTests
{
    private readonly RootCommand _root = CommandTree.CreateRoot();

    [Fact]
    public void Every_visible_command_is_in_exactly_one_group() =>
        Assert.Equal(_root.Subcommands.Where(c => !c.Hidden).Select(c => c.Name).Order(), CommandGroups.All.SelectMany(group => group.Commands).Order());

    [Fact]
    public void Every_visible_command_has_examples_that_parse() => Assert.All(GetVisibleCommands(_root), command =>
        {
            var examples = Format(command).Split("Examples:")[1].Split('\n').Where(line => line.StartsWith("  hyperspace ", StringComparison.Ordinal));
            Assert.True(examples.Any(), $"'{command.GetFullName()}' has no example.");
            foreach (var example in examples)
            {
                var parsed = _root.Parse(SplitArguments(example), new ParserConfiguration { ResponseFileTokenReplacer = null });
                Assert.True(parsed.Errors.Count == 0, $"{example}: {string.Join(' ', parsed.Errors.Select(error => error.Message))}");
                Assert.StartsWith(command.GetPath(), parsed.CommandResult.Command.GetPath(), StringComparison.Ordinal);
            }
        });

    [Fact]
    public void Every_default_appears_once_and_in_parentheses() =>
        Assert.All(GetVisibleCommands(_root).SelectMany(command => Format(command).Split('\n')), line =>
            Assert.DoesNotMatch(@"(?i)(?<!\()default:|by default|default.*default", line)
        );

    [Fact]
    public void Parser_default_is_shown() =>
        Assert.Contains("end of the log (default: 100).", Format(_root.Subcommands.Single(c => c.Name == "logs")), StringComparison.Ordinal);

    [Fact]
    public void Summaries_of_top_level_commands_fit_80_columns() =>
        Assert.All(_root.Subcommands.Where(c => !c.Hidden), command => Assert.True(HelpText.GetSummary(command).Length <= 63, command.Description));

    [Fact]
    public async Task Root_help_lists_the_groups_and_omits_hidden_commands()
    {
        var help = await Cli.RunAsync(null, "--help");
        Assert.Equal(0, help.ExitCode);
        Assert.Equal(
            ["Get started", "Circles and trust", "Tools", "Models", "Memory and learning", "Tasks", "Money", "Network", "Operations", "Options", "Examples"],
            Regex.Matches(help.Output, @"(?m)^(\w[\w ]*):\r?$").Select(match => match.Groups[1].Value)
        );
        Assert.DoesNotContain("api-docs", help.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("start")]
    [InlineData("net")]
    [InlineData("mcp install")]
    [InlineData("task run")]
    public async Task Help_needs_no_arguments_and_shows_an_example(string path)
    {
        var help = await Cli.RunAsync(null, [.. path.Split(' '), "--help"]);
        Assert.Equal(0, help.ExitCode);
        Assert.Contains($"\n  hyperspace {path} ", help.Output, StringComparison.Ordinal);
    }

    private static string Format(Command command) => HelpText.Format(command, Print.UnlimitedWidth).ReplaceLineEndings("\n");

    private static IEnumerable<Command> GetVisibleCommands(Command command) =>
        command.Subcommands.Where(c => !c.Hidden).SelectMany(GetVisibleCommands).Prepend(command);

    /// <summary>Splits an example as a shell does, without the program name and any output redirection.</summary>
    private static string[] SplitArguments(string example) =>
        [.. Regex.Matches(example, @"'[^']*'|\S+").Skip(1).TakeWhile(word => word.Value != ">").Select(word => word.Value.Trim('\''))];
}
