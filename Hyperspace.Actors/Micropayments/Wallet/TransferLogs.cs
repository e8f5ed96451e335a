using System.Text.Json;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>An EIP-3009 transfer that a token executed.</summary>
internal sealed record ExecutedTransfer(byte[] From, ulong AmountMicro, ulong BlockNumber);

/// <summary>Reads the outcome of EIP-3009 authorizations from a chain. Methods throw <see cref="IOException"/> if the node fails.</summary>
internal sealed class TransferLogs(IEvmNode node, ReadOnlyMemory<byte> token)
{
    // An authorization expires long before the last page.
    private const ulong BlocksPerPage = EvmNodeExtensions.LogBlocks;
    private const ulong MaxPages = 40;
    private const int AddressOffset = Keccak256.Size - Secp256k1.AddressSize;
    private static readonly byte[] UsedTopic = Keccak256.Hash("AuthorizationUsed(address,bytes32)"u8);
    private static readonly byte[] CanceledTopic = Keccak256.Hash("AuthorizationCanceled(address,bytes32)"u8);
    private static readonly byte[] TransferTopic = Keccak256.Hash("Transfer(address,address,uint256)"u8);

    /// <summary>Returns whether a nonce was used or canceled as of a confirmed block.</summary>
    public async Task<bool> IsUsedAsync(EvmBlock block, ReadOnlyMemory<byte> from, byte[] nonce, CancellationToken cancellationToken)
    {
        var word = await node.Confirmed.CallAsync(block, token, TokenCalls.AuthorizationState(from.Span, nonce), cancellationToken);
        if (word.Length != Keccak256.Size)
        {
            throw new IOException($"The node shows no EIP-3009 token at {Hex.Checksummed(token.Span)}. Check chains.json.");
        }

        return word[^1] != 0;
    }

    /// <summary>Returns the hash of the transaction that used or canceled a nonce within a range of blocks.</summary>
    public async Task<byte[]> FindTransactionAsync(ReadOnlyMemory<byte> from, byte[] nonce, ulong first, ulong last, CancellationToken cancellationToken)
    {
        string[][] topics =
        [
            [Hex.Encode(UsedTopic), Hex.Encode(CanceledTopic)],
            [Hex.Encode([.. new byte[AddressOffset], .. from.Span])],
            [Hex.Encode(nonce)],
        ];
        for (var start = first; start <= last && start - first < MaxPages * BlocksPerPage; start += BlocksPerPage)
        {
            var end = Math.Min(last, start + BlocksPerPage - 1);
            var logs = await node.GetLogsAsync(token, end, topics, cancellationToken);
            if (logs is [var log, ..])
            {
                return Hex.Parse(log.Hash);
            }
        }

        throw new IOException("The token reports the transfer as executed, but the node has no log of it. Check rpcUrl in chains.json.");
    }

    /// <summary>
    /// Returns the transfers in a transaction that have the given nonce and recipient. There can be several, because nonces are unique only per sender.
    /// </summary>
    public async Task<List<ExecutedTransfer>> ReadAsync(byte[] transaction, byte[] nonce, ReadOnlyMemory<byte> to, CancellationToken cancellationToken)
    {
        var receipt = await node.InvokeAsync("eth_getTransactionReceipt", cancellationToken, Hex.Encode(transaction));
        var logs = receipt.ReadMember("logs").ReadItems().FindAll(log => token.Span.SequenceEqual(RpcValue.ReadData(log.ReadMember("address"))));

        // One transaction can make many transfers. Only the event directly after AuthorizationUsed belongs to the nonce.
        var transfers = new List<ExecutedTransfer>();
        foreach (var (used, moved) in logs.Zip(logs.Skip(1)))
        {
            if (FindSender(used, moved, nonce, to.Span) is not { } sender)
            {
                continue;
            }

            var data = RpcValue.ReadData(moved.ReadMember("data"), Keccak256.Size);
            var amount = new AbiWords(data).UInt256(0);
            if (amount <= Amount.MaxMicroUnits)
            {
                var blockNumber = RpcValue.ReadUInt64(receipt.ReadMember("blockNumber"));
                transfers.Add(new ExecutedTransfer(sender, (ulong)amount, blockNumber));
            }
        }

        return transfers;
    }

    /// <summary>Returns a block's timestamp, in Unix seconds.</summary>
    public async Task<ulong> GetBlockTimeAsync(ulong number, CancellationToken cancellationToken)
    {
        var block = await node.InvokeAsync("eth_getBlockByNumber", cancellationToken, RpcValue.Format(number), false);
        return RpcValue.ReadUInt64(block.ReadMember("timestamp"));
    }

    // Returns the sender's address if two logs show the use of a nonce and then its authorizer's transfer to a recipient. Otherwise returns null.
    private static byte[]? FindSender(JsonElement used, JsonElement moved, byte[] nonce, ReadOnlySpan<byte> to)
    {
        if (GetTopics(used) is not [var usedTopic, var authorizer, var usedNonce] || GetTopics(moved) is not [var movedTopic, var sender, var recipient])
        {
            return null;
        }

        var usesNonce = usedTopic.SequenceEqual(UsedTopic) && usedNonce.SequenceEqual(nonce);
        var paysRecipient = movedTopic.SequenceEqual(TransferTopic) && sender.SequenceEqual(authorizer) && to.SequenceEqual(recipient.AsSpan(AddressOffset));
        return usesNonce && paysRecipient ? sender[AddressOffset..] : null;
    }

    private static List<byte[]> GetTopics(JsonElement log) =>
        log.ReadMember("topics").ReadItems().ConvertAll(topic => RpcValue.ReadData(topic, Keccak256.Size));
}
