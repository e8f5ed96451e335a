using System.CommandLine;
using Hyperspace.Host.Cli;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Tests.CommandLine;

/// <summary>The CLI's command tree, for tests that use the parser without starting a process.</summary>
internal static class CommandTree
{
    /// <summary>Creates the root command with all commands.</summary>
    public static CommandRoot CreateRoot() => CommandRegistration.CreateRoot().Load();

    /// <summary>Returns all commands that have no subcommands, each with its path.</summary>
    public static IEnumerable<(IReadOnlyList<string> Path, Command Command)> GetLeafCommands(Command command, params IReadOnlyList<string> path) =>
        command.Subcommands.Count == 0 ? [(path, command)] : command.Subcommands.SelectMany(inner => GetLeafCommands(inner, [.. path, inner.Name]));
}
