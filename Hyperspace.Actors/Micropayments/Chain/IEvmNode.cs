using System.Numerics;
using System.Text.Json;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>
/// The operations that this peer uses on a chain's RPC node. Methods throw <see cref="IOException"/> if the node is unreachable or its response is invalid. The
/// exception message never contains any part of the node's URL. Methods throw <see cref="EvmRpcException"/> if the node returns an error,
/// and <see cref="NodeBusyException"/> if its rate limit outlasts <see cref="ChainLimits.MaxBusyWait"/>.
/// </summary>
internal interface IEvmNode
{
    /// <summary>Reads the chain at confirmed blocks.</summary>
    ConfirmedBlocks Confirmed { get; }

    /// <summary>Searches the chain's logs.</summary>
    LogReader Logs { get; }

    /// <summary>Calls any JSON-RPC method and returns the <c>result</c> of the response.</summary>
    Task<JsonElement> InvokeAsync(string method, CancellationToken cancellationToken, params object[] arguments);

    /// <summary>Calls a contract at the latest block and returns its return data.</summary>
    Task<byte[]> CallAsync(ReadOnlyMemory<byte> to, ReadOnlyMemory<byte> data, CancellationToken cancellationToken);

    /// <summary>Estimates the gas that a transaction would use.</summary>
    Task<ulong> EstimateGasAsync(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, ReadOnlyMemory<byte> data, CancellationToken cancellationToken);

    /// <summary>Returns the current gas price.</summary>
    Task<GasPrice> GetGasPriceAsync(CancellationToken cancellationToken);

    /// <summary>Returns an account's transaction count at the latest block, optionally including pending transactions.</summary>
    Task<ulong> GetTransactionCountAsync(ReadOnlyMemory<byte> address, bool pending, CancellationToken cancellationToken);

    /// <summary>Submits a signed transaction to the node.</summary>
    Task SendRawTransactionAsync(ReadOnlyMemory<byte> raw, CancellationToken cancellationToken);

    /// <summary>Returns a transaction's receipt, or null if the node has no record of its execution.</summary>
    Task<EvmReceipt?> GetReceiptAsync(ReadOnlyMemory<byte> transactionHash, CancellationToken cancellationToken);

    /// <summary>Returns the number of the latest block.</summary>
    Task<ulong> GetBlockNumberAsync(CancellationToken cancellationToken);

    /// <summary>Returns the hash of the block with the specified number, or null if there is no such block.</summary>
    Task<byte[]?> GetBlockHashAsync(ulong number, CancellationToken cancellationToken);
}

/// <summary>Extension methods for <see cref="IEvmNode"/>.</summary>
internal static class EvmNodeExtensions
{
    /// <summary>Calls a contract at the latest block. The return data is empty if the address has no contract or the contract reverts the call.</summary>
    public static async Task<byte[]> TryCallAsync(this IEvmNode node, ReadOnlyMemory<byte> to, ReadOnlyMemory<byte> data, CancellationToken cancellationToken)
    {
        try
        {
            return await node.CallAsync(to, data, cancellationToken);
        }
        catch (EvmRpcException e) when (e.IsRevert)
        {
            return [];
        }
    }
}

/// <summary>The EIP-1559 gas price.</summary>
/// <param name="BaseFee">The base fee that the next block burns, in wei per gas.</param>
/// <param name="PriorityFee">The suggested tip for inclusion in a block, in wei per gas.</param>
internal readonly record struct GasPrice(BigInteger BaseFee, BigInteger PriorityFee);

/// <summary>The receipt of an executed transaction.</summary>
/// <param name="BlockNumber">The number of the block that includes the transaction.</param>
/// <param name="BlockHash">The 32-byte hash of the block.</param>
/// <param name="Succeeded">Whether the transaction succeeded. If false, the transaction reverted.</param>
/// <param name="GasUsed">The amount of gas used.</param>
/// <param name="EffectiveGasPrice">The price that was paid, in wei per gas.</param>
/// <param name="Contract">The 20-byte address of the created contract, or null if none was created.</param>
internal sealed record EvmReceipt(
    ulong BlockNumber,
    ReadOnlyMemory<byte> BlockHash,
    bool Succeeded,
    ulong GasUsed,
    BigInteger EffectiveGasPrice,
    ReadOnlyMemory<byte>? Contract
)
{
    /// <summary>The fee for publishing the transaction on Ethereum, in wei. OP Stack chains such as Base charge it in addition to gas.</summary>
    public BigInteger L1Fee { get; init; }

    /// <summary>The total that the sender paid, in wei.</summary>
    public BigInteger FeeWei => (GasUsed * EffectiveGasPrice) + L1Fee;
}

/// <summary>The exception that is thrown when a node returns a JSON-RPC error.</summary>
/// <param name="code">The JSON-RPC error code.</param>
/// <param name="message">The node's error message, with secrets redacted.</param>
/// <param name="revert">The contract's revert data, or null if the error is not a revert.</param>
internal sealed class EvmRpcException(int code, string message, byte[]? revert) : IOException(message)
{
    public int Code => code;

    public byte[]? Revert => revert;

    /// <summary>Whether the call was executed and the contract reverted it.</summary>
    public bool IsRevert => revert is not null;
}
