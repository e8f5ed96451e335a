using System.CommandLine;
using System.Text.RegularExpressions;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Host.Cli.Common;

/// <summary>
/// Reports misspelled options, which the parser would otherwise accept as ordinary arguments. Without this check, a typo such as <c>--dryrun</c> could be
/// mistaken for the text of a lesson and added to a playbook. Everything after <c>--</c> is accepted as an argument.
/// </summary>
internal static partial class MisspelledOptions
{
    /// <summary>Adds the check for misspelled options to the arguments of a command and all its subcommands.</summary>
    public static void AddValidators(Command command)
    {
        foreach (var argument in command.Arguments)
        {
            argument.Validators.Add(result =>
            {
                var unknown = result.Tokens.FirstOrDefault(token => OptionPattern().IsMatch(token.Value));
                if (unknown is not null && !CommandEnvironment.Current.Arguments.Contains("--"))
                {
                    result.AddError(DescribeUnknown(unknown.Value, command, argument));
                }
            });
        }

        foreach (var subcommand in command.Subcommands)
        {
            AddValidators(subcommand);
        }
    }

    /// <summary>
    /// Returns an error message that suggests a correction for the first unrecognized word on the command line. Returns null if the parser's own
    /// message is as good.
    /// </summary>
    public static string? GetSuggestion(ParseResult parsed)
    {
        var command = parsed.CommandResult.Command;
        var word = parsed.UnmatchedTokens.Count > 0 ? parsed.UnmatchedTokens[0] : "";
        if (PeerSettings.All.FirstOrDefault(s => !s.HasOption && s.Option == word.Split('=')[0]) is { } setting)
        {
            return $"The setting '{setting.Name}' has no option. Run 'hyperspace config set {setting.Name} VALUE'.";
        }

        // Echo only plain words, because other tokens may be passwords.
        if (word.Length == 0 || !word.All(c => c is '-' || char.IsAsciiLetterLower(c)))
        {
            return null;
        }

        if (word.StartsWith('-'))
        {
            var option = NameSuggestions.FindClosest(word, GetOptionNames(command));
            return option is null ? null : $"Unknown option '{word}'. Did you mean '{option}'?";
        }

        return command.Subcommands.Count > 0 ? CommandSuggestions.Describe(command, word) : null;
    }

    private static string DescribeUnknown(string option, Command command, Argument argument)
    {
        var error = NameSuggestions.Validate([option], [.. GetOptionNames(command)], "option");
        var isVariadic = argument.Arity.MaximumNumberOfValues > 1;
        var hint = isVariadic ? $" To pass values that start with a dash, put -- before {argument.Name}." : "";
        return error + hint;
    }

    private static IEnumerable<string> GetOptionNames(Command command) =>
        command.Options.Concat(command.GetAncestors().SelectMany(parent => parent.Options.Where(o => o.Recursive))).Select(o => o.Name);

    [GeneratedRegex("^(--[A-Za-z].*|-[A-Za-z])$", RegexOptions.Singleline)]
    private static partial Regex OptionPattern();
}
