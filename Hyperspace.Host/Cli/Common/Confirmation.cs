using System.CommandLine;
using System.CommandLine.Invocation;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Asks for confirmation before a command irreversibly deletes data in bulk.</summary>
internal static class Confirmation
{
    /// <summary>Adds a confirmation prompt before a command's existing handler runs. Also adds the <c>--yes</c> option, which skips the prompt.</summary>
    /// <param name="command">A command that already has a handler.</param>
    /// <param name="describeData">A function that names the data to be deleted, or returns null if the command line needs no confirmation.</param>
    public static Command WithDeleteConfirmation(this Command command, Func<ParseResult, string?> describeData)
    {
        var yes = new Option<bool>("--yes", "-y") { Description = "Delete without asking for confirmation." };
        command.Options.Add(yes);
        var delete = (AsynchronousCommandLineAction)command.Action!;
        return command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                if (!parsed.GetValue(yes) && describeData(parsed) is { } data)
                {
                    await ConfirmAsync(data, cancellationToken);
                }

                return await delete.InvokeAsync(parsed, cancellationToken);
            }
        );
    }

    private static async Task ConfirmAsync(string data, CancellationToken cancellationToken)
    {
        if (Console.IsInputRedirected || Console.IsErrorRedirected)
        {
            throw CommandException.Usage($"Cannot ask for confirmation without a terminal. Nothing was deleted. Pass --yes to delete {data}.");
        }

        await Console.Error.WriteAsync($"Permanently delete {Print.EscapeLine(data)}? [y/N] ");

        // Console reads ignore cancellation. Read on another thread, so that Ctrl-C exits immediately.
        var answer = await Task.Run(Console.ReadLine, cancellationToken).WaitAsync(cancellationToken);
        if (answer?.Trim().ToLowerInvariant() is not ("y" or "yes"))
        {
            throw new CommandException("Canceled. Nothing was deleted.");
        }
    }
}
