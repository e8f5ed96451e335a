using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>Reads the state of one authorization from its chain. Methods throw <see cref="IOException"/> if the chain cannot be queried.</summary>
/// <param name="node">The chain's node.</param>
/// <param name="authorization">The authorization.</param>
/// <param name="micro">The amount to transfer.</param>
internal sealed class ChargeChainReader(IEvmNode node, ChargeAuthorization authorization, ulong micro)
{
    private const int WordBytes = 32;

    // A lagging server silently omits its missing blocks from a log query, so a search that found nothing is repeated for the latest blocks.
    private const int Repeats = 3;
    private const ulong RepeatedSeconds = 60;

    private readonly (string To, string Data) _call = ChargeTransactionBuilder.CreateCall(authorization, micro);

    private bool IsEip3009 => authorization.Settler is null;

    /// <summary>Simulates the settlement. Returns its gas, or the reason why it would fail.</summary>
    public async Task<(ulong Gas, string? Revert)> SimulateAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            var sender = Hex.Parse(authorization.Settler ?? authorization.To);
            return (await node.EstimateGasAsync(sender, Hex.Parse(_call.To), Hex.Parse(_call.Data), cancellationToken), null);
        }
        catch (EvmRpcException e) when (e.IsRevert)
        {
            return (0, e.Message);
        }
    }

    /// <summary>
    /// Returns whether the nonce is used, by default at the latest block. A used nonce does not prove payment, because the payer can cancel it or use it
    /// for another transfer.
    /// </summary>
    public async Task<bool> IsNonceUsedAsync(EvmBlock? confirmed = null)
    {
        var owner = Hex.Parse(authorization.From);
        var nonce = Hex.Parse(authorization.Nonce);
        if (IsEip3009)
        {
            return await IsBitSetAsync(Hex.Parse(authorization.Token), TokenCalls.AuthorizationState(owner, nonce), bit: 0, confirmed);
        }

        // Permit2 keeps nonces in bitmaps. The last byte of a nonce selects its bit.
        return await IsBitSetAsync(Permit2Authorization.Permit2.ToArray(), Permit2Calls.NonceBitmap(owner, nonce), bit: nonce[^1], confirmed);
    }

    private async Task<bool> IsBitSetAsync(byte[] contract, byte[] data, int bit, EvmBlock? confirmed)
    {
        var word = await (confirmed is null ? node.CallAsync(contract, data, default) : node.Confirmed.CallAsync(confirmed, contract, data, default));
        if (word.Length != WordBytes)
        {
            throw new IOException("The node returned an invalid nonce state.");
        }

        return !(new AbiWords(word).UInt256(0) >> bit).IsEven;
    }

    /// <summary>Returns the hash of the transaction that made the payment, or null if the used nonce paid nothing for this sale.</summary>
    /// <param name="reported">The hash that the facilitator reported, if any. It avoids a search of the logs.</param>
    /// <param name="since">The earliest block time to accept, in Unix seconds. A transaction before this time belongs to another sale.</param>
    /// <param name="confirmed">The newest block to search.</param>
    public async Task<string?> FindTransactionAsync(string? reported, ulong since, EvmBlock confirmed)
    {
        if (reported is not null && await PaysAsync(reported, since, confirmed) == true)
        {
            return reported;
        }

        var first = await node.Confirmed.FindFirstAsync(since, confirmed, default);
        var last = await node.Confirmed.FindLastAsync(Math.Min(authorization.ValidBefore, confirmed.Time) + 1, confirmed, default);
        for (var search = 0; search <= Repeats && first <= last; search++)
        {
            if (search > 0)
            {
                await NodeRetries.LetCatchUpAsync(1.0 / Repeats);
            }

            if (await FindUseAsync(first, last) is { } hash)
            {
                var pays = await PaysAsync(hash, since, confirmed)
                    ?? throw new IOException($"The node has no receipt for transaction {hash}. It may be behind.");
                return pays ? hash : null;
            }

            first = Math.Max(first, await node.Confirmed.FindFirstAsync(confirmed.Time - Math.Min(confirmed.Time, RepeatedSeconds), confirmed, default));
        }

        return null;
    }

    /// <summary>Returns the hash of the transaction that used the nonce, or null if the logs of a range of blocks do not show one.</summary>
    private async Task<string?> FindUseAsync(ulong first, ulong last)
    {
        var token = Hex.Parse(authorization.Token);
        var from = Hex.Parse(authorization.From);
        if (IsEip3009)
        {
            var used = AuthorizationLogs.Used(token, from, Hex.Parse(authorization.Nonce));
            return (await node.Logs.SearchBackwardAsync(used, first, last).FirstOrDefaultAsync())?.Transaction;
        }

        var amount = Hex.Encode(AbiValue.Number(micro).Encoded);
        await foreach (var log in node.Logs.SearchBackwardAsync(AuthorizationLogs.Transfers(token, from, Hex.Parse(authorization.To)), first, last))
        {
            if (log.Data == amount && await IsSettlementAsync(log.Transaction))
            {
                return log.Transaction;
            }
        }

        return null;
    }

    // Permit2 logs no nonce, so the call data identifies the payment. A facilitator may append an attribution tag.
    private async Task<bool> IsSettlementAsync(string hash)
    {
        var transaction = await node.InvokeAsync("eth_getTransactionByHash", default, hash);
        var hasCallData = Hex.Encode(RpcValue.ReadData(transaction.ReadMember("input"))).StartsWith(_call.Data, StringComparison.Ordinal);
        return hasCallData && _call.To.Equals(transaction.ReadMember("to").ToString(), StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Returns whether a transaction made the payment, or null if the node does not show it as confirmed.</summary>
    private async Task<bool?> PaysAsync(string hash, ulong since, EvmBlock confirmed)
    {
        if (await node.Confirmed.FindReceiptAsync(hash, confirmed, default) is not var (receipt, block))
        {
            return null;
        }

        var payment = new LoggedTransfer(authorization.From, authorization.To, micro, IsEip3009 ? authorization.Nonce : null);
        return block.Time >= since && AuthorizationLogs.ReadTransfers(receipt, Hex.Parse(authorization.Token)).Contains(payment);
    }
}
