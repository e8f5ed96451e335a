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
    private readonly List<IActorRef> _openers = [];
    private bool _opening;
    private bool _isRaising;

    private void CommandsOfOpening()
    {
        Command(OnceReconciled<PayerChannelCommands.Open>(Open));
        Command<TermsReceived>(Propose);
        Command<CreditReceived>(credit =>
        {
            _opening = false;
            Next(credit);
        });
        Command<Opened>(_ =>
        {
            ChannelFaults.Hit(ChannelFaults.PayerOpenAnswered);
            _retryAfter = TimeSpan.Zero;
            Commit(new PayerChannelEvents.Confirmed(), () => OpeningEnded(State.View()), OpeningEnded);
        });
        Command<NotOpened>(NotOpen);
        Command<RetryOpening>(_ => ResumeOpening());
    }

    /// <summary>Resumes an interrupted open of a funded channel, because its deposit may already be in the escrow.</summary>
    private void ResumeOpening()
    {
        if (State is { Terms: not null, IsOpen: false, Funded: true } && !_opening)
        {
            _opening = true;
            CallOpen();
        }
    }

    private async Task<object> CreditAsync(PayerChannelCommands.Pay pay) =>
        await _payer.Payees.TermsAsync(State.Payee, pay.Terms.Currency, pay.Terms.ChainId).ConfigureAwait(false) switch
        {
            ({ } reply, _) => new CreditReceived(reply.Credit),
            (null, var failure) => new NotOpened(
                new Refusal(ErrorCodes.PeerUnreachable, $"Could not get the available credit from the payee: {failure} Nothing was signed. Try again."),
                ByPayee: false
            ),
        };

    /// <summary>Tops up the deposit or opens a channel for the first queued payment. Returns a refusal if neither is possible.</summary>
    private Refusal? MakeRoom(PayerChannelCommands.Pay pay, CreditReceived credit)
    {
        var (happened, refusal) = State.MakeRoom(pay, credit.Credit, _payer.Identity.Wallet.Address.Span, _payer.NewSalt(), _payer.DepositMicro);
        if (refusal is not null)
        {
            return refusal;
        }

        _opening = true;
        if (happened is PayerChannelEvents.Proposed)
        {
            Commit(happened, CallOpen, OpeningEnded);
        }
        else
        {
            _isRaising = true;
            Commit(happened, ResumeTopUp, Raised);
        }

        return null;
    }

    /// <summary>Completes a top-up that was started for queued payments, with either the channel's view or a refusal.</summary>
    private void Raised(object outcome)
    {
        if (_isRaising)
        {
            _isRaising = false;
            OpeningEnded(outcome);
        }
    }

    private void Open(PayerChannelCommands.Open open)
    {
        var refusal = _opening
            ? new Refusal(ErrorCodes.Conflict, "A channel to this payee is already being opened. List the channels again shortly.")
            : State.CheckOpening(open);
        if (refusal is not null)
        {
            Sender.Tell(refusal);
            return;
        }

        _opening = true;
        _openers.Add(Sender);
        TermsAsync(open).PipeTo(Self);
    }

    private async Task<object> TermsAsync(PayerChannelCommands.Open open) =>
        await _payer.Payees.TermsAsync(State.Payee, open.Deposit.Currency.Code, open.ChainId ?? 0).ConfigureAwait(false) switch
        {
            ({ Terms: { } terms, Binding: { } binding } reply, _) => new TermsReceived(open, terms, binding, reply.Credit),
            ({ } refused, _) => new NotOpened(
                new Refusal(ErrorCodes.ChannelRefused, $"The payee refused to provide payment terms: {Cut(refused.RefusedMessage)}"),
                ByPayee: false
            ),
            (null, var failure) => new NotOpened(
                new Refusal(ErrorCodes.PeerUnreachable, $"Could not get the payment terms from the payee: {failure} Nothing was signed. Try again."),
                ByPayee: false
            ),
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
            NotOpen(new NotOpened(refusal, ByPayee: false));
        }
        else
        {
            Commit(proposed, CallOpen, OpeningEnded);
        }
    }

    private void CallOpen()
    {
        var (list, key, terms, funded) = (_registry.Get<ActorKeys.Channels>(), State.ChannelKey, State.Terms!, State.Funded);
        OpenAsync(list, key, terms, funded)
            .PipeTo(Self, failure: e => new NotOpened(
                new Refusal(ErrorCodes.Internal, $"The channel could not be opened: {e.Message} Nothing was signed. Try again."),
                ByPayee: false
            ));
    }

    private async Task<object> OpenAsync(IActorRef list, ChannelKey key, ChannelTerms terms, bool funded)
    {
        try
        {
            if (await list.Ask<object>(new ChannelListCommands.AddPayer(key), ChannelLimits.AskTimeout).ConfigureAwait(false) is Refusal unlisted)
            {
                return new NotOpened(unlisted, ByPayee: false);
            }
        }
        catch (AskTimeoutException)
        {
            return new NotOpened(
                new Refusal(ErrorCodes.Timeout, "The request to the channel list timed out. Nothing was signed. Try again."),
                ByPayee: false
            );
        }

        if (funded && await _payer.Escrow.OpenAsync(terms).ConfigureAwait(false) is { } unfunded)
        {
            return new NotOpened(unfunded, ByPayee: false, IsUnfunded: EscrowTransactions.IsFinal(unfunded));
        }

        ChannelFaults.Hit(ChannelFaults.PayerFunded);
        return await _payer.Payees.OpenAsync(key.PayeePeerId, terms, _payer.Identity.Binding, funded).ConfigureAwait(false) switch
        {
            ({ Standing: { Known: true, Open: true } }, _) => new Opened(),
            ({ } refused, _) => new NotOpened(
                new Refusal(ErrorCodes.ChannelRefused, $"The payee refused to open a channel: {Cut(refused.RefusedMessage)} Nothing was signed."),
                ByPayee: true
            ),
            (null, var failure) => new NotOpened(
                new Refusal(ErrorCodes.PeerUnreachable, $"Could not reach the payee to open a channel: {failure} Nothing was signed. Try again."),
                ByPayee: false
            ),
        };
    }

    private void NotOpen(NotOpened failed)
    {
        if (State.Funded && !State.IsOpen && !failed.IsUnfunded)
        {
            // The deposit is in the escrow or may be soon, so retry until the payee opens the channel.
            OpeningEnded(failed.Refusal);
            Retry(new RetryOpening());
        }
        else if ((failed.ByPayee || failed.IsUnfunded) && State.Terms is not null)
        {
            Commit(new PayerChannelEvents.Withdrawn(), () => OpeningEnded(failed.Refusal), OpeningEnded);
        }
        else
        {
            OpeningEnded(failed.Refusal);
        }
    }

    private void OpeningEnded(object outcome)
    {
        _opening = false;
        _openers.ForEach(opener => opener.Tell(outcome));
        _openers.Clear();
        if (outcome is Refusal refusal)
        {
            RefuseWaiting(refusal);
        }

        Next();
    }

    private static string Cut(string text) => Truncation.ToLength(text, 500);

    private sealed record TermsReceived(PayerChannelCommands.Open Open, PaymentTerms Terms, IdentityBinding Binding, PeerCredit? Credit);

    /// <summary>The payee's response to a credit query. The credit is null if the payee does not report it.</summary>
    private sealed record CreditReceived(PeerCredit? Credit);

    private sealed record Opened;

    private sealed record NotOpened(Refusal Refusal, bool ByPayee, bool IsUnfunded = false);

    private sealed record RetryOpening : INotInfluenceReceiveTimeout;
}
