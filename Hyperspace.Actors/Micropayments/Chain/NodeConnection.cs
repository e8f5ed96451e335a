using System.Net;
using System.Net.Http.Json;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>
/// Sends JSON-RPC 2.0 requests to one node over HTTP, and waits out its rate limit. The node's URL is a secret and is redacted from all exceptions and
/// messages. Responses have time and size limits and are parsed strictly. This type is thread-safe.
/// </summary>
internal sealed partial class NodeConnection : IDisposable
{
    private const int MaxResponseBytes = 1024 * 1024;
    private const int MaxErrorLength = 200;
    private const int MinSecretLength = 4;
    private const int MaxConcurrent = 16;
    private const int MaxGatewayRetries = 2;
    private const int ExecutionReverted = 3;
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan DefaultPause = TimeSpan.FromMilliseconds(250);

    private readonly HttpClient _http;
    private readonly ChainOptions _chain;
    private readonly TimeSpan _maxWait;
    private readonly IReadOnlyList<string> _secrets;
    private readonly SemaphoreSlim _requestSlots = new(MaxConcurrent);
    private long _lastId;
    private volatile Pause _pause = new(0, TimeSpan.Zero);

    /// <param name="chain">The chain's configuration.</param>
    /// <param name="timeout">The time limit of one request, and of the wait for a rate limit. Null selects the defaults.</param>
    public NodeConnection(ChainOptions chain, TimeSpan? timeout)
    {
        _chain = chain;
        _maxWait = timeout ?? ChainLimits.MaxBusyWait;
        _http = CreateHttpClient(chain.RpcUrl, timeout ?? DefaultTimeout);
        var urlParts = chain.RpcUrl.OriginalString.Split(['/', '?', '&', '=', '@', ':', '#'], StringSplitOptions.RemoveEmptyEntries);
        _secrets = [.. urlParts.Where(part => part.Length >= MinSecretLength).OrderByDescending(part => part.Length)];
    }

    public void Dispose()
    {
        _http.Dispose();
        _requestSlots.Dispose();
    }

    /// <summary>Returns the <c>result</c> of a request. See <see cref="IEvmNode"/> for the exceptions.</summary>
    public Task<JsonElement> SendAsync(string method, object[] arguments, CancellationToken cancellationToken)
    {
        var gatewayFailures = 0;
        return NodeRetries.WhileBusyAsync(AttemptAsync, _maxWait, cancellationToken);

        async Task<JsonElement> AttemptAsync()
        {
            var id = Interlocked.Increment(ref _lastId);
            using var response = await PostAsync(id, method, arguments, cancellationToken);
            var reply = Parse(await response.Content.ReadAsByteArrayAsync(cancellationToken));
            var error = FindMember(reply, "error", JsonValueKind.Object) is { } member ? ToException(member) : null;
            if (response.StatusCode == HttpStatusCode.TooManyRequests || (error is { IsRevert: false } && IsRateLimit(error)))
            {
                throw SlowDown(ProviderFault.ReadRetryAfter(response.Headers, RealTime.Clock));
            }

            // One failed server behind a load balancer is no outage.
            if (response.StatusCode is >= HttpStatusCode.BadGateway and <= HttpStatusCode.GatewayTimeout && ++gatewayFailures <= MaxGatewayRetries)
            {
                throw new NodeBusyException(Describe($"returned HTTP {(int)response.StatusCode}"), DefaultPause);
            }

            // Nodes return JSON-RPC errors with any HTTP status.
            return error is null ? ReadResult(reply, id, response.StatusCode) : throw error;
        }
    }

    private static HttpClient CreateHttpClient(Uri url, TimeSpan timeout)
    {
        var handler = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseCookies = false,
            MaxConnectionsPerServer = MaxConcurrent,
            PooledConnectionLifetime = TimeSpan.FromMinutes(5),

            // One chain request can serve many calls, so it belongs to no single trace.
            ActivityHeadersPropagator = null,
        };
        var http = new HttpClient(handler) { Timeout = timeout, MaxResponseContentBufferSize = MaxResponseBytes };
        if (url.UserInfo.Length > 0)
        {
            var credentials = System.Text.Encoding.UTF8.GetBytes(Uri.UnescapeDataString(url.UserInfo));
            http.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String(credentials));
        }

        return http;
    }

    private static JsonElement Parse(byte[] body)
    {
        try
        {
            using var document = StrictJson.Parse(body);
            return document.RootElement.Clone();
        }
        catch (JsonException)
        {
            // The caller reports the HTTP status of a body that is not JSON.
            return default;
        }
    }

    private static JsonElement? FindMember(JsonElement json, string name, JsonValueKind kind) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out var member) && member.ValueKind == kind ? member : null;

    // Some nodes report a rate limit with status 200. Code -32005 proves nothing, because it also refuses a wide log query.
    private static bool IsRateLimit(EvmRpcException error) => error.Code == (int)HttpStatusCode.TooManyRequests || RateLimitWords().IsMatch(error.Message);

    [GeneratedRegex(@"rate.?limit|too many requests|request (?:rate|limit)|per.second", RegexOptions.IgnoreCase)]
    private static partial Regex RateLimitWords();

    private async Task<HttpResponseMessage> PostAsync(long id, string method, object[] arguments, CancellationToken cancellationToken)
    {
        await _requestSlots.WaitAsync(cancellationToken);
        try
        {
            if (_pause.Remaining is { Ticks: > 0 } remaining)
            {
                await Task.Delay(remaining, RealTime.Clock, cancellationToken);
            }

            var request = new
            {
                jsonrpc = "2.0",
                id,
                method,
                @params = arguments,
            };
            return await _http.PostAsJsonAsync(_chain.RpcUrl, request, cancellationToken);
        }
        catch (HttpRequestException e)
        {
            throw new IOException(Describe($"is unreachable ({e.HttpRequestError})"));
        }
        catch (TaskCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException(Describe($"did not respond within {_http.Timeout.TotalSeconds} s"));
        }
        finally
        {
            _requestSlots.Release();
        }
    }

    // The limit applies to this peer as a whole, so its other requests wait too. A wait that is too long for them would only delay their error.
    private NodeBusyException SlowDown(TimeSpan? retryAfter)
    {
        var length = retryAfter < _maxWait ? retryAfter.Value : DefaultPause;
        if (length > _pause.Remaining)
        {
            _pause = new Pause(RealTime.Clock.GetTimestamp(), length);
        }

        var wait = retryAfter is { Ticks: > 0 } asked ? $" for another {Math.Ceiling(asked.TotalSeconds)} s" : "";
        return new(Describe($"limits this peer's requests{wait}. If that persists, set rpcUrl in chains.json to a node with a higher limit"), retryAfter);
    }

    private JsonElement ReadResult(JsonElement reply, long id, HttpStatusCode status)
    {
        if (reply.ValueKind == JsonValueKind.Undefined)
        {
            throw new IOException(Describe($"returned HTTP {(int)status} without a JSON-RPC response"));
        }

        var hasSameId = FindMember(reply, "id", JsonValueKind.Number) is { } echoed && echoed.TryGetInt64(out var number) && number == id;
        return hasSameId && reply.TryGetProperty("result", out var result) ? result : throw new IOException(Describe("returned an invalid JSON-RPC response"));
    }

    private EvmRpcException ToException(JsonElement error)
    {
        var code = FindMember(error, "code", JsonValueKind.Number) is { } member && member.TryGetInt32(out var number) ? number : 0;
        var errorMessage = FindMember(error, "message", JsonValueKind.String)?.GetString() ?? "(no error message)";
        var data = FindMember(error, "data", JsonValueKind.String)?.GetString();
        var revert = Hex.TryParse(data, out var revertData) ? revertData : null;
        if (revert is null && (code == ExecutionReverted || errorMessage.Contains("execution reverted", StringComparison.OrdinalIgnoreCase)))
        {
            revert = [];
        }

        return new EvmRpcException(code, revert is null ? FormatRedactedError(errorMessage) : RevertReason.Decode(revert), revert);
    }

    // A node's error can echo the request URL, including its API key.
    private string FormatRedactedError(string message)
    {
        foreach (var secret in _secrets)
        {
            message = message.Replace(secret, "…", StringComparison.OrdinalIgnoreCase);
        }

        message = new string([.. message.Take(MaxErrorLength).Select(c => char.IsControl(c) ? ' ' : c)]);
        return $"The node for chain {_chain.ChainId} returned an error: {message}";
    }

    private string Describe(string detail) => $"The node for chain {_chain.ChainId} ({_chain.Name}) {detail}.";

    private sealed record Pause(long Start, TimeSpan Length)
    {
        public TimeSpan Remaining => Length - RealTime.Clock.GetElapsedTime(Start);
    }
}
