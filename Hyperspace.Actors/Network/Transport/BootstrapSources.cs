using System.Net;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Rendezvous;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// Finds DHT servers through the HTTPS sources that kubo 0.43 uses: the AutoConf list, and delegated routers. Each source is sufficient on its own.
/// </summary>
/// <param name="dataDirectory">The directory of <see cref="FileName"/>.</param>
/// <param name="time">The time provider.</param>
/// <param name="logger">The logger.</param>
internal sealed partial class BootstrapSources(string dataDirectory, TimeProvider time, ILogger logger) : IBootstrapFallback
{
    /// <summary>The name of the file with the last valid AutoConf document.</summary>
    public const string FileName = "ipfs-autoconf.json";

    public const int MaxResponseBytes = 2 * 1024 * 1024;

    // The empty directory, which many IPFS nodes provide. All peers ask for the same key, so a request identifies neither a peer nor a circle.
    private const string CommonCid = "bafybeiczsscdsbs7ffqz55asqdf3smv6klcw3gofszvwlyarci47bgf354";
    private const string ClosestPeersPath = $"routing/v1/dht/closest/peers/{CommonCid}";
    private const string ProvidersPath = $"routing/v1/providers/{CommonCid}";
    private const int MaxRedirects = 3;
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan FailureLifetime = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ResponseLifetime = TimeSpan.FromMinutes(15);
    private static readonly TimeSpan MaxRetryAfter = TimeSpan.FromDays(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<Uri, Response> _responses = [];
    private readonly SmallFiles _files = new(dataDirectory);

    public Uri AutoConf { get; init; } = new("https://conf.ipfs-mainnet.org/autoconf.json");

    /// <summary>The routers that query the DHT. AutoConf can name more.</summary>
    public IReadOnlyList<Uri> Routers { get; init; } = [new("https://delegated-ipfs.dev")];

    /// <summary>The routers that know only providers.</summary>
    public IReadOnlyList<Uri> Indexers { get; init; } = [new("https://cid.contact")];

    /// <inheritdoc/>
    public AddressScope Distance { get; init; } = AddressScope.Public;

    /// <summary>Returns the public sources, or null if the peer does not join the network or has its owner's bootstrap list.</summary>
    public static BootstrapSources? For(PeerOptions options, TimeProvider time, ILogger logger) =>
        options is { JoinsNetwork: true, PublicBootstrap: null } ? new(options.DataDirectory, time, logger) : null;

    /// <inheritdoc/>
    public async Task<string> FindAsync(Func<IReadOnlyList<PeerAddresses>, Task> dial, CancellationToken cancellationToken)
    {
        using var client = CreateClient();
        var builtIn = Task.WhenAll([.. Routers.Select(AskRouterAsync), .. Indexers.Select(indexer => AskAsync(indexer, ProvidersPath))]);
        var listed = AskAutoConfAsync();
        await Task.WhenAll(builtIn, listed).ConfigureAwait(false);
        return string.Join(", ", [.. await listed.ConfigureAwait(false), .. await builtIn.ConfigureAwait(false)]);

        async Task<string[]> AskAutoConfAsync()
        {
            var response = await GetAsync(client, AutoConf, ReadAndSaveAutoConf, cancellationToken).ConfigureAwait(false);
            var document = response.Document ?? LoadAutoConf();
            var routers = Task.WhenAll((document?.Routers ?? []).Except(Routers).Select(AskRouterAsync));
            await Task.WhenAll(routers, dial(document?.Peers ?? [])).ConfigureAwait(false);
            return [$"{AutoConf.IdnHost} {response.Outcome}", .. await routers.ConfigureAwait(false)];
        }

        Task<string> AskRouterAsync(Uri router) => AskAsync(router, ClosestPeersPath, ProvidersPath);

        // Not every router has the newer API for the closest peers.
        async Task<string> AskAsync(Uri router, string path, string? olderPath = null)
        {
            var url = new Uri($"{router.AbsoluteUri.TrimEnd('/')}/{path}");
            var response = await GetAsync(client, url, json => BootstrapDocuments.ReadRouting(json, Distance), cancellationToken).ConfigureAwait(false);
            if (olderPath is not null && response.Status is HttpStatusCode.NotFound or HttpStatusCode.BadRequest or HttpStatusCode.NotImplemented)
            {
                return await AskAsync(router, olderPath).ConfigureAwait(false);
            }

            await dial(response.Document?.Peers ?? []).ConfigureAwait(false);
            return $"{router.IdnHost} {response.Outcome}";
        }
    }

    private HttpClient CreateClient() =>
        new(
            new SocketsHttpHandler
            {
                // AutoConf's routers and all redirects are untrusted. A proxy would open the connection itself and bypass the address check.
                ConnectCallback = Distance == AddressScope.Loopback ? PublicAddresses.ConnectOrLoopbackAsync : PublicAddresses.ConnectAsync,
                UseProxy = false,
                UseCookies = false,
                MaxAutomaticRedirections = MaxRedirects,
                ActivityHeadersPropagator = null,
            }
        )
        {
            DefaultRequestHeaders = { Accept = { new("application/json") }, UserAgent = { new("hyperspace", null) } },
        };

    private async Task<Response> GetAsync(HttpClient client, Uri url, Func<byte[], BootstrapDocument?> read, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            // Each AutoConf document adds a few URLs, so their expiry bounds the cache.
            foreach (var expired in _responses.Where(entry => entry.Value.ExpiresAt <= time.GetUtcNow()).ToList())
            {
                _responses.Remove(expired.Key);
            }

            if (_responses.TryGetValue(url, out var cached))
            {
                return cached;
            }
        }

        var response = await DownloadAsync(client, url, read, cancellationToken).ConfigureAwait(false);
        lock (_gate)
        {
            return _responses[url] = response;
        }
    }

    private async Task<Response> DownloadAsync(HttpClient client, Uri url, Func<byte[], BootstrapDocument?> read, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(RequestTimeout, time, cancellationToken);
        try
        {
            using var response = await client.GetAsync(url, HttpCompletionOption.ResponseHeadersRead, timeout.Token).ConfigureAwait(false);
            if (!response.IsSuccessStatusCode)
            {
                var retryAfter = ProviderFault.ReadRetryAfter(response.Headers, time) ?? TimeSpan.Zero;
                var pause = TimeSpan.FromTicks(Math.Clamp(retryAfter.Ticks, FailureLifetime.Ticks, MaxRetryAfter.Ticks));
                return new($"returned status {(int)response.StatusCode}", time.GetUtcNow() + pause, Status: response.StatusCode);
            }

            var body = await response.Content.ReadAsStreamAsync(timeout.Token).ConfigureAwait(false);
            var document = await BoundedReader.ReadAsync(body, MaxResponseBytes, timeout.Token).ConfigureAwait(false) is { } json ? read(json) : null;
            var outcome = document switch
            {
                null => "returned an invalid list",
                { Peers: [] } => "listed no node",
                _ => "listed no node that responds",
            };
            return new(outcome, time.GetUtcNow() + ResponseLifetime, document);
        }
        catch (Exception e) when (e is HttpRequestException or IOException || (e is OperationCanceledException && timeout.TimedOut))
        {
            // The exception's message can quote the server.
            return new("did not answer", time.GetUtcNow() + FailureLifetime);
        }
    }

    private BootstrapDocument? ReadAndSaveAutoConf(byte[] json)
    {
        var document = BootstrapDocuments.ReadAutoConf(json, Distance);
        try
        {
            if (document is { Peers.Count: > 0 } or { Routers.Count: > 0 })
            {
                _files.Write(FileName, json);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogFileFailed("save", e.Message);
        }

        return document;
    }

    private BootstrapDocument? LoadAutoConf()
    {
        try
        {
            return _files.Read(FileName, MaxResponseBytes) is { } json ? BootstrapDocuments.ReadAutoConf(json, Distance) : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogFileFailed("load", e.Message);
            return null;
        }
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Failed to {Action} the downloaded bootstrap list: {Error}")]
    private partial void LogFileFailed(string action, string error);

    private sealed record Response(string Outcome, DateTimeOffset ExpiresAt, BootstrapDocument? Document = null, HttpStatusCode? Status = null);
}
