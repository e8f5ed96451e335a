using Google.Protobuf;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Refunds that the payee issues for failed calls.</content>
internal sealed partial record PayerChannelState
{
    /// <summary>
    /// What a payee's refund leads to. Null, so that it changes nothing, when it is not of a call that was paid over this channel or one before
    /// it, is over more than the call cost, or was taken before.
    /// </summary>
    /// <param name="refund">What the record says; it is the payee's and for this peer.</param>
    /// <param name="record">The record.</param>
    /// <param name="sessionId">The session that has paid, if any.</param>
    /// <param name="totalMicro">What the payee has given back over that channel in all; null: it did not say.</param>
    public PayerChannelEvents.Refunded? Decide(CallRefund refund, ByteString record, SessionId? sessionId, ulong? totalMicro = null)
    {
        if (
            !Requests.TryGet(refund.RequestId, out var failed)
            || !MayBeRefunded(refund.RequestId)
            || refund.Currency != Currency.Code
            || TermsOf(failed) is not { } terms
        )
        {
            return null;
        }

        var (id, accepted, refunded) =
            failed.Channel < Used.Count
                ? (ChannelIds.Of(terms), Used[failed.Channel].AcceptedMicro, Used[failed.Channel].CallRefundsMicro)
                : (ChannelIds.Of(terms), AcceptedMicro, CallRefundsMicro);

        // It may be among those that were taken over as one sum.
        var amount = totalMicro is { } total && HasRecalledRefunds ? Math.Min(refund.AmountMicro, total - Math.Min(refunded, total)) : refund.AmountMicro;
        return amount > 0 && amount <= accepted && refund.AmountMicro <= failed.CostMicro && refund.ChannelId.Span.SequenceEqual(id)
            ? new PayerChannelEvents.Refunded(refund.RequestId, amount, record, sessionId, IsEarlier(failed) ? ChannelIds.ToId(id) : null)
            : null;
    }

    private bool HasRecalledRefunds => Requests.OldestFirst.Any(r => r.Value.RefundedMicro > 0 && r.Key.StartsWith(RecalledPrefix, StringComparison.Ordinal));

    /// <summary>Whether a request was paid for and nothing was given back yet.</summary>
    public bool MayBeRefunded(string requestId) => Requests.TryGet(requestId, out var paid) && paid is { Accepted: true, RefundedMicro: 0, CostMicro: > 0 };

    /// <summary>The event by which this side goes on asking whether a call's price is given back; null when it does already, or need not.</summary>
    public PayerChannelEvents.RefundAwaited? Await(string requestId, SessionId? sessionId) =>
        MayBeRefunded(requestId) && !AwaitedRefunds.ContainsKey(requestId) && AwaitedRefunds.Count < ChannelLimits.MaxAwaitedRefunds
            ? new PayerChannelEvents.RefundAwaited(requestId, sessionId)
            : null;

    /// <summary>The event that ends it when the payee says that the call does not run any more, and its refund, if any, was tried.</summary>
    public PayerChannelEvents.RefundDenied? Deny(string requestId, ChannelStanding standing) =>
        AwaitedRefunds.ContainsKey(requestId) && !standing.RequestRunning ? new PayerChannelEvents.RefundDenied(requestId) : null;

    /// <summary>
    /// Whether calls may have been given back of which this side has not heard: one that was paid before the restart still runs, or the payee has given
    /// back more in all.
    /// </summary>
    public bool MayHaveMissedRefunds(ChannelStanding standing) =>
        IsInUse(standing) && (standing.RequestRunning || standing.CallRefundsMicro > CallRefundsMicro);

    /// <summary>Whether the payee tells of the channel in use.</summary>
    public bool IsInUse(ChannelStanding? standing) =>
        standing is { Known: true } && Terms is not null && standing.ChannelId.Span.SequenceEqual(ChannelIds.Of(Terms));

    /// <summary>The terms of the channel that a request was paid over; of the one in use when it is not known.</summary>
    public ChannelTerms? TermsOf(string requestId) => Requests.TryGet(requestId, out var paid) ? TermsOf(paid) : Terms;

    private ChannelTerms? TermsOf(PayerRequest paid) => paid.Channel < Used.Count ? Used[paid.Channel].Terms : Terms;

    private bool IsEarlier(PayerRequest paid) => paid.Channel < Used.Count && (Used[paid.Channel].IsClosed || IsReplaced(paid.Channel));

    private PayerChannelState Refund(PayerChannelEvents.Refunded refunded, PayerRequest failed)
    {
        var (requests, awaited) = (
            Requests.With(refunded.RequestId, failed with { RefundedMicro = refunded.AmountMicro }),
            AwaitedRefunds.Remove(refunded.RequestId)
        );
        if (failed.Channel >= Used.Count)
        {
            return this with
            {
                Requests = requests,
                AwaitedRefunds = awaited,
                AcceptedMicro = AcceptedMicro - refunded.AmountMicro,
                CallRefundsMicro = CallRefundsMicro + refunded.AmountMicro,
            };
        }

        var used = Used[failed.Channel];
        used = used with { AcceptedMicro = used.AcceptedMicro - refunded.AmountMicro, CallRefundsMicro = used.CallRefundsMicro + refunded.AmountMicro };
        return this with { Requests = requests, AwaitedRefunds = awaited, Used = Used.SetItem(failed.Channel, used) };
    }
}
