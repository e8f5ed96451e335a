using System.Diagnostics;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Runs the CLI as a child process, with no <c>HYPERSPACE_</c> environment variables except those of <see cref="NetworkGuard"/>.</summary>
internal static class Cli
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);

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

        foreach (var name in start.Environment.Keys.Where(k => k.StartsWith("HYPERSPACE_", StringComparison.Ordinal)).ToList())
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

    public static async Task<CliResult> RunAsync(IReadOnlyDictionary<string, string>? environment, params IEnumerable<string> arguments)
    {
        using var process = Start(environment, arguments);
        return await WaitForExitAsync(process);
    }

    /// <summary>Waits for a process to exit, and kills it on timeout.</summary>
    public static async Task<CliResult> WaitForExitAsync(Process process, TimeSpan? timeout = null)
    {
        var output = process.StandardOutput.ReadToEndAsync();
        var errors = process.StandardError.ReadToEndAsync();
        using var deadline = new CancellationTokenSource(timeout ?? Timeout);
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
