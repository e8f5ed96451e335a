using System.CommandLine;
using System.CommandLine.Parsing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Client;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Common;

/// <summary>
/// The options that all commands share, and helper methods that set a command's handler. Exit codes are 0 for success, 1 for a failure and 2 for a usage error.
/// </summary>
internal static class CommonOptions
{
    // Shorter than the timeout after which CommandRunner exits without a message.
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(17);

    public static Option<DirectoryInfo> Data { get; } =
        new("--data")
        {
            Description = "The peer's data directory (default: ~/.hyperspace). [env: HYPERSPACE_DATA]",
            DefaultValueFactory = _ => new DirectoryInfo(PeerLocation.DefaultDataDirectory),
            CustomParser = ParseDirectory,
            Recursive = true,
        };

    public static Option<string?> Circle { get; } =
        new("--circle") { Description = "Use a circle, 'private' or 'all' (default: the current project's circle).", Recursive = true };

    public static Option<bool> Json { get; } = new("--json") { Description = "Print JSON instead of human-readable text.", Recursive = true };

    /// <summary>Sets a command's handler. A <see cref="CommandException"/> from the handler is printed as an error message and sets the exit code.</summary>
    public static Command WithHandler(this Command command, Func<ParseResult, CancellationToken, Task<int>> action)
    {
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                // Yield first. If a signal arrives before the handler's first await, System.CommandLine aborts the handler instead of canceling it.
                await Task.Yield();
                try
                {
                    return await action(parsed, cancellationToken);
                }
                catch (Exception e) when (ToFailure(e, cancellationToken) is { } failure)
                {
                    return ReportFailure(parsed, failure, parsed.GetValue(Json));
                }
            }
        );
        return command;
    }

    /// <summary>Sets a command's handler, which receives a <see cref="CommandContext"/>.</summary>
    public static Command Runs(this Command command, Func<CommandContext, Task> handler) =>
        command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                using var cli = new CommandContext(parsed, cancellationToken);
                try
                {
                    await WaitAsync(handler(cli), cli);
                    return cli.ExitCode;
                }
                catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested && cli.OutcomeIfCanceled is { } outcome)
                {
                    throw CommandException.Canceled(outcome);
                }
            }
        );

    /// <summary>Creates an option for a whole number in a range.</summary>
    public static Option<int> CreateNumber(string name, string description, int defaultValue, int min, int max) =>
        new(name)
        {
            Description = description,
            DefaultValueFactory = _ => defaultValue,
            CustomParser = result =>
            {
                if (!int.TryParse(result.Tokens[0].Value, out var value) || value < min || value > max)
                {
                    result.AddError($"Invalid {name} '{result.Tokens[0].Value}': expected a whole number from {min} to {max}.");
                }

                return value;
            },
        };

    /// <summary>Prints a failure as JSON on stdout or as text on stderr, and returns the failure's exit code.</summary>
    public static int ReportFailure(ParseResult parsed, CommandException failure, bool json)
    {
        if (json)
        {
            Terminal.Out.WriteLine(Print.ToJson(new { error = new { failure.Code, failure.Message } }));
        }
        else
        {
            // Only the peer's errors use the API's names.
            var error = $"{failure.Code ?? "Error"}: {failure.Message}";
            Print.Wrapped(Terminal.Error, failure.JsonRpcCode is null ? Print.EscapeLine(error) : CliErrorTranslator.FormatError(parsed, error));
        }

        return failure.ExitCode;
    }

    /// <summary>Parses a directory argument. Rejects an empty string, which usually comes from an unset shell variable.</summary>
    public static DirectoryInfo? ParseDirectory(ArgumentResult argument)
    {
        if (argument.Tokens[0].Value is { Length: > 0 } name)
        {
            return new DirectoryInfo(name);
        }

        argument.AddError("The folder path is empty. Check for an unset shell variable.");
        return null;
    }

    /// <summary>Returns the failure to report for an exception, or null if the exception is a bug.</summary>
    private static CommandException? ToFailure(Exception e, CancellationToken cancellationToken) =>
        e switch
        {
            CommandException failure => failure,
            // The API's rules rejected a value before it was sent.
            JsonRpcException => CommandException.Usage(e.Message),
            IOException or UnauthorizedAccessException => new($"{e.Message} Check the path and its permissions."),
            InvalidDataException or IdentityStoreException => new(e.Message),
            OperationCanceledException when cancellationToken.IsCancellationRequested => new(
                "The command was canceled before it completed.",
                CommandException.CanceledCode
            ),
            _ => null,
        };

    /// <summary>Waits for a handler. A canceled command that can pay must report even if its peer does not respond.</summary>
    private static async Task WaitAsync(Task running, CommandContext cli)
    {
        await running.WaitAsync(cli.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (cli.OutcomeIfCanceled is not null)
        {
            await running.WaitAsync(CancelTimeout, RealTime.Clock).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!running.IsCompleted)
            {
                throw CommandException.Canceled("The peer has not confirmed that, so it may still pay. Check 'hyperspace ledger balances'.");
            }
        }

        await running;
    }
}
