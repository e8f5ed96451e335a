using System.Text.Json.Nodes;
using Akka.Event;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Shop;

/// <summary>
/// An x402 <c>batch-settlement</c> voucher, with its deposit or refund request. Requests on a channel run one at a time, and a voucher is accepted only after
/// its call has run. The highest voucher therefore covers only calls that were served, and can safely be used in a claim or a corrective 402 response.
/// </summary>
/// <remarks>Signatures are deterministic, so a retry looks like a new call from a client that lost its state. Only a key identifies a retry.</remarks>
internal sealed class BatchVoucherPayment(HttpShop shop, BatchPayment payment, BatchResponses responses, string tool, string? key)
    : Payment(
        payment.PayerId,
        key is null ? Guid.NewGuid().ToString("N") : ToolResultCache.ComputeFingerprint(payment.ChannelId.Value, key),
        responses.Offer.Price
    )
{
    private readonly ChannelId _id = payment.ChannelId;
    private Reply<PayeeChannelView> _channel;
    private BatchTransfer? _deposit;
    private SaleResponse? _rejection;

    private PaidStreams Channels => shop.Seller.Channels;
    private PayeeChannelView Channel => _channel.Value!;
    private ulong CumulativeMicro => payment.Voucher.CumulativeMicro;

    /// <summary>Serves a request of this scheme, or returns null for any other request. Cancellation stops only the wait for work that has started.</summary>
    public static async Task<SaleResponse?> TryServeAsync(HttpShop shop, SaleRequest request, ToolOrder order, ChargeRoute route, CancellationToken stop)
    {
        // To get a refund, a client sends two GET requests without parameters. The first must receive status 402, and the second carries the refund request.
        var json = request.FindBatchPayment();
        var isInvalid = order.Refusal?.Code == ErrorCodes.InvalidParams;
        var payment = json is null ? null : BatchPayment.Read(json);
        if (isInvalid && request is { IsUnpaid: true, QueryParameters: [] })
        {
            var options = await shop.ListBatchOffersAsync(route.Price).ConfigureAwait(false);
            if (options is [_, ..])
            {
                return BatchResponses.PaymentRequired(Describe(), PaymentProblem.Required(order.Refusal!.Message), order.Refusal.Message, options);
            }
        }

        if (json is null || (order.Refusal is not null && payment is not { IsRefund: true }))
        {
            return null;
        }

        if (payment is null || shop.GetBatchOffers(route.Price).FirstOrDefault(o => o.Chain.ChainId == payment.Terms.ChainId) is not { } offer)
        {
            var problem = payment is null
                ? new BatchProblem("payload_type", "Invalid payment: expected a voucher, a refund request, or a deposit with an erc3009Authorization.")
                : new BatchProblem("network_mismatch", $"Chain {payment.Terms.ChainId} is not offered. Choose an option from this response.");
            var offers = await shop.ListBatchOffersAsync(route.Price).ConfigureAwait(false);
            return BatchResponses.PaymentRequired(Describe(), PaymentProblem.Malformed(problem.Detail), problem.Code, offers);
        }

        var responses = new BatchResponses(Describe(), offer, payment);
        var voucher = new BatchVoucherPayment(shop, payment, responses, order.LedgerName, request.Key);
        var response = offer.Validate(payment) is { } invalid
            ? responses.Reject(invalid)
            : await voucher.ServeAsync(order, stop).WaitAsync(stop).ConfigureAwait(false);
        return response with { ResponseLease = shop.Seller.Responses.Track(voucher.Account, response.Body.Length) };

        X402PaymentRequired Describe() => new(shop.Charges.GetUrl(route), route.Description, "", []);
    }

    public override async ValueTask<Refusal?> ValidateAsync()
    {
        var route = await shop.Routes.FindAsync(payment.Terms.ChainId, new(PaymentScheme.Batch, Authorized.MicroUnits)).ConfigureAwait(false);
        return route.Exists ? null : shop.Routes.Refuse(route.Problem);
    }

    public override ValueTask<bool> WasAcceptedAsync() => new(IsRetry);

    // The voucher of a failed call was not accepted, so the client can use it again, with a new key.
    public override bool IsFinal(ToolOutcome outcome) => key is not null;

    public override async ValueTask<Refusal?> AcceptAsync(bool isRetry)
    {
        if (IsRetry)
        {
            // The result was persisted with the charge. A deposit in the retry is not executed.
            IsUsed = true;
            return null;
        }

        // After a failed charge, the chain must be readable again before the tool does more unpaid work.
        var mustRead = _channel.Value is not { Open: true } || payment.Deposit is not null || CumulativeMicro > Channel.Deposit.MicroUnits;
        if (mustRead || shop.HasFailedCharge.GetValueOrDefault(_id))
        {
            _channel = await AdmitChannelAsync().ConfigureAwait(false);
        }

        _rejection = await CheckVoucherAsync().ConfigureAwait(false);
        if (_rejection is not null)
        {
            return new Refusal(ErrorCodes.PaymentRequired, "The voucher was rejected.");
        }

        // The channel's lock ends with its process, so only the journal can keep a retry from running the tool again.
        IsUsed = isRetry;
        if (key is null || isRetry)
        {
            return null;
        }

        var started = await Channels.AskChannelAsync<PayeeChannelView>(new PayeeChannelCommands.StartUnpaid(_id, RequestId)).ConfigureAwait(false);
        return started.Refusal;
    }

    private async Task<SaleResponse?> CheckVoucherAsync()
    {
        if (_channel.IsRefused)
        {
            return RefuseChannel(_channel.Refusal);
        }

        if (!Channel.Open)
        {
            return Reject("channel_busy", "A refund or withdrawal of this channel is pending. Nothing was charged. Try again when it is complete.");
        }

        var isNextVoucher = CumulativeMicro == Channel.Spent.MicroUnits + payment.PriceMicro;
        if (!isNextVoucher || CumulativeMicro > Channel.Deposit.MicroUnits + (payment.Deposit?.AmountMicro ?? 0))
        {
            return await CorrectAsync().ConfigureAwait(false);
        }

        if (payment.Deposit is { } deposit)
        {
            return await DepositAsync(deposit).ConfigureAwait(false);
        }

        return null;
    }

    public override async ValueTask<Refusal?> SettleAsync(Amount total, PaidOutcome? result = null)
    {
        // A buyer with an idempotency key can fetch the result from another process.
        if (shop.IsDisconnected && key is null)
        {
            return Seller.ShuttingDown;
        }

        var accept = new PayeeChannelCommands.Accept(_id, Payer, RequestId, payment.Voucher, Authorized)
        {
            Tool = tool,
            Served = new(_id, RequestId) { Outcome = result },
        };
        var reply = await Channels.AskChannelAsync<IVoucherReply>(accept).ConfigureAwait(false);
        shop.HasFailedCharge[_id] = reply.Value is not VoucherAccepted;
        if (reply.Value is not VoucherAccepted accepted)
        {
            return reply.Refusal
                ?? new(ErrorCodes.PeerUnreachable, $"The result was withheld because the voucher was not accepted. {PaidStreams.ToRefusal(reply)!.Message}");
        }

        Charged = total;
        _channel = Channel with { Spent = accepted.Spent };
        shop.RecordSale(Account, total.MicroUnits);
        return null;
    }

    public override ValueTask<ToolOutcome> RefundAsync(FailedCall call) =>
        new(new ToolOutcome(call.Outcome) { Refund = ByteString.CopyFromUtf8(X402Settled.ToolFailed) });

    private async Task<SaleResponse> ServeAsync(ToolOrder order, CancellationToken stop)
    {
        using var held = await shop.Locks.EnterAsync(_id, stop).ConfigureAwait(false);
        _channel = await GetOwnChannelAsync(new PayeeChannelCommands.Get(_id, RequestId)).ConfigureAwait(false);
        if (payment.IsRefund)
        {
            return await ReturnDepositAsync().ConfigureAwait(false);
        }

        IsRetry = _channel.Value is { RequestPaid: true };
        var sold = await new Sale(shop.Seller, order, this).RunAsync(CancellationToken.None).ConfigureAwait(false);
        return sold.Value switch
        {
            null => _rejection ?? SaleResponses.Refused(sold.Refusal!),

            // A client records its deposit only if the settlement reports success. Otherwise it would deposit again.
            { Refund.IsEmpty: false } failed when _deposit is null => SaleResponses.Result(
                failed,
                responses.CreateFailure(X402Settled.ToolFailed, "The tool failed. Nothing was charged.")
            ),

            // A receipt advances the client's state, which is correct for a retry only if the client missed the channel's latest response.
            var stored when IsRetry && (CumulativeMicro != Channel.Spent.MicroUnits || Authorized != Channel.RequestCost) => SaleResponses.Result(stored),
            var outcome => SaleResponses.Result(outcome, responses.CreateReceipt(Channel, (IsRetry ? Authorized : Charged).MicroUnits, _deposit)),
        };
    }

    /// <summary>
    /// Reads the channel from the chain, and applies the deposit limits if it is new. A client can fund a channel directly on chain, but each channel can cost
    /// this peer uncharged failed calls and the gas for a refund.
    /// </summary>
    private async Task<Reply<PayeeChannelView>> AdmitChannelAsync()
    {
        if (_channel.Refusal?.Code != ErrorCodes.ChannelNotFound)
        {
            return _channel.IsRefused ? _channel : await ReadChannelAsync().ConfigureAwait(false);
        }

        var (state, unfunded) = await ReadEscrowAsync().ConfigureAwait(false);
        if (unfunded is { } known)
        {
            return known;
        }

        if (state!.Deposit < BatchLimits.MinDepositMicro)
        {
            var tooSmall = $"The channel's deposit is below the minimum of {ToAmount(BatchLimits.MinDepositMicro)}. Nothing was charged.";
            return new Refusal(ErrorCodes.ChannelRefused, $"{tooSmall} Add to it on chain, or use another salt.");
        }

        if (!shop.Sponsored.TryAcquire(Account))
        {
            return new Refusal(ErrorCodes.RateLimited, DescribeLimit("pay with the exact scheme"));
        }

        return await ReadChannelAsync().ConfigureAwait(false);
    }

    /// <summary>Reads the channel's current state from the chain. A channel without funds is not opened.</summary>
    private async Task<Reply<PayeeChannelView>> ReadChannelAsync()
    {
        var open = new PayeeChannelCommands.OpenBatch(_id, payment.Terms, payment.Voucher);
        var opened = await GetOwnChannelAsync(open, ChannelLimits.ChainTimeout + ChannelLimits.AskTimeout).ConfigureAwait(false);
        if (opened.Refusal?.Code != ErrorCodes.ChannelRefused)
        {
            return opened;
        }

        var (_, unfunded) = await ReadEscrowAsync().ConfigureAwait(false);
        return unfunded ?? opened;
    }

    /// <summary>Returns the escrow's state. The second value is null if it holds funds, and otherwise the empty channel or the read's failure.</summary>
    private async Task<(EscrowChannel? State, Reply<PayeeChannelView>? Unfunded)> ReadEscrowAsync()
    {
        using var deadline = new CancellationTokenSource(ChannelLimits.ChainTimeout, shop.Time);
        var (state, refusal) = await shop.GetEscrow(responses.Offer).ReadAsync(new EscrowTarget(_id, payment.Terms), deadline.Token).ConfigureAwait(false);
        if (refusal is null && state is not null && (state.Deposit > state.Settled || state.CloseRequestedAt > 0 || state.Settled > Amount.MaxMicroUnits))
        {
            return (state, default(Reply<PayeeChannelView>?));
        }

        var claimed = ToAmount((ulong)(state?.Settled ?? 0));
        Reply<PayeeChannelView> empty = new PayeeChannelView(_id, Payer, Open: true, claimed, claimed, claimed, Vouchers: 0, RequestPaid: false, ToAmount(0))
        {
            Settled = claimed,
        };
        return (state, refusal ?? empty);
    }

    // A peer pays over RPC. Its channel is refused here, so that a third party that has seen one of its vouchers learns and changes nothing.
    private async Task<Reply<PayeeChannelView>> GetOwnChannelAsync(IPayeeChannelMessage message, TimeSpan? timeout = null)
    {
        var reply = await Channels.AskChannelAsync<PayeeChannelView>(message, timeout).ConfigureAwait(false);
        return reply.Value is { } channel && channel.PayerPeerId != Payer
            ? new Refusal(ErrorCodes.OperationDenied, "This channel is reserved for calls over the peer-to-peer protocol. Use another salt to pay over HTTP.")
            : reply;
    }

    /// <summary>Executes a deposit. Returns the response that rejects it, or null if the channel is funded.</summary>
    private async Task<SaleResponse?> DepositAsync(BatchDeposit deposit)
    {
        // The client missed the response to an earlier deposit. Executing this one too would lock twice the amount that the client intended.
        if (Channel.Deposit.MicroUnits >= Math.Max(Channel.Spent.MicroUnits + deposit.AmountMicro, CumulativeMicro))
        {
            _deposit = new BatchTransfer(0, null);
            return null;
        }

        if (await AdmitDepositAsync(deposit).ConfigureAwait(false) is { } rejected)
        {
            return rejected;
        }

        var total = Channel.Deposit.MicroUnits + deposit.AmountMicro;
        var result = await shop.GetEscrow(responses.Offer)
            .SubmitDepositAsync(new EscrowTarget(_id, payment.Terms), deposit, payment.Voucher, total)
            .ConfigureAwait(false);
        if (result.IsFailed)
        {
            return Reject("deposit_transaction_failed", $"{result.Refusal!.Message} Nothing was charged.");
        }

        // The chain's state decides, so a pending deposit that has arrived in the meantime counts.
        _channel = await ReadChannelAsync().ConfigureAwait(false);
        _deposit = new BatchTransfer(deposit.AmountMicro, result.TransactionHash);
        if (_channel.Value is { Open: true } && Channel.Deposit.MicroUnits >= total)
        {
            return null;
        }

        shop.Log.Warning("The deposit of x402 client {0} is not confirmed. {1}", Payer, result.Refusal?.Message ?? "The channel could not be read.");
        return Refuse(
            ErrorCodes.PaymentPending,
            "The deposit is not confirmed on chain, so the tool was not run and nothing was charged. If the deposit arrives later, it stays in your "
                + "channel, where you can spend it or request a refund. Try again, or pay with the exact scheme."
        );
    }

    /// <summary>Validates a deposit before gas is spent on it. Returns the response that rejects the deposit, or null if it may be executed.</summary>
    private async Task<SaleResponse?> AdmitDepositAsync(BatchDeposit deposit)
    {
        if (responses.Offer.ValidateDeposit(payment.Terms, deposit, shop.Time.GetUtcNow()) is { } invalid)
        {
            return responses.Reject(invalid);
        }

        var amount = ToAmount(deposit.AmountMicro);
        var holdings = await shop.GetBalanceAsync(payment.Terms.ChainId, Hex.Encode(payment.Terms.Payer.Span), amount).ConfigureAwait(false);
        if (holdings is not { } balance)
        {
            return Refuse(ErrorCodes.PeerUnreachable, "Could not check the balance because the chain is unreachable. Nothing was deposited. Try again.");
        }

        if (balance < amount)
        {
            return Reject("insufficient_balance", $"The deposit is {amount}, but the payer's wallet holds only {balance}.");
        }

        if (!shop.Sponsored.TryAcquire(Account))
        {
            return Refuse(ErrorCodes.RateLimited, DescribeLimit("pay with the exact scheme"));
        }

        // A deposit in a channel that is refused afterwards could be recovered only with a withdrawal.
        var refusal = await Channels.AdmitAsync(new ChannelListCommands.AdmitPayee(_id, Account, ToAmount(0))).ConfigureAwait(false);
        return refusal is null ? null : RefuseChannel(refusal with { Message = $"{refusal.Message} Nothing was deposited." });
    }

    private async Task<SaleResponse> ReturnDepositAsync()
    {
        _channel = await AdmitChannelAsync().ConfigureAwait(false);
        if (_channel.Value is not { } before)
        {
            return RefuseChannel(_channel.Refusal!);
        }

        if (before.Deposit <= before.Spent)
        {
            return Reject("refund_no_balance", "The channel has no unspent deposit. Nothing was refunded.");
        }

        if (CumulativeMicro != before.Spent.MicroUnits)
        {
            return await CorrectAsync().ConfigureAwait(false);
        }

        // A full refund needs a limit too, because the client can refill the channel with one micro-unit through any facilitator.
        var isPartial = payment.RefundMicro < before.Deposit.MicroUnits - before.Spent.MicroUnits;
        var quota = isPartial ? shop.Sponsored : shop.FullRefunds;
        if (!quota.TryAcquire(Account))
        {
            return Reject("refund_amount_invalid", DescribeLimit(isPartial ? "request a full refund" : "withdraw from the escrow"));
        }

        var close = new PayeeChannelCommands.Close(_id, Payer, payment.Voucher) { RefundMicro = payment.RefundMicro };
        var closing = await Channels.AskChannelAsync<IPayeeChannelReply>(close).ConfigureAwait(false);
        if (PaidStreams.ToRefusal(closing) is { } failed)
        {
            return Reject("refund_transaction_failed", failed.Message);
        }

        var ended = await Channels.AskChannelAsync<PayeeChannelView>(new PayeeChannelCommands.AwaitClose(_id), BatchLimits.RefundTimeout).ConfigureAwait(false);
        if (ended.Value is not { Phase: not ChannelPhase.Closing } after)
        {
            return Reject("channel_busy", "The refund is not confirmed on chain yet. This peer keeps trying, so do not request it again.");
        }

        var refunded = new BatchTransfer(before.Deposit.MicroUnits - Math.Min(before.Deposit.MicroUnits, after.Deposit.MicroUnits), after.TransactionHash);
        var body = new JsonObject { ["channelId"] = _id.Value, ["refundedMicro"] = refunded.AmountMicro };
        return SaleResponses.Receipt(responses.CreateReceipt(after, chargedMicro: null, refunded), body);
    }

    private async Task<SaleResponse> CorrectAsync()
    {
        var highest = await Channels.AskChannelAsync<HighestVoucher>(new PayeeChannelCommands.GetHighestVoucher(_id)).ConfigureAwait(false);
        return highest.Refusal is { Code: not ErrorCodes.ChannelNotFound } failed
            ? SaleResponses.Refused(failed)
            : responses.Correct(Channel, highest.Value?.Voucher);
    }

    private SaleResponse RefuseChannel(Refusal refusal) =>
        refusal.Code is ErrorCodes.ChannelRefused or ErrorCodes.OperationDenied ? Reject("channel_not_found", refusal.Message) : SaleResponses.Refused(refusal);

    private SaleResponse Reject(string reason, string detail) => responses.Reject(new(reason, detail));

    private Amount ToAmount(ulong micro) => new(micro, Authorized.Currency);

    private static SaleResponse Refuse(string code, string message) => SaleResponses.Refused(new(code, message));

    private static string DescribeLimit(string alternative) =>
        $"This peer has reached its daily limit of deposits or refunds ({BatchLimits.TransactionsPerPayerAndDay} per payer, "
        + $"{BatchLimits.TransactionsPerDay} in total). No tokens moved. Try again after midnight UTC, or {alternative}.";
}
