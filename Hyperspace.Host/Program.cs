using System.CommandLine;
using Hyperspace.Host.Cli;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp;
using Hyperspace.Host.Cli.Net;
using Hyperspace.Host.Common;
using Spectre.Console;

var root = new RootCommand("Hyperspace: the gossiping agents protocol. Discover, run, settle, learn and gossip without a central server.")
{
    CommonOptions.Data,
    CommonOptions.Json,
};

// These three commands must start quickly. Creating the other commands would load their dependencies.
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
        CommandRegistration.AddTo(root);
        root.Subcommands.Add(NetCommand.Create());
        root.Subcommands.Add(McpCommand.Create());
        break;
}

// Disable response files, because user handles and npm package names can start with @.
var parsed = root.Parse(args, new ParserConfiguration { ResponseFileTokenReplacer = null });
if (parsed.Errors.Count > 0)
{
    var names =
        parsed.CommandResult.Command == root
            ? []
            : parsed.CommandResult.Command.Parents.OfType<Command>().Where(c => c != root).Append(parsed.CommandResult.Command).Select(c => c.Name);
    var commandPath = string.Join(' ', names.Prepend("hyperspace"));

    // The parser lists the allowed values on separate lines. Join them into one line.
    var errors = string.Join(
        ' ',
        parsed.Errors.Select(e => e.Message).Distinct().SelectMany(m => m.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries))
    );
    var usage = CommandException.Usage($"{MisspelledOptions.GetSuggestion(parsed) ?? PasswordRedactor.Redact(errors)} See '{commandPath} --help'.");
    return CommonOptions.ReportFailure(usage, args.Contains(CommonOptions.Json.Name));
}

if (Console.IsOutputRedirected)
{
    // The output is not a terminal, so do not wrap lines.
    AnsiConsole.Profile.Width = Print.UnlimitedWidth;
}

// Allow more time than the host needs to stop. The default of 2 s would interrupt a graceful shutdown.
return await parsed.InvokeAsync(new InvocationConfiguration { ProcessTerminationTimeout = TimeSpan.FromSeconds(20) });
