using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>An EIP-3009 transfer that a token executed. The time is its block's, in Unix seconds.</summary>
internal sealed record ExecutedTransfer(string From, ulong AmountMicro, ulong Time);

/// <summary>Reads the outcome of EIP-3009 authorizations as of a confirmed block. Methods throw <see cref="IOException"/> if the node fails.</summary>
internal sealed class TransferLogs(IEvmNode node, ReadOnlyMemory<byte> token, EvmBlock confirmed)
{
    /// <summary>Returns whether a nonce was used or canceled.</summary>
    public async Task<bool> IsUsedAsync(ReadOnlyMemory<byte> from, byte[] nonce, CancellationToken cancellationToken)
    {
        var word = await node.Confirmed.CallAsync(confirmed, token, TokenCalls.AuthorizationState(from.Span, nonce), cancellationToken);
        if (word.Length != Keccak256.Size)
        {
            throw new IOException($"The node shows no EIP-3009 token at {Hex.Checksummed(token.Span)}. Check chains.json.");
        }

        return word[^1] != 0;
    }

    /// <summary>Returns the hash of the transaction that used or canceled a transfer's nonce.</summary>
    public async Task<string> FindTransactionAsync(ReadOnlyMemory<byte> from, TokenTransfer transfer, CancellationToken cancellationToken)
    {
        var filter = AuthorizationLogs.Used(token, from, Hex.Parse(transfer.Nonce));
        var last = await node.Confirmed.FindLastAsync(transfer.ValidBefore, confirmed, cancellationToken);
        return (await node.Logs.FindFirstAsync(filter, transfer.FirstBlock, last, cancellationToken)).Transaction;
    }

    /// <summary>
    /// Returns the transfers in a confirmed transaction that have the given nonce and recipient. There can be several, because nonces are unique only per
    /// sender. There are none if the node does not show the transaction as confirmed.
    /// </summary>
    public async Task<List<ExecutedTransfer>> ReadAsync(string transaction, byte[] nonce, ReadOnlyMemory<byte> to, CancellationToken cancellationToken)
    {
        if (await node.Confirmed.FindReceiptAsync(transaction, confirmed, cancellationToken) is not var (receipt, block))
        {
            return [];
        }

        var wanted = (Hex.Encode(nonce), Hex.Encode(to.Span));
        return AuthorizationLogs
            .ReadTransfers(receipt, token)
            .FindAll(transfer => (transfer.Nonce, transfer.To) == wanted && transfer.Units <= Amount.MaxMicroUnits)
            .ConvertAll(transfer => new ExecutedTransfer(transfer.From, (ulong)transfer.Units, block.Time));
    }
}
