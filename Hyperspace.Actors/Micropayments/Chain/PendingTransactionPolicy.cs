using System.Numerics;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>
/// Updates this peer's pending transactions from the latest response of a chain's node. Also signs new transactions, and signs higher-fee replacements for
/// pending ones.
/// </summary>
internal sealed class PendingTransactionPolicy(ChainOptions chain, ChainQueryResult result, IWallet wallet, ChainPollingOptions times, DateTimeOffset now)
{
    // go-ethereum accepts a replacement only with a fee increase of 10%, and other clients require 12.5%.
    private const int BumpPercent = 25;

    // More replacements would only grow the journal. The last one is resent indefinitely.
    private const int MaxReplacements = 20;

    /// <summary>
    /// Decides what to do next with a requested transaction that is signed but not final. Returns the event to persist, if any, and whether to send the latest
    /// signed version of the transaction. Also returns a copy of the request with its in-memory fields updated.
    /// </summary>
    /// <param name="intent">The in-flight intent.</param>
    /// <param name="hasLowestNonce">
    /// Whether the intent has the lowest nonce. That intent blocks all others, so it is the only one whose fee is increased.
    /// </param>
    public (ChainEvent? Event, bool Send, ChainIntent Updated) Evaluate(ChainIntent intent, bool hasLowestNonce)
    {
        var newest = intent.Signed[^1];
        if (result.MinedTransactions.TryGetValue(intent.Id, out var mined))
        {
            var updated = intent with { NonceConflictSince = null, Error = null };
            return IsConfirmed(mined) ? (CreateExecuted(intent, mined), false, updated) : (null, false, updated);
        }

        if (result.LatestCount > newest.Nonce && IsFromWallet(newest))
        {
            // The node may be inconsistent, or the chain may reorganize. Trust a nonce conflict only after it has lasted and is confirmed.
            var since = intent.NonceConflictSince ?? (Block: result.Head, At: now);
            var updated = intent with { NonceConflictSince = (Math.Min(since.Block, result.Head), since.At) };
            if (now - since.At < times.NonceConflictTime || result.Confirmed < since.Block)
            {
                return (null, false, updated);
            }

            var reason =
                $"The transaction was not executed, because another program used its nonce ({newest.Nonce}) to send a different transaction "
                + "from this peer's wallet.";
            return (new ChainEvents.Rejected(intent.Id, reason, now), false, updated);
        }

        intent = intent with { NonceConflictSince = null };
        if (hasLowestNonce && now - newest.At >= times.FeeBumpDelay && Replace(intent) is { } replacement)
        {
            return (replacement, true, intent);
        }

        var isSendDue = intent.SentAt is not { } sent || now - sent >= times.ResendInterval;
        return (null, isSendDue, intent);
    }

    /// <summary>Signs the first transaction for an intent.</summary>
    public ChainEvents.Signed Sign(ChainIntent intent, ulong nonce, ulong gas)
    {
        var priority = BigInteger.Min(result.Price.PriorityFee, chain.MaxFeePerGasWei);
        return Sign(intent, nonce, MaxFee(priority), priority, gas + (gas / 4));
    }

    private ChainEvents.Signed? Replace(ChainIntent intent)
    {
        var newest = intent.Signed[^1];
        var priority = BigInteger.Max(result.Price.PriorityFee, BumpFee(newest.PriorityFee));
        var max = BigInteger.Max(MaxFee(priority), BumpFee(newest.MaxFee));
        var exceedsFeeLimit = max > chain.MaxFeePerGasWei || priority > max;
        if (intent.Signed.Count > MaxReplacements || exceedsFeeLimit || !IsFromWallet(newest))
        {
            return null;
        }

        return Sign(intent, newest.Nonce, max, priority, newest.GasLimit);
    }

    private bool IsFromWallet(ChainEvents.Signed transaction) => transaction.From.Span.SequenceEqual(wallet.Address.Span);

    private BigInteger MaxFee(BigInteger priority) => BigInteger.Min((2 * result.Price.BaseFee) + priority, chain.MaxFeePerGasWei);

    private ChainEvents.Signed Sign(ChainIntent intent, ulong nonce, BigInteger maxFee, BigInteger priority, ulong gasLimit)
    {
        var signed = new Eip1559Transaction(
            chain.ChainId,
            nonce,
            priority,
            maxFee,
            gasLimit,
            intent.TransactionRequest.To,
            intent.TransactionRequest.Data
        ).Sign(wallet);
        return new ChainEvents.Signed(intent.Id, wallet.Address, nonce, maxFee, priority, gasLimit, signed.Raw, signed.Hash, now);
    }

    private bool IsConfirmed(MinedTransaction mined) => mined.IsCanonical && mined.Receipt.BlockNumber <= result.Confirmed;

    private ChainEvents.Executed CreateExecuted(ChainIntent intent, MinedTransaction mined) =>
        new(
            intent.Id,
            mined.Hash,
            mined.Receipt.Succeeded,
            mined.Receipt.BlockNumber,
            mined.Receipt.BlockHash,
            mined.Receipt.GasUsed,
            mined.Receipt.FeeWei,
            now
        );

    /// <summary>Returns the minimum fee for a replacement transaction, which is more than 25% above the previous fee.</summary>
    private static BigInteger BumpFee(BigInteger fee) => (fee * (100 + BumpPercent) / 100) + 1;
}
