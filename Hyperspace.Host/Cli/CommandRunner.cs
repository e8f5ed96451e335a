using System.CommandLine;
using System.Runtime.InteropServices;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Help;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli;

/// <summary>Parses and runs a command line.</summary>
internal static class CommandRunner
{
    // Longer than the host needs to stop. The default of 2 s would interrupt a graceful shutdown.
    private static readonly TimeSpan TerminationTimeout = TimeSpan.FromSeconds(89);

    /// <summary>Runs a command and returns its exit code. Cancellation has the effect of Ctrl-C.</summary>
    public static async Task<int> RunAsync(string[] args, CommandEnvironment environment, CancellationToken cancellationToken)
    {
        CommandEnvironment.Current = environment;
        environment.Arguments = args;
        WalletPassword.TakeFromEnvironment();
        var root = CommandRegistration.CreateRoot().Load(args.FirstOrDefault());

        // Disable response files, because user handles and npm package names can start with @.
        var parsed = root.Parse(args, new ParserConfiguration { ResponseFileTokenReplacer = null });
        var invocation = parsed.InvocationConfiguration;
        invocation.Output = environment.Out;
        invocation.Error = environment.Error;
        invocation.ProcessTerminationTimeout = environment.OwnsProcess ? TerminationTimeout : null;
        var isJson = args.Contains(CommonOptions.Json.Name);

        // Without a subcommand, the program and each group list their commands.
        if (parsed is { Errors.Count: 1, UnmatchedTokens: [], CommandResult.Command.Action: null } && !isJson)
        {
            return new ShowHelpAction(showsAll: false).Invoke(parsed);
        }

        if (parsed.Errors.Count > 0)
        {
            return CommonOptions.ReportFailure(parsed, DescribeErrors(parsed), isJson);
        }

        var isDemo = parsed.CommandResult.Command.Name == "demo";
        ApiClient.UseProject(parsed.GetValue(CommonOptions.Circle), isDemo ? CallerKind.Program : null);
        var running = parsed.InvokeAsync(invocation, cancellationToken);

        // The latest handler runs first, so this one precedes the parser's, which cancels the command and blocks until it has ended.
        using var terminate = environment.OwnsProcess ? PosixSignalRegistration.Create(PosixSignal.SIGTERM, _ => environment.IsTerminated = true) : null;
        return await running;
    }

    private static CommandException DescribeErrors(ParseResult parsed)
    {
        // The parser lists the allowed values on separate lines. Join them into one line.
        var messages = parsed.Errors.Select(error => PasswordRedactor.Redact(error.Message)).Distinct();
        var words = messages.SelectMany(message => message.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        var problem = MisspelledOptions.GetSuggestion(parsed) ?? string.Join(' ', words);
        return CommandException.Usage($"{problem} See '{parsed.CommandResult.Command.GetFullName()} --help'.");
    }
}
