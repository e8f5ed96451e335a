using System.CommandLine;
using System.Text.RegularExpressions;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;

namespace Hyperspace.Tests.CommandLine;

public class HelpTests
{
    private readonly CommandRoot _root = CommandTree.CreateRoot();

    [Fact]
    public void Every_command_is_registered_under_its_own_name() =>
        Assert.Equal(_root.Subcommands.Select(c => c.Name), _root.Groups.SelectMany(group => group.Commands).Select(entry => entry.Name));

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
            Assert.DoesNotMatch(@"(?i)(?<!\()default:|default.*\(default:", line)
        );

    [Fact]
    public void Parser_default_is_shown() =>
        Assert.Contains("end of the log (default: 100).", Format(_root.Subcommands.Single(c => c.Name == "logs")), StringComparison.Ordinal);

    [Fact]
    public void Summaries_of_top_level_commands_fit_80_columns() =>
        Assert.All(_root.Subcommands.Where(c => !c.Hidden), command => Assert.True(HelpText.GetSummary(command).Length <= 63, command.Description));

    [Theory]
    [InlineData("", @"(?m)^  [a-z][a-z-]*  ", 27, "ledger")]
    [InlineData("start", "(?m)^  -", 12, "--relay-budget")]
    public async Task Help_is_short_and_help_all_shows_the_rest(string command, string entry, int max, string advanced)
    {
        var path = command.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        var (help, all) = ((await Cli.RunAsync(null, [.. path, "--help"])).Output, (await Cli.RunAsync(null, [.. path, "--help-all"])).Output);

        Assert.Equal(max, Regex.Count(help, entry));
        Assert.DoesNotContain($"  {advanced} ", help, StringComparison.Ordinal);
        Assert.Contains($"  {advanced} ", all, StringComparison.Ordinal);
        Assert.DoesNotContain("api-docs", all, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("README.md")]
    [InlineData("docs/start/tutorial.md")]
    public async Task Help_lists_every_command_of_a_first_page(string page)
    {
        var help = (await Cli.RunAsync(null, ["--help"])).Output;
        var text = Regex.Replace(await File.ReadAllTextAsync(Path.Combine(Repository.Root, page)), "<!--.*-->", "");
        var commands = Regex.Matches(text, @"(?<=\bhyperspace )[a-z]+").Select(match => match.Value).ToList();

        Assert.NotEmpty(commands);
        Assert.All(commands, command => Assert.Contains($"\n  {command} ", help, StringComparison.Ordinal));
    }

    [Fact]
    public void Help_avoids_the_apis_synonyms_for_runs_lessons_and_notes() =>
        Assert.All(GetVisibleCommands(_root), command => Assert.DoesNotMatch("(?i)trajector|bullet|insight|exemplar|curriculum|memories", Format(command)));

    [Fact]
    public void Request_record_supplies_an_options_help_range_and_default() =>
        Assert.Matches(
            @"--limit <limit> +The maximum number of records.* 1 to 1000 \(default: 50\)",
            Format(_root.Parse("lessons pending").CommandResult.Command)
        );

    [Theory]
    [InlineData("start")]
    [InlineData("mcp install")]
    [InlineData("task run")]
    public async Task Help_needs_no_arguments_and_shows_an_example(string path)
    {
        var help = await Cli.RunAsync(null, [.. path.Split(' '), "--help"]);
        Assert.Equal(0, help.ExitCode);
        Assert.Contains($"\n  hyperspace {path} ", help.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "Usage: hyperspace <command>")]
    [InlineData("help", "Usage: hyperspace <command>")]
    [InlineData("lessons", "Usage: hyperspace lessons <command>")]
    [InlineData("help lessons add", "Usage: hyperspace lessons add TEXT")]
    [InlineData("help config set", "pay-settle-at +With --pay-listen")]
    [InlineData("help akka allow", @"--scope <agent\|provider\|search>")]
    [InlineData("version", @"^\d+\.\d+\.\d+\s+$")]
    public async Task Help_and_version_need_no_dashes(string line, string expected)
    {
        var result = await Cli.RunAsync(null, line.Split(' ', StringSplitOptions.RemoveEmptyEntries));
        Assert.Equal(0, result.ExitCode);
        Assert.Matches(expected, result.Output);
    }

    [Theory]
    [InlineData("", "join", "'circle join'")]
    [InlineData("", "statsu", "'status'")]
    [InlineData("", "call", "'invoke'")]
    [InlineData("tools", "delete", "'remove'")]
    [InlineData("task", "show", "'get'")]
    [InlineData("notes", "ls", "'list'")]
    public void Unknown_command_gets_a_suggestion_by_meaning_or_spelling(string parent, string word, string expected) =>
        Assert.EndsWith($"Did you mean {expected}?", CommandSuggestions.Describe(_root.Parse(parent).CommandResult.Command, word), StringComparison.Ordinal);

    [Fact]
    public void Help_fits_80_columns_except_for_examples() =>
        Assert.DoesNotContain(GetVisibleCommands(_root).SelectMany(command => HelpText.Format(command, 80, showsAll: true).Split(Environment.NewLine)), line =>
            line.Length > 80 && !line.StartsWith("  hyperspace ", StringComparison.Ordinal)
        );

    private static string Format(Command command) => HelpText.Format(command, Print.UnlimitedWidth, showsAll: true).ReplaceLineEndings("\n");

    private static IEnumerable<Command> GetVisibleCommands(Command command) =>
        command.Subcommands.Where(c => !c.Hidden).SelectMany(GetVisibleCommands).Prepend(command);

    /// <summary>Splits an example as a shell does, without the program name and any output redirection.</summary>
    private static string[] SplitArguments(string example) =>
        [.. Regex.Matches(example, @"'[^']*'|\S+").Skip(1).TakeWhile(word => word.Value != ">").Select(word => word.Value.Trim('\''))];
}
