using System.CommandLine;
using System.Text.RegularExpressions;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Cli.Common;

/// <summary>
/// Refuses what looks like an option where an argument is expected: the parser takes an option that it does not know for an argument, so that
/// <c>--dryrun</c> would become a sentence of a playbook. Behind <c>--</c> everything is an argument.
/// </summary>
internal static partial class MisspelledOptions
{
    /// <summary>Adds the rule to all verbs.</summary>
    public static void Refuse(Command command)
    {
        foreach (var argument in command.Arguments)
        {
            // A JSON object is enumerable, which the parser reads as "any number of them".
            if (argument.ValueType.IsAssignableTo(typeof(System.Text.Json.Nodes.JsonNode)))
            {
                argument.Arity = ArgumentArity.ExactlyOne;
            }

            argument.Validators.Add(result =>
            {
                if (result.Tokens.FirstOrDefault(t => Option().IsMatch(t.Value)) is { } unknown && !Environment.GetCommandLineArgs().Contains("--"))
                {
                    var isCommand = argument.Arity.MaximumNumberOfValues > 1;
                    result.AddError(
                        KnownNames.Refuse([unknown.Value], [.. OptionsOf(command)], "option")!
                            + (isCommand ? $" Put -- before {argument.Name}, and what begins with a dash there belongs to it." : "")
                    );
                }
            });
        }

        foreach (var inner in command.Subcommands)
        {
            Refuse(inner);
        }
    }

    /// <summary>What to say of a word that the parser had no place for, and that is near to a verb or an option; null: there is none.</summary>
    public static string? Unmatched(ParseResult parsed)
    {
        var command = parsed.CommandResult.Command;

        // Only plain words are repeated: others may be passwords.
        var word = parsed.UnmatchedTokens is [var first, ..] && first.All(c => c is '-' || char.IsAsciiLetterLower(c)) ? first : "";
        var (kind, names) = word.StartsWith('-') ? ("option", OptionsOf(command)) : ("verb", command.Subcommands.Where(c => !c.Hidden).Select(c => c.Name));
        return word.Length > 0 && KnownNames.Nearest(word, names) is { } meant ? $"There is no {kind} '{word}'; did you mean '{meant}'?" : null;
    }

    private static IEnumerable<string> OptionsOf(Command command) =>
        command.Options.Concat(command.Parents.OfType<Command>().SelectMany(parent => parent.Options.Where(o => o.Recursive))).Select(o => o.Name);

    [GeneratedRegex("^(--[A-Za-z].*|-[A-Za-z])$", RegexOptions.Singleline)]
    private static partial Regex Option();
}
