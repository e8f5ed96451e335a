using System.Diagnostics;
using System.Net.Http.Json;

namespace Hyperspace.Tests.Interop;

/// <summary>
/// The unmodified <c>@x402/evm</c> facilitator on a loopback port. It has its own gas and no receiver authorizer key. Disposing it kills its process.
/// </summary>
internal sealed class Facilitator(Process node, Uri url) : IAsyncDisposable
{
    /// <summary>The base URL of <c>/verify</c>, <c>/settle</c> and <c>/supported</c>.</summary>
    public Uri Url => url;

    /// <summary>Starts a facilitator for a chain from <see cref="LocalChain.StartBaseAsync"/>.</summary>
    public static async Task<Facilitator> StartAsync(LocalChain chain)
    {
        var script = await NpmFolder.BundleAsync("payments", "facilitator.mjs");
        var node = Process.Start(new ProcessStartInfo("node", [script, chain.AnvilUrl.ToString()]) { RedirectStandardOutput = true })!;
        try
        {
            using var timeout = new CancellationTokenSource(HangGuard.Program);
            var url = await node.StandardOutput.ReadLineAsync(timeout.Token);
            return new Facilitator(node, new Uri(url ?? throw new InvalidOperationException("The facilitator exited before it started listening.")));
        }
        catch
        {
            node.Kill();
            node.Dispose();
            throw;
        }
    }

    /// <summary>Sets limits of <c>facilitator.mjs</c>, and resets the others. Returns the paths requested since the previous call.</summary>
    public async Task<string[]> SetLimitsAsync(object limits)
    {
        using var http = new HttpClient();
        using var response = await http.PutAsJsonAsync(new Uri(url, "limits"), limits);
        return (await response.Content.ReadFromJsonAsync<string[]>())!;
    }

    public async ValueTask DisposeAsync()
    {
        node.Kill();
        await node.WaitForExitAsync();
        node.Dispose();
    }
}

/// <summary>A Base-like chain and its facilitator, shared by the tests of a class and started on first use. Tests are isolated by separate accounts.</summary>
public sealed class BaseChainFixture : IAsyncLifetime
{
    private readonly Lazy<Task<LocalChain>> _chain = new(() => LocalChain.StartBaseAsync());
    private readonly Lazy<Task<Facilitator>> _facilitator;

    public BaseChainFixture() => _facilitator = new(async () => await Facilitator.StartAsync(await ChainAsync()));

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        if (_facilitator is { IsValueCreated: true, Value.IsCompletedSuccessfully: true })
        {
            await (await _facilitator.Value).DisposeAsync();
        }

        if (_chain is { IsValueCreated: true, Value.IsCompletedSuccessfully: true })
        {
            await (await _chain.Value).DisposeAsync();
        }
    }

    internal Task<LocalChain> ChainAsync() => _chain.Value;

    internal Task<Facilitator> FacilitatorAsync() => _facilitator.Value;
}
