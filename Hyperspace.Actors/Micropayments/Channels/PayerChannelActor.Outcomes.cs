using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The part of the actor that finds out whether the payee accepted each signed voucher. Either the component that sent the voucher reports the outcome, or the
/// actor asks the payee.
/// </summary>
internal sealed partial class PayerChannelActor
{
    private void ReportOutcome(PayerChannelCommands.ReportOutcome report)
    {
        ChannelFaults.Hit(ChannelFaults.PayerReporting);
        if (report.Outcome != PaymentOutcome.Unknown && State.Resolve(report.RequestId, report.Outcome == PaymentOutcome.Accepted) is { } resolved)
        {
            CompletePayment(resolved, Sender);
        }
        else
        {
            ReplyWithOutcome(report.RequestId);
        }
    }

    private void Raise(MeteringCommands.Raise raise)
    {
        var (raised, refusal) = State.Decide(raise);
        if (refusal?.Code == ErrorCodes.PaymentOverDeposit && TryTopUpFor(raise))
        {
            return;
        }

        if (raised is null)
        {
            Sender.Tell(refusal);
            return;
        }

        if (!_payer.Spending.TryTake(raised.ByMicro))
        {
            _payer.Spending.RefillAsync(raised.ByMicro).PipeTo(Self, Sender, success: refused => refused is null ? raise : new RaiseRefused(refused));
            return;
        }

        var (sender, terms, allowed) = (Sender, State.Terms!, State.InFlight[raise.RequestId].PriceMicro + raised.ByMicro);
        Commit(raised, () => sender.Tell(SignVoucher(terms, raise.RequestId, allowed, raised.CumulativeMicro)), sender.Tell);
    }

    private void EndStream(MeteringCommands.EndStream end)
    {
        if (State.Resolve(end) is { } resolved)
        {
            CompletePayment(resolved, Sender);
        }
        else
        {
            ReplyWithOutcome(end.RequestId);
        }
    }

    /// <summary>
    /// Replies with whether a request was paid, asking the payee first if necessary. If the request's payment is still queued, the payment is canceled.
    /// </summary>
    private void ReplyWithOutcome(string requestId, SessionId? sessionId = null, bool includeRefunds = false)
    {
        foreach (var sender in _waiting.Remove(requestId))
        {
            sender.Tell(new Refusal(ErrorCodes.Conflict, $"The payment for {requestId} was canceled before it was signed."));
        }

        if (includeRefunds)
        {
            AwaitRefund(requestId, sessionId);
        }

        if (State.GetOutcome(requestId) is { } known && !(includeRefunds && State.MayBeRefunded(requestId)))
        {
            CommitAndReply(null, known);
            return;
        }

        if (!_outcomeWaiters.TryGetValue(requestId, out var waiters))
        {
            _outcomeWaiters.Add(requestId, [Sender]);
            QueryPayee(requestId, sessionId);
        }
        else if (waiters.Count < ChannelLimits.MaxWaiting)
        {
            waiters.Add(Sender);
        }
        else
        {
            Sender.Tell(UnknownStatus(requestId));
        }
    }

    /// <summary>
    /// Starts polling the payee to learn whether a call was refunded. The session that paid for the call polls too, but only as long as that session is loaded
    /// in memory.
    /// </summary>
    private void AwaitRefund(string requestId, SessionId? sessionId)
    {
        if (State.DecideAwaitRefund(requestId, sessionId) is { } awaited)
        {
            CommitDeferred(awaited);
            _inFlight.TryAdd(requestId, new VoucherTimeout(_payer.Timeouts.MinBackoff));
            StartSweeping();
        }
    }

    private void Abandon(PayerChannelCommands.Abandon abandon)
    {
        AwaitRefund(abandon.RequestId, abandon.SessionId);
        CommitAndReply(State.Abandoned.Contains(abandon.RequestId) ? null : new PayerChannelEvents.Abandoned(abandon.RequestId), State.ToView());
    }

    /// <param name="first">The payee's first status report for the current channel.</param>
    private void AwaitMissedRefunds(ChannelStanding first)
    {
        _hasSeenRefunds = true;
        foreach (var last in State.MayHaveMissedRefunds(first) ? State.LastPaid : [])
        {
            AwaitRefund(last.RequestId, last.SessionId);
        }
    }

    private void QueryPayee(string requestId, SessionId? sessionId = null)
    {
        if (State.GetTerms(requestId) is not { } terms)
        {
            // If the request was paid at all, its channel is closed and the request is no longer tracked.
            _inFlight.Remove(requestId);
            if (State.AwaitedRefunds.ContainsKey(requestId))
            {
                CommitDeferred(new PayerChannelEvents.RefundDenied(requestId));
            }

            ReplyToWaiters(requestId, UnknownStatus(requestId));
            return;
        }

        if (_inFlight.TryGetValue(requestId, out var timeout))
        {
            timeout.IsQuerying = true;
        }

        if (!_isReconciled)
        {
            _pendingQueries[requestId] = sessionId;
            EndOpening(requestId);
            Reconcile();
            return;
        }

        // Any failure leaves the outcome unknown, so the query is retried.
        QueryPayeeAsync(State.Payee, State.CreateStatusQuery(terms, requestId), sessionId)
            .PipeTo(Self, failure: _ => new RequestStatus(requestId, null, sessionId));
    }

    private async Task<RequestStatus> QueryPayeeAsync(string payee, ChannelQuery query, SessionId? sessionId) =>
        (await _payer.Payees.GetStatusAsync(payee, query).ConfigureAwait(false)).Reply is { } standing
            ? new(query.RequestId, standing, sessionId, standing.CallRefundsMicro, query.Abandoned)
            : new(query.RequestId, null, sessionId);

    /// <summary>
    /// Handles the payee's report on whether a request was paid. A report of "unpaid" is final, because the payee rejects any later payment for that request.
    /// </summary>
    private void OnStatus(RequestStatus status)
    {
        if (State.IsOpeningWithVouchers && State.IsCurrentChannel(status.PayeeStanding))
        {
            ConfirmOpening(status.RequestId);
        }

        if (!status.WasAbandoned && State.Abandoned.Contains(status.RequestId))
        {
            // The query did not request the refund yet, so its response is not final.
            status = status with { PayeeStanding = null };
        }

        var sessionId = status.SessionId
            ?? State.InFlight.GetValueOrDefault(status.RequestId)?.SessionId
            ?? State.AwaitedRefunds.GetValueOrDefault(status.RequestId);
        var isResolved = false;
        if (status.PayeeStanding is { } payeeStanding && State.RecoverMissingPayments(payeeStanding, status.RequestId) is { } lost)
        {
            Log.Warning(
                "The journal of {0} was missing payments. They were recovered from proof that the payee provided. "
                    + "Payments can be missing after a backup is restored.",
                PersistenceId
            );
            CommitDeferred(lost);
        }

        if (!_hasSeenRefunds && status.PayeeStanding is { Known: true } first)
        {
            AwaitMissedRefunds(first);
        }

        if (status.PayeeStanding is not null && State.Resolve(status.RequestId, status.PayeeStanding) is { } resolved)
        {
            if (resolved.HeldMicro > 0)
            {
                Log.Warning(
                    "Inconsistent spending reported by the payee of {0}: {1} micro-units, which is more than it reported before",
                    PersistenceId,
                    resolved.HeldMicro
                );
            }

            if (!resolved.Accepted || status.PayeeStanding.RequestRefund.IsEmpty)
            {
                CompletePayment(resolved, ActorRefs.Nobody, status.PayeeStanding.RequestRunning);
                if (status.PayeeStanding.RequestRunning)
                {
                    AwaitRefund(status.RequestId, sessionId);
                }

                return;
            }

            _inFlight.Remove(status.RequestId);
            CommitDeferred(resolved);
            isResolved = true;
        }

        if (
            status.PayeeStanding is { RequestRefund.IsEmpty: false }
            && ValidateRefund(status.RequestId, status.PayeeStanding.RequestRefund, sessionId, status.RefundsMicro) is { } refunded
        )
        {
            _inFlight.Remove(status.RequestId);
            Commit(
                refunded,
                () =>
                {
                    NotifySession(refunded);
                    ReplyToWaiters(status.RequestId, State.GetOutcome(status.RequestId)!);
                },
                failed => ReplyToWaiters(status.RequestId, failed)
            );
            ResumePendingWork();
            return;
        }

        if (status.PayeeStanding is not null && State.DecideRefundDenied(status.RequestId, status.PayeeStanding) is { } denied)
        {
            _inFlight.Remove(status.RequestId);
            CommitDeferred(denied);
        }

        if (_inFlight.TryGetValue(status.RequestId, out var timeout))
        {
            timeout.IsQuerying = false;
            timeout.Due = _payer.Time.GetTimestamp() + ToTimestampTicks(timeout.Backoff);
            timeout.Backoff = timeout.Backoff * 2 < _payer.Timeouts.MaxBackoff ? timeout.Backoff * 2 : _payer.Timeouts.MaxBackoff;
        }

        if (status.PayeeStanding is { Closed: true } standing && State.DecideClosed(standing) is not null)
        {
            Self.Tell(new CloseReplied(new ChannelReply { Standing = standing }, null));
        }

        var paid = status.PayeeStanding is { Known: true, RequestPaid: true };
        var outcome = State.GetOutcome(status.RequestId)
            ?? (
                status.PayeeStanding is null
                    ? UnknownStatus(status.RequestId)
                    : new PaymentStatus(
                        status.RequestId,
                        paid ? PaymentOutcome.Accepted : PaymentOutcome.Refused,
                        ToAmount(paid ? status.PayeeStanding.RequestMicro : 0)
                    )
            );
        ReplyToWaiters(
            status.RequestId,
            outcome with
            {
                MayBeRefunded = State.MayBeRefunded(status.RequestId) && status.PayeeStanding is null or { RequestRunning: true },
            }
        );
        if (isResolved)
        {
            ResumePendingWork();
        }
    }

    /// <summary>
    /// Reports a refund to the session that paid for a tool call, so that the session does not have to wait for its next poll. Does nothing if a request for
    /// that call's outcome is already waiting for a reply.
    /// </summary>
    private void NotifySession(PayerChannelEvents.Refunded refunded)
    {
        if (refunded.SessionId is { } sessionId && !_outcomeWaiters.ContainsKey(refunded.RequestId) && _registry.TryGet<ActorKeys.Sessions>(out var sessions))
        {
            sessions.Tell(new SessionCommands.CheckRefund(sessionId, refunded.RequestId), ActorRefs.Nobody);
        }
    }

    private void ApplyRefund(PayerChannelCommands.ApplyRefund command)
    {
        var sender = Sender;
        _inFlight.Remove(command.RequestId);
        Commit(
            ValidateRefund(command.RequestId, ByteString.CopyFrom(command.Record), command.SessionId),
            () => sender.Tell(State.GetOutcome(command.RequestId) ?? UnknownStatus(command.RequestId)),
            sender.Tell
        );
        ResumePendingWork();
    }

    private PayerChannelEvents.Refunded? ValidateRefund(string requestId, ByteString record, SessionId? sessionId, ulong? totalMicro = null) =>
        RefundRecords.Read(record.Memory, State.ChannelKey, _payer.Identity.PeerId, requestId) is { } refund
            ? State.Decide(refund, record, sessionId, totalMicro)
            : null;

    private void CompletePayment(PayerChannelEvents.Resolved resolved, IActorRef sender, bool mayBeRefunded = false)
    {
        void Reply()
        {
            var outcome = State.GetOutcome(resolved.RequestId)! with { MayBeRefunded = mayBeRefunded };
            sender.Tell(outcome);
            ReplyToWaiters(resolved.RequestId, outcome);
        }

        if (resolved.Accepted)
        {
            ConfirmOpening(resolved.RequestId);
        }
        else if (State is { Funded: true, IsClosing: false, Terms: { } terms })
        {
            QueryClosedAsync(State).PipeTo(Self, failure: _ => new ClosureReported(terms, IsClosed: false));
        }
        else
        {
            // The payee's credit allowance may be used up.
            _nextFundingCheck = default;
        }

        EndOpening(resolved.RequestId);
        _inFlight.Remove(resolved.RequestId);
        if (resolved is { Accepted: true, HeldMicro: 0 })
        {
            // Safe to defer: the payee has persisted the payment and reports the same outcome after a crash.
            CommitDeferred(resolved);
            Reply();
        }
        else
        {
            Commit(resolved, Reply, sender.Tell);
        }

        ResumePendingWork();
    }

    private void ResumePendingWork()
    {
        ProcessQueue();
        if (State.IsClosing)
        {
            Commit(null, CloseWhenDrained, _ => { });
        }
    }

    private void ReplyToWaiters(string requestId, object outcome)
    {
        if (_outcomeWaiters.Remove(requestId, out var waiters))
        {
            waiters.ForEach(sender => sender.Tell(outcome));
        }
    }

    private PaymentStatus UnknownStatus(string requestId) => new(requestId, PaymentOutcome.Unknown, ToAmount(0));

    /// <summary>
    /// A message with the payee's answer about whether a request was paid. The message also includes the total refunded on that request's payment channel.
    /// </summary>
    // Polling a permanently unreachable payee must not prevent passivation.
    private sealed record RequestStatus(
        string RequestId,
        ChannelStanding? PayeeStanding,
        SessionId? SessionId,
        ulong? RefundsMicro = null,
        bool WasAbandoned = false
    ) : INotInfluenceReceiveTimeout;
}
