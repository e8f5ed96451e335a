using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Runs the <see cref="PayerMachine"/> of one outgoing payment channel, and executes its effects.</summary>
internal sealed class PayerChannelActor : PayChannelActor<PayerChannelState>
{
    private static readonly Refusal Pending = new(
        ErrorCodes.PaymentPending,
        "The outcome of the payment is not known yet. Check the channel before paying again, and reuse the same request ID."
    );

    private static readonly Refusal Busy = new(ErrorCodes.RateLimited, "Too many commands are queued for this payee. Try again later.");

    private readonly PayerServices _services;
    private readonly IReadOnlyActorRegistry _registry;

    public PayerChannelActor(ChannelKey key, PayerContext payer, PayerServices services, IReadOnlyActorRegistry registry)
        : base(
            "payer-channel-" + key,
            new PayerMachine(key, payer),
            payer.Time,
            state => new PayerChannelSnapshot(state),
            snapshot => ((PayerChannelSnapshot)snapshot).State with { Window = payer.Options.VoucherWindow }
        )
    {
        _services = services;
        _registry = registry;
        Serve<Compare>(compare => Unanswered.Count < ChannelLimits.MaxWaiting ? Payer.Statements.CompareAsync(compare) : Machine.ReplyAsync(Busy));
        Serve<IPayerChannelMessage>(command =>
        {
            if (command is Wake)
            {
                return null;
            }

            Payer.Outcomes.StartQueries();
            if (Unanswered.Count >= 2 * ChannelLimits.MaxWaiting)
            {
                return Machine.ReplyAsync(Busy);
            }

            if (command is PayerChannelCommands.Send send)
            {
                return SendAsync(send);
            }

            return Payer.Handle(command);
        });
    }

    protected override int TrackedRequestCount => State.Requests.Count + State.Handles.Count;

    protected override TimeSpan IdleTimeout => TimeSpan.FromMinutes(5);

    protected override bool IsIdle => State is { InFlight.IsEmpty: true, IsClosing: false, ToppingUpMicro: 0, HasDeposit: false } && !Payer.Deposits.IsBusy;

    private PayerMachine Payer => (PayerMachine)Machine;

    protected override void OnRecovered()
    {
        Payer.Outcomes.Start();
        if (!IsIdle || State.AwaitedRefunds.Keys.Any(State.Abandoned.Contains))
        {
            Payer.Outcomes.StartQueries();
        }
    }

    protected override void OnSettled()
    {
        while (Payer.Effects.TryDequeue(out var effect))
        {
            if (effect is PayerEffect.Log line)
            {
                Log.Log(line.IsWarning ? LogLevel.WarningLevel : LogLevel.InfoLevel, null, "{0}", line.Message);
            }
            else
            {
                _ = _services.ExecuteAsync(this, State.ChannelKey, effect);
            }
        }
    }

    protected override void OnEventPersisted(object evt)
    {
        if (evt is PayerChannelEvents.Confirmed)
        {
            Log.Info("Outgoing channel opened: {0}", State.ChannelKey);
        }
    }

    protected override void OnHandOff()
    {
        var channels = _registry.Get<ActorKeys.PayerChannels>();
        Drain<PayerChannelCommands.Pay>(channels.Tell);
        if (!IsIdle)
        {
            // Restart the entity, because its pending work must continue even if no other message arrives.
            channels.Tell(new PayerChannelCommands.Get(State.ChannelKey), ActorRefs.NoSender);
        }
    }

    protected override void ReplyWriteFailed() => RefuseAll(WriteFailedReply);

    protected override void PostStop()
    {
        var unsigned = new Refusal(ErrorCodes.Internal, "The payment service stopped before the voucher was signed. Try again.");
        Drain<PayerChannelCommands.Pay>((_, sender) => sender.Tell(unsigned));
        RefuseAll(new Refusal(ErrorCodes.Internal, "The payment service stopped before it could report the result. Check the channel again shortly."));
        base.PostStop();
    }

    private void RefuseAll(object refusal) =>
        Drain<object>(
            (command, sender) =>
                sender.Tell(
                    command switch
                    {
                        PayerChannelCommands.Resolve resolve => new PaymentStatus(resolve.RequestId, PaymentOutcome.Unknown, State.ToAmount(0)),
                        PayerChannelCommands.ReportOutcome report => new PaymentStatus(report.RequestId, PaymentOutcome.Unknown, State.ToAmount(0)),
                        PayerChannelCommands.Send => Pending,
                        _ => refusal,
                    }
                )
        );

    /// <summary>Sends a direct payment. Like any other sender of vouchers, this method uses the machine's commands.</summary>
    private async Flow<object> SendAsync(PayerChannelCommands.Send send)
    {
        if (State.CheckHandleAccess(send.Handle, send.Scope.TokenId) is { } denied)
        {
            return denied;
        }

        // A funded channel may be replacing the credit channel of a handle.
        await Machine.UntilAsync(() => send.Handle is null || !Payer.Deposits.IsOpening, Payer.Context.Timeouts.QueueTimeout);
        if (
            (await Payer.Outcomes.ReconcileAsync() ?? (State.IsOpenChannel(send.Handle is null ? send.ChannelId : null) ? null : PayerChannelState.NotOpen)) is
            { } refusal
        )
        {
            return refusal;
        }

        var self = Self;
        var terms = State.Terms!;
        var known = send.SessionId is null ? null : State.FindVoucher(send.RequestId);
        if (known is { PriceMicro: var priceMicro } && priceMicro != send.Amount.MicroUnits)
        {
            return PayerChannelState.PriceMismatch(send.RequestId);
        }

        var offer = new PaymentTerms
        {
            Payee = terms.Payee,
            Token = terms.Token,
            Escrow = terms.Escrow,
            ChainId = terms.ChainId,
            Currency = terms.Currency,
        };

        // A handle that shares the automatic deposits of paid calls also tops them up as a call does.
        var isAutomatic =
            State.UsesEscrow && Payer.Deposits.IsAutomatic && send.Scope.TokenId is null && State.FindHandle(send.Handle) is { HasDeposit: false };
        var pay = new PayerChannelCommands.Pay(send.ChannelKey, send.RequestId, send.Amount, offer, new(), send.SessionId, send.Memo)
        {
            IsDepositOnly = !isAutomatic,
            Handle = send.Handle,
        };

        // A request that already has a voucher is not paid again, so it needs no budget.
        var needsBudget = send.SessionId is not null && known is null;
        Task<Reply<PaymentStatus>> sending;
        if (needsBudget)
        {
            var payment = new ManualChannelPayment(send, _registry, Payer.Context.Time, id => SendAsync(self, pay with { RequestId = id }, isRepeat: false));
            sending = payment.RunAsync();
        }
        else
        {
            sending = SendAsync(self, pay, isRepeat: known is not null);
        }

        var reply = await AwaitAsync(sending, _ => Pending);
        return reply.ToMessage();
    }

    private async Task<Reply<PaymentStatus>> SendAsync(IActorRef self, PayerChannelCommands.Pay pay, bool isRepeat)
    {
        try
        {
            object sign = isRepeat ? new PayerChannelCommands.GetVoucher(pay.ChannelKey, pay.RequestId) : pay;
            var signing = await self.AskAsync<object>(sign, Payer.Context.Timeouts.QueueTimeout + ChannelLimits.AskTimeout).ConfigureAwait(false);
            if (signing is not VoucherSigned signed)
            {
                var cause = $"The channel cannot pay {pay.Price} now. Either its deposit is exhausted, or the channel is busy.";
                return signing is Refusal refusal && (pay.Handle is not null || refusal.Code == ErrorCodes.DailyLimitExceeded)
                    ? refusal
                    : new Refusal(ErrorCodes.PaymentOverDeposit, $"{cause} Top up the channel, or try again.");
            }

            var payment = new VoucherPayment
            {
                Voucher = signed.Voucher,
                RequestId = pay.RequestId,
                AmountMicro = pay.Price.MicroUnits,
                Memo = pay.Memo ?? "",
            };
            var reply = (await _services.CallAsync(pay.ChannelKey, payment).ConfigureAwait(false)).Value as VoucherPaymentReply;
            var outcome = reply?.Accepted is not null ? PaymentOutcome.Accepted : PaymentOutcome.Unknown;
            var report = new PayerChannelCommands.ReportOutcome(pay.ChannelKey, pay.RequestId, outcome);
            return await self.AskAsync<object>(report, ChannelLimits.AskTimeout).ConfigureAwait(false) switch
            {
                PaymentStatus { Outcome: PaymentOutcome.Refused } when reply is { RefusedCode.Length: > 0 and <= 64 } => new Refusal(
                    reply.RefusedCode,
                    $"The payee rejected the payment: {PayerMachine.Truncate(reply.RefusedMessage)}"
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

    /// <summary>Reconciles with the payee, and compares the total paid outside channels. Replies with <see cref="LedgerDifferences"/>.</summary>
    /// <param name="ChannelKey">The payee and the currency.</param>
    /// <param name="PaidMicro">The net amount paid outside channels, or null if it is unknown.</param>
    /// <param name="FindsLostChannels">Whether to state all old channels, and to query a peer to which the journal has none.</param>
    internal sealed record Compare(ChannelKey ChannelKey, long? PaidMicro, bool FindsLostChannels) : IPayerChannelMessage, IInternalMessage;

    /// <summary>Loads a channel and its recent sessions. The payee is contacted only if something is unresolved. The message has no reply.</summary>
    internal sealed record Wake(ChannelKey ChannelKey) : IPayerChannelMessage, IInternalMessage;
}
