using System.Collections;
using System.CommandLine;
using System.CommandLine.Completions;
using System.Globalization;
using System.Text;
using Hyperspace.Host.Cli.Common;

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
        var nameWidth = subcommands.Select(c => c.Name.Length).DefaultIfEmpty().Max();
        var groups = command is CommandRoot root
            ? root.Groups.Select(group => (group.Title, group.Commands.Where(entry => showsAll || entry.IsCommon).Select(entry => entry.Name)))
            : [("Commands", subcommands.Select(c => c.Name))];
        foreach (var (title, names) in groups)
        {
            var members = names.SelectMany(name => subcommands.Where(c => c.Name == name));
            AppendSection(text, title, [.. members.Select(c => (c.Name.PadRight(nameWidth), GetSummary(c)))], width);
        }

        AppendSection(
            text,
            "Arguments",
            [.. command.Arguments.Select(a => (a.Name, Describe(command, a, a.HasDefaultValue ? a.GetDefaultValue() : null)))],
            width
        );
        var options = command.Options.Where(o => showsAll || command.GetPath() != "start" || CommonStartOptions.Contains(o.Name)).ToList();
        var inherited = command.GetAncestors().SelectMany(parent => parent.Options.Where(o => o.Recursive));
        AppendSection(text, "Options", FormatOptions(command, options), width);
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
            text.AppendLine().AppendLine($"Run '{command.GetFullName()} --help-all' to list all {(command is CommandRoot ? "commands" : "options")}.");
        }

        return text.ToString();
    }

    /// <summary>Returns the first sentence of a command's description, for display in a list of commands.</summary>
    public static string GetSummary(Command command) => command.Description!.Split(". ")[0].TrimEnd('.');

    /// <summary>Returns the syntax of a command's arguments, each with a leading space.</summary>
    public static string FormatArguments(Command command) =>
        string.Concat(
            command.Arguments.Select(a =>
                (a.Arity.MinimumNumberOfValues == 0 ? $" [{a.Name}]" : $" {a.Name}") + (a.Arity.MaximumNumberOfValues > 1 ? "..." : "")
            )
        );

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
        [
            .. options
                .Where(o => !o.Hidden)
                .Select(o => (FormatLabel(o), Describe(command, o, o.HasDefaultValue ? o.GetDefaultValue() : null) + (o.Required ? " Required." : ""))),
        ];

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
        defaultValue ??= symbol is Argument { Arity.MinimumNumberOfValues: > 0 } ? null : binding?.Initial ?? binding?.Member.Default;
        if (defaultValue is null or false or "" or ICollection { Count: 0 } || description.Contains("(default: ", StringComparison.Ordinal))
        {
            return description;
        }

        var end = description.IndexOf(". [env: ", StringComparison.Ordinal) is >= 0 and var at ? at : description.TrimEnd('.').Length;
        return description.Insert(end, string.Create(CultureInfo.InvariantCulture, $" (default: {defaultValue})"));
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
                AppendWrapped(text.Append("  "), label.Length + 2 > width ? label.Replace("|", " | ", StringComparison.Ordinal) : label, 2, width);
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
