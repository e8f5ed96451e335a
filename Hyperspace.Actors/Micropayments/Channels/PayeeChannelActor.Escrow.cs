using Akka.Actor;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The part of the actor that opens, tops up and closes the channel. These operations involve the escrow contract and the actor that tracks all of this peer's
/// channels.
/// </summary>
internal sealed partial class PayeeChannelActor
{
    private void Open(PayeeChannelCommands.Open open)
    {
        if (State.Terms is not null && (!open.RequiresEscrow || State.OnChain))
        {
            PersistAndReply(State.Decide(open, _payee.GetMatchingTerms(open.Terms)));
        }
        else
        {
            ReadEscrow(open, open.Terms);
        }
    }

    private void Open(PayeeChannelCommands.OpenOnChain open)
    {
        if (!ChannelIds.IsValidId(open.ChannelId.Value) || FindTerms(open) is not { } localTerms)
        {
            Sender.Tell(new Refusal(ErrorCodes.ChannelRefused, $"This peer does not accept that type of channel on chain {open.ChainId}."));
        }
        else if (State.Terms is not null)
        {
            PersistAndReply(State.Decide(open, localTerms, null));
        }
        else
        {
            ReadEscrow(open, new ChannelTerms { ChainId = open.ChainId, Escrow = localTerms.Escrow });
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
            Admit(topUp, topUp.PayerId, topUp.DepositMicro, null);
        }
    }

    /// <summary>Reads the channel's state from the escrow, and then resumes the command with an <see cref="EscrowRead"/> message.</summary>
    private void ReadEscrow(object command, ChannelTerms? terms)
    {
        if (terms is null || _payee.Chains?.Find(terms.ChainId) is not { } chain || !IsEscrow(chain.Options, terms.Escrow.Span))
        {
            Self.Tell(new EscrowRead(command, null), Sender);
            return;
        }

        ReadEscrowAsync(chain, terms, command).PipeTo(Self, Sender, success: reply => reply.ToMessage());
    }

    private async Task<Reply<EscrowRead>> ReadEscrowAsync(IChainReader chain, ChannelTerms terms, object command)
    {
        try
        {
            using var deadline = new CancellationTokenSource(ChannelLimits.ChainTimeout);
            return new EscrowRead(
                command,
                await chain.GetChannelAsync(terms.Escrow.Memory, ChannelIds.ToBytes(State.ChannelId), deadline.Token).ConfigureAwait(false)
            );
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            return new Refusal(
                ErrorCodes.PeerUnreachable,
                $"Could not read the channel from chain {terms.ChainId}. Try again. {(e is IOException ? e.Message : "")}"
            );
        }
    }

    private void OnEscrowRead(EscrowRead read)
    {
        switch (read.Command)
        {
            case PayeeChannelCommands.Open or PayeeChannelCommands.OpenOnChain when State.Terms is null:
                var decision = DecideOpening(read.Command, read.Escrow);
                if (decision.Event is PayeeChannelEvents.Opened opened)
                {
                    Admit(read.Command, opened.PayerPeerId, opened.OnChain ? 0 : opened.Terms.DepositMicro, read.Escrow);
                }
                else
                {
                    PersistAndReply(decision);
                }

                break;
            case PayeeChannelCommands.TopUp topUp:
                Commit(State.Observe(read.Escrow).Event, () => { }, _ => { });
                PersistAndReply(State.Decide(topUp));
                break;
            case PayeeChannelCommands.Open open:
                Commit(State.Observe(read.Escrow).Event, () => { }, _ => { });
                PersistAndReply(
                    State.OnChain || !open.RequiresEscrow
                        ? State.Decide(open, _payee.GetMatchingTerms(open.Terms))
                        : new PayeeDecision(
                            null,
                            new Refusal(
                                ErrorCodes.ChannelRefused,
                                "The escrow has no channel with this ID. "
                                    + "Open the channel in the escrow first, and wait for the transaction to be confirmed."
                            )
                        )
                );
                break;
            default:
                PersistAndReply(State.Observe(read.Escrow));
                break;
        }
    }

    private PayeeDecision DecideOpening(object command, EscrowChannel? escrow) =>
        command is PayeeChannelCommands.Open open
            ? State.Decide(open, _payee.GetMatchingTerms(open.Terms), escrow)
            : State.Decide((PayeeChannelCommands.OpenOnChain)command, FindTerms((PayeeChannelCommands.OpenOnChain)command)!, escrow);

    /// <summary>
    /// Asks the channel list actor to reserve part of the payer's credit, and then executes the command. The channel list actor decides whether enough credit
    /// is left, because it tracks all of the payer's channels.
    /// </summary>
    private void Admit(object command, PayerId payer, ulong creditMicro, EscrowChannel? escrow)
    {
        var currency = Currency.Parse(
            State.Terms?.Currency
                ?? command switch
                {
                    PayeeChannelCommands.Open open => open.Terms.Currency,
                    PayeeChannelCommands.OpenOnChain open => FindTerms(open)!.Currency,
                    _ => Currency.Usdc.Code,
                }
        );
        var (admit, admitted) = (
            new ChannelListCommands.AdmitPayee(State.ChannelId, payer.Value, new Amount(creditMicro, currency))
            {
                MustBeFirst = command is PayeeChannelCommands.Open { MustBeFirst: true },
            },
            new Admitted(command, escrow)
        );
        var admitting = creditMicro > 0 && _payee.Quotas.IsStranger(payer.Value) ? AdmitStrangerAsync(admit, admitted) : AdmitAsync(admit, admitted);
        admitting.PipeTo(Self, Sender, success: reply => reply.ToMessage());
    }

    private async Task<Reply<Admitted>> AdmitAsync(object admit, Admitted admitted)
    {
        try
        {
            return await _registry.Get<ActorKeys.Channels>().Ask<object>(admit, ChannelLimits.AskTimeout).ConfigureAwait(false) is Refusal refusal
                ? refusal
                : admitted;
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "The actor that tracks this peer's payment channels did not respond in time. Try again.");
        }
    }

    private PaymentTerms? FindTerms(PayeeChannelCommands.OpenOnChain open) =>
        _payee.Chains?.Find(open.ChainId) is { Options: var chain } && (open.Domain == ChannelDomain.Native ? chain.Escrow : chain.LegacyEscrow) is { } escrow
            ? AcceptedPaymentTerms.GetTerms(_payee.Terms[0], chain, escrow)
            : null;

    private static bool IsEscrow(ChainOptions chain, ReadOnlySpan<byte> escrow) =>
        (chain.Escrow is { } native && native.Span.SequenceEqual(escrow)) || (chain.LegacyEscrow is { } legacy && legacy.Span.SequenceEqual(escrow));

    /// <summary>Submits the final voucher to the escrow for payout. Calling this method again does not send a second transaction.</summary>
    private void CloseInEscrow()
    {
        if (State is { Phase: ChannelPhase.Closing, OnChain: true, CloseError: null, Terms: { } terms } && !_isClosing)
        {
            _isClosing = true;
            CloseAsync(terms, State).PipeTo(Self, failure: e => new CloseTransactionEnded(new Refusal(ErrorCodes.PaymentPending, e.Message)));
        }
    }

    private async Task<CloseTransactionEnded> CloseAsync(ChannelTerms terms, PayeeChannelState state)
    {
        var voucher = new Voucher { CumulativeMicro = state.FinalMicro, Signature = state.FinalSignature };
        var claim = new EscrowClaim(new EscrowTarget(state.ChannelId, terms), voucher, state.FinalMicro);
        var result = _payee.Escrows.Find(terms) is { } escrow
            ? await escrow.CloseAsync(claim, state.ClosingAttempts).ConfigureAwait(false)
            : Escrows.NotConfigured(terms);
        return new CloseTransactionEnded(result.Refusal);
    }

    private void OnCloseTransaction(CloseTransactionEnded ended)
    {
        _isClosing = false;
        if (ended.Refusal is null)
        {
            ReadEscrow(new PayeeChannelCommands.Refresh(State.ChannelId), State.Terms);
        }
        else if (ended.Refusal.Code == ErrorCodes.ChannelRefused)
        {
            // The payer may have withdrawn in the meantime. Reading the escrow detects that case.
            Commit(
                new PayeeChannelEvents.ClosingFailed(ended.Refusal.Message),
                () => ReadEscrow(new PayeeChannelCommands.Refresh(State.ChannelId), State.Terms),
                _ => { }
            );
        }
        else
        {
            Timers.StartSingleTimer(nameof(RetryClose), new RetryClose(), ChannelLimits.CloseRetryDelay);
        }
    }

    /// <summary>
    /// A message with the outcome of the transaction that closes the channel. A null refusal means that the transaction succeeded and is final.
    /// </summary>
    private sealed record CloseTransactionEnded(Refusal? Refusal);

    private sealed record RetryClose : INotInfluenceReceiveTimeout;

    /// <summary>A message with the channel's state as read from the escrow, together with the command that is waiting for it.</summary>
    private sealed record EscrowRead(object Command, EscrowChannel? Escrow);

    /// <summary>A message that reports that a request to open or top up the channel was approved by the actor that tracks all channels.</summary>
    private sealed record Admitted(object Command, EscrowChannel? Escrow);
}
