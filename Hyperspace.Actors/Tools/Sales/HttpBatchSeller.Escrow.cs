using System.Text;
using System.Text.Json.Nodes;
using Akka.Event;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Sales;

/// <content>Deposits and refunds. Every method requires the channel's lock.</content>
internal sealed partial class HttpBatchSeller
{
    private readonly SponsoredTransactions _sponsored = new(time);

    // Full refunds have their own limits, so that a deposit that used up the other limits can still be refunded.
    private readonly SponsoredTransactions _fullRefunds = new(time);

    /// <summary>
    /// Reads a channel from the chain, and applies the deposit limits if the channel is new. A client can fund a channel directly on chain, but each
    /// channel can cost this peer uncharged failed calls and the gas for a refund. Such a deposit must therefore meet the usual minimum, and counts toward
    /// the daily transaction limits.
    /// </summary>
    private async Task<Reply<PayeeChannelView>> AdmitChannelAsync(BatchSale sale, Reply<PayeeChannelView> known)
    {
        if (known.Refusal?.Code != ErrorCodes.ChannelNotFound)
        {
            return known.IsRefused ? known : await ReadChannelAsync(sale).ConfigureAwait(false);
        }

        var (state, refusal) = await ReadEscrowAsync(sale).ConfigureAwait(false);
        return refusal is not null ? refusal
            : IsEmpty(state) ? DescribeEmpty(sale, state)
            : state!.Deposit < BatchLimits.MinDepositMicro
                ? new Refusal(
                    ErrorCodes.ChannelRefused,
                    $"The channel's deposit is below the minimum of {new Amount(BatchLimits.MinDepositMicro, sale.Offer.Price.Currency)}. "
                        + "Nothing was charged. Add to the deposit on chain, or use another salt."
                )
            : !_sponsored.TryAcquire(sale.Payment.PayerId.Value) ? new Refusal(ErrorCodes.RateLimited, DescribeLimit("pay with the exact scheme"))
            : await ReadChannelAsync(sale).ConfigureAwait(false);
    }

    /// <summary>Reads a channel's current state from the chain. For a channel without funds, returns its state but does not open it.</summary>
    private async Task<Reply<PayeeChannelView>> ReadChannelAsync(BatchSale sale)
    {
        var payment = sale.Payment;
        var open = new PayeeChannelCommands.OpenBatch(payment.ChannelId, payment.Terms, payment.Voucher);
        var opened = await GetOwnChannelAsync(sale, open, ChannelLimits.ChainTimeout + ChannelLimits.AskTimeout).ConfigureAwait(false);
        if (opened.Refusal?.Code != ErrorCodes.ChannelRefused)
        {
            return opened;
        }

        var (state, refusal) = await ReadEscrowAsync(sale).ConfigureAwait(false);
        return refusal is null && IsEmpty(state) ? DescribeEmpty(sale, state) : refusal ?? opened.Refusal;
    }

    private async Task<(EscrowChannel? State, Refusal? Refusal)> ReadEscrowAsync(BatchSale sale)
    {
        using var deadline = new CancellationTokenSource(ChannelLimits.ChainTimeout, time);
        return await sale.Escrow.ReadAsync(new EscrowTarget(sale.Payment.ChannelId, sale.Payment.Terms), deadline.Token).ConfigureAwait(false);
    }

    private static bool IsEmpty(EscrowChannel? state) =>
        state is null || (state.Deposit <= state.Settled && state.CloseRequestedAt == 0 && state.Settled <= Amount.MaxMicroUnits);

    private static PayeeChannelView DescribeEmpty(BatchSale sale, EscrowChannel? state)
    {
        var payment = sale.Payment;
        var (claimed, zero) = (new Amount((ulong)(state?.Settled ?? 0), sale.Offer.Price.Currency), Amount.Zero(sale.Offer.Price.Currency));
        return new PayeeChannelView(payment.ChannelId, payment.PayerId, Open: true, claimed, claimed, claimed, 0, RequestPaid: false, zero)
        {
            Settled = claimed,
        };
    }

    // A peer pays over RPC. Its channel is refused here, so that a third party that has seen one of its vouchers learns and changes nothing.
    private async Task<Reply<PayeeChannelView>> GetOwnChannelAsync(BatchSale sale, IPayeeChannelMessage message, TimeSpan? timeout = null)
    {
        var reply = await AskChannelAsync<PayeeChannelView>(message, timeout).ConfigureAwait(false);
        return reply.Value is { } channel && channel.PayerPeerId != sale.Payment.PayerId
            ? new Refusal(ErrorCodes.OperationDenied, "This channel is reserved for calls over the peer-to-peer protocol. Use another salt to pay over HTTP.")
            : reply;
    }

    private static SaleResponse RefuseChannel(BatchSale sale, Refusal refusal) =>
        refusal.Code is ErrorCodes.ChannelRefused or ErrorCodes.OperationDenied
            ? sale.Reject(new("channel_not_found", refusal.Message))
            : SaleResponses.Refused(refusal);

    private async Task<SaleResponse> DepositAndRunAsync(BatchSale sale, BatchCall call, PayeeChannelView channel, BatchDeposit deposit)
    {
        // The client missed the response to an earlier deposit. Executing this one too would lock twice the amount that the client intended.
        var (payment, total) = (sale.Payment, channel.Deposit.MicroUnits + deposit.AmountMicro);
        if (channel.Deposit.MicroUnits >= Math.Max(channel.Spent.MicroUnits + deposit.AmountMicro, payment.Voucher.CumulativeMicro))
        {
            return await RunAsync(sale, call, channel, new BatchTransfer(0, null)).ConfigureAwait(false);
        }

        if (await AdmitDepositAsync(sale, deposit).ConfigureAwait(false) is { } rejected)
        {
            return rejected;
        }

        var result = await sale
            .Escrow.SubmitDepositAsync(new EscrowTarget(payment.ChannelId, payment.Terms), deposit, payment.Voucher, total)
            .ConfigureAwait(false);
        if (result.IsFailed)
        {
            return sale.Reject(new("deposit_transaction_failed", $"{result.Refusal!.Message} Nothing was charged."));
        }

        // The chain's state decides, so a pending deposit that has arrived in the meantime counts.
        if (await ReadChannelAsync(sale).ConfigureAwait(false) is { Value: { Open: true } funded } && funded.Deposit.MicroUnits >= total)
        {
            return await RunAsync(sale, call, funded, new BatchTransfer(deposit.AmountMicro, result.TransactionHash)).ConfigureAwait(false);
        }

        log.Warning("The deposit of x402 client {0} is not confirmed. {1}", payment.PayerId, result.Refusal?.Message ?? "The channel could not be read.");
        return SaleResponses.Refused(
            new Refusal(
                ErrorCodes.PaymentPending,
                "The deposit is not confirmed on chain, so the tool was not run and nothing was charged. If the deposit arrives later, it stays in your "
                    + "channel, where you can spend it or request a refund. Try again, or pay with the exact scheme."
            )
        );
    }

    /// <summary>Validates a deposit before gas is spent on it. Returns the response that rejects the deposit, or null if it may be executed.</summary>
    private async Task<SaleResponse?> AdmitDepositAsync(BatchSale sale, BatchDeposit deposit)
    {
        var (payment, currency) = (sale.Payment, sale.Offer.Price.Currency);
        if (sale.Offer.ValidateDeposit(payment.Terms, deposit, time.GetUtcNow()) is { } invalid)
        {
            return sale.Reject(invalid);
        }

        try
        {
            var balance = await funds.GetBalanceAsync(payment.Terms.ChainId, currency, Hex.Encode(payment.Terms.Payer.Span)).ConfigureAwait(false);
            if (balance.MicroUnits < deposit.AmountMicro)
            {
                return sale.Reject(
                    new("insufficient_balance", $"The deposit is {new Amount(deposit.AmountMicro, currency)}, but the payer's wallet holds only {balance}.")
                );
            }
        }
        catch (IOException)
        {
            return SaleResponses.Refused(
                new Refusal(
                    ErrorCodes.PeerUnreachable,
                    "Could not check the payer's balance because the chain is unreachable. Nothing was deposited. Try again."
                )
            );
        }

        if (!_sponsored.TryAcquire(payment.PayerId.Value))
        {
            return SaleResponses.Refused(new Refusal(ErrorCodes.RateLimited, DescribeLimit("pay with the exact scheme")));
        }

        // A deposit in a channel that is refused afterwards could be recovered only with a withdrawal.
        var admit = new ChannelListCommands.AdmitPayee(payment.ChannelId, payment.PayerId.Value, Amount.Zero(currency));
        return (await AskAsync<ChannelListed>(registry.Get<ActorKeys.Channels>(), admit).ConfigureAwait(false)).Refusal is { } refusal
            ? RefuseChannel(sale, refusal with { Message = $"{refusal.Message} Nothing was deposited." })
            : null;
    }

    private async Task<SaleResponse> RefundAsync(BatchSale sale)
    {
        var known = await GetOwnChannelAsync(sale, new PayeeChannelCommands.Get(sale.Payment.ChannelId, null)).ConfigureAwait(false);
        var (payment, read) = (sale.Payment, await AdmitChannelAsync(sale, known).ConfigureAwait(false));
        if (read.Value is not { } before)
        {
            return RefuseChannel(sale, read.Refusal!);
        }

        if (before.Deposit <= before.Spent)
        {
            return sale.Reject(new("refund_no_balance", "The channel has no unspent deposit. Nothing was refunded."));
        }

        if (payment.Voucher.CumulativeMicro != before.Spent.MicroUnits)
        {
            return await CorrectAsync(sale, before).ConfigureAwait(false);
        }

        // A full refund needs a limit too, because the client can refill the channel with one micro-unit through any facilitator.
        var isPartial = payment.RefundMicro < before.Deposit.MicroUnits - before.Spent.MicroUnits;
        if (!(isPartial ? _sponsored : _fullRefunds).TryAcquire(payment.PayerId.Value))
        {
            return sale.Reject(new("refund_amount_invalid", DescribeLimit(isPartial ? "request a full refund" : "withdraw from the escrow")));
        }

        var close = new PayeeChannelCommands.Close(payment.ChannelId, payment.PayerId, payment.Voucher) { RefundMicro = payment.RefundMicro };
        var begun = await AskChannelAsync<IPayeeChannelReply>(close).ConfigureAwait(false);
        if (begun.Value is not PayeeChannelView)
        {
            return sale.Reject(new("refund_transaction_failed", begun.Refusal?.Message ?? ((VoucherRefused)begun.Value!).Message));
        }

        var ended = await AskChannelAsync<PayeeChannelView>(new PayeeChannelCommands.AwaitClose(payment.ChannelId), BatchLimits.RefundTimeout)
            .ConfigureAwait(false);
        if (ended.Value is not { Phase: not ChannelPhase.Closing } after)
        {
            return sale.Reject(new("channel_busy", "The refund is not confirmed on chain yet. This peer keeps trying, so do not request it again."));
        }

        var refunded = new BatchTransfer(before.Deposit.MicroUnits - Math.Min(before.Deposit.MicroUnits, after.Deposit.MicroUnits), after.TransactionHash);
        var body = new JsonObject { ["channelId"] = payment.ChannelId.Value, ["refundedMicro"] = refunded.AmountMicro };
        return new SaleResponse(
            200,
            [("Cache-Control", "no-store"), sale.CreateReceipt(after, chargedMicro: null, refunded)],
            "application/json",
            Encoding.UTF8.GetBytes(body.ToJsonString())
        );
    }

    private static string DescribeLimit(string alternative) =>
        $"This peer has reached its daily limit of deposits or refunds ({BatchLimits.TransactionsPerPayerAndDay} per payer, "
        + $"{BatchLimits.TransactionsPerDay} in total). No tokens moved. Try again after midnight UTC, or {alternative}.";
}
