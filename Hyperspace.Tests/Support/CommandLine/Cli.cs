using System.Diagnostics;
using Hyperspace.Host.Cli;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Runs the CLI with no <c>HYPERSPACE_</c> environment variables except those of <see cref="NetworkGuard"/>.</summary>
internal static class Cli
{
    public const string VariablePrefix = "HYPERSPACE_";

    // These commands run a peer, start programs that inherit their variables, or describe the executable.
    private static readonly string[] ProcessCommands = ["start", "restart", "setup", "uninstall", "mcp", "demo", "practice", "api-docs", "--version"];

    // Any other variable may be read by a library, which sees only those of the process.
    private static readonly string[] InjectableVariables = [WalletPassword.Variable, .. PeerSettings.All.Select(setting => setting.Variable)];

    public static Process Start(IReadOnlyDictionary<string, string>? environment, params IEnumerable<string> arguments) => StartIn("", environment, arguments);

    public static Process StartIn(string directory, IReadOnlyDictionary<string, string>? environment, IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo("dotnet")
        {
            WorkingDirectory = directory,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            RedirectStandardInput = true,
        };
        foreach (var argument in arguments.Prepend(typeof(PeerProcess).Assembly.Location))
        {
            start.ArgumentList.Add(argument);
        }

        foreach (var name in start.Environment.Keys.Where(k => k.StartsWith(VariablePrefix, StringComparison.Ordinal)).ToList())
        {
            start.Environment.Remove(name);
        }

        NetworkGuard.Apply(start);
        foreach (var (name, value) in environment ?? new Dictionary<string, string>())
        {
            start.Environment[name] = value;
        }

        return Process.Start(start)!;
    }

    /// <summary>Runs a command in this process, unless the command or one of its variables needs a process of its own.</summary>
    public static Task<CliResult> RunAsync(IReadOnlyDictionary<string, string>? environment, params IEnumerable<string> arguments)
    {
        string[] words = [.. arguments];
        var needsProcess = ProcessCommands.Contains(words.FirstOrDefault()) || environment?.Keys.Except(InjectableVariables).Any() == true;
        return needsProcess ? RunProcessAsync(environment, words) : RunInAsync(Environment.CurrentDirectory, environment, words);
    }

    /// <summary>Runs a command in this process, for the project in a folder. Relative paths do not refer to that folder.</summary>
    public static async Task<CliResult> RunInAsync(string folder, IReadOnlyDictionary<string, string>? environment, params string[] arguments)
    {
        using var captured = new CapturedEnvironment(folder, environment);
        using var deadline = new CancellationTokenSource(HangGuard.Program);
        var exitCode = await Task.Run(() => CommandRunner.RunAsync(arguments, captured, deadline.Token)).WaitAsync(deadline.Token);
        return captured.GetResult(exitCode);
    }

    /// <summary>Runs a command as a child process.</summary>
    public static async Task<CliResult> RunProcessAsync(IReadOnlyDictionary<string, string>? environment, params IEnumerable<string> arguments)
    {
        using var process = Start(environment, arguments);
        return await WaitForExitAsync(process);
    }

    /// <summary>Waits for a process to exit, and kills it on timeout.</summary>
    public static async Task<CliResult> WaitForExitAsync(Process process, TimeSpan? timeout = null)
    {
        var output = process.StandardOutput.ReadToEndAsync();
        var errors = process.StandardError.ReadToEndAsync();
        using var deadline = new CancellationTokenSource(timeout ?? HangGuard.Program);
        try
        {
            await process.WaitForExitAsync(deadline.Token);
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            throw;
        }

        return new CliResult(process.ExitCode, await output, await errors);
    }
}

/// <summary>The exit code, standard output and standard error of a CLI run.</summary>
internal sealed record CliResult(int ExitCode, string Output, string Errors);
