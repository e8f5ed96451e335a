using Google.Protobuf;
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
            var logs = await GetOperationLogsAsync();
            return logs.LastOrDefault().Hash;
        }
        catch (IOException)
        {
            // The hash is informational, and some nodes serve no logs.
            return null;
        }

        async Task<List<(ulong Block, string Hash)>> GetOperationLogsAsync()
        {
            switch (operation)
            {
                case BatchOperation.Deposit deposit:
                    return await GetLogsAsync(Chain.Token.Address, "AuthorizationUsed(address,bytes32)", ToTopic(terms.Payer), Hex.Encode(deposit.Nonce));
                case BatchOperation.StartWithdrawal:
                    return await GetLogsAsync(Address, "WithdrawInitiated(bytes32,uint128,uint40)", id);
                case BatchOperation.FinishWithdrawal:
                    return await GetLogsAsync(Address, "WithdrawFinalized(bytes32,address,uint128)", id);
                case BatchOperation.Payout payout:
                    var paid = await GetPayoutAsync();
                    if (paid.Count == 0 && payout.Refunds)
                    {
                        return await GetLogsAsync(Address, "Refunded(bytes32,address,uint128)", id);
                    }

                    return paid;
                default:
                    return [];
            }
        }

        async Task<List<(ulong Block, string Hash)>> GetPayoutAsync()
        {
            var ids = operation.Channels.Select(channel => Hex.Encode(ChannelIds.Compute(channel.Terms))).ToArray();
            if (await GetLogsAsync(Address, "Claimed(bytes32,address,uint128,uint128)", [ids]) is not [.., var claimed])
            {
                return [];
            }

            var settled = await GetLogsAsync(Address, "Settled(address,address,address,uint128)", ToTopic(terms.Receiver), ToTopic(terms.Token));
            return [.. settled.Where(log => log.Block >= claimed.Block).Take(1)];
        }

        Task<List<(ulong Block, string Hash)>> GetLogsAsync(ReadOnlyMemory<byte> contract, string signature, params object[] topics) =>
            _node.GetLogsAsync(contract, block.Number, [Hex.Encode(Keccak256.Hash(System.Text.Encoding.ASCII.GetBytes(signature))), .. topics]);

        static string ToTopic(ByteString address) => Hex.Encode(AbiValue.Fixed(address.Span).Encoded);
    }
}
