using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Payments;

/// <summary>Runs the scripts in the <c>pay-bench</c> folder, which drive mppx, viem and ethers.</summary>
internal static class NodeScripts
{
    private const string Folder = "pay-bench";

    /// <summary>Installs the scripts' dependencies. Returns the reason that the scripts cannot run on this machine, or null if they can.</summary>
    public static Task<string?> EnsureInstalledAsync() => NpmFolder.InstallAsync(Folder);

    /// <summary>Runs a script to completion and parses its output as JSON.</summary>
    /// <exception cref="InvalidOperationException">The script failed.</exception>
    public static async Task<JsonNode> RunAsync(string script, IEnumerable<object> arguments, CancellationToken cancellationToken)
    {
        using var process = Start(script, arguments);
        try
        {
            var output = process.StandardOutput.ReadToEndAsync(cancellationToken);
            var error = process.StandardError.ReadToEndAsync(cancellationToken);
            await process.WaitForExitAsync(cancellationToken);
            return process.ExitCode == 0 ? JsonNode.Parse(await output)! : throw new InvalidOperationException($"{script} failed: {await error}");
        }
        finally
        {
            process.Kill(entireProcessTree: true);
        }
    }

    /// <summary>Starts a server script and reads its first line of output. The server stops when the returned object is disposed.</summary>
    public static async Task<NodeServer> StartServerAsync(string script, IEnumerable<object> arguments, CancellationToken cancellationToken)
    {
        var process = Start(script, arguments);
        _ = process.StandardError.ReadToEndAsync(CancellationToken.None);
        var line = await process.StandardOutput.ReadLineAsync(cancellationToken)
            ?? throw new InvalidOperationException($"{script} exited before it was ready.");
        return new NodeServer(process, line);
    }

    private static Process Start(string script, IEnumerable<object> arguments) =>
        Process.Start(
            new ProcessStartInfo("node", [script, .. arguments.Select(a => Convert.ToString(a, CultureInfo.InvariantCulture)!)])
            {
                WorkingDirectory = NpmFolder.PathOf(Folder),
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
}

/// <summary>A server process that runs a Node.js script.</summary>
internal sealed class NodeServer(Process process, string firstLine) : IAsyncDisposable
{
    /// <summary>The line that the server printed when it was ready, which contains its port.</summary>
    public string FirstLine => firstLine;

    public int ProcessId => process.Id;

    public async ValueTask DisposeAsync()
    {
        process.Kill();
        await process.WaitForExitAsync();
        process.Dispose();
    }
}
