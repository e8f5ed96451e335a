using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The part of the escrow that runs an operation. It repeats the operation's steps until the confirmed chain state shows the result.</summary>
internal sealed partial class BatchEscrow
{
    // Polling starts at a fraction of the poll interval, and backs off to the whole interval.
    private const int InitialPollDivisor = 16;

    private async Task<(EscrowResult Result, bool HasNoRoute)> ExecuteAsync(BatchOperation operation, bool isPeerOnly = false)
    {
        var started = _services.Time.GetTimestamp();
        Submission? submission = null;
        (BatchState From, long At)? progress = null;
        try
        {
            while (true)
            {
                var block = await _node.Confirmed.GetAsync(CancellationToken.None).ConfigureAwait(false);
                var state = await ReadStateAsync(operation, block).ConfigureAwait(false);
                var step = operation.Decide(state);
                if (step.Result is { Refusal: not null } refused)
                {
                    return (refused, HasNoRoute: false);
                }

                if (step.Result is not null)
                {
                    var hash = await FindTransactionAsync(operation, submission ?? new(null, 0, []), state, block).ConfigureAwait(false);
                    return (new EscrowResult(Refusal: null, hash), HasNoRoute: false);
                }

                submission ??= new(step.Calls, block.Number + 1, []);
                if (_services.Time.GetElapsedTime(started) >= _services.Timeouts.Operation)
                {
                    var pending = EscrowResult.Pending($"The {operation.Name} is not confirmed on chain {Chain.ChainId} yet. The peer keeps checking.");
                    return (pending, HasNoRoute: false);
                }

                // A lagging server can still show the state from before a step whose effect another server has shown.
                var mayLag = progress is var (before, at) && _services.Time.GetElapsedTime(at) < ChainLimits.MaxLag && !operation.HasProgressed(before, state);

                // Steps are signed only from confirmed state, which a reorg cannot make unsafe. Unconfirmed changes may already be this step's effect.
                if (mayLag || (Chain.Confirmations > 0 && await HasProgressedAsync(operation, state).ConfigureAwait(false)))
                {
                    await Task.Delay(_services.Timeouts.PollInterval, _services.Time).ConfigureAwait(false);
                    continue;
                }

                var obstacle = await SendAsync(operation, step, state, isPeerOnly, submission.Hashes).ConfigureAwait(false);
                if (obstacle is not null)
                {
                    return (obstacle, HasNoRoute: !obstacle.IsFailed);
                }

                progress = (state, _services.Time.GetTimestamp());
            }
        }
        catch (IOException e)
        {
            var pending = EscrowResult.Pending($"The status of the {operation.Name} is unknown until the chain can be read. {e.Message}");
            return (pending, HasNoRoute: false);
        }
    }

    private Task<BatchState> ReadStateAsync(BatchOperation operation, EvmBlock? block) =>
        ReadStateAsync([.. operation.Channels.Select(channel => channel.Terms)], (operation as BatchOperation.Deposit)?.Nonce, block, CancellationToken.None);

    /// <summary>
    /// Returns whether the latest block shows that the operation has progressed since the given state. Polls the chain for up to the specified time.
    /// </summary>
    private async Task<bool> HasProgressedAsync(BatchOperation operation, BatchState state, TimeSpan wait = default)
    {
        var started = _services.Time.GetTimestamp();
        var delay = _services.Timeouts.PollInterval / InitialPollDivisor;
        while (!operation.HasProgressed(state, await ReadStateAsync(operation, block: null).ConfigureAwait(false)))
        {
            if (_services.Time.GetElapsedTime(started) >= wait)
            {
                return false;
            }

            delay = ExponentialBackoff.GetNext(delay, _services.Timeouts.PollInterval);
            await Task.Delay(delay, _services.Time).ConfigureAwait(false);
        }

        return true;
    }

    /// <summary>Returns the hash of the transaction that moved an operation's tokens, or null if neither a route nor the node's recent logs name it.</summary>
    private async Task<string?> FindTransactionAsync(BatchOperation operation, Submission submission, BatchState state, EvmBlock block)
    {
        var (calls, first, hashes) = submission;
        var terms = operation.Terms;
        var last = block.Number;
        var ids = operation.Channels.Select(channel => Hex.Encode(ChannelIds.Compute(channel.Terms))).ToArray();
        var payout = new LogFilter(Address, EscrowEvents.Settled, LogFilter.Address(terms.Receiver.Memory), LogFilter.Address(terms.Token.Memory));
        var filter = operation switch
        {
            BatchOperation.Deposit deposit => AuthorizationLogs.Used(Chain.Token.Address, terms.Payer.Memory, deposit.Nonce),
            BatchOperation.StartWithdrawal => new(Address, EscrowEvents.WithdrawInitiated, ids),
            BatchOperation.FinishWithdrawal => new(Address, EscrowEvents.WithdrawFinalized, ids),
            _ when calls is { Settle: true } => payout,
            _ when calls is not null || operation is BatchOperation.Payout { Claims: [{ TotalMicro: 0 }] } => new(Address, EscrowEvents.Refunded, ids),
            _ => new(Address, EscrowEvents.Claimed, ids),
        };
        try
        {
            foreach (var hash in hashes)
            {
                var found = await _node.Confirmed.FindReceiptAsync(hash, block, default).ConfigureAwait(false);
                if (found is var (receipt, mined) && mined.Number >= first && EvmLog.ReadAll(receipt.ReadMember("logs")).Exists(filter.Matches))
                {
                    return hash;
                }
            }

            var isClaim = Equals(filter.Topics[0], EscrowEvents.Claimed);
            var sentAt = (operation as BatchOperation.Deposit)?.Authorization.ValidBefore - (ulong)ChannelLimits.DepositLifetime.TotalSeconds;
            var log = await _node.Logs.FindRecentAsync(filter, first, last, isClaim ? IsLatestClaim : null, sentAt).ConfigureAwait(false);
            return (isClaim ? await _node.Logs.FindFirstAsync(payout, log.Block, last).ConfigureAwait(false) : log).Transaction;
        }
        catch (IOException)
        {
            // The hash is informational, and some nodes serve no logs.
            return null;
        }

        // The log ends with the channel's new total. A lagging server shows only earlier claims.
        bool IsLatestClaim(EvmLog log) => state.Channels.Any(channel => log.Data.EndsWith($"{channel.Settled:x64}", StringComparison.Ordinal));
    }

    /// <summary>The transactions that one run of an operation has submitted.</summary>
    /// <param name="Calls">The calls that were needed at first, or null if there were none.</param>
    /// <param name="FirstBlock">The first block that can hold the transactions.</param>
    /// <param name="Hashes">The hashes that the routes reported.</param>
    private sealed record Submission(BatchCalls? Calls, ulong FirstBlock, List<string> Hashes);
}
