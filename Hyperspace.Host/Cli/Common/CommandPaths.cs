using System.CommandLine;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Extension methods that return a command's full name.</summary>
internal static class CommandPaths
{
    /// <summary>Returns a command's name with the names of its parents, such as <c>task run</c>, or an empty string for the root command.</summary>
    public static string GetPath(this Command command) =>
        command.Parents.OfType<Command>().FirstOrDefault() is { } parent ? $"{parent.GetPath()} {command.Name}".TrimStart() : "";

    /// <summary>Returns a command's path with the program name, such as <c>hyperspace task run</c>.</summary>
    public static string GetFullName(this Command command) => $"hyperspace {command.GetPath()}".TrimEnd();
}
