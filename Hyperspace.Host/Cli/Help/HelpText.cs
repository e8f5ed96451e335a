using System.Collections;
using System.CommandLine;
using System.CommandLine.Completions;
using System.Globalization;
using System.Text;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Host.Cli.Help;

/// <summary>Formats a command's help: description, usage, subcommands, arguments, options and examples.</summary>
internal static class HelpText
{
    private const int MaxLabelWidth = 26;

    private static readonly string[] CommonStartOptions = ["--detach", "--name", "--network", "--share", "--profile", "--listen", "--daily-limit"];

    /// <summary>Returns a command's help, wrapped at the specified width. Examples are never wrapped, so that they can be copied.</summary>
    public static string Format(Command command, int width, bool showsAll)
    {
        var text = new StringBuilder();
        AppendWrapped(text, command.Description!, 0, width);
        text.AppendLine().AppendLine($"Usage: {FormatUsage(command)}");

        var subcommands = command.Subcommands.Where(c => !c.Hidden).ToList();
        AppendCommands(text, command, subcommands, width, showsAll);
        AppendSection(text, "Arguments", [.. command.Arguments.Select(argument => FormatRow(command, argument))], width);
        if (command.GetPath() is "config" or "config set")
        {
            AppendSection(text, "Settings without a start option", FormatSettingsWithoutOption(), width);
        }

        var listsAllOptions = showsAll || command.GetPath() != "start";
        var options = command.Options.Where(option => listsAllOptions || CommonStartOptions.Contains(option.Name)).ToList();
        var inherited = command.GetAncestors().SelectMany(parent => parent.Options.Where(o => o.Recursive));
        var rows = FormatOptions(command, options);
        AppendSection(text, "Options", rows, width);
        if (rows.Exists(row => Durations.HasExample(row.Text)))
        {
            AppendWrapped(text.AppendLine(), $"A duration is a whole number and a unit: {Durations.UnitNames}.", 0, width);
        }

        AppendSection(text, "Global options", FormatOptions(command, inherited), width);

        text.AppendLine().AppendLine("Examples:");
        foreach (var example in CommandExamples.For(command))
        {
            text.AppendLine($"  hyperspace {example}");
        }

        if (subcommands.Count > 0)
        {
            text.AppendLine().AppendLine($"Run '{command.GetFullName()} <command> --help' for details.");
        }

        if (!showsAll && (command is CommandRoot || options.Count < command.Options.Count))
        {
            var omitted = command is CommandRoot ? "commands" : "options";
            text.AppendLine().AppendLine($"Run '{command.GetFullName()} --help-all' to list all {omitted}.");
        }

        return text.ToString();
    }

    /// <summary>Returns the first sentence of a command's description, for display in a list of commands.</summary>
    public static string GetSummary(Command command) => command.Description!.Split(". ")[0].TrimEnd('.');

    /// <summary>Returns the syntax of a command's arguments, each with a leading space.</summary>
    public static string FormatArguments(Command command) => string.Concat(command.Arguments.Select(FormatSyntax));

    private static string FormatSyntax(Argument argument)
    {
        var name = argument.Arity.MinimumNumberOfValues == 0 ? $"[{argument.Name}]" : argument.Name;
        return argument.Arity.MaximumNumberOfValues > 1 ? $" {name}..." : $" {name}";
    }

    private static string FormatUsage(Command command)
    {
        var subcommand = command switch
        {
            { Subcommands.Count: 0 } => "",
            { Action: null } => " <command>",
            _ => " [<command>]",
        };
        return $"{command.GetFullName()}{subcommand}{FormatArguments(command)} [options]";
    }

    /// <summary>Returns the syntax and the description of each visible option.</summary>
    public static List<(string Label, string Text)> FormatOptions(Command command, IEnumerable<Option> options) =>
        [.. options.Where(option => !option.Hidden).Select(option => FormatRow(command, option))];

    /// <summary>Returns the name and the description of each setting that has no command-line option.</summary>
    public static List<(string Label, string Text)> FormatSettingsWithoutOption() =>
        [.. PeerSettings.All.Where(s => !s.HasOption).Select(s => (s.Name, $"{s.Help} (default: {s.Default}). [env: {s.Variable}]"))];

    private static (string Label, string Text) FormatRow(Command command, Argument argument) =>
        (argument.Name, Describe(command, argument, argument.HasDefaultValue ? argument.GetDefaultValue() : null));

    private static (string Label, string Text) FormatRow(Command command, Option option)
    {
        var label = FormatLabel(option);
        var description = Describe(command, option, option.HasDefaultValue ? option.GetDefaultValue() : null);
        return (label, option.Required ? $"{description} Required." : description);
    }

    private static string FormatLabel(Option option)
    {
        var names = string.Join(", ", option.Aliases.Where(alias => alias is ['-', not '?']).Append(option.Name));
        if (option.ValueType == typeof(bool) || option.Arity.MaximumNumberOfValues == 0)
        {
            return names;
        }

        var choices = string.Join('|', option.GetCompletions(CompletionContext.Empty).Select(item => item.Label));
        return $"{names} <{(choices.Length > 0 ? choices : option.Name.Split('-')[^1])}>";
    }

    /// <summary>Returns the description of an option or argument, and adds its default value unless the description already states it.</summary>
    private static string Describe(Command command, Symbol symbol, object? defaultValue)
    {
        var binding = (command as ApiCommand)?.Bindings.Find(binding => binding.Symbol == symbol);
        var description = binding is null ? symbol.Description! : CliErrorTranslator.Translate(command, binding.Describe());
        var isRequired = symbol is Argument { Arity.MinimumNumberOfValues: > 0 };
        if (!isRequired)
        {
            defaultValue ??= binding?.Initial ?? binding?.Member.Default;
        }

        if (defaultValue is null or false or "" or ICollection { Count: 0 } || description.Contains("(default: ", StringComparison.Ordinal))
        {
            return description;
        }

        var variableStart = description.IndexOf(". [env: ", StringComparison.Ordinal);
        var end = variableStart >= 0 ? variableStart : description.TrimEnd('.').Length;
        return description.Insert(end, string.Create(CultureInfo.InvariantCulture, $" (default: {defaultValue})"));
    }

    private static void AppendCommands(StringBuilder text, Command command, List<Command> subcommands, int width, bool showsAll)
    {
        var nameWidth = subcommands.Select(subcommand => subcommand.Name.Length).DefaultIfEmpty().Max();
        if (command is not CommandRoot root)
        {
            AppendGroup("Commands", subcommands);
            return;
        }

        foreach (var group in root.Groups)
        {
            var listed = group.Commands.Where(entry => showsAll || entry.IsCommon);
            AppendGroup(group.Title, listed.SelectMany(entry => subcommands.Where(subcommand => subcommand.Name == entry.Name)));
        }

        void AppendGroup(string title, IEnumerable<Command> members) =>
            AppendSection(text, title, [.. members.Select(member => (member.Name.PadRight(nameWidth), GetSummary(member)))], width);
    }

    private static void AppendSection(StringBuilder text, string title, List<(string Label, string Text)> rows, int width)
    {
        if (rows.Count == 0)
        {
            return;
        }

        text.AppendLine().AppendLine($"{title}:");
        var indent = Math.Min(MaxLabelWidth, rows.Max(row => row.Label.Length)) + 4;
        foreach (var (label, description) in rows)
        {
            if (label.Length > MaxLabelWidth)
            {
                // A long list of choices wraps after a bar.
                var breakable = label.Length + 2 > width ? label.Replace("|", " | ", StringComparison.Ordinal) : label;
                text.Append("  ");
                AppendWrapped(text, breakable, indent: 2, width);
                text.Append(' ', indent);
            }
            else
            {
                text.Append($"  {label}".PadRight(indent));
            }

            AppendWrapped(text, description, indent, width);
        }
    }

    /// <summary>Appends a word-wrapped paragraph. The caller must already have filled the current line up to the column where the paragraph starts.</summary>
    private static void AppendWrapped(StringBuilder text, string paragraph, int indent, int width)
    {
        var column = indent;
        foreach (var word in paragraph.Split(' '))
        {
            if (column > indent && column + 1 + word.Length > width)
            {
                text.AppendLine().Append(' ', indent);
                column = indent;
            }

            var piece = column > indent ? $" {word}" : word;
            text.Append(piece);
            column += piece.Length;
        }

        text.AppendLine();
    }
}
