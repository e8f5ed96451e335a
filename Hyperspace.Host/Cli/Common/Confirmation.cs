using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Asks for confirmation before a command irreversibly deletes data in bulk, makes text public or sends money.</summary>
internal static class Confirmation
{
    /// <summary>Asks a question on the terminal, and throws <see cref="CommandException"/> unless the user agrees.</summary>
    public static async Task ConfirmAsync(string question, string outcome, string action, CancellationToken cancellationToken, string option = "--yes")
    {
        if (Terminal.IsInputRedirected || Terminal.IsErrorRedirected)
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
        await Terminal.Error.WriteAsync(TextLayout.Wrap($"{question} [y/N]", Print.Width) + " ");

        // Console reads ignore cancellation. Read on another thread, so that Ctrl-C exits immediately.
        var answer = await Task.Run(Terminal.In.ReadLine, cancellationToken).WaitAsync(cancellationToken);
        return answer?.Trim().ToLowerInvariant() is "y" or "yes";
    }
}
