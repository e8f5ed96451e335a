using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>The peer can't be asked, and the message says what to do.</summary>
internal sealed class PeerUnreachableException(string message) : Exception(message);

/// <summary>
/// Sends MCP messages to the peer of a data directory, which is started when there is none. A message that did not arrive is sent again, to the
/// peer that runs by then; so is a call that broke off, when it carries an idempotency key.
/// </summary>
/// <param name="dataDirectory">The peer's.</param>
/// <param name="runId">The run that all calls belong to.</param>
/// <param name="budget">What the run may spend, in USDC; null: what the peer gives.</param>
/// <param name="pins">Network tools that are tools of their own.</param>
internal sealed class McpForwarder(string dataDirectory, string runId, decimal? budget, IReadOnlyCollection<string> pins) : IDisposable
{
    private const int Attempts = 3;
    private const string RevisionMember = "io.modelcontextprotocol/protocolVersion";
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(500);

    private readonly HttpClient _http = new() { Timeout = Timeout.InfiniteTimeSpan };
    private readonly SemaphoreSlim _finding = new(1);
    private PeerLocation? _peer;

    /// <summary>Finds the peer, or starts it, before it is needed.</summary>
    public async Task WarmUpAsync(CancellationToken cancellationToken)
    {
        try
        {
            await FindAsync(null, cancellationToken);
        }
        catch (Exception e) when (e is PeerUnreachableException or OperationCanceledException)
        {
            // The first message that needs the peer tries again, and says why.
        }
    }

    /// <summary>Sends a message, and gives what comes back: notifications, and last the answer.</summary>
    /// <exception cref="PeerUnreachableException">No peer could be asked, or it broke off and the message may not be sent twice.</exception>
    public async IAsyncEnumerable<string> SendAsync(
        JsonObject message,
        string method,
        string? revision,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var callId = Guid.CreateVersion7().ToString("N");
        PeerLocation? failed = null;
        for (var attempt = 1; ; attempt++)
        {
            var peer = await FindAsync(failed, cancellationToken);
            await using var answers = AskAsync(peer, message, method, revision, callId, cancellationToken).GetAsyncEnumerator(cancellationToken);
            Exception? broken = null;
            while (true)
            {
                try
                {
                    if (!await answers.MoveNextAsync())
                    {
                        break;
                    }
                }
                catch (Exception e) when (e is HttpRequestException or IOException)
                {
                    broken = e;
                    break;
                }

                yield return answers.Current;
            }

            if (broken is null)
            {
                yield break;
            }

            // Another peer answers there by now, or none: then one is started.
            var hasArrived = broken is not HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError };
            if (attempt == Attempts || (hasArrived && !IsRepeatable(message, method)))
            {
                throw new PeerUnreachableException($"The peer at {peer.Url} broke off ({broken.Message}). Ask for status before you repeat the call.");
            }

            failed = peer;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    /// <summary>Asks a peer once.</summary>
    /// <exception cref="HttpRequestException">It can't be asked; with a connection error, the message has not arrived.</exception>
    /// <exception cref="IOException">It broke off.</exception>
    private async IAsyncEnumerable<string> AskAsync(
        PeerLocation peer,
        JsonObject message,
        string method,
        string? revision,
        string callId,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(peer.Url, "mcp"))
        {
            Content = new StringContent(message.ToJsonString(JsonText.Plain), Encoding.UTF8, "application/json"),
        };
        request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", peer.Token);
        request.Headers.Accept.ParseAdd("application/json, text/event-stream");
        foreach (var (name, value) in HeadersOf(message, method, revision, callId))
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        using var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        if (response.StatusCode is HttpStatusCode.Unauthorized or HttpStatusCode.ServiceUnavailable)
        {
            throw new HttpRequestException(HttpRequestError.ConnectionError, $"It answered {(int)response.StatusCode}.");
        }

        if (response.Content.Headers.ContentType?.MediaType != "text/event-stream")
        {
            var body = await response.Content.ReadAsStringAsync(cancellationToken);
            if (body.Length > 0)
            {
                yield return body.ReplaceLineEndings("");
            }

            yield break;
        }

        await foreach (var item in SseParser.Create(await response.Content.ReadAsStreamAsync(cancellationToken)).EnumerateAsync(cancellationToken))
        {
            if (item.Data.Length > 0)
            {
                yield return item.Data;
            }
        }
    }

    private IEnumerable<(string Name, string Value)> HeadersOf(JsonObject message, string method, string? revision, string callId)
    {
        yield return (McpEndpoint.RunHeader, runId);
        yield return (McpEndpoint.CallHeader, callId);
        if (budget is { } most)
        {
            yield return (McpEndpoint.BudgetHeader, most.ToString(CultureInfo.InvariantCulture));
        }

        if (LocalToolsOption.WorkingFolder is { } folder)
        {
            yield return (McpEndpoint.FolderHeader, Uri.EscapeDataString(folder));
        }

        if (pins.Count > 0)
        {
            yield return (McpEndpoint.PinHeader, string.Join(',', pins));
        }

        var parameters = message["params"];
        if ((parameters?["_meta"]?[RevisionMember] as JsonValue)?.ToString() is { } own)
        {
            yield return ("MCP-Protocol-Version", own);
            yield return ("Mcp-Method", method);
            if ((parameters["name"] ?? parameters["uri"] ?? parameters["taskId"]) is JsonValue name)
            {
                yield return ("Mcp-Name", Encoded(name.ToString()));
            }
        }
        else if (revision is not null)
        {
            yield return ("MCP-Protocol-Version", revision);
        }
    }

    // As SEP-2243 has it for what a header can't carry.
    private static string Encoded(string value) =>
        value.All(c => c is > ' ' and < '\x7f') ? value : $"=?base64?{Convert.ToBase64String(Encoding.UTF8.GetBytes(value))}?=";

    /// <summary>Whether a message may reach the peer twice: all but what records or pays without a key.</summary>
    private static bool IsRepeatable(JsonObject message, string method) =>
        method != "tools/call" || message["params"]?["name"]?.ToString() is "call_tool" or "pay" or "find_tools" or "recall" or "status";

    /// <summary>The peer that runs on the data directory; one is started when none does.</summary>
    private async Task<PeerLocation> FindAsync(PeerLocation? failed, CancellationToken cancellationToken)
    {
        await _finding.WaitAsync(cancellationToken);
        try
        {
            if (_peer is { } known && known != failed)
            {
                return known;
            }

            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            limit.CancelAfter(StartTimeout);
            while (true)
            {
                if (await LookAsync(limit.Token) is { } found)
                {
                    _peer = found;
                    return found;
                }

                if (!await BackgroundPeer.StartAgainAsync(dataDirectory, limit.Token))
                {
                    await Task.Delay(Look, limit.Token);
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
                $"The peer on {dataDirectory} was not ready within {StartTimeout.TotalMinutes} minutes; look into {BackgroundFiles.LogFileName} there."
            );
        }
        finally
        {
            _finding.Release();
        }
    }

    /// <summary>The address and token that the data directory tells, when a peer answers there and has started.</summary>
    private async Task<PeerLocation?> LookAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (PeerLocation.Read(dataDirectory) is not { } found)
            {
                return null;
            }

            using var answer = await _http.GetAsync(new Uri(found.Url, "readyz"), cancellationToken);
            return answer.IsSuccessStatusCode ? found : null;
        }
        catch (Exception e) when (e is HttpRequestException or IOException or UriFormatException)
        {
            return null;
        }
    }
}
