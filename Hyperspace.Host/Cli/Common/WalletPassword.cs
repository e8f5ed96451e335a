using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Obtains the password of an encrypted wallet key. A password is never accepted on the command line, where other users could see it.</summary>
internal static class WalletPassword
{
    /// <summary>The environment variable that holds the password.</summary>
    public const string Variable = "HYPERSPACE_WALLET_PASSWORD";

    private const int MinLength = 8;
    private const int MaxFileLength = 4096;

    /// <summary>The password from the environment or from the parent process, or null if there is none.</summary>
    public static string? Inherited
    {
        get => CommandEnvironment.Current.WalletPassword;
        set => CommandEnvironment.Current.WalletPassword = value;
    }

    /// <summary>Moves the password from the environment to <see cref="Inherited"/>, so that no child process inherits it.</summary>
    public static void TakeFromEnvironment()
    {
        if (Terminal.GetVariable(Variable) is { Length: > 0 } password)
        {
            Inherited = password;
            Environment.SetEnvironmentVariable(Variable, null);
        }
    }

    /// <summary>
    /// Reads the current wallet password. Precedence: environment, file, prompt. Returns null if no password is supplied and there is no terminal to prompt
    /// on.
    /// </summary>
    /// <exception cref="CommandException">The file cannot be read.</exception>
    public static async Task<string?> FindAsync(string? file, string prompt, CancellationToken cancellationToken) =>
        Inherited ?? ReadFile(file) ?? (HasTerminal ? await PromptAsync(prompt, cancellationToken) : null);

    /// <summary>Returns an existing password for a <c>wallet</c> command.</summary>
    /// <exception cref="CommandException">No password is available.</exception>
    public static async Task<string> GetAsync(string? file, string prompt, CancellationToken cancellationToken) =>
        await FindAsync(file, prompt, cancellationToken)
        ?? throw CommandException.Usage($"Cannot ask for a password without a terminal. Pass --password-file FILE or set {Variable}.");

    /// <summary>Returns a password with which to encrypt a key. A typed password must be repeated.</summary>
    /// <exception cref="CommandException">No password is available, or it is too short or was mistyped.</exception>
    public static async Task<string> GetNewAsync(string? file, CancellationToken cancellationToken)
    {
        var password = await GetAsync(file, "New password: ", cancellationToken);
        if (password.Length < MinLength)
        {
            throw CommandException.Usage($"The password must have at least {MinLength} characters. Nothing was changed.");
        }

        var wasTyped = Inherited is null && file is null;
        if (wasTyped)
        {
            var repeated = await PromptAsync("Repeat the password: ", cancellationToken);
            if (repeated != password)
            {
                throw new CommandException("The passwords do not match. Nothing was changed.");
            }
        }

        return password;
    }

    private static bool HasTerminal => !Terminal.IsInputRedirected && !Terminal.IsErrorRedirected;

    private static string? ReadFile(string? file)
    {
        try
        {
            return file is null ? null : TextFile.Read(file, MaxFileLength).TrimEnd('\r', '\n');
        }
        catch (IOException e)
        {
            throw CommandException.Usage($"Invalid password file. {e.Message}");
        }
    }

    private static async Task<string> PromptAsync(string prompt, CancellationToken cancellationToken)
    {
        await Terminal.Error.WriteAsync(prompt);
        try
        {
            // Console reads ignore cancellation. Read on another thread, so that Ctrl-C exits immediately.
            return await Task.Run(ReadHiddenLine, cancellationToken).WaitAsync(cancellationToken);
        }
        finally
        {
            await Terminal.Error.WriteLineAsync();
        }
    }

    private static string ReadHiddenLine()
    {
        var line = new StringBuilder();
        for (var key = Console.ReadKey(intercept: true); key.Key != ConsoleKey.Enter; key = Console.ReadKey(intercept: true))
        {
            if (key.Key == ConsoleKey.Backspace)
            {
                line.Length = Math.Max(0, line.Length - 1);
            }
            else if (!char.IsControl(key.KeyChar))
            {
                line.Append(key.KeyChar);
            }
        }

        return line.ToString();
    }
}
