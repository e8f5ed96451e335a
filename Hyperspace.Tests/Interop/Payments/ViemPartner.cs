using System.Diagnostics;
using System.Text.Json;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Runs viem on Node.js as an independent implementation of keccak256, secp256k1 and EIP-712 for cross-checking signatures.</summary>
public sealed class ViemPartner : IAsyncLifetime
{
    private static readonly TimeSpan ResponseTimeout = HangGuard.Timeout;
    private string? _missing;

    public async Task InitializeAsync() => _missing = await NpmFolder.InstallAsync("payments");

    public Task DisposeAsync() => Task.CompletedTask;

    /// <summary>Runs <c>viem.mjs</c> with one request and returns the response. Skips the test if Node.js is unavailable.</summary>
    public async Task<JsonElement> AskAsync(object request)
    {
        Skip.If(_missing is not null, _missing);
        using var process = Process.Start(
            new ProcessStartInfo("node", [await NpmFolder.BundleAsync("payments", "viem.mjs")])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        using var timeout = new CancellationTokenSource(ResponseTimeout);
        await process.StandardInput.WriteAsync(JsonSerializer.Serialize(request).AsMemory(), timeout.Token);
        process.StandardInput.Close();
        var error = process.StandardError.ReadToEndAsync(timeout.Token);
        try
        {
            var answer = await process.StandardOutput.ReadToEndAsync(timeout.Token);
            await process.WaitForExitAsync(timeout.Token);
            return process.ExitCode == 0
                ? JsonSerializer.Deserialize<JsonElement>(answer)
                : throw new InvalidOperationException("The viem script failed: " + await error);
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            throw new TimeoutException($"The viem script did not respond within {ResponseTimeout.TotalSeconds} seconds.");
        }
    }
}
