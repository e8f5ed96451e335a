using System.CommandLine;

namespace Hyperspace.Host.Cli.Common;

/// <summary>A top-level command that has not been created yet. <c>--help</c> lists it only if it is common.</summary>
internal sealed record CommandEntry(string Name, Func<Command> Create, bool IsCommon = false);

/// <summary>The commands under one heading of the help.</summary>
internal sealed record CommandGroup(string Title, params CommandEntry[] Commands);

/// <summary>The root of the command tree. It creates commands on demand, because creating all of them takes longer than running most.</summary>
internal sealed class CommandRoot(string description, params CommandGroup[] groups) : RootCommand(description)
{
    public IReadOnlyList<CommandGroup> Groups => groups;

    /// <summary>Creates the top-level command with a name, or all commands if none has that name.</summary>
    public CommandRoot Load(string? name = null)
    {
        var entries = groups.SelectMany(group => group.Commands).ToList();
        foreach (var entry in entries.Find(entry => entry.Name == name) is { } named ? [named] : entries)
        {
            if (Subcommands.All(command => command.Name != entry.Name))
            {
                Add(entry.Create());
                MisspelledOptions.AddValidators(Subcommands[^1]);
            }
        }

        return this;
    }
}
