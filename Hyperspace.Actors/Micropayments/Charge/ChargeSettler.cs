using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Chain;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>The result of one attempt to settle a payment.</summary>
internal abstract record SettlementStep
{
    /// <summary>The facilitator may have submitted the payment. The hash is null if it reported no new transaction.</summary>
    public sealed record Sent(string? TransactionHash) : SettlementStep;

    /// <summary>The payment cannot be submitted or checked now. It stays unsettled.</summary>
    public sealed record Stalled(string Problem) : SettlementStep;

    /// <summary>The wallet's transaction will never execute, but a new transaction would.</summary>
    public sealed record Dropped : SettlementStep;

    /// <summary>The payment's status on chain. <paramref name="IsExpired"/> is true if it failed only because this peer did not submit it in time.</summary>
    public sealed record Observed(ChainIntentView View, bool IsExpired = false) : SettlementStep;
}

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
    private static readonly FacilitatorReply NotExecuted = new("The chain does not show the facilitator's transaction.", null, MayHaveSubmitted: false)
    {
        Fault = FacilitatorFault.Unavailable,
    };

    /// <summary>The routes that learn from the facilitator's answers, or null if the process has none.</summary>
    public PaymentRoutes? Routes { get; init; }

    /// <summary>Submits a payment, or checks on an earlier submission. It does not wait for confirmations, so the caller repeats it.</summary>
    /// <param name="payment">The payment.</param>
    /// <param name="sentAt">The time of the payment's latest <see cref="SettlementStep.Sent"/>, or null.</param>
    /// <exception cref="IOException">The chain cannot be queried.</exception>
    public async Task<SettlementStep> AdvanceAsync(ChargePayment payment, DateTimeOffset? sentAt)
    {
        var authorization = payment.Authorization;
        if (chains?.Find(authorization.ChainId) is not { } chain || nodes?.FindNode(authorization.ChainId) is not { } node)
        {
            return new SettlementStep.Observed(await SendFromWalletAsync(payment));
        }

        var attempt = new Attempt(payment, chain, node, new ChargeChainReader(node, authorization, payment.Micro), WasSent: sentAt is not null);
        if (time.GetUtcNow() - sentAt < timeouts.ConfirmationTimeout)
        {
            return await ConfirmAsync(attempt) ?? attempt.Observe(ChainIntentStatus.Pending);
        }

        if (await UsesFacilitatorAsync(payment, chain.Options) && await SendToFacilitatorAsync(attempt) is { } step)
        {
            return step;
        }

        var view = await SendFromWalletAsync(payment);
        if (view.Status == ChainIntentStatus.Rejected && await CanResendAsync(attempt))
        {
            return new SettlementStep.Dropped();
        }

        return view.Status is ChainIntentStatus.Reverted or ChainIntentStatus.Rejected
            ? await ExplainFailureAsync(attempt, view.Error)
            : new SettlementStep.Observed(view);
    }

    // Another program can take the nonce of the wallet's transaction, which is not the payer's fault.
    private static async Task<bool> CanResendAsync(Attempt attempt)
    {
        var (gas, revert) = await attempt.Reader.SimulateAsync();
        var (_, data) = ChargeTransactionBuilder.CreateCall(attempt.Payment.Authorization, attempt.Payment.Micro);
        return revert is null && GasFunds.CheckLimit(Hex.Parse(data), gas) is null;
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
    private async Task<SettlementStep?> SendToFacilitatorAsync(Attempt attempt)
    {
        var payment = attempt.Payment;
        var chain = attempt.Chain.Options;
        var (gas, revert) = await attempt.Reader.SimulateAsync();
        if (revert is not null)
        {
            return await ExplainFailureAsync(attempt, revert);
        }

        if (chain.FacilitatorUrl is null)
        {
            var settler = payment.Authorization.Settler;
            return new SettlementStep.Stalled($"Only the facilitator {settler} can settle the payment. Restore its facilitatorUrl in chains.json.");
        }

        var routes = Routes?.For(chain);
        if (attempt.WasSent && await CheckWalletAsync(attempt, gas) is null)
        {
            return null;
        }

        var problem = "The facilitator is limiting this peer's requests.";
        if (routes is null || time.GetUtcNow() >= routes.State.History.BusyUntil)
        {
            var (payload, requirements) = ChargeTransactionBuilder.CreateFacilitatorRequest(payment, chain.Token);
            var reply = await new FacilitatorClient(chain, time).SettleAsync(payload, requirements, default);
            if (reply.Fault != FacilitatorFault.None || attempt.WasSent)
            {
                routes?.RecordRefusal(payment.ToRouteQuery(), reply.Fault == FacilitatorFault.None ? NotExecuted : reply);
            }

            // The hash of a failed repetition must not replace that of the first transaction, which may still execute.
            if (reply.MayHaveSubmitted)
            {
                return new SettlementStep.Sent(reply.Error is null ? reply.TransactionHash : payment.TransactionHash ?? reply.TransactionHash);
            }

            problem = reply.Error!;
        }

        return await CheckWalletAsync(attempt, gas) is { } obstacle ? new SettlementStep.Stalled($"{problem} {obstacle}") : null;
    }

    /// <summary>Returns the reason that the wallet cannot submit a payment, or null if it can.</summary>
    private async Task<string?> CheckWalletAsync(Attempt attempt, ulong gas)
    {
        var authorization = attempt.Payment.Authorization;
        var node = attempt.Node;
        return authorization.Settler is null
            ? await GasFunds.CheckAsync(node, wallet, authorization.ChainId, gas, await node.GetGasPriceAsync(default), default)
            : "No other account can settle an upto payment.";
    }

    /// <summary>Determines why the chain rejects a payment: it was already executed, it has expired, or its payer has defaulted.</summary>
    private async Task<SettlementStep> ExplainFailureAsync(Attempt attempt, string? error)
    {
        // Another account may have submitted the same authorization first.
        if (await ConfirmAsync(attempt) is { } executed)
        {
            return executed;
        }

        // A chain without confirmations is a development chain, whose latest block can be old.
        var payment = attempt.Payment;
        var authorization = payment.Authorization;
        var block = await attempt.Node.Confirmed.GetAsync(default);
        var now = time.GetUtcNow();
        var chainTime = attempt.Chain.Options.Confirmations == 0 ? Math.Max(block.Time, (ulong)now.ToUnixTimeSeconds()) : block.Time;
        if (chainTime <= authorization.ValidBefore)
        {
            // The servers behind one URL can disagree for a while about an expiry or a used nonce. Neither is the payer's default.
            var mayHaveExpired = Math.Max(chainTime, (ulong)now.ToUnixTimeSeconds()) + ChargeState.ClockSkew.TotalSeconds >= authorization.ValidBefore;
            return mayHaveExpired || (MayBeUsed(payment, error) && await IsFundedAsync(attempt))
                ? attempt.Observe(ChainIntentStatus.Pending)
                : attempt.Observe(ChainIntentStatus.Rejected, error: error);
        }

        if (await attempt.Reader.IsNonceUsedAsync(block))
        {
            return attempt.Observe(ChainIntentStatus.Pending);
        }

        // An earlier attempt failed through the payer's fault. The expiry excuses that only if the payer has added funds since.
        var isExcused = payment.Attempt == 0 || await IsFundedAsync(attempt);
        return attempt.Observe(ChainIntentStatus.Rejected, error: ChargeEvents.Failed.ExpiredReason) with { IsExpired = isExcused };
    }

    // Permit2 passes on the error of a payer's own contract, so only the token's text is trusted.
    private static bool MayBeUsed(ChargePayment payment, string? error) =>
        payment.TransactionHash is not null
        || (payment.Authorization.Settler is null && error?.EndsWith("authorization is used or canceled", StringComparison.Ordinal) == true);

    private static async Task<bool> IsFundedAsync(Attempt attempt) =>
        await attempt.Chain.GetTokenBalanceAsync(Hex.Parse(attempt.Payment.Authorization.From), default) >= attempt.Payment.Micro;

    /// <summary>Returns the status of a payment whose nonce is used, or null if the nonce is unused.</summary>
    private async Task<SettlementStep?> ConfirmAsync(Attempt attempt)
    {
        var payment = attempt.Payment;
        var reader = attempt.Reader;
        if (!await reader.IsNonceUsedAsync())
        {
            return null;
        }

        var block = await attempt.Node.Confirmed.GetAsync(default);
        if (!await reader.IsNonceUsedAsync(block))
        {
            return attempt.Observe(ChainIntentStatus.Pending);
        }

        var since = (ulong)(payment.AcceptedAt - ChargeState.MaxStartDelay).ToUnixTimeSeconds();
        if (await reader.FindTransactionAsync(payment.TransactionHash, since, block) is not { } hash)
        {
            return attempt.Observe(ChainIntentStatus.Rejected, error: "The authorization's nonce was canceled or used for another transfer.");
        }

        if (attempt.WasSent)
        {
            Routes?.For(attempt.Chain.Options).RecordSettlement(payment.ToRouteQuery());
        }

        return attempt.Observe(ChainIntentStatus.Confirmed, hash);
    }

    private async Task<ChainIntentView> SendFromWalletAsync(ChargePayment payment)
    {
        var (to, data) = ChargeTransactionBuilder.CreateCall(payment.Authorization, payment.Micro);
        var reply = await AskChainAsync(new ChainCommands.Submit(payment.IntentId, payment.Authorization.ChainId, to, data));
        if (reply.Value is { Status: ChainIntentStatus.Pending })
        {
            reply = await AskChainAsync(new ChainCommands.Await(payment.IntentId, timeouts.WalletWait), timeouts.WalletWait);
        }

        return reply.Value ?? throw new IOException(reply.Refusal!.Message);
    }

    private async Task<Reply<ChainIntentView>> AskChainAsync(object command, TimeSpan wait = default) =>
        Reply<ChainIntentView>.FromMessage(await registry.Get<ActorKeys.Chain>().AskAsync<object>(command, wait + timeouts.SubmitTimeout));

    private sealed record Attempt(ChargePayment Payment, IChainReader Chain, IEvmNode Node, ChargeChainReader Reader, bool WasSent)
    {
        public SettlementStep.Observed Observe(ChainIntentStatus status, string? hash = null, string? error = null) =>
            new(new ChainIntentView(Payment.IntentId, Payment.Authorization.ChainId, status, hash, null, null, null, error));
    }
}
