using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net.Http.Headers;
using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>Options that control how a <see cref="HyperspaceClient"/> finds and calls its peer.</summary>
public sealed record HyperspaceClientOptions
{
    /// <summary>The HTTP header that carries the caller's project folder, URL-encoded. The project selects the circle of every call.</summary>
    public const string ProjectHeader = "Hyperspace-Project";

    /// <summary>The HTTP header that carries a random ID of one client, so that a stranger's text affects only the client that read it.</summary>
    public const string ClientHeader = "Hyperspace-Client";

    /// <summary>The peer's data directory. Defaults to the HYPERSPACE_DATA environment variable, or to .hyperspace in the home directory.</summary>
    public string? DataDirectory { get; init; }

    /// <summary>
    /// The https URL of a remote peer, or the http URL of a local API. Defaults to the HYPERSPACE_URL environment variable, unless <see cref="DataDirectory"/>
    /// is set.
    /// </summary>
    public Uri? Url { get; init; }

    /// <summary>The token for <see cref="Url"/>. Defaults to the HYPERSPACE_TOKEN environment variable.</summary>
    public string? Token { internal get; init; }

    /// <summary>Whether to start a peer if none is running.</summary>
    public bool Autostart { get; init; }

    /// <summary>The executable that <see cref="Autostart"/> runs to start a peer.</summary>
    public string Command { get; init; } = "hyperspace";

    /// <summary>
    /// The folder that the peer's local tools may read when a call does not specify one. If null, the tools use the folders that the peer is configured to
    /// allow. Defaults to the result of <see cref="WorkingFolder"/>. This folder, or else the working directory, also selects the circle of every call.
    /// </summary>
    public string? Folder { get; init; } = WorkingFolder(Environment.CurrentDirectory, PeerLocation.HomeDirectory);

    /// <summary>The budget of the default session, which <see cref="HyperspaceClient.CallToolAsync"/> charges. The default is 1 USDC.</summary>
    public BudgetTerms Budget { get; init; } = 1m;

    /// <summary>The timeout for an API call, unless it waits for a task. The default is 11 minutes, because a tool call can take 10.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(11);

    /// <summary>
    /// Returns the working directory if tools can safely be allowed to read it. Returns null if the working directory is the home directory or one of its
    /// ancestors, because these contain all of the user's files.
    /// </summary>
    /// <param name="current">The working directory.</param>
    /// <param name="home">The home directory.</param>
    public static string? WorkingFolder(string current, string home) => Path.GetRelativePath(current, home).Split('/', '\\') is ["..", ..] ? current : null;
}

/// <summary>
/// A client for the peer on this machine, or at a URL. The client reconnects after the peer restarts. An interrupted call is retried only if the retry cannot
/// cause duplicate work or a duplicate payment. This type is thread-safe.
/// </summary>
public sealed class HyperspaceClient : IHyperspaceApi, IDisposable, IAsyncDisposable
{
    private const int MaxAttempts = 3;
    private const string SessionNotFound = "SESSION_NOT_FOUND";
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan DnsRefreshInterval = TimeSpan.FromMinutes(2);

    // A proxy closes a quiet connection after a longer time than this.
    private static readonly TimeSpan MinIdleTimeout = TimeSpan.FromSeconds(20);

    private readonly string _id = Guid.NewGuid().ToString("N");
    private readonly HyperspaceClientOptions _options;
    private readonly string _dataDirectory;
    private readonly PeerLocation? _configured;
    private readonly HttpClient _http;
    private readonly HttpClient _taskHttp;
    private readonly CallLimiter _limiter = new();
    private readonly ConcurrentDictionary<FunctionOffer, bool> _offers = new();
    private readonly string _sessionKey = Guid.CreateVersion7().ToString("N");
    private string? _sessionId;

    /// <summary>Creates a client. The client does not look for the running peer until the first call.</summary>
    /// <exception cref="HyperspaceException">The URL is invalid, or has no token.</exception>
    public HyperspaceClient(HyperspaceClientOptions? options = null)
    {
        _options = options ?? new HyperspaceClientOptions();
        _dataDirectory = Path.GetFullPath(_options.DataDirectory ?? PeerLocation.DefaultDataDirectory);
        _configured = PeerLocation.FromOptions(_options);
        _http = CreateHttpClient(_options.Timeout);
        _taskHttp = CreateHttpClient(Timeout.InfiniteTimeSpan);

        // A remote peer's certificate replaces the listener's proof, which cannot pass a proxy.
        HttpClient CreateHttpClient(TimeSpan timeout)
        {
            var directory = _configured is null ? _dataDirectory : null;
            return IsRemote
                ? new(new SocketsHttpHandler { AllowAutoRedirect = false, PooledConnectionLifetime = DnsRefreshInterval }) { Timeout = timeout }
                : LocalConnection.CreateHttpClient(directory, timeout);
        }
    }

    private bool IsRemote => _configured?.Url.Scheme == Uri.UriSchemeHttps;

    /// <inheritdoc/>
    public async Task<TResult> CallAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken = default)
    {
        using var turn = await _limiter.WaitAsync(request, IsRemote, cancellationToken).ConfigureAwait(false);
        var call = new PreparedCall(request is ToolInvoke { Folder: null } invoke && !IsRemote ? invoke with { Folder = _options.Folder } : request);
        try
        {
            using var response = await PostAsync(call, isStream: false, WaitsForTask(request), cancellationToken).ConfigureAwait(false);
            var reply = await response.Content.ReadFromJsonAsync<JsonObject>(cancellationToken).ConfigureAwait(false);
            return PreparedCall.GetResult(reply!).Deserialize<TResult>(ApiJson.Options)!;
        }
        catch (OperationCanceledException) when (request is ToolInvoke canceled && cancellationToken.IsCancellationRequested)
        {
            await CancelAsync(new ToolCancel(canceled.SessionId, call.Key!)).ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Calls a method that keeps its connection open, and passes on its response and notifications until the connection ends.</summary>
    internal async Task ListenAsync(IRequest request, Action<JsonNode> onMessage, CancellationToken cancellationToken)
    {
        using var response = await PostAsync(new PreparedCall(request), isStream: true, waitsForTask: false, cancellationToken).ConfigureAwait(false);
        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false));
        while (await lines.ReadLineAsync(cancellationToken).ConfigureAwait(false) is { } line)
        {
            onMessage(JsonNode.Parse(line)!);
        }
    }

    private async Task<HttpResponseMessage> PostAsync(PreparedCall call, bool isStream, bool waitsForTask, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            var peer = await FindPeerAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                var sending = waitsForTask ? WaitForTaskAsync(peer, call, cancellationToken) : SendAsync(_http, peer, call, isStream, cancellationToken);
                return await sending.ConfigureAwait(false);
            }
            catch (HttpRequestException e) when (attempt < MaxAttempts && (call.IsRepeatable || e.HttpRequestError == HttpRequestError.ConnectionError))
            {
                // The peer has restarted or is still starting. The next attempt reads its address again.
#pragma warning disable RS0030 // The client waits for another process.
                await Task.Delay(RetryDelay * attempt, cancellationToken).ConfigureAwait(false);
#pragma warning restore RS0030
            }
            catch (HttpRequestException e)
            {
                var reason = e.HttpRequestError == HttpRequestError.SecureConnectionError ? e.GetBaseException().Message : e.Message;
                var remedy = _configured is null
                    ? "Run 'hyperspace status' to check that the peer is running."
                    : "Check the URL and the token. A remote peer's URL starts with https.";

                // A peer cannot prove that it knows a revoked token.
                var isUnproven = _configured is not null && e.GetBaseException() is UnauthorizedAccessException;
                var code = isUnproven || e.StatusCode == System.Net.HttpStatusCode.Unauthorized ? "UNAUTHORIZED" : null;
                throw new HyperspaceException($"The {call.Method} request to the peer at {peer.Url} failed ({reason}). {remedy}", code, e);
            }
        }
    }

    /// <summary>Calls a tool and charges the client's default session, which begins with the first call.</summary>
    /// <param name="tool">The tool's ID, or the name of a tool of this peer, a circle member or a trusted peer.</param>
    /// <param name="parameters">An object that is serialized as the tool's parameters.</param>
    /// <param name="maxPrice">The maximum price of the call. Defaults to the tool's last discovered price.</param>
    /// <param name="cancellationToken">Stops the tool, and has its price refunded.</param>
    /// <exception cref="HyperspaceException">The tool was not found, the peer rejected the call, or the tool failed.</exception>
    public async Task<ToolResult> CallToolAsync(string tool, object? parameters = null, decimal? maxPrice = null, CancellationToken cancellationToken = default)
    {
        var id = tool;
        if (!tool.Contains('/', StringComparison.Ordinal))
        {
            id = await FindToolAsync(tool, cancellationToken).ConfigureAwait(false);
        }

        var session = _sessionId ?? await BeginSessionAsync(cancellationToken).ConfigureAwait(false);
        JsonElement? json = parameters is null ? null : JsonSerializer.SerializeToElement(parameters, ApiJson.Options);
        var invoke = new ToolInvoke(id, session, json, maxPrice, IdempotencyKey: PreparedCall.NewCallKey());
        ToolResult result;
        try
        {
            result = await CallAsync(invoke, cancellationToken).ConfigureAwait(false);
        }
        catch (HyperspaceException e) when (e.Code == SessionNotFound)
        {
            // The peer deletes idle sessions. Both requests keep their keys, so a false error neither renews the budget nor pays twice.
            await BeginSessionAsync(cancellationToken).ConfigureAwait(false);
            result = await CallAsync(invoke, cancellationToken).ConfigureAwait(false);
        }

        return result.Ok ? result : throw new HyperspaceException(ToolErrors.Read(result), "TOOL_FAILED");
    }

    /// <summary>Offers a function as a tool until the returned offer is disposed. The function's parameters become the tool's parameters.</summary>
    /// <param name="name">The tool name.</param>
    /// <param name="description">A description of the tool, written for agents.</param>
    /// <param name="function">
    /// The function, which may be asynchronous and may take a <see cref="CancellationToken"/>. It returns a string, a <see cref="StoredFile"/> or data. If
    /// it throws, the caller is refunded. The caller sees the exception's message only for a <see cref="HyperspaceException"/>.
    /// </param>
    /// <param name="price">The price per call in USDC, or null for a free tool.</param>
    /// <param name="audience">The peers that can call the tool: "public", "private" or a circle's name (default: your circle, or private).</param>
    /// <param name="atOnce">The maximum number of concurrent calls, from 1 to 100. Further calls wait.</param>
    /// <param name="cancellationToken">Cancels the registration.</param>
    /// <exception cref="HyperspaceException">The peer rejected the tool or is unreachable.</exception>
    public async Task<FunctionOffer> OfferAsync(
        string name,
        string description,
        Delegate function,
        decimal? price = null,
        string? audience = null,
        int atOnce = 100,
        CancellationToken cancellationToken = default
    )
    {
        var terms = new ToolServe(name, description, InputSchema: default, price, AtOnce: atOnce, Audience: audience);
        var offer = await FunctionOffer.StartAsync(this, function, terms, cancellationToken).ConfigureAwait(false);
        foreach (var replaced in _offers.Keys.Where(earlier => earlier.ToolId == offer.ToolId))
        {
            // Its running calls finish in the background.
            _ = replaced.DisposeAsync().AsTask();
        }

        _offers.TryAdd(offer, true);
        _ = offer.Completion.ContinueWith(ended => _offers.TryRemove(offer, out _), TaskScheduler.Default);
        return offer;
    }

    /// <summary>Disposes the client's offers, ends the default session, if a call began it, and disposes the client.</summary>
    public async ValueTask DisposeAsync()
    {
        using (this)
        {
            await DisposeOffersAsync().ConfigureAwait(false);
            if (Interlocked.Exchange(ref _sessionId, null) is { } session)
            {
                try
                {
                    await CallAsync(new StateEnd(session, From: -1)).ConfigureAwait(false);
                }
                catch (HyperspaceException e) when (e.Code == SessionNotFound)
                {
                    // The peer has already deleted the idle session.
                }
            }
        }
    }

    /// <summary>Disposes the client, and ends its offers without waiting for their calls.</summary>
    public void Dispose()
    {
        _http.Dispose();
        _taskHttp.Dispose();
        _ = DisposeOffersAsync();
    }

    private Task DisposeOffersAsync() => Task.WhenAll(_offers.Keys.Select(offer => offer.DisposeAsync().AsTask()));

    // If this request fails, the peer cancels the call when no retry arrives.
    private async Task CancelAsync(ToolCancel cancel)
    {
#pragma warning disable RS0030 // The client waits for another process.
        using var timeout = new CancellationTokenSource(CancelTimeout);
#pragma warning restore RS0030
        await ((Task)CallAsync(cancel, timeout.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    // The idempotency key determines the session's ID, so concurrent calls share one session.
    private async Task<string> BeginSessionAsync(CancellationToken cancellationToken)
    {
        var session = await CallAsync(new StateBegin(_options.Budget, IdempotencyKey: _sessionKey), cancellationToken).ConfigureAwait(false);
        _sessionId = session.Id;
        return session.Id;
    }

    // Any stranger can register any name, so a name never selects a stranger's tool.
    private async Task<string> FindToolAsync(string name, CancellationToken cancellationToken)
    {
        var found = await CallAsync(new ToolDiscover(name, MinScore: 0, Limit: 100), cancellationToken).ConfigureAwait(false);
        var trusted = found.List!.FirstOrDefault(tool => tool.Name == name && tool.Trust != "stranger");
        return trusted?.Id
            ?? throw new HyperspaceException($"No trusted peer offers a tool named '{name}'. Pass a tool ID from tool.discover.", "TOOL_NOT_FOUND");
    }

    private static bool WaitsForTask(IRequest request) =>
        request is RecursiveRun { Wait: true } or RecursiveGet { Wait: true } or RecursiveAnswer { Wait: true } or RecursiveResume { Wait: true };

#pragma warning disable RS0030 // The client waits for another process.
    private async Task<HttpResponseMessage> WaitForTaskAsync(PeerLocation peer, PreparedCall call, CancellationToken cancellationToken)
    {
        while (true)
        {
            var sentAt = Stopwatch.GetTimestamp();
            try
            {
                return await SendAsync(_taskHttp, peer, call, isStream: false, cancellationToken).ConfigureAwait(false);
            }
            catch (HttpRequestException e)
                when (call.IsRepeatable && e.HttpRequestError != HttpRequestError.ConnectionError && Stopwatch.GetElapsedTime(sentAt) >= MinIdleTimeout)
            {
                // A task can outlast any number of connections.
            }
        }
    }
#pragma warning restore RS0030

    private async Task<HttpResponseMessage> SendAsync(HttpClient http, PeerLocation peer, PreparedCall call, bool isStream, CancellationToken cancellationToken)
    {
        using var message = new HttpRequestMessage(HttpMethod.Post, new Uri(peer.Url, "rpc"));
        message.Headers.Authorization = new AuthenticationHeaderValue("Bearer", peer.Token);
        if (!IsRemote)
        {
            message.Headers.Add(HyperspaceClientOptions.ClientHeader, _id);
            message.Headers.Add(HyperspaceClientOptions.ProjectHeader, Uri.EscapeDataString(Path.GetFullPath(_options.Folder ?? ".")));
        }

        // JsonContent sets no content length, so the request would be chunked and the final chunk would need an extra packet.
        message.Content = new ByteArrayContent(call.Json) { Headers = { ContentType = new MediaTypeHeaderValue("application/json") } };
        message.Headers.Accept.ParseAdd(isStream ? "application/x-ndjson" : "application/json");
        var completion = isStream ? HttpCompletionOption.ResponseHeadersRead : HttpCompletionOption.ResponseContentRead;
        var response = await http.SendAsync(message, completion, cancellationToken).ConfigureAwait(false);
        using var failed = response.IsSuccessStatusCode ? null : response;
        if (IsRemote && response.Headers.WwwAuthenticate.Count > 0)
        {
            const string Remedy = "Set HYPERSPACE_TOKEN to a remote token from 'hyperspace token create'.";
            throw new HyperspaceException($"The peer at {peer.Url} rejected the token. {Remedy}", "UNAUTHORIZED");
        }

        if (response.StatusCode == System.Net.HttpStatusCode.TooManyRequests)
        {
            throw new HyperspaceException($"The token has sent too many requests to {peer.Url}. Retry in one second.", "RATE_LIMITED");
        }

        return response.EnsureSuccessStatusCode();
    }

    private async Task<PeerLocation> FindPeerAsync(CancellationToken cancellationToken)
    {
        if ((_configured ?? PeerLocation.Read(_dataDirectory)) is { } peer)
        {
            return peer;
        }

        if (_options.Autostart)
        {
            await StartPeerAsync(cancellationToken).ConfigureAwait(false);
        }

        return PeerLocation.Read(_dataDirectory)
            ?? throw new HyperspaceException(
                $"No peer is running in {_dataDirectory}. Start a peer with 'hyperspace start --detach', or set the Autostart option."
            );
    }

    private async Task StartPeerAsync(CancellationToken cancellationToken)
    {
        var start = new ProcessStartInfo(_options.Command, ["start", "--autostart", "--detach", "--data", _dataDirectory])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            StandardErrorEncoding = System.Text.Encoding.UTF8,
        };
        Process? process;
        try
        {
            process = Process.Start(start);
        }
        catch (System.ComponentModel.Win32Exception e)
        {
            throw new HyperspaceException(
                $"Failed to start '{_options.Command}' ({e.Message}). Install the program, or set the Command option to its path.",
                null,
                e
            );
        }

        using (process)
        {
            var errors = process!.StandardError.ReadToEndAsync(cancellationToken);
            await process.StandardOutput.ReadToEndAsync(cancellationToken).ConfigureAwait(false);
            await process.WaitForExitAsync(cancellationToken).ConfigureAwait(false);
            if (process.ExitCode != 0)
            {
                throw new HyperspaceException((await errors.ConfigureAwait(false)).Trim());
            }
        }
    }
}
