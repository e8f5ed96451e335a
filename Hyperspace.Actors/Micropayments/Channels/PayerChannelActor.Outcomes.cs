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

/// <summary>Resolves the outcomes of signed vouchers, from the caller's report or by querying the payee.</summary>
internal sealed partial class PayerChannelActor
{
    private void ReportOutcome(PayerChannelCommands.ReportOutcome report)
    {
        ChannelFaults.Hit(ChannelFaults.PayerReporting);
        if (report.Outcome != PaymentOutcome.Unknown && State.Resolve(report.RequestId, report.Outcome == PaymentOutcome.Accepted) is { } resolved)
        {
            End(resolved, Sender);
        }
        else
        {
            Find(report.RequestId);
        }
    }

    private void Raise(MeteringCommands.Raise raise)
    {
        var (raised, refusal) = State.Decide(raise);
        if (raised is null)
        {
            Sender.Tell(refusal);
            return;
        }

        var (sender, terms, allowed) = (Sender, State.Terms!, State.InFlight[raise.RequestId].PriceMicro + raised.ByMicro);
        Commit(raised, () => sender.Tell(Voucher(terms, raise.RequestId, allowed, raised.CumulativeMicro)), sender.Tell);
    }

    private void EndStream(MeteringCommands.EndStream end)
    {
        if (State.Resolve(end) is { } resolved)
        {
            End(resolved, Sender);
        }
        else
        {
            Find(end.RequestId);
        }
    }

    /// <summary>
    /// Replies with the outcome of a request, either immediately or after the payee reports it. A payment for the request that is still queued is canceled.
    /// </summary>
    private void Find(string requestId, SessionId? sessionId = null, bool alsoRefunds = false)
    {
        foreach (var sender in _waiting.Withdraw(requestId))
        {
            sender.Tell(new Refusal(ErrorCodes.Conflict, $"The payment for {requestId} was canceled before it was signed."));
        }

        if (alsoRefunds)
        {
            AwaitRefund(requestId, sessionId);
        }

        if (State.OutcomeOf(requestId) is { } known && !(alsoRefunds && State.MayBeRefunded(requestId)))
        {
            CommitAndTell(null, known);
            return;
        }

        if (!_outcomeWaiters.TryGetValue(requestId, out var curious))
        {
            _outcomeWaiters.Add(requestId, [Sender]);
            Ask(requestId, sessionId);
        }
        else if (curious.Count < ChannelLimits.MaxWaiting)
        {
            curious.Add(Sender);
        }
        else
        {
            Sender.Tell(Unknown(requestId));
        }
    }

    /// <summary>Starts polling the payee for a call's refund. The session also polls, but only while it is in memory.</summary>
    private void AwaitRefund(string requestId, SessionId? sessionId)
    {
        if (State.Await(requestId, sessionId) is { } awaited)
        {
            CommitLater(awaited);
            _inFlight.TryAdd(requestId, new VoucherTimeout(_payer.Times.MinBackoff));
            StartSweeping();
        }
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

    private void Ask(string requestId, SessionId? sessionId = null)
    {
        if (State.TermsOf(requestId) is not { } terms)
        {
            // If the request was paid at all, its channel is closed and the request is no longer tracked.
            _inFlight.Remove(requestId);
            if (State.AwaitedRefunds.ContainsKey(requestId))
            {
                CommitLater(new PayerChannelEvents.RefundDenied(requestId));
            }

            AnswerWaiters(requestId, Unknown(requestId));
            return;
        }

        if (_inFlight.TryGetValue(requestId, out var flight))
        {
            flight.IsAsking = true;
        }

        if (!_isReconciled)
        {
            _questions[requestId] = sessionId;
            Reconcile();
            return;
        }

        // Any failure leaves the outcome unknown, so the query is retried.
        AskAsync(State.Payee, ChannelIds.Of(terms), requestId, sessionId).PipeTo(Self, failure: _ => new RequestStatus(requestId, null, sessionId));
    }

    private async Task<RequestStatus> AskAsync(string payee, byte[] channelId, string requestId, SessionId? sessionId) =>
        (await _payer.Payees.StatusAsync(payee, channelId, requestId).ConfigureAwait(false)).Reply is { } standing
            ? new(requestId, standing, sessionId, standing.CallRefundsMicro)
            : new(requestId, null, sessionId);

    /// <summary>Handles the payee's status for a request. A request that the payee reports as unpaid stays unpaid, because the payee has voided it.</summary>
    private void OnStatus(RequestStatus status)
    {
        var sessionId = status.SessionId
            ?? State.InFlight.GetValueOrDefault(status.RequestId)?.SessionId
            ?? State.AwaitedRefunds.GetValueOrDefault(status.RequestId);
        var hasLanded = false;
        if (status.AtPayee is { } told && State.Recall(told, status.RequestId) is { } lost)
        {
            Log.Warning(
                "Payments missing from the journal of {0} were recovered from the payee's proof. This can happen after a backup is restored.",
                PersistenceId
            );
            CommitLater(lost);
        }

        if (!_hasSeenRefunds && status.AtPayee is { Known: true } first)
        {
            AwaitMissedRefunds(first);
        }

        if (status.AtPayee is not null && State.Resolve(status.RequestId, status.AtPayee) is { } resolved)
        {
            if (resolved.HeldMicro > 0)
            {
                Log.Warning("Inconsistent spending reported by the payee of {0}: {1} micro-units, which is more than it reported before", PersistenceId, resolved.HeldMicro);
            }

            if (!resolved.Accepted || status.AtPayee.RequestRefund.IsEmpty)
            {
                End(resolved, ActorRefs.Nobody, status.AtPayee.RequestRunning);
                if (status.AtPayee.RequestRunning)
                {
                    AwaitRefund(status.RequestId, sessionId);
                }

                return;
            }

            _inFlight.Remove(status.RequestId);
            CommitLater(resolved);
            hasLanded = true;
        }

        if (
            status.AtPayee is { RequestRefund.IsEmpty: false }
            && RefundOf(status.RequestId, status.AtPayee.RequestRefund, sessionId, status.RefundsMicro) is { } refunded
        )
        {
            _inFlight.Remove(status.RequestId);
            Commit(
                refunded,
                () =>
                {
                    TellSession(refunded);
                    AnswerWaiters(status.RequestId, State.OutcomeOf(status.RequestId)!);
                },
                failed => AnswerWaiters(status.RequestId, failed)
            );
            GoOn();
            return;
        }

        if (status.AtPayee is not null && State.Deny(status.RequestId, status.AtPayee) is { } denied)
        {
            _inFlight.Remove(status.RequestId);
            CommitLater(denied);
        }

        if (_inFlight.TryGetValue(status.RequestId, out var flight))
        {
            flight.IsAsking = false;
            flight.Due = _payer.Time.GetTimestamp() + Ticks(flight.Backoff);
            flight.Backoff = flight.Backoff * 2 < _payer.Times.MaxBackoff ? flight.Backoff * 2 : _payer.Times.MaxBackoff;
        }

        if (status.AtPayee is { Closed: true } standing && State.End(standing) is not null)
        {
            Self.Tell(new CloseAnswered(new ChannelReply { Standing = standing }, null));
        }

        var paid = status.AtPayee is { Known: true, RequestPaid: true };
        var outcome = State.OutcomeOf(status.RequestId)
            ?? (
                status.AtPayee is null
                    ? Unknown(status.RequestId)
                    : new PaymentStatus(
                        status.RequestId,
                        paid ? PaymentOutcome.Accepted : PaymentOutcome.Refused,
                        Micro(paid ? status.AtPayee.RequestMicro : 0)
                    )
            );
        AnswerWaiters(
            status.RequestId,
            outcome with
            {
                MayBeRefunded = State.MayBeRefunded(status.RequestId) && status.AtPayee is null or { RequestRunning: true },
            }
        );
        if (hasLanded)
        {
            GoOn();
        }
    }

    /// <summary>Notifies the paying session of a refund if no caller is waiting for it, so that the session does not have to wait for its next poll.</summary>
    private void TellSession(PayerChannelEvents.Refunded refunded)
    {
        if (refunded.SessionId is { } sessionId && !_outcomeWaiters.ContainsKey(refunded.RequestId) && _registry.TryGet<ActorKeys.Sessions>(out var sessions))
        {
            sessions.Tell(new SessionCommands.CheckRefund(sessionId, refunded.RequestId), ActorRefs.Nobody);
        }
    }

    private void ApplyRefund(PayerChannelCommands.ApplyRefund take)
    {
        var sender = Sender;
        _inFlight.Remove(take.RequestId);
        Commit(
            RefundOf(take.RequestId, ByteString.CopyFrom(take.Record), take.SessionId),
            () => sender.Tell(State.OutcomeOf(take.RequestId) ?? Unknown(take.RequestId)),
            sender.Tell
        );
        GoOn();
    }

    private PayerChannelEvents.Refunded? RefundOf(string requestId, ByteString record, SessionId? sessionId, ulong? totalMicro = null) =>
        CallRefunds.Read(record.Memory, State.ChannelKey, _payer.Identity.PeerId, requestId) is { } refund
            ? State.Decide(refund, record, sessionId, totalMicro)
            : null;

    private void End(PayerChannelEvents.Resolved resolved, IActorRef sender, bool mayBeRefunded = false)
    {
        void Answer()
        {
            var outcome = State.OutcomeOf(resolved.RequestId)! with { MayBeRefunded = mayBeRefunded };
            sender.Tell(outcome);
            AnswerWaiters(resolved.RequestId, outcome);
        }

        _inFlight.Remove(resolved.RequestId);
        if (resolved is { Accepted: true, HeldMicro: 0 })
        {
            // Safe to defer: the payee has persisted the payment and reports the same outcome after a crash.
            CommitLater(resolved);
            Answer();
        }
        else
        {
            Commit(resolved, Answer, sender.Tell);
        }

        GoOn();
    }

    private void GoOn()
    {
        Next();
        if (State.IsClosing)
        {
            Commit(null, CloseWhenLanded, _ => { });
        }
    }

    private void AnswerWaiters(string requestId, object outcome)
    {
        if (_outcomeWaiters.Remove(requestId, out var curious))
        {
            curious.ForEach(sender => sender.Tell(outcome));
        }
    }

    private PaymentStatus Unknown(string requestId) => new(requestId, PaymentOutcome.Unknown, Micro(0));

    /// <summary>The payee's status for a request, and the total that the payee has refunded on the request's channel.</summary>
    // Polling a permanently unreachable payee must not prevent passivation.
    private sealed record RequestStatus(string RequestId, ChannelStanding? AtPayee, SessionId? SessionId, ulong? RefundsMicro = null)
        : INotInfluenceReceiveTimeout;
}
