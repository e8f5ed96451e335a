using System.Net.Http.Json;
using System.Text.Json;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Evm;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Chain;

/// <summary>
/// A JSON-RPC 2.0 client for an EVM node over HTTP. The node's URL is a secret and is redacted from all exceptions and messages. Responses have time and size
/// limits and are parsed strictly. The client verifies the chain ID before its first request.
/// </summary>
internal sealed class EvmRpc : IEvmNode, IDisposable
{
    private const int MaxResponseBytes = 1024 * 1024;
    private const int MaxErrorLength = 200;
    private const int MaxConcurrent = 16;
    private const int ExecutionReverted = 3;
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
        _http = new HttpClient(
            new SocketsHttpHandler
            {
                AllowAutoRedirect = false,
                UseCookies = false,
                MaxConnectionsPerServer = MaxConcurrent,
                PooledConnectionLifetime = TimeSpan.FromMinutes(5),

                // One chain request can serve many calls, so it belongs to no single trace.
                ActivityHeadersPropagator = null,
            }
        )
        {
            Timeout = timeout ?? DefaultTimeout,
            MaxResponseContentBufferSize = MaxResponseBytes,
        };
        if (chain.RpcUrl.UserInfo.Length > 0)
        {
            _http.DefaultRequestHeaders.Authorization = new(
                "Basic",
                Convert.ToBase64String(System.Text.Encoding.UTF8.GetBytes(Uri.UnescapeDataString(chain.RpcUrl.UserInfo)))
            );
        }

        _secrets =
        [
            .. chain
                .RpcUrl.OriginalString.Split(['/', '?', '&', '=', '@', ':', '#'], StringSplitOptions.RemoveEmptyEntries)
                .Where(part => part.Length >= 4)
                .OrderByDescending(part => part.Length),
        ];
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
    ) =>
        RpcValue.ReadUInt64(
            await InvokeAsync(
                "eth_estimateGas",
                cancellationToken,
                to.IsEmpty
                    ? new { from = Hex.Encode(from.Span), data = Hex.Encode(data.Span) }
                    : (object)
                        new
                        {
                            from = Hex.Encode(from.Span),
                            to = Hex.Encode(to.Span),
                            data = Hex.Encode(data.Span),
                        }
            )
        );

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
        RpcValue.ReadData(await InvokeAsync("eth_sendRawTransaction", cancellationToken, Hex.Encode(raw.Span)), 32);

    /// <inheritdoc/>
    public async Task<EvmReceipt?> GetReceiptAsync(ReadOnlyMemory<byte> transactionHash, CancellationToken cancellationToken)
    {
        var receipt = await InvokeAsync("eth_getTransactionReceipt", cancellationToken, Hex.Encode(transactionHash.Span));
        if (receipt.ValueKind == JsonValueKind.Null)
        {
            return null;
        }

        var contract =
            receipt.TryGetProperty("contractAddress", out var created) && created.ValueKind == JsonValueKind.String ? RpcValue.ReadData(created, 20) : null;
        return new EvmReceipt(
            RpcValue.ReadUInt64(receipt.ReadMember("blockNumber")),
            RpcValue.ReadData(receipt.ReadMember("blockHash"), 32),
            RpcValue.ReadUInt64(receipt.ReadMember("status")) == 1,
            RpcValue.ReadUInt64(receipt.ReadMember("gasUsed")),
            RpcValue.ReadQuantity(receipt.ReadMember("effectiveGasPrice")),
            contract is null ? (ReadOnlyMemory<byte>?)null : contract
        );
    }

    /// <inheritdoc/>
    public async Task<ulong> GetBlockNumberAsync(CancellationToken cancellationToken) =>
        RpcValue.ReadUInt64(await InvokeAsync("eth_blockNumber", cancellationToken));

    /// <inheritdoc/>
    public async Task<byte[]?> GetBlockHashAsync(ulong number, CancellationToken cancellationToken)
    {
        var block = await InvokeAsync("eth_getBlockByNumber", cancellationToken, RpcValue.Format(number), false);
        return block.ValueKind == JsonValueKind.Null ? null : RpcValue.ReadData(block.ReadMember("hash"), 32);
    }

    /// <inheritdoc/>
    public async Task<JsonElement> InvokeAsync(string method, CancellationToken cancellationToken, params object[] arguments)
    {
        if (!_isChainIdVerified)
        {
            var id = RpcValue.ReadUInt64(await SendAsync("eth_chainId", [], cancellationToken));
            _isChainIdVerified =
                id == _chain.ChainId
                    ? true
                    : throw new IOException($"The node configured for chain {_chain.ChainId} ({_chain.Name}) serves chain {id} instead. Correct the RPC URL.");
        }

        return await SendAsync(method, arguments, cancellationToken);
    }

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

        if (reply.TryGetProperty("error", out var error) && error.ValueKind == JsonValueKind.Object)
        {
            throw ToException(error);
        }

        return
            reply.TryGetProperty("id", out var echoed)
            && echoed.ValueKind == JsonValueKind.Number
            && echoed.TryGetInt64(out var number)
            && number == id
            && reply.TryGetProperty("result", out var result)
            ? result
            : throw NodeFailure("returned an invalid JSON-RPC response");
    }

    private EvmRpcException ToException(JsonElement error)
    {
        var code = error.TryGetProperty("code", out var c) && c.ValueKind == JsonValueKind.Number && c.TryGetInt32(out var number) ? number : 0;
        var errorMessage = error.TryGetProperty("message", out var m) && m.ValueKind == JsonValueKind.String ? m.GetString()! : "(no error message)";
        var revert =
            error.TryGetProperty("data", out var data) && data.ValueKind == JsonValueKind.String && Hex.TryParse(data.GetString(), out var revertData)
                ? revertData
                : null;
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
