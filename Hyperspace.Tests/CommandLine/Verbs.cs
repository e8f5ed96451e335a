using System.CommandLine;
using Hyperspace.Host.Cli;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Net;

namespace Hyperspace.Tests.CommandLine;

/// <summary>The program's verbs as its parser has them, without a process.</summary>
internal static class Verbs
{
    /// <summary>What the program parses.</summary>
    public static RootCommand Root()
    {
        var root = new RootCommand { CommonOptions.Data, CommonOptions.Json };
        OtherVerbs.AddTo(root);
        root.Subcommands.Add(NetCommand.Create());
        return root;
    }

    /// <summary>All that are no groups of others, each with the words that it is called by.</summary>
    public static IEnumerable<(IReadOnlyList<string> Path, Command Verb)> Below(Command command, params IReadOnlyList<string> path) =>
        command.Subcommands.Count == 0 ? [(path, command)] : command.Subcommands.SelectMany(inner => Below(inner, [.. path, inner.Name]));
}
