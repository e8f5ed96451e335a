using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The part of the escrow that runs an operation. It repeats the operation's steps until the confirmed chain state shows the result.</summary>
internal sealed partial class BatchEscrow
{
    // Polling starts at a fraction of the poll interval, and backs off to the whole interval.
    private const int InitialPollDivisor = 16;

    private async Task<(EscrowResult Result, bool HasNoRoute)> ExecuteAsync(BatchOperation operation, bool isPeerOnly = false)
    {
        var started = _services.Time.GetTimestamp();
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
                    var hash = await FindTransactionAsync(operation, block).ConfigureAwait(false);
                    return (new EscrowResult(Refusal: null, hash), HasNoRoute: false);
                }

                if (_services.Time.GetElapsedTime(started) >= _services.Timeouts.Operation)
                {
                    var pending = EscrowResult.Pending($"The {operation.Name} is not confirmed on chain {Chain.ChainId} yet. The peer keeps checking.");
                    return (pending, HasNoRoute: false);
                }

                // Steps are signed only from confirmed state, which a reorg cannot make unsafe. Unconfirmed changes may already be this step's effect.
                if (Chain.Confirmations > 0)
                {
                    var hasUnconfirmedChange = await HasProgressedAsync(operation, state).ConfigureAwait(false);
                    if (hasUnconfirmedChange)
                    {
                        await Task.Delay(_services.Timeouts.PollInterval, _services.Time).ConfigureAwait(false);
                        continue;
                    }
                }

                var obstacle = await SendAsync(operation, step, state, isPeerOnly).ConfigureAwait(false);
                if (obstacle is not null)
                {
                    return (obstacle, HasNoRoute: !obstacle.IsFailed);
                }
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

            delay = TimeSpan.FromTicks(Math.Min(2 * delay.Ticks, _services.Timeouts.PollInterval.Ticks));
            await Task.Delay(delay, _services.Time).ConfigureAwait(false);
        }

        return true;
    }

    /// <summary>Returns the hash of the transaction that moved an operation's tokens, or null if the node's recent logs do not show it.</summary>
    private async Task<string?> FindTransactionAsync(BatchOperation operation, EvmBlock block)
    {
        var terms = operation.Terms;
        var id = Hex.Encode(ChannelIds.Compute(terms));
        try
        {
            return (await FindLogAsync())?.Transaction;
        }
        catch (IOException)
        {
            // The hash is informational, and some nodes serve no logs.
            return null;
        }

        async Task<EvmLog?> FindLogAsync() =>
            operation switch
            {
                BatchOperation.Deposit deposit => await FindAsync(AuthorizationLogs.Used(Chain.Token.Address, terms.Payer.Memory, deposit.Nonce)),
                BatchOperation.StartWithdrawal => await FindAsync(new(Address, LogFilter.Event("WithdrawInitiated(bytes32,uint128,uint40)"), id)),
                BatchOperation.FinishWithdrawal => await FindAsync(new(Address, LogFilter.Event("WithdrawFinalized(bytes32,address,uint128)"), id)),
                BatchOperation.Payout { Refunds: true } => await FindPayoutAsync()
                    ?? await FindAsync(new(Address, LogFilter.Event("Refunded(bytes32,address,uint128)"), id)),
                _ => await FindPayoutAsync(),
            };

        async Task<EvmLog?> FindPayoutAsync()
        {
            var ids = operation.Channels.Select(channel => Hex.Encode(ChannelIds.Compute(channel.Terms))).ToArray();
            if (await FindAsync(new(Address, [LogFilter.Event("Claimed(bytes32,address,uint128,uint128)"), ids])) is not { } claimed)
            {
                return null;
            }

            var settled = LogFilter.Event("Settled(address,address,address,uint128)");
            var filter = new LogFilter(Address, settled, LogFilter.Address(terms.Receiver.Memory), LogFilter.Address(terms.Token.Memory));
            return await _node.Logs.SearchForwardAsync(filter, claimed.Block, block.Number).FirstOrDefaultAsync();
        }

        Task<EvmLog?> FindAsync(LogFilter filter) => _node.Logs.FindRecentAsync(filter, block.Number);
    }
}
