using System.CommandLine;
using Hyperspace.Host.Cli;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp;
using Hyperspace.Host.Cli.Net;
using Hyperspace.Host.Common;
using Spectre.Console;

var root = new RootCommand("Hyperspace: the gossiping agents protocol. Discover, run, settle, learn, gossip; no server anywhere.")
{
    CommonOptions.Data,
    CommonOptions.Json,
};

// These three are there at once: making the other verbs would load what they are made of.
switch (args)
{
    case [NetCommand.Name, ..]:
        root.Subcommands.Add(NetCommand.Create());
        break;
    case [McpCommand.Name, ..]:
        root.Subcommands.Add(McpCommand.Create());
        break;
    case [StartCommand.Name, ..]:
        root.Subcommands.Add(StartCommand.Create());
        break;
    default:
        OtherVerbs.AddTo(root);
        root.Subcommands.Add(NetCommand.Create());
        root.Subcommands.Add(McpCommand.Create());
        break;
}

// A word that begins with @ is no file of arguments: people and npm packages are called so.
var parsed = root.Parse(args, new ParserConfiguration { ResponseFileTokenReplacer = null });
if (parsed.Errors.Count > 0)
{
    var names =
        parsed.CommandResult.Command == root
            ? []
            : parsed.CommandResult.Command.Parents.OfType<Command>().Where(c => c != root).Append(parsed.CommandResult.Command).Select(c => c.Name);
    var verb = string.Join(' ', names.Prepend("hyperspace"));

    // The parser lists what is allowed line by line.
    var errors = string.Join(
        ' ',
        parsed.Errors.Select(e => e.Message).Distinct().SelectMany(m => m.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries))
    );
    var usage = CommandException.Usage($"{MisspelledOptions.Unmatched(parsed) ?? HiddenPasswords.In(errors)} See '{verb} --help'.");
    return CommonOptions.Fail(usage, args.Contains(CommonOptions.Json.Name));
}

if (Console.IsOutputRedirected)
{
    // What reads it is no terminal: lines are broken nowhere.
    AnsiConsole.Profile.Width = Print.Unlimited;
}

// Longer than the host takes to stop: the runtime's own limit of 2 s would cut an ordered stop off.
return await parsed.InvokeAsync(new InvocationConfiguration { ProcessTerminationTimeout = TimeSpan.FromSeconds(20) });
