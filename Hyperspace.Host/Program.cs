using System.CommandLine;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;
using Hyperspace.Host.Common;

WalletPassword.TakeFromEnvironment();
Platform.UseUnicode();
if (Platform.ValidateLibraries() is { } unusable)
{
    Console.Error.WriteLine($"Error: {unusable}");
    return 1;
}

var root = CommandRegistration.CreateRoot().Load(args.FirstOrDefault());

// Disable response files, because user handles and npm package names can start with @.
var parsed = root.Parse(args, new ParserConfiguration { ResponseFileTokenReplacer = null });

// Without a subcommand, the program and each group list their commands.
if (parsed is { Errors.Count: 1, UnmatchedTokens: [], CommandResult.Command.Action: null } && !args.Contains(CommonOptions.Json.Name))
{
    return new ShowHelpAction(showsAll: false).Invoke(parsed);
}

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

// Allow more time than the host needs to stop. The default of 2 s would interrupt a graceful shutdown.
return await parsed.InvokeAsync(new InvocationConfiguration { ProcessTerminationTimeout = TimeSpan.FromSeconds(20) });
