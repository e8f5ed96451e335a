namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Executes a <see cref="ChainQuery"/> against a node.</summary>
internal static class ChainQueries
{
    /// <summary>Reads the data that a query needs from the chain: the latest block, nonces, gas price, receipts and a gas estimate.</summary>
    /// <exception cref="IOException">The node could not be queried. No partial result is available.</exception>
    public static async Task<ChainQueryResult> ExecuteAsync(IEvmNode node, ReadOnlyMemory<byte> wallet, ChainQuery query, CancellationToken cancellationToken)
    {
        var head = await node.GetBlockNumberAsync(cancellationToken);
        var latest = await node.GetTransactionCountAsync(wallet, pending: false, cancellationToken);
        var pending = await node.GetTransactionCountAsync(wallet, pending: true, cancellationToken);
        var price = await node.GetGasPriceAsync(cancellationToken);
        var receipts = new List<(string Id, ReadOnlyMemory<byte> Hash, EvmReceipt Receipt)>();
        foreach (var intent in query.InFlight)
        {
            if (await FindAsync(node, intent, cancellationToken) is var (hash, receipt))
            {
                receipts.Add((intent.Id, hash, receipt));
            }
        }

        // The confirmed block is read before the receipts' blocks, so that a reorganization between the two reads cannot confirm a removed transaction.
        var isNonceUsed = receipts.Count > 0 || query.InFlight.Any(intent => intent.Signed[^1].Nonce < latest);
        var confirmed = isNonceUsed ? (await node.Confirmed.GetAsync(cancellationToken)).Number : 0;
        var minedTransactions = new Dictionary<string, MinedTransaction>();
        foreach (var (id, hash, receipt) in receipts)
        {
            var block = receipt.BlockNumber <= confirmed ? await node.GetBlockHashAsync(receipt.BlockNumber, cancellationToken) : null;
            minedTransactions[id] = new MinedTransaction(hash, receipt, IsCanonical: block is not null && receipt.BlockHash.Span.SequenceEqual(block));
        }

        var estimate = query.Next is { } next ? await EstimateAsync(node, wallet, next, price, cancellationToken) : null;
        return new ChainQueryResult(head, confirmed, latest, Math.Max(latest, pending), price, minedTransactions, estimate);
    }

    private static async Task<(ReadOnlyMemory<byte> Hash, EvmReceipt Receipt)?> FindAsync(IEvmNode node, ChainIntent intent, CancellationToken stop)
    {
        foreach (var signed in intent.Signed.Reverse())
        {
            if (await node.GetReceiptAsync(signed.Hash, stop) is { } receipt)
            {
                return (signed.Hash, receipt);
            }
        }

        return null;
    }

    private static async Task<GasEstimate> EstimateAsync(
        IEvmNode node,
        ReadOnlyMemory<byte> wallet,
        ChainIntent next,
        GasPrice price,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var request = next.TransactionRequest;
            var gas = await node.EstimateGasAsync(wallet, request.To, request.Data, cancellationToken);
            if (GasFunds.CheckLimit(request.Data, gas) is { } excessive)
            {
                return new GasEstimate(next.Id, null, Revert: excessive);
            }

            // A signed transaction holds its nonce and has its fee raised while it waits, so nothing is signed until the wallet can pay.
            var shortage = await GasFunds.CheckAsync(node, wallet, request.ChainId, gas, price, cancellationToken, request.Data.Length);
            return shortage is not null ? new GasEstimate(next.Id, null, Error: shortage) : new GasEstimate(next.Id, gas);
        }
        catch (EvmRpcException refused)
        {
            return refused.IsRevert ? new GasEstimate(next.Id, null, Revert: refused.Message) : new GasEstimate(next.Id, null, Error: refused.Message);
        }
    }
}
