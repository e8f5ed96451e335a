using Akka.Actor;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Direct payments to the payee, and closing the channel.</content>
internal sealed partial class PayerChannelActor
{
    private readonly List<IActorRef> _closeWaiters = [];
    private bool _isCallingClose;

    private void RegisterCloseHandlers()
    {
        Command<PayerChannelCommands.Close>(CloseUnlessClosed);
        Command<CloseReplied>(OnClose);
        Command<ReplacedCloseReplied>(OnClose);
        Command<RefundsQueried>(OnRefundsQueried);
        Command<RetryClose>(_ => ResumeClosing());
    }

    private void Send(PayerChannelCommands.Send send)
    {
        if (State.Terms is not { } terms || !State.IsOpenChannel(send.ChannelId))
        {
            Sender.Tell(PayerChannelState.NotOpen);
            return;
        }

        var paymentTerms = new PaymentTerms
        {
            Payee = terms.Payee,
            Token = terms.Token,
            Escrow = terms.Escrow,
            ChainId = terms.ChainId,
            Currency = terms.Currency,
        };
        var (self, pay) = (
            Self,
            new PayerChannelCommands.Pay(send.ChannelKey, send.RequestId, send.Amount, paymentTerms, new IdentityBinding(), send.SessionId, send.Memo)
            {
                IsDepositOnly = true,
            }
        );

        // A request that already has a voucher is not paid again, so it needs no budget. Repeat never signs a new voucher.
        var sending =
            send.SessionId is null ? SendAsync(self, pay, pay)
            : State.FindVoucher(send.RequestId) is { } known
                ? known.PriceMicro == send.Amount.MicroUnits ? SendAsync(self, pay, new PayerChannelCommands.GetVoucher(send.ChannelKey, send.RequestId))
                    : Task.FromResult<Reply<PaymentStatus>>(PayerChannelState.PriceMismatch(send.RequestId))
            : new ManualChannelPayment(send, _registry, _payer.Time, PayAsync).RunAsync();
        sending.PipeTo(Sender, Self, success: reply => reply.ToMessage());

        Task<Reply<PaymentStatus>> PayAsync(string requestId)
        {
            var paymentTerms = pay with { RequestId = requestId };
            return SendAsync(self, paymentTerms, paymentTerms);
        }
    }

    private static Refusal Pending { get; } =
        new(ErrorCodes.PaymentPending, "The outcome of the payment is not known yet. Check the channel before paying again, and reuse the same request ID.");

    /// <param name="self">A reference to this actor.</param>
    /// <param name="pay">The payment to send.</param>
    /// <param name="sign">The command that produces the payment's voucher.</param>
    private async Task<Reply<PaymentStatus>> SendAsync(IActorRef self, PayerChannelCommands.Pay pay, IPayerChannelMessage sign)
    {
        try
        {
            var signing = await self.AskAsync<object>(sign, _payer.Timeouts.QueueTimeout + ChannelLimits.AskTimeout).ConfigureAwait(false);
            if (signing is Refusal { Code: ErrorCodes.DailyLimitExceeded } overLimit)
            {
                return overLimit;
            }

            if (signing is not VoucherSigned signed)
            {
                return new Refusal(
                    ErrorCodes.PaymentOverDeposit,
                    $"The channel cannot pay {pay.Price} now. Either its deposit is exhausted, or the channel is busy. Top up the channel, or try again."
                );
            }

            var (reply, _) = await _payer
                .Payees.PayAsync(
                    pay.ChannelKey.PayeePeerId,
                    new VoucherPayment
                    {
                        Voucher = signed.Voucher,
                        RequestId = pay.RequestId,
                        AmountMicro = pay.Price.MicroUnits,
                        Memo = pay.Memo ?? "",
                    }
                )
                .ConfigureAwait(false);
            var outcome = reply?.Accepted is not null ? PaymentOutcome.Accepted : PaymentOutcome.Unknown;
            var status = await self.AskAsync<object>(new PayerChannelCommands.ReportOutcome(pay.ChannelKey, pay.RequestId, outcome), ChannelLimits.AskTimeout)
                .ConfigureAwait(false);
            return status switch
            {
                PaymentStatus { Outcome: PaymentOutcome.Refused } when reply is { RefusedCode.Length: > 0 and <= 64 } => new Refusal(
                    reply.RefusedCode,
                    $"The payee rejected the payment: {Truncate(reply.RefusedMessage)}"
                ),
                PaymentStatus known => known,
                _ => Pending,
            };
        }
        catch (AskTimeoutException)
        {
            return Pending;
        }
    }

    // A close can complete in the background just before its retry arrives.
    private void CloseUnlessClosed(PayerChannelCommands.Close close)
    {
        if (State.GetHistory().Channels.FirstOrDefault(channel => channel.ChannelId == close.ChannelId) is { Phase: ChannelPhase.Closed } closed)
        {
            CommitAndReply(null, closed);
        }
        else
        {
            AfterReconciliation<PayerChannelCommands.Close>(Close)(close);
        }
    }

    private void Close(PayerChannelCommands.Close close)
    {
        if (close.ChannelId is { } id && State.FindReplaced(id) is { } replaced)
        {
            CloseReplaced(replaced, Sender);
            return;
        }

        var (begun, refusal) = State.Decide(close);
        if (refusal is not null)
        {
            Sender.Tell(refusal);
            return;
        }

        var sender = Sender;
        _closeWaiters.Add(sender);
        Commit(begun, CloseWhenDrained, refused =>
        {
            _closeWaiters.Remove(sender);
            sender.Tell(refused);
        });
    }

    private void ResumeClosing()
    {
        if (State.IsClosing && !_isReconciled)
        {
            Reconcile();
        }
        else
        {
            CloseWhenDrained();
        }
    }

    /// <summary>Claims the awaited refunds and sends the final voucher, if the channel is closing and the outcome of every voucher is known.</summary>
    private void CloseWhenDrained()
    {
        if (State is { IsClosing: true, Terms: { } terms, InFlight.IsEmpty: true } && _isReconciled && !_isCallingClose)
        {
            _isCallingClose = true;
            if (!State.Funded)
            {
                RefuseWaiting(
                    new Refusal(
                        ErrorCodes.ChannelNotFound,
                        "The payment channel is closing. Try again after it has closed. A new channel will then be opened automatically."
                    )
                );
            }

            ClaimRefunds(new RefundClaim(terms, () => CloseCurrent(terms), OnClose));
        }
    }

    private void CloseCurrent(ChannelTerms terms)
    {
        if (State.IsClosing && terms.Equals(State.Terms))
        {
            CallCloseAsync(State.Payee, State.CurrentChannel).PipeTo(Self, failure: e => new CloseReplied(null, e.Message));
            return;
        }

        // The channel ended while its refunds were being queried.
        _isCallingClose = false;
        CloseWhenDrained();
    }

    /// <summary>
    /// Closes a channel that has been replaced by a newer one. Such a channel has no pending vouchers, so only its final voucher has to be signed.
    /// </summary>
    private void CloseReplaced(EarlierChannel replaced, IActorRef replyTo) =>
        ClaimRefunds(
            new RefundClaim(
                replaced.Terms,
                () => CallCloseReplaced(State.FindReplaced(ChannelIds.ToId(ChannelIds.Compute(replaced.Terms))) ?? replaced, replyTo),
                failed => Self.Tell(new ReplacedCloseReplied(replaced, failed), replyTo)
            )
        );

    private void CallCloseReplaced(EarlierChannel replaced, IActorRef replyTo) =>
        CallCloseAsync(State.Payee, replaced)
            .PipeTo(
                Self,
                replyTo,
                success: response => new ReplacedCloseReplied(replaced, response),
                failure: e => new ReplacedCloseReplied(replaced, new CloseReplied(null, e.Message))
            );

    private void OnClose(ReplacedCloseReplied response)
    {
        var (id, reply) = (ChannelIds.ToId(ChannelIds.Compute(response.Replaced.Terms)), response.Response.Reply);
        PayerChannelView View() => State.GetHistory().Channels.First(c => c.ChannelId == id);
        if (!response.Replaced.Funded && reply?.Standing is { } standing && PayerChannelState.DecideClosed(response.Replaced, standing) is { } closed)
        {
            var sender = Sender;
            Commit(State.FindReplaced(id) is null ? null : closed, () => sender.Tell(View()), sender.Tell);
            return;
        }

        Sender.Tell(
            reply switch
            {
                null => new Refusal(ErrorCodes.PeerUnreachable, $"Could not reach the payee to close the channel. Try again. {response.Response.Failure}"),
                { RefusedCode.Length: > 0 } => new Refusal(
                    ErrorCodes.ChannelRefused,
                    $"The payee refused to close the channel: {Truncate(reply.RefusedMessage)}"
                ),

                // The close is pending on chain, where the deposit checks detect its end.
                _ => View() with { Phase = ChannelPhase.Closing },
            }
        );
    }

    /// <summary>
    /// Sends the final voucher to the payee. If the payee's records show more spending or more refunds than the payer's records, retries once with a corrected
    /// amount. The payer agrees to a higher amount only if it has already signed a voucher for that much.
    /// </summary>
    private async Task<CloseReplied> CallCloseAsync(string payee, EarlierChannel channel)
    {
        var final = channel.GetFinalMicro(0, 0);
        var (reply, failure) = await _payer.Payees.CloseAsync(payee, _signer.Sign(channel.Terms, final), channel.CallRefundsMicro).ConfigureAwait(false);
        if (channel.Funded && reply is { RefusedCode: ErrorCodes.ChannelNotFound })
        {
            // The payee can refund only a deposit that it knows of. The next attempt closes the channel.
            await _payer.Payees.OpenAsync(payee, channel.Terms, _payer.Identity.Binding, funded: true).ConfigureAwait(false);
        }

        if (
            reply is { RefusedCode: ErrorCodes.PaymentInsufficient or ErrorCodes.PaymentStaleVoucher, Standing: { Known: true } standing }
            && channel.GetFinalMicro(Math.Max(standing.SpentMicro, standing.SettledMicro), standing.CallRefundsMicro) is var corrected
            && corrected != final
        )
        {
            (reply, failure) = await _payer.Payees.CloseAsync(payee, _signer.Sign(channel.Terms, corrected), standing.CallRefundsMicro).ConfigureAwait(false);
        }

        return new CloseReplied(reply, failure);
    }

    private void OnClose(CloseReplied response)
    {
        _isCallingClose = false;
        ChannelFaults.Hit(ChannelFaults.PayerCloseAnswered);
        if (State is not { IsOpen: true, InFlight.IsEmpty: true })
        {
            return;
        }

        if (State.Funded && response.Reply is { } reply)
        {
            OnFundedCloseReplied(reply);
            return;
        }

        if (response.Reply?.Standing is { } standing && State.DecideClosed(standing) is { } closed)
        {
            // The payee may have closed the channel unilaterally.
            Commit(
                State.IsClosing ? closed : new ChannelBatch([new PayerChannelEvents.ClosingBegun(), closed]),
                () => ReplyToAll(_closeWaiters, State.GetHistory().Channels.Last(c => c.Phase == ChannelPhase.Closed)),
                failed => ReplyToAll(_closeWaiters, failed)
            );
            return;
        }

        if (!State.IsClosing)
        {
            return;
        }

        if (response.Reply is { RefusedCode.Length: > 0 } refused)
        {
            var reason = Truncate(refused.RefusedMessage);
            Commit(
                new PayerChannelEvents.ClosingRefused(reason),
                () => ReplyToAll(_closeWaiters, new Refusal(ErrorCodes.ChannelRefused, $"The payee refused to close the channel: {reason}")),
                failed => ReplyToAll(_closeWaiters, failed)
            );
            return;
        }

        if (response.Reply is null)
        {
            RefuseWaiting(new Refusal(ErrorCodes.PeerUnreachable, $"Could not reach the payee. Nothing was signed. Try again. {response.Failure}"));
        }

        // The close is pending or the payee is unreachable. Retry in the background.
        ReplyToAll(
            _closeWaiters,
            response.Reply is null
                ? new Refusal(
                    ErrorCodes.PeerUnreachable,
                    $"Could not reach the payee to close the channel. The request will be retried automatically. {response.Failure}"
                )
                : State.ToView()
        );
        ScheduleRetry(new RetryClose());
    }

    /// <summary>
    /// Handles the payee's response to closing a funded channel. Even if the payee rejects the request, the channel keeps closing until the escrow confirms
    /// the close.
    /// </summary>
    private void OnFundedCloseReplied(ChannelReply reply)
    {
        if (State.IsCurrentChannel(reply.Standing) && reply.Standing.Closed)
        {
            BeginReclaiming();
            Self.Tell(new CheckDeposit());
        }

        if (State.IsClosing)
        {
            ReplyToAll(_closeWaiters, State.ToView());
            ScheduleRetry(new RetryClose());
        }
    }

    private static void ReplyToAll(List<IActorRef> waiting, object reply)
    {
        waiting.ForEach(sender => sender.Tell(reply));
        waiting.Clear();
    }

    private sealed record CloseReplied(ChannelReply? Reply, string? Failure);

    private sealed record ReplacedCloseReplied(EarlierChannel Replaced, CloseReplied Response);

    private sealed record RetryClose : INotInfluenceReceiveTimeout;
}
