using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>A peer's voucher for one call. The price is charged before the run, and refunded to the channel's balance if the run fails or is lost.</summary>
/// <remarks>If the payment's state is unknown, the methods throw an <see cref="RpcException"/>, because the buyer treats a refusal as final.</remarks>
internal sealed class PeerPayment(Seller seller, ToolOrder order, ToolInvocation request)
    : Payment(new(order.Caller!.ToString()), request.RequestId, order.Price)
{
    private static readonly TimeSpan AcceptTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RefundRetryInterval = TimeSpan.FromSeconds(5);

    // Allows for the time to report an outcome, and for differences between the processes' clocks.
    private static readonly TimeSpan LeaseMargin = TimeSpan.FromMinutes(5);

    private readonly ChannelId _channel = ChannelIds.ToId(request.Voucher.ChannelId.Span);
    private Amount? _paid;
    private SignedEnvelope? _receipt;

    // A buyer could otherwise claim a refund on one channel, and fetch the result with another channel or without a voucher.
    public override string ResultScope => _channel.Value;

    public override Amount Authorized => _paid ?? order.Price;

    /// <summary>The confirmation for the buyer, if the voucher was accepted.</summary>
    public PaymentAccepted? Confirmation { get; private set; }

    /// <summary>The channel's state, if it rejected its payer's voucher.</summary>
    public ChannelStanding? Standing { get; private set; }

    public override async ValueTask<bool> WasAcceptedAsync()
    {
        if (_paid is null)
        {
            var channel = await GetPaidAsync().ConfigureAwait(false);
            _paid = channel?.RequestCost;
        }

        return _paid is not null;
    }

    public override async ValueTask<Refusal?> AcceptAsync(bool isRetry)
    {
        if (isRetry)
        {
            var wasAccepted = await WasAcceptedAsync().ConfigureAwait(false);
            if (!wasAccepted)
            {
                var replayed = await base.ReplayAsync(stored: null).ConfigureAwait(false);
                return replayed.Refusal;
            }
        }

        await seller.Channels.OpenChannelAsync(request.Opening, request.Voucher, Payer).ConfigureAwait(false);
        var accept = new PayeeChannelCommands.Accept(_channel, Payer, RequestId, request.Voucher, Authorized)
        {
            IsForToolRun = true,
            Run = seller.ProcessId is { } process ? new CallLease(process, seller.Peer.Time.GetUtcNow() + seller.GetMaxDuration(order) + LeaseMargin) : null,
            Tool = order.LedgerName,
        };
        var reply = await seller.Channels.AskChannelAsync<IVoucherReply>(accept, AcceptTimeout).ConfigureAwait(false);
        if (reply is { Refusal.Code: ErrorCodes.Timeout } or { Value: VoucherAccepted { IsRunningElsewhere: true } })
        {
            throw OutcomeUnknown();
        }

        if (reply.Value is not VoucherAccepted accepted)
        {
            Standing = reply.Value is VoucherRefused { Channel: { } channel } ? ChannelRpc.ToStanding(channel) : null;
            return PaidStreams.ToRefusal(reply);
        }

        IsRetry = accepted.IsDuplicate;
        if (IsRetry)
        {
            IsUsed = await IsUsedUpAsync(accepted).ConfigureAwait(false);
        }

        _receipt = seller.SealReceipt(order.Caller!, RequestId, order.Tool?.Definition, Authorized);
        Confirmation = PaidStreams.ToWire(accepted, request.Voucher, RequestId, UnsafeByteOperations.UnsafeWrap(_receipt.Bytes));
        return null;
    }

    public override ValueTask<Refusal?> SettleAsync(Amount total, PaidOutcome? result = null)
    {
        ChannelFaults.Hit(ChannelFaults.PayeeServed);
        Charged = total;
        var delivered = new PayeeChannelCommands.Delivered(_channel, RequestId) { Outcome = result };
        if (seller.Peer.Options.Leader is not null)
        {
            return CommitDeliveryAsync(delivered);
        }

        if (seller.ProcessId is null)
        {
            // Only a single process knows everything that the peer has sent.
            seller.Channels.Unsent.Add(_channel, RequestId, order.Name);
            seller.Channels.Registry.Get<ActorKeys.PayeeChannels>().Tell(delivered, ActorRefs.NoSender);
        }
        else
        {
            // The channel's process can fail while this one keeps running. The report is then resent, so that the call does not count as lost.
            ReportAsync(delivered).LogFailure(seller.Peer.Log, "record a delivered call");
        }

        return default;
    }

    public override async ValueTask<ToolOutcome> RefundAsync(FailedCall call)
    {
        var record = RefundRecords.Seal(
            seller.Peer.Identity,
            order.Caller!,
            request.Voucher.ChannelId,
            RequestId,
            call.Cost,
            _receipt,
            seller.Peer.Clock.Next()
        );
        var refund = new PayeeChannelCommands.Refund(_channel, Payer, RequestId, call.Cost, record.Bytes.ToArray())
        {
            Tool = order.LedgerName,
            IsCanceled = call.IsCanceled,
            Outcome = call.Store(WithRefund(call.Outcome, record.Bytes.Span)),
        };

        // A run that ends without its refund is recorded as served, so it waits until the refund can be written.
        var started = seller.Peer.Time.GetTimestamp();
        var reply = await seller.Channels.AskChannelAsync<CallRefunded>(refund).ConfigureAwait(false);
        while (
            reply.Refusal?.Code == ErrorCodes.JournalFailed
            || (reply.Refusal?.Code == ErrorCodes.Timeout && seller.Peer.Time.GetElapsedTime(started) < LeaseMargin)
        )
        {
            await Task.Delay(RefundRetryInterval, seller.Peer.Time).ConfigureAwait(false);
            reply = await seller.Channels.AskChannelAsync<CallRefunded>(refund).ConfigureAwait(false);
        }

        if (!reply.IsRefused)
        {
            return WithRefund(call.Outcome, reply.Value.Record);
        }

        // After a timeout, the payer learns of the refund from channel.status.
        if (reply.Refusal.Code == ErrorCodes.Timeout)
        {
            return call.Outcome;
        }

        return call.NotRefunded(reply.Refusal.Message);
    }

    public override async ValueTask<Reply<ToolOutcome>> ReplayAsync(ToolOutcome? stored)
    {
        var paid = await GetPaidAsync().ConfigureAwait(false);
        var lost = new ToolOutcome { Error = ToolRunResult.LostError };
        if (paid?.RequestRefund is { } refund)
        {
            return WithRefund(stored is { Ok: false } ? stored : lost, refund);
        }

        // After an accepted retry, a lease that is still valid can only belong to this process, which is not running the call.
        if (stored is null && paid is { RequestLost: true } or { RequestRunning: true } && seller.Peer.Options.RefundsFailedCalls)
        {
            var outcome = await RefundAsync(new FailedCall(lost, paid.RequestCost, order.Cancels, Store: _ => null)).ConfigureAwait(false);
            stored = outcome.Refund.IsEmpty ? null : outcome;
        }

        return await base.ReplayAsync(paid is null ? null : stored).ConfigureAwait(false);
    }

    /// <summary>Records that the call's result is about to be sent. Throws if it is being refunded as lost.</summary>
    public void BeginDelivery()
    {
        if (Confirmation is not null && !seller.Channels.Unsent.TrySend(_channel, RequestId))
        {
            throw OutcomeUnknown();
        }
    }

    // A direct payment or a cheaper call with the same ID must neither start a run nor be refunded as one.
    private async ValueTask<bool> IsUsedUpAsync(VoucherAccepted duplicate)
    {
        if (duplicate.WasPaidBeforeRecovery || Authorized.MicroUnits < order.Price.MicroUnits)
        {
            return true;
        }

        var paid = await GetPaidAsync().ConfigureAwait(false);
        return paid is not { RequestRunning: true };
    }

    // A follower can be removed without knowing it, and its calls then count as lost. The journal decides between the result and the refund.
    private async ValueTask<Refusal?> CommitDeliveryAsync(PayeeChannelCommands.Delivered delivered)
    {
        var channel = await ReportAsync(delivered with { AwaitsCommit = true }).ConfigureAwait(false);
        if (channel is { RequestRefund: null })
        {
            return null;
        }

        Charged = Amount.Zero(Charged.Currency);
        return new Refusal(ErrorCodes.PaymentPending, "The result was withheld because its delivery could not be recorded. Retry with the same request id.");
    }

    private async Task<PayeeChannelView?> ReportAsync(PayeeChannelCommands.Delivered delivered)
    {
        for (var waited = TimeSpan.Zero; waited < LeaseMargin; waited += RefundRetryInterval)
        {
            var reply = await seller.Channels.AskChannelAsync<PayeeChannelView>(delivered, LeaseMargin).ConfigureAwait(false);
            if (reply.Refusal?.Code != ErrorCodes.JournalFailed)
            {
                return reply.Value;
            }

            await Task.Delay(RefundRetryInterval, seller.Peer.Time).ConfigureAwait(false);
        }

        return null;
    }

    private static ToolOutcome WithRefund(ToolOutcome failed, ReadOnlySpan<byte> record) => new(failed) { Refund = ByteString.CopyFrom(record) };

    private static RpcException OutcomeUnknown() => new(RpcStatus.Unavailable, "The outcome of this request is not known yet. Retry with the same request id.");

    private async Task<PayeeChannelView?> GetPaidAsync() =>
        await seller.Channels.AskChannelAsync<PayeeChannelView>(new PayeeChannelCommands.Get(_channel, RequestId)).ConfigureAwait(false) switch
        {
            { Value: { RequestPaid: true } view } when view.PayerPeerId == Payer => view,
            { Refusal.Code: not ErrorCodes.ChannelNotFound } => throw OutcomeUnknown(),
            _ => null,
        };
}
