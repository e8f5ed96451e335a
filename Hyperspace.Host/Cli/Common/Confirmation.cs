using System.CommandLine;
using System.CommandLine.Invocation;
using System.Text.Json.Nodes;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Asks for confirmation before a command irreversibly deletes data in bulk, makes text public or sends money.</summary>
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
                    await ConfirmAsync($"Permanently delete {Print.EscapeLine(data)}?", "Nothing was deleted.", $"delete {data}", cancellationToken);
                }

                return await delete.InvokeAsync(parsed, cancellationToken);
            }
        );
    }

    /// <summary>
    /// Shows the data that a command's existing handler would make public, and asks for confirmation. Also adds the <c>--yes</c> option, which skips the
    /// prompt, and the <c>--preview</c> option, which only shows the data.
    /// </summary>
    /// <param name="command">A command that already has a handler.</param>
    /// <param name="describeData">A function that returns the fields to be shared. The field <c>audience</c> names the recipients.</param>
    public static Command WithSharingPreview(this Command command, Func<ParseResult, ApiClient, CancellationToken, Task<JsonObject>> describeData)
    {
        var preview = new Option<bool>("--preview") { Description = "Show the data that would be shared and its recipients, without sharing anything." };
        var yes = new Option<bool>("--yes", "-y") { Description = "Make the data public without asking for confirmation." };
        command.Options.Add(preview);
        command.Options.Add(yes);
        var share = (AsynchronousCommandLineAction)command.Action!;
        return command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                using var client = ApiClient.ForDataDirectory(parsed.GetValue(CommonOptions.Data)!.FullName);
                var data = await describeData(parsed, client, cancellationToken);
                if (parsed.GetValue(preview))
                {
                    Print.Fields(data, parsed.GetValue(CommonOptions.Json));
                    return 0;
                }

                if (!parsed.GetValue(yes) && (string?)data["audience"] == "public")
                {
                    // The preview goes to stderr with the prompt, so that it is visible when stdout is redirected.
                    Print.Fields(data, Console.Error);
                    await ConfirmAsync("Anyone can read public data and keep a copy. Publish?", "Nothing was published.", "publish", cancellationToken);
                }

                return await share.InvokeAsync(parsed, cancellationToken);
            }
        );
    }

    /// <summary>Asks a question on the terminal, and throws <see cref="CommandException"/> unless the user agrees.</summary>
    public static async Task ConfirmAsync(string question, string outcome, string action, CancellationToken cancellationToken, string option = "--yes")
    {
        if (Console.IsInputRedirected || Console.IsErrorRedirected)
        {
            throw CommandException.Usage($"Cannot ask for confirmation without a terminal. {outcome} Pass {option} to {action}.");
        }

        if (!await AskAsync(question, cancellationToken))
        {
            throw new CommandException($"Canceled. {outcome}");
        }
    }

    /// <summary>Asks a question on the terminal, and returns whether the user agrees.</summary>
    public static async Task<bool> AskAsync(string question, CancellationToken cancellationToken)
    {
        await Console.Error.WriteAsync($"{question} [y/N] ");

        // Console reads ignore cancellation. Read on another thread, so that Ctrl-C exits immediately.
        var answer = await Task.Run(Console.ReadLine, cancellationToken).WaitAsync(cancellationToken);
        return answer?.Trim().ToLowerInvariant() is "y" or "yes";
    }
}
