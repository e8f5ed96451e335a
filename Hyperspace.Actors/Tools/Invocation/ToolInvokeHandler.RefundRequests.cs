using System.Data.Common;
using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <content>Refunds calls that failed or were lost when an earlier process of this peer exited.</content>
internal sealed partial class ToolInvokeHandler
{
    private static readonly TimeSpan RefundRetryInterval = TimeSpan.FromSeconds(5);

    private async Task<(ToolOutcome? Outcome, bool IsConflict)> FindPaidAsync(CallKey call, string fingerprint)
    {
        try
        {
            return await results.FindPaidAsync(call, fingerprint).ConfigureAwait(false);
        }
        catch (DbException e)
        {
            throw new RpcException(RpcStatus.Unavailable, "The stored result of this request is temporarily unavailable. Retry with the same request id.", e);
        }
    }

    /// <summary>
    /// Returns the amount already paid for this request, or null if the request was not paid. The request's voucher identifies the payment channel to check.
    /// </summary>
    private async Task<Contracts.Money.Amount?> GetEarlierPaymentAsync(ToolInvocation request) =>
        request.Voucher is { ChannelId.Length: 32 }
        && registry.TryGet<ActorKeys.PayeeChannels>(out _)
        && await AskChannelAsync(request).ConfigureAwait(false) is { Value: { RequestPaid: true, RequestCost: var cost } }
            ? cost
            : null;

    /// <summary>Replaces a stored result with its refund if the buyer has claimed one since, so that a retry cannot get both.</summary>
    private async Task<ToolOutcome> WithholdIfRefundedAsync(ToolInvocation request, ToolOutcome result) =>
        result.Ok
        && request.Voucher is { ChannelId.Length: 32 }
        && registry.TryGet<ActorKeys.PayeeChannels>(out _)
        && await AskChannelAsync(request).ConfigureAwait(false) is { Value.RequestRefund: { } refund }
            ? new ToolOutcome
            {
                Error = ErrorText.Format(ErrorCodes.ToolFailed, "The call was refunded, so its result is no longer available. Make a new call."),
                Refund = ByteString.CopyFrom(refund),
            }
            : result;

    private async Task<Reply<PayeeChannelView>> AskChannelAsync(ToolInvocation request)
    {
        var get = new PayeeChannelCommands.Get(ChannelIds.ToId(request.Voucher.ChannelId.Span), request.RequestId);
        try
        {
            return await registry.Get<ActorKeys.PayeeChannels>().AskEntityAsync<PayeeChannelView>(get, ChannelLimits.AskTimeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException e)
        {
            throw new RpcException(RpcStatus.Unavailable, "The outcome of this request is not known yet. Retry with the same request id.", e);
        }
    }

    /// <summary>
    /// Handles a retry of a paid call whose outcome is not stored. If this peer's process exited while the tool was running, this method refunds the call. It
    /// then returns a failed outcome that includes the refund. The same outcome is returned if the call was already refunded. Returns null if the call was
    /// served or no refund is issued.
    /// </summary>
    private async Task<ToolOutcome?> RefundLostCallAsync(PeerId caller, ToolInvocation request, SignedEnvelope receipt, VoucherAccepted? accepted)
    {
        // After an accepted retry, a lease that is still valid can only belong to this process, which is not running the call.
        if (
            await AskChannelAsync(request).ConfigureAwait(false) is not { Value: { RequestCost: var paid } view }
            || (view is { RequestLost: false, RequestRefund: null } && !(view.RequestRunning && accepted is not null))
        )
        {
            return null;
        }

        var lost = new ToolOutcome
        {
            Ok = false,
            Error = ErrorText.Format(
                ErrorCodes.ToolFailed,
                "The call failed, or the provider's process exited before the call finished. The payment was refunded."
            ),
        };
        var (outcome, _) = await RefundAsync(caller, request, paid, receipt, lost).ConfigureAwait(false);
        return outcome.Refund.IsEmpty ? null : outcome;
    }

    /// <summary>
    /// Refunds a call whose result is too large for the caller's limited circuit, and returns a failure instead of the result. If the refund is refused,
    /// the result is kept so that the caller can fetch it over a better connection.
    /// </summary>
    private async Task<ToolOutcome> RefundIfUndeliverableAsync(
        RpcCall call,
        ToolInvocation request,
        Contracts.Money.Amount price,
        SignedEnvelope receipt,
        ToolOutcome result
    )
    {
        var (path, bytes) = (call.LimitedPath!, result.CalculateSize());
        if (
            bytes <= Math.Max(path.MaxFrameBytes, ToolLimits.MaxUnrefundedResultBytes)
            || await path.WaitForUpgradeAsync(CancellationToken.None).ConfigureAwait(false)
        )
        {
            return result;
        }

        var tooLarge = new ToolOutcome { Error = ErrorText.Format(ErrorCodes.TooLarge, PathTooSmallException.Describe("result", bytes, path.MaxFrameBytes)) };
        var (failed, isRefused) = await RefundAsync(call.Caller, request, price, receipt, tooLarge, isUndeliverable: true).ConfigureAwait(false);
        return isRefused ? result : failed;
    }

    /// <summary>
    /// Refunds a failed call and attaches the refund to the call's outcome. If the refund is not approved, appends the reason to the call's error message.
    /// </summary>
    private async Task<(ToolOutcome Outcome, bool IsRefused)> RefundAsync(
        PeerId caller,
        ToolInvocation request,
        Contracts.Money.Amount price,
        SignedEnvelope receipt,
        ToolOutcome failed,
        bool isUndeliverable = false
    )
    {
        if (calls.SealRefund(caller, request.Voucher.ChannelId, request.RequestId, price, receipt, isUndeliverable) is not { } record)
        {
            return (failed, true);
        }

        var key = new CallKey(caller.ToString(), request.RequestId);
        var refund = new PayeeChannelCommands.Refund(
            ChannelIds.ToId(request.Voucher.ChannelId.Span),
            new(caller.ToString()),
            request.RequestId,
            price,
            record.Bytes.ToArray()
        )
        {
            Tool = request.Tool,
            IsCanceled = request.Cancel || paidRuns.IsCanceled(key),
            Outcome = ToolResultCache.ToPaidOutcome(
                key,
                ToolResultCache.ComputeFingerprint(request.Tool, request.Params),
                new ToolOutcome(failed) { Refund = ByteString.CopyFrom(record.Bytes.Span) }
            ),
        };
        try
        {
            var reply = await AskAsync().ConfigureAwait(false);

            // A run that ends without its refund is recorded as served, so the run waits until the refund can be written.
            while (reply.Refusal is { Code: ErrorCodes.JournalFailed } && paidRuns.IsRunning(key))
            {
                await Task.Delay(RefundRetryInterval, time).ConfigureAwait(false);
                reply = await AskAsync().ConfigureAwait(false);
            }

            switch (reply.ToMessage())
            {
                case CallRefunded refunded:
                    failed.Refund = ByteString.CopyFrom(refunded.Record);
                    break;
                case Refusal refusal:
                    failed.Error += $" The payment was not refunded: {refusal.Message}";
                    return (failed, true);
            }
        }
        catch (AskTimeoutException)
        {
            // The payer queries channel.status after any failed call that has no refund.
        }

        return (failed, false);

        Task<Reply<CallRefunded>> AskAsync() => registry.Get<ActorKeys.PayeeChannels>().AskEntityAsync<CallRefunded>(refund, ChannelLimits.AskTimeout);
    }
}
