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
        Command<CreditReceived>(credit =>
        {
            _isOpening = false;
            ProcessQueue(credit);
        });
        Command<Opened>(_ =>
        {
            ChannelFaults.Hit(ChannelFaults.PayerOpenAnswered);
            _retryAfter = TimeSpan.Zero;
            Commit(new PayerChannelEvents.Confirmed(), () => CompleteOpening(State.ToView()), CompleteOpening);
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

    private async Task<IOpeningResult> GetCreditAsync(PayerChannelCommands.Pay pay) =>
        await _payer.Payees.GetTermsAsync(State.Payee, pay.Terms.Currency, pay.Terms.ChainId).ConfigureAwait(false) switch
        {
            ({ } reply, _) => new CreditReceived(reply.Credit),
            (null, var failure) => new OpenFailed(PayeeClient.Explain(failure!, "ask the payee how much credit is available"), IsRefusedByPayee: false),
        };

    /// <summary>Funds the first queued payment, either by topping up the deposit or by opening a channel. Returns a refusal if neither is possible.</summary>
    private Refusal? OpenOrTopUp(PayerChannelCommands.Pay pay, CreditReceived credit)
    {
        var (evt, refusal) = State.DecideOpenOrTopUp(pay, credit.Credit, _payer.Identity.Wallet.Address.Span, _payer.NewSalt(), _payer.DepositMicro);
        if (refusal is not null)
        {
            return refusal;
        }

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

        return null;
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
            ({ Terms: { } terms, Binding: { } binding } reply, _) => new TermsReceived(open, terms, binding, reply.Credit),
            ({ } refused, _) => new OpenFailed(
                new Refusal(ErrorCodes.ChannelRefused, $"The payee refused to provide payment terms: {Truncate(refused.RefusedMessage)}"),
                IsRefusedByPayee: false
            ),
            (null, var failure) => new OpenFailed(PayeeClient.Explain(failure!, "get the payment terms from the payee"), IsRefusedByPayee: false),
        };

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
            Commit(proposed, CallOpen, CompleteOpening);
        }
    }

    private void CallOpen()
    {
        var (list, key, terms, funded) = (_registry.Get<ActorKeys.Channels>(), State.ChannelKey, State.Terms!, State.Funded);
        OpenAsync(list, key, terms, funded)
            .PipeTo(Self, failure: e => new OpenFailed(
                new Refusal(ErrorCodes.Internal, $"The channel could not be opened. Nothing was signed. Try again. Reason: {e.Message}"),
                IsRefusedByPayee: false
            ));
    }

    private async Task<IOpeningResult> OpenAsync(IActorRef list, ChannelKey key, ChannelTerms terms, bool funded)
    {
        if (await ListAsync(list, key).ConfigureAwait(false) is { } unlisted)
        {
            return unlisted;
        }

        if (funded && await DepositAsync(terms, key.PayeePeerId, 0, terms.DepositMicro).ConfigureAwait(false) is { Refusal: { } unfunded } result)
        {
            return new OpenFailed(unfunded, IsRefusedByPayee: false, IsUnfunded: result.IsFailed);
        }

        ChannelFaults.Hit(ChannelFaults.PayerFunded);
        return await _payer.Payees.OpenAsync(key.PayeePeerId, terms, _payer.Identity.Binding, funded).ConfigureAwait(false) switch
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

    private Task<EscrowResult> DepositAsync(ChannelTerms terms, string payee, ulong depositMicro, ulong newDepositMicro) =>
        _payer.Escrows.Find(terms)?.DepositAsync(EscrowTarget.FromTerms(terms, payee), depositMicro, newDepositMicro, NativeEscrow.NoExpiry)
        ?? Task.FromResult(Escrows.NotConfigured(terms));

    private void OnOpenFailed(OpenFailed failed)
    {
        if (State.Funded && !State.IsOpen && !failed.IsUnfunded)
        {
            // The deposit is in the escrow or may be soon, so retry until the payee opens the channel.
            CompleteOpening(failed.Refusal);
            ScheduleRetry(new RetryOpening());
        }
        else if ((failed.IsRefusedByPayee || failed.IsUnfunded) && State.Terms is not null)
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

    /// <summary>A message that reports how much credit the payee extends to this peer. The amount is null if the payee did not report one.</summary>
    private sealed record CreditReceived(PeerCredit? Credit) : IOpeningResult;

    private sealed record Opened : IOpeningResult;

    private sealed record OpenFailed(Refusal Refusal, bool IsRefusedByPayee, bool IsUnfunded = false) : IOpeningResult;

    private sealed record RetryOpening : INotInfluenceReceiveTimeout;
}
