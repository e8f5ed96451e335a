using System.Collections.Immutable;
using System.Diagnostics;
using System.Text.Json;

namespace Hyperspace.Tests.Interop;

/// <summary>Runs unmodified third-party HTTP payment clients on node: mppx, @x402/fetch and x402-fetch.</summary>
public sealed class PayClients : IAsyncLifetime
{
    private const string Folder = "payments";
    private static readonly TimeSpan ScriptTimeout = HangGuard.Program;
    private string? _missing;

    public async Task InitializeAsync() => _missing = await NpmFolder.InstallAsync(Folder);

    public Task DisposeAsync() => Task.CompletedTask;

    /// <summary>Runs a script with one job as its input and returns its JSON output. Skips the test if node is missing.</summary>
    public async Task<JsonElement> RunAsync(string script, object job)
    {
        Skip.If(_missing is not null, _missing);
        var bundle = await NpmFolder.BundleAsync(Folder, script);
        return JsonSerializer.Deserialize<JsonElement>(
            await RunAsync(script, [bundle], JsonSerializer.Serialize(job), ImmutableDictionary<string, string>.Empty)
        );
    }

    /// <summary>Runs code as a standalone module with the given environment variables, and returns its output.</summary>
    /// <param name="code">The source of an ECMAScript module.</param>
    /// <param name="variables">The environment variables to set.</param>
    public Task<string> RunCodeAsync(string code, IReadOnlyDictionary<string, string> variables) =>
        RunAsync("The code", ["--input-type=module", "-"], code, variables);

    private async Task<string> RunAsync(string script, IEnumerable<string> arguments, string input, IReadOnlyDictionary<string, string> variables)
    {
        Skip.If(_missing is not null, _missing);
        var start = new ProcessStartInfo("node", arguments)
        {
            WorkingDirectory = NpmFolder.PathOf(Folder),
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (var (name, value) in variables)
        {
            start.Environment[name] = value;
        }

        using var process = Process.Start(start)!;
        using var timeout = new CancellationTokenSource(ScriptTimeout);
        await process.StandardInput.WriteAsync(input.AsMemory(), timeout.Token);
        process.StandardInput.Close();
        var error = process.StandardError.ReadToEndAsync(timeout.Token);
        try
        {
            var answer = await process.StandardOutput.ReadToEndAsync(timeout.Token);
            await process.WaitForExitAsync(timeout.Token);
            return process.ExitCode == 0 ? answer : throw new InvalidOperationException($"{script} failed: {await error}");
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            throw new TimeoutException($"{script} timed out after {ScriptTimeout.TotalSeconds} seconds.");
        }
    }
}
