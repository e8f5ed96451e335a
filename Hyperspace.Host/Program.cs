using System.CommandLine;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;
using Hyperspace.Host.Cli.Mcp;
using Hyperspace.Host.Cli.Net;
using Hyperspace.Host.Common;
using Spectre.Console;

WalletPassword.TakeFromEnvironment();

var root = new RootCommand("Hyperspace is a peer-to-peer network in which AI agents find tools, pay for calls and share lessons, without a central server.")
{
    CommonOptions.Data,
    CommonOptions.Circle,
    CommonOptions.Json,
};
ShowHelpAction.AddTo(root);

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
    // The parser lists the allowed values on separate lines. Join them into one line.
    var errors = string.Join(
        ' ',
        parsed.Errors.Select(e => e.Message).Distinct().SelectMany(m => m.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries))
    );
    var problem = MisspelledOptions.GetSuggestion(parsed) ?? PasswordRedactor.Redact(errors);
    var usage = CommandException.Usage($"{problem} See '{parsed.CommandResult.Command.GetFullName()} --help'.");
    return CommonOptions.ReportFailure(parsed, usage, args.Contains(CommonOptions.Json.Name));
}

ApiClient.UseProject(parsed.GetValue(CommonOptions.Circle), isAgent: parsed.CommandResult.Command.Name == "demo" ? true : null);

// The start command prints only plain lines, so it skips the terminal detection.
if (Console.IsOutputRedirected && args is not [StartCommand.Name, ..])
{
    // The output is not a terminal, so do not wrap lines.
    AnsiConsole.Profile.Width = Print.UnlimitedWidth;
}

// Allow more time than the host needs to stop. The default of 2 s would interrupt a graceful shutdown.
return await parsed.InvokeAsync(new InvocationConfiguration { ProcessTerminationTimeout = TimeSpan.FromSeconds(20) });
