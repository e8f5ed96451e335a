using System.CommandLine;
using Hyperspace.Host.Cli;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;
using Hyperspace.Host.Cli.Mcp;
using Hyperspace.Host.Cli.Net;

namespace Hyperspace.Tests.CommandLine;

/// <summary>The CLI's command tree, for tests that use the parser without starting a process.</summary>
internal static class CommandTree
{
    /// <summary>Creates the root command that the CLI parses.</summary>
    public static RootCommand CreateRoot()
    {
        var root = new RootCommand("Hyperspace.") { CommonOptions.Data, CommonOptions.Circle, CommonOptions.Json };
        CommandRegistration.AddTo(root);
        root.Subcommands.Add(NetCommand.Create());
        root.Subcommands.Add(McpCommand.Create());
        ShowHelpAction.AddTo(root);
        return root;
    }

    /// <summary>Returns all commands that have no subcommands, each with its path.</summary>
    public static IEnumerable<(IReadOnlyList<string> Path, Command Command)> GetLeafCommands(Command command, params IReadOnlyList<string> path) =>
        command.Subcommands.Count == 0 ? [(path, command)] : command.Subcommands.SelectMany(inner => GetLeafCommands(inner, [.. path, inner.Name]));
}
