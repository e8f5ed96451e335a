using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>A JSON-RPC client for an EVM node. The client verifies the chain ID before its first request.</summary>
internal sealed class EvmRpc : IEvmNode, IDisposable
{
    private const int HashBytes = 32;
    private const int AddressBytes = 20;
    private const ulong SuccessStatus = 1;

    private readonly NodeConnection _connection;
    private readonly ChainOptions _chain;
    private readonly EvmRpc? _second;
    private volatile bool _isChainIdVerified;

    public EvmRpc(ChainOptions chain, TimeSpan? timeout = null)
    {
        _chain = chain;
        _connection = new NodeConnection(chain, timeout);
        _second = chain.SecondRpcUrl is { } url
            ? new EvmRpc(chain with { Name = $"{chain.Name}, second node", RpcUrl = url, SecondRpcUrl = null }, timeout)
            : null;

        // Block timestamps are real time, whichever clock the peer uses.
        Confirmed = new ConfirmedBlocks(chain, this, _second, RealTime.Clock);
        Logs = new LogReader(this, RealTime.Clock);
    }

    /// <inheritdoc/>
    public ConfirmedBlocks Confirmed { get; }

    /// <inheritdoc/>
    public LogReader Logs { get; }

    public void Dispose()
    {
        _second?.Dispose();
        _connection.Dispose();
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
        if (FindText(receipt, "contractAddress") is { } created)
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
        )
        {
            L1Fee = FindText(receipt, "l1Fee") is { } l1Fee ? RpcValue.ReadQuantity(l1Fee) : 0,
        };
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
            var id = RpcValue.ReadUInt64(await _connection.SendAsync("eth_chainId", [], cancellationToken));
            if (id != _chain.ChainId)
            {
                throw new IOException($"The node configured for chain {_chain.ChainId} ({_chain.Name}) serves chain {id} instead. Correct the RPC URL.");
            }

            _isChainIdVerified = true;
        }

        return await _connection.SendAsync(method, arguments, cancellationToken);
    }

    private static JsonElement? FindText(JsonElement json, string name) =>
        json.ValueKind == JsonValueKind.Object && json.TryGetProperty(name, out var member) && member.ValueKind == JsonValueKind.String ? member : null;
}
