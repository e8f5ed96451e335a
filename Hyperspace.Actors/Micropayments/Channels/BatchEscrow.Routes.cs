using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The part of the escrow that submits transactions. It tries three routes in order: the facilitator, this peer's wallet, and the counterparty. The
/// contract executes each signed call at most once, so trying the next route is safe even if the previous one is merely slow.
/// </summary>
internal sealed partial class BatchEscrow
{
    private const int MaxIntentsPerStep = 100;

    /// <summary>Tries each submission route until the escrow's state changes. Returns null on success, or a result that explains why no route worked.</summary>
    /// <remarks>The transaction hashes that the routes report are added to <paramref name="hashes"/>.</remarks>
    private async Task<EscrowResult?> SendAsync(BatchOperation operation, BatchStep step, BatchState state, bool isPeerOnly, List<string> hashes)
    {
        var calls = step.Calls;
        var data = step.PayerCall;
        if (calls is not null)
        {
            calls = _signer.Sign(calls);
            data = BatchContract.Encode(calls);
        }

        var (gas, revert) = await SimulateAsync(data!).ConfigureAwait(false);
        if (revert is not null && step.Calls is { Deposit: null })
        {
            var remaining = await RemoveRevertingAsync(step.Calls, state).ConfigureAwait(false);
            if (remaining is { } rest)
            {
                calls = rest.Calls;
                data = BatchContract.Encode(rest.Calls);
                gas = rest.Gas;
                revert = null;
            }
        }

        if (revert is not null)
        {
            if (await HasProgressedAsync(operation, state).ConfigureAwait(false))
            {
                return null;
            }

            return await ExplainRevertAsync(operation, calls, revert).ConfigureAwait(false);
        }

        var problems = new List<string>();
        foreach (var route in GetRoutes(operation, calls, data!, gas, state, isPeerOnly))
        {
            var attempt = await route().ConfigureAwait(false);
            if (attempt.Hash is { } hash)
            {
                hashes.Add(hash);
            }

            if (await HasProgressedAsync(operation, state, attempt.MayBeSent ? _services.Timeouts.Inclusion : default).ConfigureAwait(false))
            {
                return null;
            }

            problems.Add(attempt.Problem);
        }

        if (calls is not null && Chain.FacilitatorUrl is null)
        {
            problems.Add("A facilitator can pay the gas instead: set facilitatorUrl in chains.json.");
        }

        return Stalled(operation, string.Join(' ', problems));
    }

    /// <summary>Returns the available submission routes in order of preference.</summary>
    private List<Func<Task<Attempt>>> GetRoutes(BatchOperation operation, BatchCalls? calls, byte[] data, ulong gas, BatchState state, bool isPeerOnly)
    {
        var routes = new List<Func<Task<Attempt>>>();
        if (!isPeerOnly && calls is not null && Chain.FacilitatorUrl is not null)
        {
            routes.Add(() => SendToFacilitatorAsync(operation, calls, state));
        }

        if (!isPeerOnly)
        {
            routes.Add(() => SendFromWalletAsync(operation, calls, data, gas, state));
        }

        if (calls is not null && operation.Channels.Select(channel => channel.CounterpartyPeerId).Distinct().ToList() is [{ } peer])
        {
            routes.Add(() => SendToPeerAsync(peer, calls));
        }

        return routes;
    }

    private async Task<Attempt> SendToFacilitatorAsync(BatchOperation operation, BatchCalls calls, BatchState state)
    {
        // A facilitator requires a voucher above the claimed total with a deposit. One micro-unit more exposes the least.
        var voucher = operation switch
        {
            BatchOperation.Deposit deposit => deposit.Voucher ?? _signer.SignVoucher(calls.Terms, (ulong)state.First.Settled + 1),
            _ => ((BatchOperation.Payout)operation).Claims[0].Voucher,
        };
        var reply = await BatchFacilitator.SendAsync(Chain, calls, voucher, _services.Time).ConfigureAwait(false);
        _services.Observer?.RecordEscrowCall(Chain, reply);
        return new Attempt(
            reply.Error ?? "The facilitator reported success, but the chain does not show the transaction.",
            reply.MayHaveSubmitted,
            reply.TransactionHash
        );
    }

    private async Task<Attempt> SendFromWalletAsync(BatchOperation operation, BatchCalls? calls, byte[] data, ulong gas, BatchState state)
    {
        var (intentId, isPending) = await FindIntentAsync(calls, data, state).ConfigureAwait(false);
        if (!isPending)
        {
            var problem = await ReserveGasAsync(operation, gas, state).ConfigureAwait(false);
            if (problem is not null)
            {
                return new Attempt(problem, MayBeSent: false);
            }
        }

        var result = await _services.Submitter.RunAsync(intentId, Chain.ChainId, Address, data).ConfigureAwait(false);
        return new Attempt(
            result.Refusal?.Message ?? "The node does not show the effect of a confirmed transaction.",
            MayBeSent: result.Refusal is null,
            result.TransactionHash
        );
    }

    /// <summary>Checks the wallet's gas, and charges a payout that earns little to the strangers' quota. Returns the problem, or null on success.</summary>
    private async Task<string?> ReserveGasAsync(BatchOperation operation, ulong gas, BatchState state)
    {
        var price = await _node.GetGasPriceAsync(CancellationToken.None).ConfigureAwait(false);
        if (await CheckGasAsync(gas, price).ConfigureAwait(false) is { } lack)
        {
            return lack;
        }

        if (operation is not BatchOperation.Payout payout || _services.Quotas is not { } quotas)
        {
            return null;
        }

        // A refund costs a stranger nothing, so strangers could otherwise empty the wallet by depositing and closing repeatedly.
        var needsQuota =
            payout.GetEarnedMicro(state) < ChannelLimits.MinRelayedMicro
            && payout.Channels.All(channel => channel.CounterpartyPeerId is not { } peer || quotas.IsStranger(peer));
        if (!needsQuota)
        {
            return null;
        }

        var refusal = await quotas.RelayGas.TakeAsync(gas).ConfigureAwait(false);
        return refusal?.Message;
    }

    private async Task<Attempt> SendToPeerAsync(string peer, BatchCalls calls)
    {
        try
        {
            var frame = await _services.Call(PeerId.Parse(peer), RpcMethods.EscrowRelay, calls.ToByteArray(), ChannelLimits.ChainTimeout).ConfigureAwait(false);
            return EscrowRelayReply.Parser.ParseFrom(frame.Span).RefusedMessage.Length > 0
                ? new Attempt("The other peer declined to pay the gas.", MayBeSent: false)
                : new Attempt("The other peer agreed to pay the gas, but the chain does not show the transaction yet.", MayBeSent: true);
        }
        catch (Exception e) when (e is RpcException or InvalidProtocolBufferException)
        {
            return new Attempt("The other peer could not be asked to pay the gas.", MayBeSent: false);
        }
    }

    /// <summary>
    /// Returns the intent ID for a transaction: the ID of its pending intent, or else an unused ID. Finished intents are skipped, because they did not
    /// complete the step.
    /// </summary>
    private async Task<(string IntentId, bool IsPending)> FindIntentAsync(BatchCalls? calls, byte[] data, BatchState state)
    {
        // The call data of a payout is always the same, so the ID also depends on the total that was paid out before.
        var paidOut = calls is { Deposit: null, Claims.Count: 0, Refund: null } ? state.PaidOut : 0;
        var key = Hex.Encode(Keccak256.Hash([.. data, .. AbiValue.Number(paidOut).Encoded]));
        for (var attempt = 1; ; attempt++)
        {
            var id = $"batch-{Chain.ChainId}-{key}-{attempt}";
            var status = await _services.Submitter.GetStatusAsync(id).ConfigureAwait(false);
            if (status is null or ChainIntentStatus.Pending || attempt == MaxIntentsPerStep)
            {
                return (id, status is not null);
            }
        }
    }

    private Task<string?> CheckGasAsync(ulong gas, GasPrice price) =>
        GasFunds.CheckAsync(_node, _services.Wallet.Address, Chain.ChainId, gas, price, CancellationToken.None);

    private async Task<(ulong Gas, string? Revert)> SimulateAsync(byte[] data)
    {
        try
        {
            return (await _node.EstimateGasAsync(_services.Wallet.Address, Address, data, CancellationToken.None).ConfigureAwait(false), null);
        }
        catch (EvmRpcException e) when (e.IsRevert)
        {
            return (0, e.Message);
        }
    }

    /// <summary>
    /// Removes the calls that the contract would revert, and signs the rest. Returns null if no call remains. This prevents one bad voucher, or one payer
    /// that the token has blocked, from delaying the other claims until their payers withdraw.
    /// </summary>
    private async Task<(BatchCalls Calls, ulong Gas)?> RemoveRevertingAsync(BatchCalls calls, BatchState state)
    {
        (BatchCalls Calls, ulong Gas)? kept = null;
        async Task TryAsync(Action<BatchCalls> add)
        {
            var more = kept?.Calls.Clone() ?? new BatchCalls { Terms = calls.Terms };
            add(more);
            more = _signer.Sign(more);
            if (await SimulateAsync(BatchContract.Encode(more)).ConfigureAwait(false) is (var gas, null))
            {
                kept = (more, gas);
            }
        }

        foreach (var claim in calls.Claims)
        {
            await TryAsync(more => more.Claims.Add(claim)).ConfigureAwait(false);
        }

        if (calls.Refund is not null)
        {
            await TryAsync(more => more.Refund = calls.Refund).ConfigureAwait(false);
        }

        if (kept?.Calls.Claims.Count > 0 || state.First.AwaitingPayout > 0)
        {
            await TryAsync(more => more.Settle = true).ConfigureAwait(false);
        }

        return kept;
    }

    private async Task<EscrowResult> ExplainRevertAsync(BatchOperation operation, BatchCalls? calls, string revert)
    {
        if (calls?.Deposit is { } deposit)
        {
            var balance = await _reader.GetTokenBalanceAsync(calls.Terms.Payer.Memory, CancellationToken.None).ConfigureAwait(false);
            if (balance < deposit.AmountMicro)
            {
                var payer = Hex.Checksummed(calls.Terms.Payer.Span);
                return Stalled(operation, $"The payer's wallet holds only {BatchOperation.Format((ulong)balance)}. Send tokens to {payer}.");
            }
        }

        // Every other reason depends on state that can change.
        return calls is { Claims.Count: > 0 } && revert is "InvalidSignature" or "ClaimExceedsCeiling"
            ? EscrowResult.Failed($"The escrow contract rejects the vouchers of {calls.Claims.Count} of the channels ({revert}). They were not claimed.")
            : Stalled(operation, $"The escrow contract would reject the transaction: {revert}.");
    }

    private static EscrowResult Stalled(BatchOperation operation, string reason) => EscrowResult.Pending($"The {operation.Name} is pending. {reason}");

    /// <summary>The outcome of one route.</summary>
    /// <param name="Problem">The message to report if the escrow's state does not change.</param>
    /// <param name="MayBeSent">Whether a transaction may have been sent. If true, the caller waits before trying the next route.</param>
    /// <param name="Hash">The transaction hash that the route reported, or null. It is unverified.</param>
    private sealed record Attempt(string Problem, bool MayBeSent, string? Hash = null);
}
