using Google.Protobuf;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Opening, top-ups, escrow updates and closing.</content>
internal sealed partial record PayeeChannelState
{
    /// <summary>Decides whether to open a channel at a payer's request.</summary>
    /// <param name="open">The payer's request.</param>
    /// <param name="localTerms">This peer's terms for the requested token, escrow and chain.</param>
    /// <param name="escrow">The channel's state in the escrow, or null for a credit channel.</param>
    public PayeeDecision Decide(PayeeChannelCommands.Open open, PaymentTerms localTerms, EscrowChannel? escrow = null)
    {
        if (Terms is not null)
        {
            return Terms.Equals(open.Terms) && PayerPeerId == open.PayerPeerId
                ? new PayeeDecision(null, ToView())
                : Refuse(ErrorCodes.ChannelRefused, "A channel with this ID already exists with different terms. Open a new channel with a new salt.");
        }

        if ((Validate(open, localTerms, escrow) ?? (escrow is null ? null : Validate(escrow, localTerms.Payee.Span, localTerms.Token.Span))) is { } error)
        {
            return Refuse(ErrorCodes.ChannelRefused, error);
        }

        var opened = new PayeeChannelEvents.Opened(open.PayerPeerId, open.Terms.Clone(), escrow is not null, GetDeposit(escrow), GetSettled(escrow));
        return new PayeeDecision(opened, Apply(opened).ToView());
    }

    /// <summary>Decides whether to accept a channel that was opened in an escrow. Validate the ID with <see cref="ChannelIds.IsValidId"/> first.</summary>
    /// <param name="open">The command that identifies the channel.</param>
    /// <param name="localTerms">This peer's terms for the chain's token and escrow.</param>
    /// <param name="escrow">The channel's state in the escrow, or null if the escrow has no such channel.</param>
    public PayeeDecision Decide(PayeeChannelCommands.OpenOnChain open, PaymentTerms localTerms, EscrowChannel? escrow)
    {
        if (Terms is not null)
        {
            return OnChain && Terms.ChainId == open.ChainId && (ChannelDomain)Terms.Domain == open.Domain && Terms.Escrow.Equals(localTerms.Escrow)
                ? new PayeeDecision(null, ToView())
                : Refuse(ErrorCodes.ChannelRefused, "A channel with this ID already exists with different terms. Open a new channel with a new salt.");
        }

        if (escrow is null)
        {
            return Refuse(
                ErrorCodes.ChannelRefused,
                $"The escrow contract on chain {open.ChainId} has no channel with this ID. "
                    + $"Open the channel in the escrow first, and wait for the transaction to be confirmed."
            );
        }

        if (Validate(escrow, localTerms.Payee.Span, localTerms.Token.Span) is { } error)
        {
            return Refuse(ErrorCodes.ChannelRefused, error);
        }

        var terms = new ChannelTerms
        {
            Payer = ByteString.CopyFrom(escrow.Payer.Span),
            Payee = localTerms.Payee,
            Token = localTerms.Token,
            AuthorizedSigner = ByteString.CopyFrom(escrow.AuthorizedSigner.Span),
            Escrow = localTerms.Escrow,
            ChainId = open.ChainId,
            DepositMicro = GetDeposit(escrow),
            Currency = localTerms.Currency,
            Domain = (uint)open.Domain,
        };
        var opened = new PayeeChannelEvents.Opened(
            ChannelIds.GetPayerId(open.ChainId, escrow.Payer.Span),
            terms,
            OnChain: true,
            GetDeposit(escrow),
            GetSettled(escrow)
        );
        return new PayeeDecision(opened, Apply(opened).ToView());
    }

    /// <summary>
    /// Decides whether to increase the deposit of a channel that uses credit instead of an escrow. The caller must reserve the credit first. Deposits in an
    /// escrow are updated by <see cref="Observe"/> instead.
    /// </summary>
    public PayeeDecision Decide(PayeeChannelCommands.TopUp topUp)
    {
        if (Terms is null || topUp.PayerId != PayerPeerId)
        {
            return NotFound();
        }

        if (topUp.DepositMicro <= DepositMicro)
        {
            return new PayeeDecision(null, ToView());
        }

        if (Phase != ChannelPhase.Open || CloseRequestedAt > 0)
        {
            return Refuse(ErrorCodes.ChannelNotFound, "The channel is closed. Open a new channel.");
        }

        if (OnChain)
        {
            return Refuse(
                ErrorCodes.ChannelRefused,
                $"The channel's deposit in the escrow is {ToAmount(DepositMicro)}, not the requested {ToAmount(topUp.DepositMicro)}. "
                    + $"Top up the channel in the escrow, and wait for the transaction to be confirmed."
            );
        }

        if (topUp.DepositMicro > Amount.MaxMicroUnits)
        {
            return Refuse(ErrorCodes.InvalidAmount, "The deposit exceeds the maximum amount.");
        }

        var raised = new PayeeChannelEvents.ToppedUp(topUp.DepositMicro);
        return new PayeeDecision(raised, Apply(raised).ToView());
    }

    /// <summary>
    /// Decides how the channel changes after its state is read from the escrow. A null argument means that the escrow has no such channel, for example after a
    /// chain reorganization.
    /// </summary>
    public PayeeDecision Observe(EscrowChannel? escrow)
    {
        if (Terms is null)
        {
            return NotFound();
        }

        if (Phase == ChannelPhase.Closed || (escrow is null && !OnChain))
        {
            return new PayeeDecision(null, ToView());
        }

        var seen = new PayeeChannelEvents.EscrowObserved(GetDeposit(escrow), GetSettled(escrow), escrow?.CloseRequestedAt ?? 0);
        var changed = !OnChain || seen.DepositMicro != DepositMicro || seen.SettledMicro != SettledMicro || seen.CloseRequestedAt != CloseRequestedAt;
        if (escrow is { Finalized: true })
        {
            var end = new ChannelBatch([seen, new PayeeChannelEvents.Closed(seen.SettledMicro, seen.DepositMicro - seen.SettledMicro)]);
            return new PayeeDecision(end, Apply(end).ToView());
        }

        return changed ? new PayeeDecision(seen, Apply(seen).ToView()) : new PayeeDecision(null, ToView());
    }

    /// <param name="close">The close request.</param>
    /// <param name="self">This peer's ID. Only this peer can close the channel without a final voucher.</param>
    public PayeeDecision Decide(PayeeChannelCommands.Close close, PayerId self)
    {
        if (Terms is null || (close.PayerId != PayerPeerId && close.PayerId != self))
        {
            return NotFound();
        }

        if (Phase == ChannelPhase.Closed || (Phase == ChannelPhase.Closing && CloseError is null))
        {
            return new PayeeDecision(null, ToView());
        }

        if (close.FinalVoucher is null && close.PayerId != self)
        {
            return RefuseVoucher(
                null,
                ErrorCodes.PaymentInsufficient,
                $"Closing the channel requires a final voucher for the amount spent, {ToAmount(MinFinalMicro)}.",
                MinFinalMicro
            );
        }

        var (final, signature) = (OnChain ? AcceptedMicro : SpentMicro, HighestSignature);
        if (close.FinalVoucher is { } voucher)
        {
            if (Validate(voucher, requestId: null) is { } invalidSignature)
            {
                return invalidSignature;
            }

            if (voucher.CumulativeMicro < MinFinalMicro)
            {
                return RefuseVoucher(
                    null,
                    ErrorCodes.PaymentInsufficient,
                    $"The final voucher is too low. The payer has spent {ToAmount(SpentMicro)}, and {ToAmount(SettledMicro)} has already been "
                        + $"settled. Sign a voucher for {ToAmount(MinFinalMicro)}.",
                    MinFinalMicro
                );
            }

            if (voucher.CumulativeMicro > DepositMicro)
            {
                return RefuseOverDeposit(null, voucher.CumulativeMicro);
            }

            // The escrow pays the full signed amount, so the payer must have seen every refund. A credit channel settles only the amount spent.
            if (OnChain && close.CallRefundsMicro < CallRefundsMicro && voucher.CumulativeMicro > MinFinalMicro)
            {
                return RefuseVoucher(
                    null,
                    ErrorCodes.PaymentStaleVoucher,
                    $"The final voucher is too high, because it does not deduct the {ToAmount(CallRefundsMicro)} that was refunded for failed calls. "
                        + $"Sign a voucher for {ToAmount(MinFinalMicro)}.",
                    MinFinalMicro
                );
            }

            (final, signature) = (OnChain ? voucher.CumulativeMicro : MinFinalMicro, voucher.Signature);
        }

        // A credit channel needs no transaction, so it closes immediately.
        var begun = new PayeeChannelEvents.ClosingBegun(final, signature);
        object evt = OnChain ? begun : new ChannelBatch([begun, new PayeeChannelEvents.Closed(final, DepositMicro - final)]);
        return new PayeeDecision(evt, Apply(evt).ToView());
    }

    /// <summary>
    /// The minimum amount of the voucher that closes the channel. It is the greater of two amounts: what the payer has spent, and what the escrow has already
    /// paid out.
    /// </summary>
    public ulong MinFinalMicro => Math.Max(SpentMicro, SettledMicro);

    private static ulong GetDeposit(EscrowChannel? escrow) => escrow is null ? 0 : (ulong)UInt128.Min(escrow.Deposit, Amount.MaxMicroUnits);

    private static ulong GetSettled(EscrowChannel? escrow) => escrow is null ? 0 : (ulong)UInt128.Min(escrow.Settled, Amount.MaxMicroUnits);

    private static string? Validate(EscrowChannel escrow, ReadOnlySpan<byte> payee, ReadOnlySpan<byte> token) =>
        escrow switch
        {
            { Finalized: true } => "The channel is already closed, and channel IDs cannot be reused. Open a new channel with a new salt.",
            { CloseRequestedAt: > 0 } => "The payer has requested to close this channel in the escrow. Open a new channel.",
            _ when !escrow.Payee.Span.SequenceEqual(payee) => "The escrow contract lists a payee for this channel that is not this peer's wallet.",
            _ when !escrow.Token.Span.SequenceEqual(token) => "The channel's deposit in the escrow contract is in a token that this peer does not accept.",
            _ when escrow.Deposit <= escrow.Settled => "The channel in the escrow has no remaining funds.",
            _ => null,
        };

    private string? Validate(PayeeChannelCommands.Open open, PaymentTerms localTerms, EscrowChannel? escrow)
    {
        var terms = open.Terms;
        if (!ChannelIds.AreWellFormed(terms) || ChannelIds.ToId(ChannelIds.Compute(terms)) != ChannelId)
        {
            return "The channel ID does not match the keccak256 hash of the channel's terms.";
        }

        if (IdentityBindings.Verify(open.PayerBinding, out var reason) is not { } bound)
        {
            return $"The payer's identity binding (the proof that links its peer ID to its wallet) is invalid: {reason}.";
        }

        return terms switch
        {
            _ when bound.Peer.ToString() != open.PayerPeerId.Value =>
                "The identity binding (the proof that links a peer ID to a wallet) does not belong to the calling peer.",
            _ when !bound.Address.Span.SequenceEqual(terms.Payer.Span) =>
                "The payer's wallet address does not match the wallet that its identity binding links to its peer ID.",
            _ when !terms.Payee.Equals(localTerms.Payee) => "The payee's address does not match this peer's wallet.",
            _ when !terms.Token.Equals(localTerms.Token) || !terms.Escrow.Equals(localTerms.Escrow) || terms.ChainId != localTerms.ChainId =>
                "The token, escrow and chain must match this peer's payment terms.",
            _ when terms.Domain != (uint)ChannelDomain.Native =>
                "Vouchers on a channel between peers must be signed with Hyperspace's native EIP-712 domain, not the legacy domain.",
            _ when terms.Currency != localTerms.Currency => $"Unsupported currency: this peer accepts {localTerms.Currency}.",
            _ when terms.DepositMicro == 0 => "The deposit must be greater than zero.",
            _ when escrow is not null => null,
            _ when open.RequiresEscrow =>
                "The escrow has no channel with this ID. Open the channel in the escrow first, and wait for the transaction to be confirmed.",
            _ when terms.DepositMicro > Amount.MaxMicroUnits => "The deposit exceeds the maximum amount.",
            _ => null,
        };
    }
}
