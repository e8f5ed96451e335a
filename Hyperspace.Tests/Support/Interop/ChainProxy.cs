using System.Diagnostics;
using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Hyperspace.Tests.Interop;

/// <summary>Changes to the limits of a <see cref="ChainProxy"/>. Null keeps a limit, and zero turns it off.</summary>
/// <param name="LogRange">The maximum number of blocks in a log query (default: 10).</param>
/// <param name="RateLimitEvery">Every nth request gets HTTP 429 (default: 23).</param>
/// <param name="StateBlocks">The number of recent blocks whose state can be read (default: 128).</param>
/// <param name="BlockMs">The milliseconds between empty blocks (default: 200).</param>
/// <param name="Lag">The number of blocks by which one server is behind (default: 3).</param>
/// <param name="Servers">The number of servers behind the URL (default: 3). With one, every request reaches the lagging server.</param>
internal sealed record ProxyLimits(
    int? LogRange = null,
    int? RateLimitEvery = null,
    int? StateBlocks = null,
    int? BlockMs = null,
    int? Lag = null,
    int? Servers = null
);

/// <summary>A rule by which a <see cref="ChainProxy"/> refuses requests. The default response is Base's HTTP 429.</summary>
/// <param name="Method">The JSON-RPC method, or null for all.</param>
/// <param name="Times">The number of requests to refuse.</param>
/// <param name="Contains">Text that the request's parameters must include, in any case.</param>
/// <param name="Status">The HTTP status.</param>
/// <param name="Code">The JSON-RPC error code.</param>
/// <param name="Message">The JSON-RPC error message.</param>
/// <param name="RetryAfter">The seconds in the <c>Retry-After</c> header.</param>
/// <param name="IsExecuted">Whether the chain still executes the request, as when a response is lost.</param>
internal sealed record ProxyRefusal(
    string? Method,
    int Times = 1,
    string? Contains = null,
    int? Status = null,
    int? Code = null,
    string? Message = null,
    int? RetryAfter = null,
    bool IsExecuted = false
);

/// <summary>The numbers of requests that a <see cref="ChainProxy"/> has received.</summary>
/// <param name="Requests">All requests.</param>
/// <param name="RateLimited">Requests that got one of the occasional 429s.</param>
/// <param name="RangeRefused">Log queries that were too wide.</param>
/// <param name="Pruned">Reads of pruned state.</param>
/// <param name="Lagged">Requests that a server answered while it was behind.</param>
/// <param name="Refused">Requests that matched a <see cref="ProxyRefusal"/>.</param>
/// <param name="Methods">All requests, by JSON-RPC method.</param>
internal sealed record ProxyCounts(int Requests, int RateLimited, int RangeRefused, int Pruned, int Lagged, int Refused, Dictionary<string, int> Methods);

/// <summary>Runs <c>js/anvil/proxy.mjs</c>, which gives anvil the limits of a public RPC endpoint. Disposing it kills its process.</summary>
internal sealed class ChainProxy(Process node, Uri url) : IAsyncDisposable
{
    private static readonly HttpClient Http = new();
    private static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    /// <summary>The RPC URL for the product.</summary>
    public Uri Url => url;

    public static async Task<ChainProxy> StartAsync(Uri anvilUrl)
    {
        var script = Path.Combine(NpmFolder.PathOf("anvil"), "proxy.mjs");
        var node = Process.Start(new ProcessStartInfo("node", [script, anvilUrl.ToString()]) { RedirectStandardOutput = true })!;
        try
        {
            using var timeout = new CancellationTokenSource(HangGuard.Program);
            var url = await node.StandardOutput.ReadLineAsync(timeout.Token);
            return new ChainProxy(node, new Uri(url ?? throw new InvalidOperationException("The chain's proxy exited before it started listening.")));
        }
        catch
        {
            node.Kill();
            node.Dispose();
            throw;
        }
    }

    /// <summary>Changes limits. Disposing the result restores the previous limits, which a test on a shared chain must do.</summary>
    public async Task<IAsyncDisposable> SetLimitsAsync(ProxyLimits changes)
    {
        var previous = await ControlAsync<ProxyLimits>("limits", changes);
        return new Restorer(() => SetLimitsAsync(previous));
    }

    /// <summary>Stops the empty blocks until the result is disposed. Transactions are still mined immediately, and the lagging server catches up.</summary>
    public Task<IAsyncDisposable> PauseBlocksAsync() => SetLimitsAsync(new(BlockMs: 0));

    /// <summary>Adds a rule that refuses requests.</summary>
    public Task RefuseAsync(ProxyRefusal refusal) => ControlAsync<JsonElement>("refuse", refusal);

    /// <summary>Removes all rules that refuse requests.</summary>
    public Task AcceptAsync() => ControlAsync<JsonElement>("accept");

    /// <summary>Returns the numbers of requests so far.</summary>
    public Task<ProxyCounts> CountAsync() => ControlAsync<ProxyCounts>("counts");

    /// <summary>Lets the lagging server catch up once, so that it sees a test's setup.</summary>
    public Task SyncAsync() => ControlAsync<JsonElement>("sync");

    public async ValueTask DisposeAsync()
    {
        node.Kill();
        await node.WaitForExitAsync();
        node.Dispose();
    }

    private async Task<T> ControlAsync<T>(string name, object? argument = null)
    {
        using var response = await Http.PostAsJsonAsync(new Uri(url, $"proxy/{name}"), argument, Json);
        return (await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<T>(Json))!;
    }
}

/// <summary>Undoes a change to a test chain when it is disposed.</summary>
internal sealed class Restorer(Func<Task> restore) : IAsyncDisposable
{
    public async ValueTask DisposeAsync() => await restore();
}
