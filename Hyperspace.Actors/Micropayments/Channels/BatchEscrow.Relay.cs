using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The part of the escrow that relays transactions for a channel's counterparty and pays their gas.</summary>
internal sealed partial class BatchEscrow
{
    private const string CannotPayGas = "This peer cannot pay the gas at the current price.";

    /// <summary>Queues another peer's signed calls as a transaction from this peer's wallet. Returns null on success, or the reason for declining.</summary>
    /// <param name="calls">Calls whose channels all belong to this escrow.</param>
    /// <param name="budget">The gas budget that applies to the caller, or null if the caller is trusted.</param>
    /// <exception cref="IOException">The chain could not be queried.</exception>
    public async Task<string?> RelayAsync(BatchCalls calls, DailyQuota? budget)
    {
        List<ChannelTerms> channels = [calls.Terms, .. calls.Claims.Select(claim => claim.Terms)];
        if (!IsPartyTo(calls, channels))
        {
            return "This peer relays only deposits that pay it, and claims and refunds of its own deposits.";
        }

        var state = await ReadStateAsync(channels, depositNonce: null, block: null, CancellationToken.None).ConfigureAwait(false);
        if (GetMovedMicro(calls, state) < ChannelLimits.MinRelayedMicro)
        {
            return $"This peer relays only transactions that move at least {BatchOperation.Format(ChannelLimits.MinRelayedMicro)}.";
        }

        var data = BatchContract.Encode(calls);
        var (intentId, isPending) = await FindIntentAsync(calls, data, state).ConfigureAwait(false);
        if (isPending)
        {
            return null;
        }

        // A contract wallet runs its own code to validate a signature, and could use far more gas than the estimate that the budget is charged.
        var signer = calls.Deposit is null ? calls.Terms.Payee.Memory : calls.Terms.Payer.Memory;
        if (budget is not null)
        {
            var isContractWallet = await HasCodeAsync(signer, CancellationToken.None).ConfigureAwait(false);
            if (isContractWallet)
            {
                return "This peer does not relay for a stranger's contract wallet.";
            }
        }

        var (gas, revert) = await SimulateAsync(data).ConfigureAwait(false);
        if (revert is not null)
        {
            return "The escrow contract would reject the transaction.";
        }

        var price = await _node.GetGasPriceAsync(CancellationToken.None).ConfigureAwait(false);
        var isTooExpensive = GasFunds.GetMaxFee(price) > ChannelLimits.MaxRelayFeePerGasWei;
        if (isTooExpensive)
        {
            return CannotPayGas;
        }

        var lack = await CheckGasAsync(gas, price).ConfigureAwait(false);
        if (lack is not null)
        {
            return CannotPayGas;
        }

        // The budget is charged after the checks, so that a declined transaction does not use it up.
        if (budget is not null)
        {
            var exhausted = await budget.TakeAsync(gas).ConfigureAwait(false);
            if (exhausted is not null)
            {
                return exhausted.Message;
            }
        }

        var isQueued = await _services.Submitter.QueueAsync(intentId, Chain.ChainId, Address, data).ConfigureAwait(false);
        return isQueued ? null : "This peer could not queue the transaction. Try again.";
    }

    /// <summary>Returns whether the calls are a deposit that pays this peer, or concern only this peer's own deposits with one payee.</summary>
    private bool IsPartyTo(BatchCalls calls, List<ChannelTerms> channels)
    {
        var wallet = _services.Wallet.Address;
        if (calls.Deposit is not { } deposit)
        {
            return channels.TrueForAll(terms =>
                terms.Payer.Span.SequenceEqual(wallet.Span) && terms.Receiver == calls.Terms.Receiver && terms.Payee == calls.Terms.Payee
            );
        }

        return calls is { Claims.Count: 0, Refund: null, Settle: false }
            && deposit.Salt.Length == Keccak256.Size
            && calls.Terms.Payee.Span.SequenceEqual(wallet.Span)
            && calls.Terms.Receiver.Span.SequenceEqual((Chain.PayoutAddress ?? wallet).Span);
    }

    private static UInt128 GetMovedMicro(BatchCalls calls, BatchState state)
    {
        var first = state.First;
        UInt128 moved = calls.Deposit?.AmountMicro ?? 0;
        var claims = calls.Claims.Zip(state.Channels.Skip(1)).DistinctBy(pair => ChannelIds.ToId(ChannelIds.Compute(pair.First.Terms)));
        foreach (var (claim, channel) in claims)
        {
            moved += claim.TotalMicro - UInt128.Min(claim.TotalMicro, channel.Settled);
        }

        // A payout counts only as far as this peer's own channel can have contributed to it.
        return moved
            + UInt128.Min(calls.Refund?.AmountMicro ?? 0, first.Deposit - first.Settled)
            + (calls.Settle ? UInt128.Min(first.AwaitingPayout, first.Settled) : 0);
    }
}
