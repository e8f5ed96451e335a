namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Executes a <see cref="ChainQuery"/> against a node.</summary>
internal static class ChainQueries
{
    /// <summary>Reads the data that a query needs from the chain: the latest block, nonces, gas price, receipts and a gas estimate.</summary>
    /// <exception cref="IOException">The node could not be queried. No partial result is available.</exception>
    public static async Task<ChainQueryResult> ExecuteAsync(IEvmNode node, ReadOnlyMemory<byte> wallet, ChainQuery query, CancellationToken cancellationToken)
    {
        // Read the head first, so that the confirmation counts of later receipts are never overestimated.
        var head = await node.GetBlockNumberAsync(cancellationToken);
        var latest = await node.GetTransactionCountAsync(wallet, pending: false, cancellationToken);
        var pending = await node.GetTransactionCountAsync(wallet, pending: true, cancellationToken);
        var price = await node.GetGasPriceAsync(cancellationToken);
        var minedTransactions = new Dictionary<string, MinedTransaction>();
        foreach (var intent in query.InFlight)
        {
            if (await FindAsync(node, intent, cancellationToken) is { } mined)
            {
                minedTransactions[intent.Id] = mined;
            }
        }

        var estimate = query.Next is { } next ? await EstimateAsync(node, wallet, next, price, cancellationToken) : null;
        return new ChainQueryResult(head, latest, Math.Max(latest, pending), price, minedTransactions, estimate);
    }

    private static async Task<MinedTransaction?> FindAsync(IEvmNode node, ChainIntent intent, CancellationToken cancellationToken)
    {
        foreach (var signed in intent.Signed.Reverse())
        {
            if (await node.GetReceiptAsync(signed.Hash, cancellationToken) is { } receipt)
            {
                var hash = await node.GetBlockHashAsync(receipt.BlockNumber, cancellationToken);
                var isCanonical = hash is not null && receipt.BlockHash.Span.SequenceEqual(hash);
                return new MinedTransaction(signed.Hash, receipt, isCanonical);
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
            var shortage = await GasFunds.CheckAsync(node, wallet, request.ChainId, gas, price, cancellationToken);
            return shortage is not null ? new GasEstimate(next.Id, null, Error: shortage) : new GasEstimate(next.Id, gas);
        }
        catch (EvmRpcException refused)
        {
            return refused.IsRevert ? new GasEstimate(next.Id, null, Revert: refused.Message) : new GasEstimate(next.Id, null, Error: refused.Message);
        }
    }
}
