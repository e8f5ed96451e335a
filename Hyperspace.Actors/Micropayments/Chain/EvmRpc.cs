using System.Net.Http.Json;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>
/// A JSON-RPC 2.0 client for an EVM node over HTTP. The node's URL is a secret and is redacted from all exceptions and messages. Responses have time and size
/// limits and are parsed strictly. The client verifies the chain ID before its first request.
/// </summary>
internal sealed class EvmRpc : IEvmNode, IDisposable
{
    private const int MaxResponseBytes = 1024 * 1024;
    private const int MaxErrorLength = 200;
    private const int MinSecretLength = 4;
    private const int MaxConcurrent = 16;
    private const int ExecutionReverted = 3;
    private const int HashBytes = 32;
    private const int AddressBytes = 20;
    private const ulong SuccessStatus = 1;
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(15);

    private readonly HttpClient _http;
    private readonly ChainOptions _chain;
    private readonly IReadOnlyList<string> _secrets;
    private readonly SemaphoreSlim _requestSlots = new(MaxConcurrent);
    private readonly EvmRpc? _second;
    private long _lastId;
    private volatile bool _isChainIdVerified;

    public EvmRpc(ChainOptions chain, TimeSpan? timeout = null)
    {
        _chain = chain;
        _second = chain.SecondRpcUrl is { } url
            ? new EvmRpc(chain with { Name = $"{chain.Name}, second node", RpcUrl = url, SecondRpcUrl = null }, timeout)
            : null;

        // Block timestamps are real time, whichever clock the peer uses.
        Confirmed = new ConfirmedBlocks(chain, this, _second, RealTime.Clock);
        _http = CreateHttpClient(chain.RpcUrl, timeout ?? DefaultTimeout);
        var urlParts = chain.RpcUrl.OriginalString.Split(['/', '?', '&', '=', '@', ':', '#'], StringSplitOptions.RemoveEmptyEntries);
        _secrets = [.. urlParts.Where(part => part.Length >= MinSecretLength).OrderByDescending(part => part.Length)];
    }

    /// <inheritdoc/>
    public ConfirmedBlocks Confirmed { get; }

    public void Dispose()
    {
        _second?.Dispose();
        _http.Dispose();
        _requestSlots.Dispose();
    }

    /// <inheritdoc/>
    public async Task<byte[]> CallAsync(ReadOnlyMemory<byte> to, ReadOnlyMemory<byte> data, CancellationToken cancellationToken) =>
        RpcValue.ReadData(await InvokeAsync("eth_call", cancellationToken, new { to = Hex.Encode(to.Span), data = Hex.Encode(data.Span) }, "latest"));

    /// <inheritdoc/>
    public async Task<ulong> EstimateGasAsync(
        ReadOnlyMemory<byte> from,
        ReadOnlyMemory<byte> to,
        ReadOnlyMemory<byte> data,
        CancellationToken cancellationToken
    )
    {
        var call = new Dictionary<string, string> { ["from"] = Hex.Encode(from.Span) };
        if (!to.IsEmpty)
        {
            call["to"] = Hex.Encode(to.Span);
        }

        call["data"] = Hex.Encode(data.Span);
        return RpcValue.ReadUInt64(await InvokeAsync("eth_estimateGas", cancellationToken, call));
    }

    /// <inheritdoc/>
    public async Task<GasPrice> GetGasPriceAsync(CancellationToken cancellationToken)
    {
        var priority = RpcValue.ReadQuantity(await InvokeAsync("eth_maxPriorityFeePerGas", cancellationToken));
        var latest = await InvokeAsync("eth_getBlockByNumber", cancellationToken, "latest", false);
        return new GasPrice(RpcValue.ReadQuantity(latest.ReadMember("baseFeePerGas")), priority);
    }

    /// <inheritdoc/>
    public async Task<ulong> GetTransactionCountAsync(ReadOnlyMemory<byte> address, bool pending, CancellationToken cancellationToken) =>
        RpcValue.ReadUInt64(await InvokeAsync("eth_getTransactionCount", cancellationToken, Hex.Encode(address.Span), pending ? "pending" : "latest"));

    /// <inheritdoc/>
    public async Task SendRawTransactionAsync(ReadOnlyMemory<byte> raw, CancellationToken cancellationToken) =>
        RpcValue.ReadData(await InvokeAsync("eth_sendRawTransaction", cancellationToken, Hex.Encode(raw.Span)), HashBytes);

    /// <inheritdoc/>
    public async Task<EvmReceipt?> GetReceiptAsync(ReadOnlyMemory<byte> transactionHash, CancellationToken cancellationToken)
    {
        var receipt = await InvokeAsync("eth_getTransactionReceipt", cancellationToken, Hex.Encode(transactionHash.Span));
        if (receipt.ValueKind == JsonValueKind.Null)
        {
            return null;
        }

        ReadOnlyMemory<byte>? contract = null;
        if (FindMember(receipt, "contractAddress", JsonValueKind.String) is { } created)
        {
            contract = RpcValue.ReadData(created, AddressBytes);
        }

        return new EvmReceipt(
            RpcValue.ReadUInt64(receipt.ReadMember("blockNumber")),
            RpcValue.ReadData(receipt.ReadMember("blockHash"), HashBytes),
            RpcValue.ReadUInt64(receipt.ReadMember("status")) == SuccessStatus,
            RpcValue.ReadUInt64(receipt.ReadMember("gasUsed")),
            RpcValue.ReadQuantity(receipt.ReadMember("effectiveGasPrice")),
            contract
        );
    }

    /// <inheritdoc/>
    public async Task<ulong> GetBlockNumberAsync(CancellationToken cancellationToken) =>
        RpcValue.ReadUInt64(await InvokeAsync("eth_blockNumber", cancellationToken));

    /// <inheritdoc/>
    public async Task<byte[]?> GetBlockHashAsync(ulong number, CancellationToken cancellationToken)
    {
        var block = await InvokeAsync("eth_getBlockByNumber", cancellationToken, RpcValue.Format(number), false);
        return block.ValueKind == JsonValueKind.Null ? null : RpcValue.ReadData(block.ReadMember("hash"), HashBytes);
    }

    /// <inheritdoc/>
    public async Task<JsonElement> InvokeAsync(string method, CancellationToken cancellationToken, params object[] arguments)
    {
        if (!_isChainIdVerified)
        {
            var id = RpcValue.ReadUInt64(await SendAsync("eth_chainId", [], cancellationToken));
            if (id != _chain.ChainId)
            {
                throw new IOException($"The node configured for chain {_chain.ChainId} ({_chain.Name}) serves chain {id} instead. Correct the RPC URL.");
            }

            _isChainIdVerified = true;
        }

        return await SendAsync(method, arguments, cancellationToken);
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

    private static JsonElement? FindMember(JsonElement json, string name, JsonValueKind kind) =>
        json.TryGetProperty(name, out var member) && member.ValueKind == kind ? member : null;

    private async Task<JsonElement> SendAsync(string method, object[] arguments, CancellationToken cancellationToken)
    {
        var id = Interlocked.Increment(ref _lastId);
        await _requestSlots.WaitAsync(cancellationToken);
        try
        {
            using var response = await _http.PostAsJsonAsync(
                _chain.RpcUrl,
                new
                {
                    jsonrpc = "2.0",
                    id,
                    method,
                    @params = arguments,
                },
                cancellationToken
            );
            // Nodes return JSON-RPC errors with any HTTP status. Report the status only if the body is not JSON-RPC.
            var body = await response.Content.ReadAsByteArrayAsync(cancellationToken);
            JsonElement reply;
            try
            {
                using var document = StrictJson.Parse(body);
                reply = document.RootElement.Clone();
            }
            catch (JsonException)
            {
                throw NodeFailure($"returned HTTP {(int)response.StatusCode} without a JSON-RPC response");
            }

            return ReadResult(reply, id);
        }
        catch (HttpRequestException e)
        {
            throw NodeFailure($"is unreachable ({e.HttpRequestError})");
        }
        catch (TaskCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw NodeFailure($"did not respond within {_http.Timeout.TotalSeconds} s");
        }
        finally
        {
            _requestSlots.Release();
        }
    }

    private JsonElement ReadResult(JsonElement reply, long id)
    {
        if (reply.ValueKind != JsonValueKind.Object)
        {
            throw NodeFailure("returned an invalid JSON-RPC response");
        }

        if (FindMember(reply, "error", JsonValueKind.Object) is { } error)
        {
            throw ToException(error);
        }

        var hasSameId = FindMember(reply, "id", JsonValueKind.Number) is { } echoed && echoed.TryGetInt64(out var number) && number == id;
        if (!hasSameId || !reply.TryGetProperty("result", out var result))
        {
            throw NodeFailure("returned an invalid JSON-RPC response");
        }

        return result;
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

    private IOException NodeFailure(string detail) => new($"The node for chain {_chain.ChainId} ({_chain.Name}) {detail}.");
}
