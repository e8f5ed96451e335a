using Akka.Actor;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Opens the channel at the payee, either on request or for a payment that has no channel yet.</content>
internal sealed partial class PayerChannelActor
{
    private readonly List<IActorRef> _openWaiters = [];
    private bool _isOpening;
    private bool _isAutoTopUp;

    private void RegisterOpenHandlers()
    {
        Command(AfterReconciliation<PayerChannelCommands.Open>(Open));
        Command<TermsReceived>(Propose);
        Command<CreditReceived>(OnCreditReceived);
        Command<Opened>(opened =>
        {
            ChannelFaults.Hit(ChannelFaults.PayerOpenAnswered);
            _retryAfter = TimeSpan.Zero;
            Commit(new PayerChannelEvents.Confirmed(opened.TransactionHash), () => CompleteOpening(State.ToView()), CompleteOpening);
        });
        Command<OpenFailed>(OnOpenFailed);
        Command<RetryOpening>(_ => ResumeOpening());
    }

    /// <summary>Resumes opening an escrow-funded channel after an interruption, because the deposit may already be in the escrow.</summary>
    private void ResumeOpening()
    {
        if (State is { Terms: not null, IsOpen: false, Funded: true } && !_isOpening)
        {
            _isOpening = true;
            CallOpen();
        }
    }

    /// <summary>Funds the first queued payment with credit. Returns a refusal if that is not possible.</summary>
    private Refusal? OpenOrTopUp(PayerChannelCommands.Pay pay, CreditReceived credit)
    {
        // A funded channel gives way to credit only if funds are lacking, not because of one expensive call or an unreachable node.
        if (State.Funded && credit.Obstacle is { Code: not ErrorCodes.PaymentOverDeposit } obstacle)
        {
            return obstacle;
        }

        var (evt, refusal) = State.DecideOpenOrTopUp(pay, credit.Credit, _payer.Identity.Wallet.Address.Span, _payer.NewSalt(), _payer.DepositMicro);
        if (refusal is not null)
        {
            var remedy = credit.Obstacle?.Message ?? "To pay from a deposit instead, run 'hyperspace wallet fund'.";
            return refusal.Code == ErrorCodes.PaymentOverDeposit && _payer.IsStranger(State.Payee)
                ? refusal with
                {
                    Message = $"{refusal.Message} {remedy}",
                }
                : refusal;
        }

        if (evt is PayerChannelEvents.ClosingBegun)
        {
            Commit(evt, ResumeClosing, _ => { });
        }
        else
        {
            BeginOpenOrTopUp(evt);
        }

        return null;
    }

    /// <summary>
    /// Persists a channel proposal or a top-up, and then executes it while the queued payments wait. A null event resumes the pending top-up.
    /// </summary>
    private void BeginOpenOrTopUp(object? evt)
    {
        _isOpening = true;
        if (evt is PayerChannelEvents.Proposed)
        {
            Commit(evt, CallOpen, CompleteOpening);
        }
        else
        {
            _isAutoTopUp = true;
            Commit(evt, ResumeTopUp, CompleteAutoTopUp);
        }
    }

    /// <summary>
    /// Finishes an automatic top-up that was started for queued payments. The argument is the outcome of the top-up: either the channel's updated state or a
    /// refusal.
    /// </summary>
    private void CompleteAutoTopUp(object outcome)
    {
        if (_isAutoTopUp)
        {
            _isAutoTopUp = false;
            CompleteOpening(outcome);
        }
    }

    private void Open(PayerChannelCommands.Open open)
    {
        var refusal = _isOpening
            ? new Refusal(ErrorCodes.Conflict, "A channel to this payee is already being opened. List the channels again shortly.")
            : State.ValidateOpen(open);
        if (refusal is not null)
        {
            Sender.Tell(refusal);
            return;
        }

        _isOpening = true;
        _openWaiters.Add(Sender);
        GetTermsAsync(open).PipeTo(Self);
    }

    private async Task<IOpeningResult> GetTermsAsync(PayerChannelCommands.Open open) =>
        await _payer.Payees.GetTermsAsync(State.Payee, open.Deposit.Currency.Code, open.ChainId ?? 0).ConfigureAwait(false) switch
        {
            ({ Terms: not null, Binding: not null } reply, _) when open.ChainId is not null => await SelectEscrowAsync(open, reply).ConfigureAwait(false),
            ({ Terms: { } terms, Binding: { } binding } reply, _) => new TermsReceived(open, terms, binding, reply.Credit),
            ({ } refused, _) => new OpenFailed(
                new Refusal(ErrorCodes.ChannelRefused, $"The payee refused to provide payment terms: {Truncate(refused.RefusedMessage)}"),
                IsRefusedByPayee: false
            ),
            (null, var failure) => new OpenFailed(PayeeClient.Explain(failure!, "get the payment terms from the payee"), IsRefusedByPayee: false),
        };

    private async Task<IOpeningResult> SelectEscrowAsync(PayerChannelCommands.Open open, ChannelTermsReply reply)
    {
        var selected = await new DepositPlanner(_payer, _registry).SelectAsync(open.ChannelKey, reply, open.Deposit.MicroUnits).ConfigureAwait(false);
        return selected.Value is { Offer: { } offer }
            ? new TermsReceived(open, offer, reply.Binding, reply.Credit)
            : new OpenFailed(selected.Refusal!, IsRefusedByPayee: false);
    }

    private void Propose(TermsReceived received)
    {
        var (proposed, refusal) = State.Decide(
            received.Open,
            received.Terms,
            received.Binding,
            _payer.Identity.Wallet.Address.Span,
            _payer.NewSalt(),
            received.Credit
        );
        if (refusal is not null)
        {
            OnOpenFailed(new OpenFailed(refusal, IsRefusedByPayee: false));
        }
        else
        {
            Commit(proposed!.Funded ? proposed with { ValidBefore = NewDepositExpiry } : proposed, CallOpen, CompleteOpening);
        }
    }

    private void CallOpen()
    {
        var list = _registry.Get<ActorKeys.Channels>();
        (State.Funded ? OpenFundedAsync(list, State) : OpenAsync(list, State.ChannelKey, State.Terms!)).PipeTo(Self, failure: e => new OpenFailed(
            new Refusal(ErrorCodes.Internal, $"The channel could not be opened. Nothing was signed. Try again. Reason: {e.Message}"),
            IsRefusedByPayee: false
        ));
    }

    private async Task<IOpeningResult> OpenAsync(IActorRef list, ChannelKey key, ChannelTerms terms)
    {
        if (await ListAsync(list, key).ConfigureAwait(false) is { } unlisted)
        {
            return unlisted;
        }

        ChannelFaults.Hit(ChannelFaults.PayerFunded);
        return await _payer.Payees.OpenAsync(key.PayeePeerId, terms, _payer.Identity.Binding, funded: false).ConfigureAwait(false) switch
        {
            ({ Standing: { Known: true, Open: true } }, _) => new Opened(),
            ({ } refused, _) => new OpenFailed(
                new Refusal(ErrorCodes.ChannelRefused, $"The payee refused to open a channel. Nothing was signed. Reason: {Truncate(refused.RefusedMessage)}"),
                IsRefusedByPayee: true
            ),
            (null, var failure) => new OpenFailed(
                new Refusal(ErrorCodes.PeerUnreachable, $"Could not reach the payee to open a channel. Nothing was signed. Try again. Reason: {failure}"),
                IsRefusedByPayee: false
            ),
        };
    }

    private async Task<IOpeningResult> OpenFundedAsync(IActorRef list, PayerChannelState state)
    {
        if (await ListAsync(list, state.ChannelKey).ConfigureAwait(false) is { } unlisted)
        {
            return unlisted;
        }

        var deposit = await DepositAsync(state).ConfigureAwait(false);
        if (deposit.Refusal is { } unfunded)
        {
            return new OpenFailed(unfunded, IsRefusedByPayee: false, deposit);
        }

        ChannelFaults.Hit(ChannelFaults.PayerFunded);
        var (reply, failure) = await AnnounceDepositAsync(
                () => _payer.Payees.OpenAsync(state.Payee, state.Terms!, _payer.Identity.Binding, funded: true),
                response => response.Standing is null
            )
            .ConfigureAwait(false);
        return reply is { Standing: { Known: true, Open: true } }
            ? new Opened(deposit.TransactionHash)
            : new OpenFailed(Unacknowledged(reply?.RefusedMessage, failure), IsRefusedByPayee: reply?.Standing is not null, deposit);
    }

    private static Refusal Unacknowledged(string? rejection, string? failure) =>
        new(
            rejection is null ? ErrorCodes.PeerUnreachable : ErrorCodes.ChannelRefused,
            "The deposit is in the escrow, but the payee has not accepted it. Nothing was paid. This peer retries, and then reclaims the deposit. "
                + Truncate(rejection ?? failure ?? "")
        );

    private void OnOpenFailed(OpenFailed failed)
    {
        var isUnfunded = failed.Deposit is { IsFailed: true };
        if (isUnfunded)
        {
            PauseDeposits(failed.Refusal);
        }

        if (failed.Deposit is { Refusal: null } deposit && (failed.IsRefusedByPayee || State.IsIdleFor(PayeeTimeout, Now)))
        {
            Commit(
                State.DecideUnacknowledged(deposit.TransactionHash),
                () =>
                {
                    CompleteOpening(failed.Refusal);
                    ResumeClosing();
                },
                CompleteOpening
            );
        }
        else if (State.Funded && !State.IsOpen && !isUnfunded)
        {
            // The deposit is in the escrow or may be soon, so the channel must not be forgotten.
            SetProblem($"The channel to {State.Payee} is not open yet. {failed.Refusal.Message}");
            CompleteOpening(failed.Refusal);
            ScheduleRetry(new RetryOpening());
        }
        else if ((failed.IsRefusedByPayee || isUnfunded) && State.Terms is not null)
        {
            Commit(new PayerChannelEvents.Withdrawn(), () => CompleteOpening(failed.Refusal), CompleteOpening);
        }
        else
        {
            CompleteOpening(failed.Refusal);
        }
    }

    private void CompleteOpening(object outcome)
    {
        _isOpening = false;
        _openWaiters.ForEach(opener => opener.Tell(outcome));
        _openWaiters.Clear();
        if (outcome is Refusal refusal)
        {
            RefuseWaiting(refusal);
        }

        ProcessQueue();
    }

    private static string Truncate(string text) => Truncation.ToLength(text, 500);

    /// <summary>A message that the actor sends to itself with the result of one step of opening the channel.</summary>
    private interface IOpeningResult;

    private sealed record TermsReceived(PayerChannelCommands.Open Open, PaymentTerms Terms, IdentityBinding Binding, PeerCredit? Credit) : IOpeningResult;

    private sealed record Opened(string? TransactionHash = null) : IOpeningResult;

    private sealed record OpenFailed(Refusal Refusal, bool IsRefusedByPayee, EscrowResult? Deposit = null) : IOpeningResult;

    private sealed record RetryOpening : INotInfluenceReceiveTimeout;
}
