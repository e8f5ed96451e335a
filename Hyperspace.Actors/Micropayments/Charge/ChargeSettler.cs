using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Chain;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>
/// Settles charges through the chain's facilitator, or else with a transaction from this peer's wallet. The outcome is always read from the chain. An
/// authorization executes at most once, so a settlement can safely be retried on either route. This type is stateless.
/// </summary>
internal sealed class ChargeSettler(
    IChains? chains,
    IEvmNodes? nodes,
    ReadOnlyMemory<byte> wallet,
    IReadOnlyActorRegistry registry,
    ChargeTimeouts timeouts,
    TimeProvider time
)
{
    /// <summary>Submits a payment and waits a limited time for it to become final.</summary>
    /// <exception cref="IOException">The payment cannot be submitted now. It stays unsettled.</exception>
    public async Task<ChainIntentView> SettleAsync(ChargePayment payment)
    {
        var authorization = payment.Authorization;
        if (chains?.Find(authorization.ChainId)?.Options is not { } chain || nodes?.FindNode(chain.ChainId) is not { } node)
        {
            return await SendFromWalletAsync(payment);
        }

        var reader = new ChargeChainReader(node, authorization, payment.Micro);
        var usesFacilitator = await UsesFacilitatorAsync(payment, chain);
        if (usesFacilitator && await SendToFacilitatorAsync(payment, chain, node, reader) is { } result)
        {
            return result;
        }

        // The wallet's transaction also fails if another account has submitted the same authorization first.
        var view = await SendFromWalletAsync(payment);
        if (view.Status is ChainIntentStatus.Reverted or ChainIntentStatus.Rejected)
        {
            return await ConfirmAsync(payment, node, reader) ?? view;
        }

        return view;
    }

    private async Task<bool> UsesFacilitatorAsync(ChargePayment payment, ChainOptions chain)
    {
        if (payment.Authorization.Settler is { } settler)
        {
            return settler != Hex.Encode(wallet.Span);
        }

        if (chain.FacilitatorUrl is null)
        {
            return false;
        }

        var intent = await AskChainAsync(new ChainCommands.Get(payment.IntentId));
        return intent is not { Value: { } sent } || GasFunds.IsShortage(sent.Error);
    }

    /// <summary>Submits a payment through the facilitator. Returns null if that failed and the wallet can submit the payment instead.</summary>
    private async Task<ChainIntentView?> SendToFacilitatorAsync(ChargePayment payment, ChainOptions chain, IEvmNode node, ChargeChainReader reader)
    {
        var authorization = payment.Authorization;
        var (gas, revert) = await reader.SimulateAsync();
        if (revert is not null)
        {
            return await ConfirmAsync(payment, node, reader) ?? ToView(payment, ChainIntentStatus.Rejected, error: revert);
        }

        var (payload, requirements) = ChargeTransactionBuilder.CreateFacilitatorRequest(payment, chain.Token);
        if (chain.FacilitatorUrl is not { } url)
        {
            throw new IOException($"Only the facilitator {authorization.Settler} can settle the payment. Restore its facilitatorUrl in chains.json.");
        }

        var reply = await FacilitatorClient.SettleAsync(url, payload, requirements, default);
        if (reply.MayHaveSubmitted && await PollAsync(() => reader.IsNonceUsedAsync()))
        {
            return await ConfirmAsync(payment, node, reader, reply.TransactionHash) ?? ToView(payment, ChainIntentStatus.Pending);
        }

        var obstacle = authorization.Settler is null
            ? await GasFunds.CheckAsync(node, wallet, chain.ChainId, gas, await node.GetGasPriceAsync(default), default)
            : "No other account can settle an upto payment.";
        if (obstacle is not null)
        {
            throw new IOException($"{reply.Error ?? "The facilitator reported success, but the chain does not show the transaction."} {obstacle}");
        }

        return null;
    }

    /// <summary>Returns the outcome of a payment whose nonce is used, or null if the nonce is unused.</summary>
    private async Task<ChainIntentView?> ConfirmAsync(ChargePayment payment, IEvmNode node, ChargeChainReader reader, string? reportedHash = null)
    {
        if (!await reader.IsNonceUsedAsync())
        {
            return null;
        }

        EvmBlock? block = null;
        var isConfirmed = await PollAsync(async () =>
        {
            block = await node.Confirmed.GetAsync(default);
            return await reader.IsNonceUsedAsync(block);
        });
        if (!isConfirmed)
        {
            return ToView(payment, ChainIntentStatus.Pending);
        }

        var since = (ulong)(payment.AcceptedAt - ChargeState.MaxStartDelay).ToUnixTimeSeconds();
        return await reader.FindTransactionAsync(reportedHash, since, block!) is { } hash
            ? ToView(payment, ChainIntentStatus.Confirmed, hash)
            : ToView(payment, ChainIntentStatus.Rejected, error: "The authorization's nonce was canceled or used for another transfer.");
    }

    private async Task<bool> PollAsync(Func<Task<bool>> condition)
    {
        var started = time.GetTimestamp();
        while (!await condition())
        {
            if (time.GetElapsedTime(started) >= timeouts.ConfirmationTimeout)
            {
                return false;
            }

            await Task.Delay(timeouts.CheckInterval, time);
        }

        return true;
    }

    private async Task<ChainIntentView> SendFromWalletAsync(ChargePayment payment)
    {
        var (to, data) = ChargeTransactionBuilder.CreateCall(payment.Authorization, payment.Micro);
        var reply = await AskChainAsync(new ChainCommands.Submit(payment.IntentId, payment.Authorization.ChainId, to, data));
        if (reply.Value is { Status: ChainIntentStatus.Pending })
        {
            reply = await AskChainAsync(new ChainCommands.Await(payment.IntentId, timeouts.ConfirmationTimeout), timeouts.ConfirmationTimeout);
        }

        return reply.Value ?? throw new IOException(reply.Refusal!.Message);
    }

    private async Task<Reply<ChainIntentView>> AskChainAsync(object command, TimeSpan wait = default) =>
        Reply<ChainIntentView>.FromMessage(await registry.Get<ActorKeys.Chain>().AskAsync<object>(command, wait + timeouts.SubmitTimeout));

    private static ChainIntentView ToView(ChargePayment payment, ChainIntentStatus status, string? hash = null, string? error = null) =>
        new(payment.IntentId, payment.Authorization.ChainId, status, hash, null, null, null, error);
}
