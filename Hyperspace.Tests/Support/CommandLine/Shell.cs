using System.Diagnostics;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Runs shell commands with only the specified environment variables.</summary>
internal static class Shell
{
    private static readonly string[] RuntimeSettings =
    [
        "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit",
        "DOTNET_EnableWriteXorExecute",
        "DOTNET_TC_CallCountThreshold",
    ];

    /// <summary>Leaves a child process only the variables of tests.runsettings and <see cref="NetworkGuard"/>.</summary>
    public static void ClearEnvironment(ProcessStartInfo start)
    {
        foreach (var name in start.Environment.Keys.Except(RuntimeSettings).ToList())
        {
            start.Environment.Remove(name);
        }

        NetworkGuard.Apply(start);
    }

    /// <summary>Runs a script with <c>sh -c</c> and waits for it to exit.</summary>
    /// <param name="script">The script to run.</param>
    /// <param name="environment">The environment variables. <c>PATH</c> defaults to the system directories.</param>
    /// <param name="timeout">The time limit (default: that of one command).</param>
    public static async Task<CliResult> RunAsync(string script, IReadOnlyDictionary<string, string> environment, TimeSpan? timeout = null)
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows does not have /bin/sh.");
        var start = new ProcessStartInfo("/bin/sh", ["-c", script])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = Path.GetTempPath(),
        };
        ClearEnvironment(start);
        start.Environment["PATH"] = "/usr/local/bin:/usr/bin:/bin";
        foreach (var (name, value) in environment)
        {
            start.Environment[name] = value;
        }

        using var process = Process.Start(start)!;
        return await Cli.WaitForExitAsync(process, timeout);
    }

    /// <summary>Runs a script, asserts that it exits with code 0, and returns its standard output.</summary>
    public static async Task<string> OutputAsync(string script, IReadOnlyDictionary<string, string> environment, TimeSpan? timeout = null)
    {
        var result = await RunAsync(script, environment, timeout);
        Assert.True(result.ExitCode == 0, $"{script} exited with code {result.ExitCode}: {result.Output}{result.Errors}");
        return result.Output;
    }
}
