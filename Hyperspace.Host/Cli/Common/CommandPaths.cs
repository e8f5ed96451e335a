using System.CommandLine;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Extension methods that navigate the command tree.</summary>
internal static class CommandPaths
{
    /// <summary>Returns a command's name with the names of its parents, such as <c>task run</c>, or an empty string for the root command.</summary>
    public static string GetPath(this Command command) =>
        command.Parents.OfType<Command>().FirstOrDefault() is { } parent ? $"{parent.GetPath()} {command.Name}".TrimStart() : "";

    /// <summary>Returns a command's path with the program name, such as <c>hyperspace task run</c>.</summary>
    public static string GetFullName(this Command command) => $"hyperspace {command.GetPath()}".TrimEnd();

    /// <summary>Returns a command and all commands below it.</summary>
    public static IEnumerable<Command> GetTree(this Command command) => command.Subcommands.SelectMany(GetTree).Prepend(command);

    /// <summary>Returns a command's parents, ending with the root.</summary>
    public static IEnumerable<Command> GetAncestors(this Command command) => command.Parents.OfType<Command>().SelectMany(p => p.GetAncestors().Prepend(p));
}
