using Google.Protobuf;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Refunds that the payee issues for failed calls.</content>
internal sealed partial record PayerChannelState
{
    /// <summary>
    /// Validates a payee's refund and returns the event to persist. Returns null if the refund exceeds the call's cost or was already applied. Also returns
    /// null if the call was not paid over this channel or an earlier one.
    /// </summary>
    /// <param name="refund">The parsed refund. The caller has verified that the payee signed it for this peer.</param>
    /// <param name="record">The signed refund record.</param>
    /// <param name="sessionId">The session that paid for the call, if any.</param>
    /// <param name="totalMicro">The total that the payee has refunded on that channel, or null if the payee did not report it.</param>
    public PayerChannelEvents.Refunded? Decide(CallRefund refund, ByteString record, SessionId? sessionId, ulong? totalMicro = null)
    {
        if (
            !Requests.TryGet(refund.RequestId, out var failed)
            || !MayBeRefunded(refund.RequestId)
            || refund.Currency != Currency.Code
            || GetTerms(failed) is not { } terms
        )
        {
            return null;
        }

        var (id, accepted, refunded) =
            failed.ChannelIndex < EarlierChannels.Count
                ? (ChannelIds.Compute(terms), EarlierChannels[failed.ChannelIndex].AcceptedMicro, EarlierChannels[failed.ChannelIndex].CallRefundsMicro)
                : (ChannelIds.Compute(terms), AcceptedMicro, CallRefundsMicro);

        // The refund may already be included in a total that reconciliation recovered.
        var amount = totalMicro is { } total && HasRecoveredRefunds ? Math.Min(refund.AmountMicro, total - Math.Min(refunded, total)) : refund.AmountMicro;
        return amount > 0 && amount <= accepted && refund.AmountMicro <= failed.CostMicro && refund.ChannelId.Span.SequenceEqual(id)
            ? new PayerChannelEvents.Refunded(refund.RequestId, amount, record, sessionId, IsEarlier(failed) ? ChannelIds.ToId(id) : null)
            : null;
    }

    private bool HasRecoveredRefunds => Requests.OldestFirst.Any(r => r.Value.RefundedMicro > 0 && r.Key.StartsWith(RecoveredPrefix, StringComparison.Ordinal));

    /// <summary>Returns whether a request was paid and has not been refunded.</summary>
    public bool MayBeRefunded(string requestId) => Requests.TryGet(requestId, out var paid) && paid is { Accepted: true, RefundedMicro: 0, CostMicro: > 0 };

    /// <summary>
    /// Returns the event that starts polling for a call's refund. Returns null if polling has already started or is unnecessary, or if too many refunds are
    /// pending.
    /// </summary>
    public PayerChannelEvents.RefundAwaited? DecideAwaitRefund(string requestId, SessionId? sessionId) =>
        MayBeRefunded(requestId) && !AwaitedRefunds.ContainsKey(requestId) && AwaitedRefunds.Count < ChannelLimits.MaxAwaitedRefunds
            ? new PayerChannelEvents.RefundAwaited(requestId, sessionId)
            : null;

    /// <summary>
    /// Returns the event that stops polling for a refund. Returns null if no refund is awaited or the payee reports that the call is still running. If the
    /// payee reported a refund, apply it before calling this method.
    /// </summary>
    public PayerChannelEvents.RefundDenied? DecideRefundDenied(string requestId, ChannelStanding standing) =>
        AwaitedRefunds.ContainsKey(requestId) && !standing.RequestRunning ? new PayerChannelEvents.RefundDenied(requestId) : null;

    /// <summary>
    /// Returns whether the payer may have missed refunds while it was stopped. This is possible if a call that was paid before the restart is still running. It
    /// is also possible if the payee reports more refunds than the payer recorded.
    /// </summary>
    public bool MayHaveMissedRefunds(ChannelStanding standing) =>
        IsCurrentChannel(standing) && (standing.RequestRunning || standing.CallRefundsMicro > CallRefundsMicro);

    /// <summary>Returns whether a status that the payee reported is about the current channel.</summary>
    public bool IsCurrentChannel(ChannelStanding? standing) =>
        standing is { Known: true } && Terms is not null && standing.ChannelId.Span.SequenceEqual(ChannelIds.Compute(Terms));

    /// <summary>
    /// Returns the terms of the payment channel through which a request was paid. For an unknown request, returns the current channel's terms.
    /// </summary>
    public ChannelTerms? GetTerms(string requestId) => Requests.TryGet(requestId, out var paid) ? GetTerms(paid) : Terms;

    private ChannelTerms? GetTerms(PayerRequest paid) => paid.ChannelIndex < EarlierChannels.Count ? EarlierChannels[paid.ChannelIndex].Terms : Terms;

    private bool IsEarlier(PayerRequest paid) =>
        paid.ChannelIndex < EarlierChannels.Count && (EarlierChannels[paid.ChannelIndex].IsClosed || IsReplaced(paid.ChannelIndex));

    private PayerChannelState ApplyRefund(PayerChannelEvents.Refunded refunded, PayerRequest failed)
    {
        var (requests, awaited) = (
            Requests.With(refunded.RequestId, failed with { RefundedMicro = refunded.AmountMicro }),
            AwaitedRefunds.Remove(refunded.RequestId)
        );
        if (failed.ChannelIndex >= EarlierChannels.Count)
        {
            return this with
            {
                Requests = requests,
                AwaitedRefunds = awaited,
                AcceptedMicro = AcceptedMicro - refunded.AmountMicro,
                CallRefundsMicro = CallRefundsMicro + refunded.AmountMicro,
            };
        }

        var used = EarlierChannels[failed.ChannelIndex];
        used = used with { AcceptedMicro = used.AcceptedMicro - refunded.AmountMicro, CallRefundsMicro = used.CallRefundsMicro + refunded.AmountMicro };
        return this with { Requests = requests, AwaitedRefunds = awaited, EarlierChannels = EarlierChannels.SetItem(failed.ChannelIndex, used) };
    }
}
