using Akka.Actor;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Opening and top-ups, which involve the escrow and the channel list.</content>
internal sealed partial class PayeeChannelActor
{
    private void RegisterOpeningHandlers()
    {
        Command<PayeeChannelCommands.Open>(Open);
        Command<PayeeChannelCommands.OpenOnChain>(Open);
        Command<PayeeChannelCommands.OpenBatch>(Open);
        Command<PayeeChannelCommands.TopUp>(TopUp);
    }

    private void Open(PayeeChannelCommands.Open open)
    {
        if (State.Terms is null ? ChannelIds.AreWellFormed(open.Terms) : open.RequiresEscrow && !State.OnChain && State.Terms.Equals(open.Terms))
        {
            ReadEscrow(open, open.Terms);
        }
        else
        {
            PersistAndReply(DecideOpening(open, null));
        }
    }

    private void Open(PayeeChannelCommands.OpenOnChain open)
    {
        if (!ChannelIds.IsValidId(open.ChannelId.Value) || State.Terms is not null || FindTerms(open) is not { } localTerms)
        {
            PersistAndReply(DecideOpening(open, null));
        }
        else
        {
            ReadEscrow(
                open,
                new ChannelTerms
                {
                    ChainId = open.ChainId,
                    Escrow = localTerms.Escrow,
                    Token = localTerms.Token,
                    Domain = localTerms.Domain,
                }
            );
        }
    }

    private void Open(PayeeChannelCommands.OpenBatch open)
    {
        if (State.Validate(open, _payee.GetMatchingTerms(open.Terms)) is { } refusal)
        {
            Sender.Tell(refusal);
        }
        else
        {
            ReadEscrow(open, open.Terms);
        }
    }

    private void TopUp(PayeeChannelCommands.TopUp topUp)
    {
        var decision = State.Decide(topUp);
        if (State.OnChain && topUp.DepositMicro > State.DepositMicro)
        {
            ReadEscrow(topUp, State.Terms);
        }
        else if (decision.Event is null)
        {
            PersistAndReply(decision);
        }
        else
        {
            Admit(topUp, topUp.PayerId, new Amount(topUp.DepositMicro, Currency.Parse(State.Terms!.Currency)), null);
        }
    }

    /// <summary>Continues to open the channel after its state was read from the escrow.</summary>
    private void ResumeOpening(object command, EscrowChannel? escrow)
    {
        var decision = DecideOpening(command, escrow);
        if ((decision.Event is ChannelBatch batch ? batch.Events[0] : decision.Event) is PayeeChannelEvents.Opened opened)
        {
            Admit(command, opened.PayerPeerId, new Amount(opened.OnChain ? 0 : opened.Terms.DepositMicro, Currency.Parse(opened.Terms.Currency)), escrow);
        }
        else if (command is PayeeChannelCommands.Open { RequiresEscrow: true } && State is { Terms: not null, OnChain: false })
        {
            PersistAndReply(new PayeeDecision(null, new Refusal(ErrorCodes.ChannelRefused, PayeeChannelState.NotInEscrow)));
        }
        else
        {
            PersistAndReply(decision);
        }
    }

    private PayeeDecision DecideOpening(object command, EscrowChannel? escrow) =>
        command switch
        {
            PayeeChannelCommands.Open open => State.Decide(open, _payee.GetMatchingTerms(open.Terms), escrow),
            PayeeChannelCommands.OpenBatch open => State.Decide(open, _payee.GetMatchingTerms(open.Terms), escrow),
            PayeeChannelCommands.OpenOnChain open when ChannelIds.IsValidId(open.ChannelId.Value) && FindTerms(open) is { } terms => State.Decide(
                open,
                terms,
                escrow
            ),
            _ => new PayeeDecision(
                null,
                new Refusal(
                    ErrorCodes.ChannelRefused,
                    $"This peer does not accept that type of channel on chain {((PayeeChannelCommands.OpenOnChain)command).ChainId}."
                )
            ),
        };

    /// <summary>
    /// Asks the channel list actor to reserve part of the payer's credit, and then executes the command. The channel list actor decides whether enough credit
    /// is left, because it tracks all of the payer's channels.
    /// </summary>
    private void Admit(object command, PayerId payer, Amount credit, EscrowChannel? escrow)
    {
        var (admit, admitted) = (
            new ChannelListCommands.AdmitPayee(State.ChannelId, payer.Value, credit)
            {
                MustBeFirst = command is PayeeChannelCommands.Open { MustBeFirst: true },
            },
            new Admitted(command, escrow)
        );
        var admitting = !credit.IsZero && _payee.Quotas.IsStranger(payer.Value) ? AdmitStrangerAsync(admit, admitted) : AdmitAsync(admit, admitted);
        Suspend(command, admitting, reply => reply.ToMessage());
    }

    private async Task<Reply<Admitted>> AdmitAsync(object admit, Admitted admitted)
    {
        try
        {
            return await _registry.Get<ActorKeys.Channels>().AskAsync<object>(admit, ChannelLimits.AskTimeout).ConfigureAwait(false) is Refusal refusal
                ? refusal
                : admitted;
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "This peer's service for tracking payment channels did not respond in time. Try again.");
        }
    }

    // A batch channel cannot be opened from its ID alone, because the escrow does not store the channel's configuration.
    private PaymentTerms? FindTerms(PayeeChannelCommands.OpenOnChain open) =>
        open.Domain != ChannelDomain.Batch && _payee.Escrows.All.FirstOrDefault(e => e.Chain.ChainId == open.ChainId && e.Domain == open.Domain) is { } escrow
            ? _payee.GetOffer(escrow)
            : null;

    /// <summary>A message that reports that the channel list actor approved a request to open or top up the channel.</summary>
    private sealed record Admitted(object Command, EscrowChannel? Escrow);
}
