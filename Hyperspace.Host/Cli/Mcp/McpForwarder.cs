using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Net.ServerSentEvents;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>The exception that is thrown when the peer cannot be reached. The message includes a remedy.</summary>
internal sealed class PeerUnreachableException(string message) : Exception(message);

/// <summary>
/// Forwards MCP messages to the peer that runs on a given data directory, starting the peer if necessary. If a message cannot be delivered, the forwarder
/// locates the peer again and retries. A call that was interrupted after delivery is retried only if it is idempotent.
/// </summary>
/// <param name="dataDirectory">The peer's data directory.</param>
/// <param name="runId">The ID of the run that all calls belong to.</param>
/// <param name="budget">The run's budget in USDC, or null to use the peer's default.</param>
/// <param name="pins">The network tools to expose as separate MCP tools.</param>
/// <param name="startPeer">Starts a peer on a data directory. Returns false if another peer process is using the directory.</param>
internal sealed class McpForwarder(
    string dataDirectory,
    string runId,
    decimal? budget,
    IReadOnlyCollection<string> pins,
    Func<string, CancellationToken, Task<bool>> startPeer
) : IDisposable
{
    private const int MaxAttempts = 3;
    private const string RevisionMember = "io.modelcontextprotocol/protocolVersion";
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    private readonly HttpClient _http = LocalConnection.CreateHttpClient(dataDirectory, Timeout.InfiniteTimeSpan);
    private readonly SemaphoreSlim _resolveLock = new(1);
    private volatile PeerLocation? _peer;

    /// <summary>The number of pinned tools.</summary>
    public int PinCount => pins.Count;

    /// <summary>Whether a ready peer has been found. The peer may have stopped since.</summary>
    public bool HasFoundPeer => _peer is not null;

    /// <summary>
    /// Returns the protocol revision that a request specifies. Returns null for older revisions, which are negotiated in a handshake instead.
    /// </summary>
    public static string? GetRequestRevision(JsonObject message) => (GetMeta(message)?[RevisionMember] as JsonValue)?.ToString();

    /// <summary>Returns a request's metadata, or null if it has none.</summary>
    public static JsonObject? GetMeta(JsonObject message) => (message["params"] as JsonObject)?["_meta"] as JsonObject;

    /// <summary>Returns whether a peer is ready now. Does not start a peer or wait for one.</summary>
    public async Task<bool> IsReadyAsync(CancellationToken cancellationToken) =>
        await ApiClient.FindReadyPeerAsync(dataDirectory, cancellationToken) is not null;

    /// <summary>Waits until a peer is ready, starting one if necessary.</summary>
    /// <exception cref="PeerUnreachableException">The peer did not start.</exception>
    public Task StartAsync(CancellationToken cancellationToken) => FindOrStartPeerAsync(null, cancellationToken);

    /// <summary>Finds or starts the peer in advance. After a failure, the first message that needs the peer retries and reports the error.</summary>
    public async Task WarmUpAsync(CancellationToken cancellationToken) =>
        await StartAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>Sends a message, and passes the peer's notifications and then its response to <paramref name="receive"/>.</summary>
    /// <exception cref="PeerUnreachableException">No peer is reachable, or the connection was lost and the message is not safe to retry.</exception>
    public async Task SendAsync(JsonObject message, string method, string? revision, Func<string, Task> receive, CancellationToken cancellationToken)
    {
        var callId = Guid.CreateVersion7().ToString("N");
        PeerLocation? failed = null;
        for (var attempt = 1; ; attempt++)
        {
            var peer = await FindOrStartPeerAsync(failed, cancellationToken);
            try
            {
                await SendOnceAsync(peer, message, GetRunHeaders().Concat(GetHeaders(message, method, revision, callId)), receive, cancellationToken);
                return;
            }
            catch (Exception failure) when (failure is HttpRequestException or IOException)
            {
                // The peer may have been replaced or stopped. The next attempt looks it up again and starts one if necessary.
                var mayHaveArrived = failure is not HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError };
                if (attempt == MaxAttempts || (mayHaveArrived && !IsIdempotent(message, method)))
                {
                    throw new PeerUnreachableException(
                        $"The connection to the peer at {peer.Url} was lost ({failure.Message}). Check the peer with the status tool before you retry."
                    );
                }

                failed = peer;
            }
        }
    }

    /// <summary>Reports that the agent has exited, so that the peer ends the run's session. Never starts a peer.</summary>
    public async Task CloseRunAsync()
    {
        if (_peer is not { } peer)
        {
            return;
        }

        using var timeout = new CancellationTokenSource(CloseTimeout, RealTime.Clock);
        using var request = CreateRequest(HttpMethod.Delete, peer, McpEndpoint.RunPath, GetRunHeaders());
        try
        {
            using var response = await _http.SendAsync(request, timeout.Token);
            response.EnsureSuccessStatusCode();
        }
        catch (Exception e) when (e is HttpRequestException or IOException or SocketException or OperationCanceledException)
        {
            await Terminal.Error.WriteLineAsync($"The peer did not confirm the end of the agent's session: {e.Message}");
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    /// <summary>Sends a message to a peer without retrying.</summary>
    /// <exception cref="HttpRequestException">The request failed. A connection error means that the message was not delivered.</exception>
    /// <exception cref="IOException">The response was interrupted.</exception>
    private async Task SendOnceAsync(
        PeerLocation peer,
        JsonObject message,
        IEnumerable<(string, string)> headers,
        Func<string, Task> receive,
        CancellationToken cancellationToken
    )
    {
        using var request = CreateRequest(HttpMethod.Post, peer, "mcp", headers);
        request.Content = new StringContent(message.ToJsonString(JsonText.Plain), Encoding.UTF8, "application/json");
        request.Headers.Accept.ParseAdd("application/json, text/event-stream");

        using var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        if (response.StatusCode is HttpStatusCode.Unauthorized or HttpStatusCode.ServiceUnavailable)
        {
            throw new HttpRequestException(HttpRequestError.ConnectionError, $"The peer returned HTTP {(int)response.StatusCode}.");
        }

        if (response.Content.Headers.ContentType?.MediaType != "text/event-stream")
        {
            var body = await response.Content.ReadAsStringAsync(cancellationToken);
            if (body.Length > 0)
            {
                await receive(body.ReplaceLineEndings(""));
            }

            return;
        }

        await foreach (var item in SseParser.Create(await response.Content.ReadAsStreamAsync(cancellationToken)).EnumerateAsync(cancellationToken))
        {
            if (item.Data.Length > 0)
            {
                await receive(item.Data);
            }
        }
    }

    private static HttpRequestMessage CreateRequest(HttpMethod method, PeerLocation peer, string path, IEnumerable<(string, string)> headers)
    {
        var request = new HttpRequestMessage(method, new Uri(peer.Url, path));
        request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", peer.Token);
        foreach (var (name, value) in headers)
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        return request;
    }

    private IEnumerable<(string Name, string Value)> GetRunHeaders()
    {
        yield return (McpEndpoint.RunHeader, runId);
        if (budget is { } maxSpend)
        {
            yield return (McpEndpoint.BudgetHeader, maxSpend.ToString(CultureInfo.InvariantCulture));
        }

        foreach (var header in ApiClient.ScopeHeaders)
        {
            yield return header;
        }

        if (LocalToolsOption.WorkingFolder is { } folder)
        {
            yield return (RequestScope.FolderHeader, Uri.EscapeDataString(folder));
        }

        if (pins.Count > 0)
        {
            yield return (McpEndpoint.PinHeader, string.Join(',', pins));
        }
    }

    private static IEnumerable<(string Name, string Value)> GetHeaders(JsonObject message, string method, string? revision, string callId)
    {
        yield return (McpEndpoint.CallHeader, callId);
        if (GetRequestRevision(message) is { } requestRevision)
        {
            var parameters = message["params"]!;
            yield return ("MCP-Protocol-Version", requestRevision);
            yield return ("Mcp-Method", method);
            if ((parameters["name"] ?? parameters["uri"] ?? parameters["taskId"]) is JsonValue name)
            {
                yield return ("Mcp-Name", EncodeHeaderValue(name.ToString()));
            }
        }
        else if (revision is not null)
        {
            yield return ("MCP-Protocol-Version", revision);
        }
    }

    // SEP-2243 specifies this encoding for values that are not valid in an HTTP header.
    private static string EncodeHeaderValue(string value) =>
        value.All(c => c is > ' ' and < '\x7f') ? value : $"=?base64?{Convert.ToBase64String(Encoding.UTF8.GetBytes(value))}?=";

    /// <summary>
    /// Returns whether a message is safe to deliver twice. A message is unsafe only if it records data or makes a payment and has no idempotency key.
    /// </summary>
    private static bool IsIdempotent(JsonObject message, string method) =>
        method != "tools/call" || message["params"]?["name"]?.ToString() is "call_tool" or "pay" or "find_tools" or "recall" or "status";

    /// <summary>Returns the location of the peer that is running on the data directory, starting a peer if necessary.</summary>
    private async Task<PeerLocation> FindOrStartPeerAsync(PeerLocation? failed, CancellationToken cancellationToken)
    {
        await _resolveLock.WaitAsync(cancellationToken);
        try
        {
            if (_peer is { } cached && cached != failed)
            {
                return cached;
            }

            using var timeout = new TimedCancellation(StartTimeout, RealTime.Clock, cancellationToken);
            while (true)
            {
                if (await ApiClient.FindReadyPeerAsync(dataDirectory, timeout.Token) is { } found)
                {
                    _peer = found;
                    return found;
                }

                if (!await startPeer(dataDirectory, timeout.Token))
                {
                    await Task.Delay(PollInterval, RealTime.Clock, timeout.Token);
                }
            }
        }
        catch (CommandException e)
        {
            throw new PeerUnreachableException(e.Message);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PeerUnreachableException(
                $"The peer on {dataDirectory} was not ready within {StartTimeout.TotalMinutes} minutes. Check {BackgroundFiles.LogFileName} in that directory."
            );
        }
        finally
        {
            _resolveLock.Release();
        }
    }
}
