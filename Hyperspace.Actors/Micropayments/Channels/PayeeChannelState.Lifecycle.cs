using Google.Protobuf;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Opening, top-ups and closing.</content>
internal sealed partial record PayeeChannelState
{
    public const string NotInEscrow =
        "The escrow has no channel with this ID. Open the channel in the escrow first, and wait for the transaction to be confirmed.";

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

        // The offer may have changed after the payer deposited. Without a refund, the payer would wait for the whole withdrawal delay.
        return ValidateOffer(open.Terms, localTerms) is { } mismatch
            ? new PayeeDecision(
                new ChannelBatch([opened, new PayeeChannelEvents.ClosingBegun(opened.SettledMicro, ByteString.Empty)]),
                new Refusal(ErrorCodes.ChannelRefused, $"{mismatch} This peer is refunding the deposit.")
            )
            : new PayeeDecision(opened, Apply(opened).ToView());
    }

    /// <summary>Returns a refusal if an x402 client's channel is invalid regardless of its state in the escrow. Otherwise returns null.</summary>
    /// <param name="open">The client's channel.</param>
    /// <param name="localTerms">This peer's terms for the requested token, escrow and chain.</param>
    public Refusal? Validate(PayeeChannelCommands.OpenBatch open, PaymentTerms localTerms) =>
        open.Terms switch
        {
            var terms when terms.Domain != (uint)ChannelDomain.Batch || !HasThisId(terms) => new(
                ErrorCodes.ChannelRefused,
                "The channel ID does not match the channel's configuration."
            ),
            var terms when Terms is null && (ValidateTerms(terms, localTerms) ?? ValidateOffer(terms, localTerms)) is { } error => new(
                ErrorCodes.ChannelRefused,
                error
            ),
            var terms when !new VoucherVerifier(ChannelIds.ToBytes(ChannelId), terms).IsSigned(open.Voucher) => new(
                ErrorCodes.PaymentBadSignature,
                "The voucher is not signed by the channel's payerAuthorizer."
            ),
            _ => null,
        };

    /// <summary>Decides whether to accept an x402 client's channel.</summary>
    /// <param name="open">The client's channel.</param>
    /// <param name="localTerms">This peer's terms for the requested token, escrow and chain.</param>
    /// <param name="escrow">The channel's state in the escrow, or null if the escrow has no such channel.</param>
    public PayeeDecision Decide(PayeeChannelCommands.OpenBatch open, PaymentTerms localTerms, EscrowChannel? escrow)
    {
        if (Validate(open, localTerms) is { } invalid)
        {
            return new PayeeDecision(null, invalid);
        }

        if (Terms is not null)
        {
            return new PayeeDecision(null, ToView());
        }

        if ((escrow is null ? NotInEscrow : Validate(escrow, localTerms.Payee.Span, localTerms.Token.Span)) is { } error)
        {
            return Refuse(ErrorCodes.ChannelRefused, error);
        }

        var terms = new ChannelTerms(open.Terms) { DepositMicro = GetDeposit(escrow), Currency = localTerms.Currency };
        var opened = new PayeeChannelEvents.Opened(
            ChannelIds.GetPayerId(terms.ChainId, terms.Payer.Span),
            terms,
            OnChain: true,
            terms.DepositMicro,
            GetSettled(escrow)
        );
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

        // Only our own escrow pays the full signed amount. Credit and the batch escrow settle the amount spent.
        var paysVoucher = OnChain && !IsBatch;
        var (final, signature) = Phase == ChannelPhase.Closing ? (FinalMicro, FinalSignature) : (paysVoucher ? AcceptedMicro : MinFinalMicro, HighestSignature);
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

            if (voucher.CumulativeMicro > DepositMicro && !IsBatch)
            {
                return RefuseOverDeposit(null, voucher.CumulativeMicro);
            }

            // The payer must have seen every refund before it signs an amount that is paid in full.
            if (paysVoucher && close.CallRefundsMicro < CallRefundsMicro && voucher.CumulativeMicro > MinFinalMicro)
            {
                return RefuseVoucher(
                    null,
                    ErrorCodes.PaymentStaleVoucher,
                    $"The final voucher is too high, because it does not deduct the {ToAmount(CallRefundsMicro)} that was refunded for failed calls. "
                        + $"Sign a voucher for {ToAmount(MinFinalMicro)}.",
                    MinFinalMicro
                );
            }

            (final, signature) = (paysVoucher ? voucher.CumulativeMicro : MinFinalMicro, voucher.Signature);
        }

        var remaining =
            Phase == ChannelPhase.Closing ? Escrow.RemainingMicro
            : IsReusable && close.RefundMicro is { } refund ? Subtract(Subtract(DepositMicro, final), refund)
            : 0;
        var begun = new PayeeChannelEvents.ClosingBegun(final, signature) { RemainingMicro = remaining };

        // A credit channel needs no transaction, so it closes immediately.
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

    private static string? ValidateTerms(ChannelTerms terms, PaymentTerms localTerms) =>
        terms switch
        {
            _ when !terms.Payee.Equals(localTerms.Payee) => "The payee's address does not match this peer's wallet.",
            _ when !terms.Token.Equals(localTerms.Token) || !terms.Escrow.Equals(localTerms.Escrow) || terms.ChainId != localTerms.ChainId =>
                "The token, escrow and chain must match this peer's payment terms.",
            _ when terms.Domain != localTerms.Domain =>
                "Vouchers must be signed with the EIP-712 domain in this peer's payment terms. Peers cannot use the legacy domain.",

            // Without an authorizer, the escrow asks a contract wallet to validate each voucher, and that wallet could disown it later.
            _ when terms.Domain == (uint)ChannelDomain.Batch && !terms.AuthorizedSigner.Span.ContainsAnyExcept((byte)0) =>
                "The channel's payerAuthorizer is the zero address. Set it to the address that signs the vouchers.",
            _ => null,
        };

    private static string? ValidateOffer(ChannelTerms terms, PaymentTerms localTerms) =>
        !terms.Receiver.Equals(localTerms.Receiver)
            ? $"The channel's receiver is {Hex.Encode(terms.Receiver.Span)}, but must be {Hex.Encode(localTerms.Receiver.Span)}."
        : terms.WithdrawDelaySeconds < localTerms.WithdrawDelaySeconds
            ? $"The channel's withdrawal delay is {terms.WithdrawDelaySeconds} s, but must be at least {localTerms.WithdrawDelaySeconds} s."
        : null;

    private bool HasThisId(ChannelTerms terms) => ChannelIds.AreWellFormed(terms) && ChannelIds.ToId(ChannelIds.Compute(terms)) == ChannelId;

    private string? Validate(PayeeChannelCommands.Open open, PaymentTerms localTerms, EscrowChannel? escrow)
    {
        var terms = open.Terms;
        if (!HasThisId(terms))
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
            _ when ValidateTerms(terms, localTerms) is { } error => error,
            _ when terms.Currency != localTerms.Currency => $"Unsupported currency: this peer accepts {localTerms.Currency}.",
            _ when terms.DepositMicro == 0 => "The deposit must be greater than zero.",
            _ when escrow is not null => null,
            _ when open.RequiresEscrow || terms.Domain == (uint)ChannelDomain.Batch => NotInEscrow,
            _ when terms.DepositMicro > Amount.MaxMicroUnits => "The deposit exceeds the maximum amount.",
            _ => null,
        };
    }
}
