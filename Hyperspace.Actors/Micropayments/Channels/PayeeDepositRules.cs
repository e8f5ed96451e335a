using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Actors.Micropayments.Channels.PayeeChannelState;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Decides how a payee opens, tops up, claims from and closes a channel. Times are in Unix seconds.</summary>
internal static class PayeeDepositRules
{
    /// <summary>Decides whether to open a channel at a payer's request.</summary>
    /// <param name="state">The channel.</param>
    /// <param name="open">The payer's request.</param>
    /// <param name="localTerms">This peer's terms for the requested token, escrow and chain.</param>
    /// <param name="escrow">The channel's state in the escrow, or null for a credit channel.</param>
    public static PayeeDecision Decide(this PayeeChannelState state, PayeeChannelCommands.Open open, PaymentTerms localTerms, EscrowChannel? escrow = null)
    {
        if (state.Terms is not null)
        {
            return state.Terms.Equals(open.Terms) && state.PayerPeerId == open.PayerPeerId
                ? new PayeeDecision(null, state.ToView())
                : Refuse(ErrorCodes.ChannelRefused, "A channel with this ID already exists with different terms. Open a new channel with a new salt.");
        }

        var error = state.Validate(open, localTerms, escrow);
        if (error is null && escrow is not null)
        {
            error = Validate(escrow, localTerms.Payee.Span, localTerms.Token.Span);
        }

        if (error is not null)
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
            : new PayeeDecision(opened, state.Apply(opened).ToView());
    }

    /// <summary>Returns a refusal if an x402 client's channel is invalid regardless of its state in the escrow. Otherwise returns null.</summary>
    /// <param name="state">The channel.</param>
    /// <param name="open">The client's channel.</param>
    /// <param name="localTerms">This peer's terms for the requested token, escrow and chain.</param>
    public static Refusal? Validate(this PayeeChannelState state, PayeeChannelCommands.OpenBatch open, PaymentTerms localTerms)
    {
        var terms = open.Terms;
        if (terms.Domain != (uint)ChannelDomain.Batch || !state.HasThisId(terms))
        {
            return new Refusal(ErrorCodes.ChannelRefused, "The channel ID does not match the channel's configuration.");
        }

        if (state.Terms is null && (ValidateTerms(terms, localTerms) ?? ValidateOffer(terms, localTerms)) is { } error)
        {
            return new Refusal(ErrorCodes.ChannelRefused, error);
        }

        var isSigned = new VoucherVerifier(ChannelIds.ToBytes(state.ChannelId), terms).IsSigned(open.Voucher);
        return isSigned ? null : new Refusal(ErrorCodes.PaymentBadSignature, "The voucher is not signed by the channel's payerAuthorizer.");
    }

    /// <summary>Decides whether to accept an x402 client's channel.</summary>
    /// <param name="state">The channel.</param>
    /// <param name="open">The client's channel.</param>
    /// <param name="localTerms">This peer's terms for the requested token, escrow and chain.</param>
    /// <param name="escrow">The channel's state in the escrow, or null if the escrow has no such channel.</param>
    public static PayeeDecision Decide(this PayeeChannelState state, PayeeChannelCommands.OpenBatch open, PaymentTerms localTerms, EscrowChannel? escrow)
    {
        if (state.Validate(open, localTerms) is { } invalid)
        {
            return new PayeeDecision(null, invalid);
        }

        if (state.Terms is not null)
        {
            return new PayeeDecision(null, state.ToView());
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
        return new PayeeDecision(opened, state.Apply(opened).ToView());
    }

    /// <summary>Decides whether to accept a channel that was opened in an escrow. Validate the ID with <see cref="ChannelIds.IsValidId"/> first.</summary>
    /// <param name="state">The channel.</param>
    /// <param name="open">The command that identifies the channel.</param>
    /// <param name="localTerms">This peer's terms for the chain's token and escrow.</param>
    /// <param name="escrow">The channel's state in the escrow, or null if the escrow has no such channel.</param>
    public static PayeeDecision Decide(this PayeeChannelState state, PayeeChannelCommands.OpenOnChain open, PaymentTerms localTerms, EscrowChannel? escrow)
    {
        if (state.Terms is not null)
        {
            return
                state.OnChain
                && state.Terms.ChainId == open.ChainId
                && (ChannelDomain)state.Terms.Domain == open.Domain
                && state.Terms.Escrow.Equals(localTerms.Escrow)
                ? new PayeeDecision(null, state.ToView())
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
        return new PayeeDecision(opened, state.Apply(opened).ToView());
    }

    /// <summary>
    /// Decides whether to increase the deposit of a channel that uses credit instead of an escrow. The caller must reserve the credit first. Deposits in an
    /// escrow are updated by <see cref="Observe"/> instead.
    /// </summary>
    public static PayeeDecision Decide(this PayeeChannelState state, PayeeChannelCommands.TopUp topUp)
    {
        if (state.Terms is null || topUp.PayerId != state.PayerPeerId)
        {
            return NotFound();
        }

        if (topUp.DepositMicro <= state.DepositMicro)
        {
            return new PayeeDecision(null, state.ToView());
        }

        if (state.Phase != ChannelPhase.Open || state.CloseRequestedAt > 0)
        {
            return Refuse(ErrorCodes.ChannelNotFound, "The channel is closed. Open a new channel.");
        }

        if (state.OnChain)
        {
            return Refuse(
                ErrorCodes.ChannelRefused,
                $"The channel's deposit in the escrow is {state.ToAmount(state.DepositMicro)}, not the requested {state.ToAmount(topUp.DepositMicro)}. "
                    + $"Top up the channel in the escrow, and wait for the transaction to be confirmed."
            );
        }

        if (topUp.DepositMicro > Amount.MaxMicroUnits)
        {
            return Refuse(ErrorCodes.InvalidAmount, "The deposit exceeds the maximum amount.");
        }

        var raised = new PayeeChannelEvents.ToppedUp(topUp.DepositMicro);
        return new PayeeDecision(raised, state.Apply(raised).ToView());
    }

    /// <param name="state">The channel.</param>
    /// <param name="close">The close request.</param>
    /// <param name="self">This peer's ID. Only this peer can close the channel without a final voucher.</param>
    public static PayeeDecision Decide(this PayeeChannelState state, PayeeChannelCommands.Close close, PayerId self)
    {
        if (state.Terms is null || (close.PayerId != state.PayerPeerId && close.PayerId != self))
        {
            return NotFound();
        }

        if (state.Phase == ChannelPhase.Closed || (state.Phase == ChannelPhase.Closing && state.CloseError is null))
        {
            return new PayeeDecision(null, state.ToView());
        }

        if (close.FinalVoucher is null && close.PayerId != self)
        {
            return state.RefuseVoucher(
                null,
                ErrorCodes.PaymentInsufficient,
                $"Closing the channel requires a final voucher for the amount spent, {state.ToAmount(state.MinFinalMicro)}.",
                state.MinFinalMicro
            );
        }

        if (close.FinalVoucher is { } voucher && state.ValidateFinalVoucher(voucher, close) is { } invalid)
        {
            return invalid;
        }

        var (final, signature) = state.GetFinalAmount(close.FinalVoucher);
        var remaining = 0UL;
        if (state.Phase == ChannelPhase.Closing)
        {
            remaining = state.Escrow.RemainingMicro;
        }
        else if (state.IsReusable && close.RefundMicro is { } refund)
        {
            remaining = Subtract(Subtract(state.DepositMicro, final), refund);
        }

        var begun = new PayeeChannelEvents.ClosingBegun(final, signature) { RemainingMicro = remaining };

        // A credit channel needs no transaction, so it closes immediately.
        object evt = state.OnChain ? begun : new ChannelBatch([begun, new PayeeChannelEvents.Closed(final, state.DepositMicro - final)]);
        return new PayeeDecision(evt, state.Apply(evt).ToView());
    }

    // Only our own escrow pays the full signed amount. Credit and the batch escrow settle the amount spent.
    private static bool PaysFullVoucher(this PayeeChannelState state) => state.OnChain && !state.IsBatch;

    private static (ulong Micro, ByteString Signature) GetFinalAmount(this PayeeChannelState state, Voucher? voucher)
    {
        if (voucher is not null)
        {
            return (state.PaysFullVoucher() ? voucher.CumulativeMicro : state.MinFinalMicro, voucher.Signature);
        }

        if (state.Phase == ChannelPhase.Closing)
        {
            return (state.FinalMicro, state.FinalSignature);
        }

        return (state.PaysFullVoucher() ? state.AcceptedMicro : state.MinFinalMicro, state.HighestSignature);
    }

    private static PayeeDecision? ValidateFinalVoucher(this PayeeChannelState state, Voucher voucher, PayeeChannelCommands.Close close)
    {
        if (state.Validate(voucher, requestId: null) is { } invalidSignature)
        {
            return invalidSignature;
        }

        if (voucher.CumulativeMicro < state.MinFinalMicro)
        {
            return state.RefuseVoucher(
                null,
                ErrorCodes.PaymentInsufficient,
                $"The final voucher is too low. "
                    + $"The payer has spent {state.ToAmount(state.SpentMicro)}, and {state.ToAmount(state.SettledMicro)} has already been "
                    + $"settled. Sign a voucher for {state.ToAmount(state.MinFinalMicro)}.",
                state.MinFinalMicro
            );
        }

        if (voucher.CumulativeMicro > state.DepositMicro && !state.IsBatch)
        {
            return state.RefuseOverDeposit(null, voucher.CumulativeMicro);
        }

        // The payer must have seen every refund before it signs an amount that is paid in full.
        if (state.PaysFullVoucher() && close.CallRefundsMicro < state.CallRefundsMicro && voucher.CumulativeMicro > state.MinFinalMicro)
        {
            return state.RefuseVoucher(
                null,
                ErrorCodes.PaymentStaleVoucher,
                $"The final voucher is too high, "
                    + $"because it does not deduct the {state.ToAmount(state.CallRefundsMicro)} that was refunded for failed calls. "
                    + $"Sign a voucher for {state.ToAmount(state.MinFinalMicro)}.",
                state.MinFinalMicro
            );
        }

        return null;
    }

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

    private static string? ValidateOffer(ChannelTerms terms, PaymentTerms localTerms)
    {
        if (!terms.Receiver.Equals(localTerms.Receiver))
        {
            return $"The channel's receiver is {Hex.Encode(terms.Receiver.Span)}, but must be {Hex.Encode(localTerms.Receiver.Span)}.";
        }

        if (terms.WithdrawDelaySeconds < localTerms.WithdrawDelaySeconds)
        {
            return $"The channel's withdrawal delay is {terms.WithdrawDelaySeconds} s, but must be at least {localTerms.WithdrawDelaySeconds} s.";
        }

        return null;
    }

    private static bool HasThisId(this PayeeChannelState state, ChannelTerms terms) =>
        ChannelIds.AreWellFormed(terms) && ChannelIds.ToId(ChannelIds.Compute(terms)) == state.ChannelId;

    private static string? Validate(this PayeeChannelState state, PayeeChannelCommands.Open open, PaymentTerms localTerms, EscrowChannel? escrow)
    {
        var terms = open.Terms;
        if (!state.HasThisId(terms))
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
            _ when open.RequiresEscrow || (terms.Domain == (uint)ChannelDomain.Batch && !open.IsDepositPending) => NotInEscrow,
            _ when ValidateOffer(terms, localTerms) is { } mismatch => mismatch,
            _ when terms.DepositMicro > Amount.MaxMicroUnits => "The deposit exceeds the maximum amount.",
            _ => null,
        };
    }

    /// <summary>
    /// Returns whether the escrow must be read before the next payment is accepted. A read is stale after a quarter of the withdrawal delay. If a
    /// withdrawal started just after that read, the payee still has three quarters of the delay to claim its earnings.
    /// </summary>
    public static bool IsStale(this PayeeChannelState state, ulong now) => state.OnChain && now > state.LastReadAt + (state.WithdrawDelaySeconds / 4);

    /// <summary>Decides how the channel changes after its state is read from the escrow.</summary>
    /// <param name="state">The channel.</param>
    /// <param name="escrow">The channel's state, or null if the escrow holds nothing for it, for example after a chain reorganization.</param>
    /// <param name="now">The time of the read.</param>
    public static PayeeDecision Observe(this PayeeChannelState state, EscrowChannel? escrow, ulong now = 0)
    {
        if (state.Terms is null)
        {
            return NotFound();
        }

        if (state.Phase == ChannelPhase.Closed || (escrow is null && !state.OnChain))
        {
            return state.Persist(null);
        }

        var seen = state.ToObservation(escrow, now);
        if (escrow is { Finalized: true })
        {
            return state.End(seen);
        }

        // A claim counts as paid only when it ends. Until then the batch escrow may still hold the tokens, and the transaction hash is unknown.
        if (state.Escrow.Claim is not null || (state.IsBatch && state.Phase == ChannelPhase.Closing))
        {
            seen = seen with { SettledMicro = Math.Min(seen.SettledMicro, state.SettledMicro) };
        }

        var isDue =
            !state.OnChain
            || (seen.DepositMicro, seen.SettledMicro, seen.CloseRequestedAt) != (state.DepositMicro, state.SettledMicro, state.CloseRequestedAt)
            || (now > 0 && state.UnclaimedMicro > 0 && state.Escrow.UnclaimedSince == 0)
            || now >= state.Escrow.ObservedAt + (ulong)ChannelLimits.ObservationInterval.TotalSeconds;
        return state.Persist(isDue ? seen : null);
    }

    /// <summary>Decides how the channel changes when its state is read after a claim became final.</summary>
    public static PayeeDecision ObserveClaimed(this PayeeChannelState state, EscrowChannel? escrow, string? transactionHash, ulong now)
    {
        if (state.Escrow.Claim is not { } claim || escrow is { Finalized: true })
        {
            return state.Observe(escrow, now);
        }

        var seen = state.ToObservation(escrow, now) with { TransactionHash = transactionHash };
        var error =
            seen.SettledMicro >= claim.TotalMicro
                ? null
                : $"The escrow reports {state.ToAmount(seen.SettledMicro)} as claimed instead of {state.ToAmount(claim.TotalMicro)}.";
        return state.Persist(new ChannelBatch([new PayeeChannelEvents.ClaimEnded(error), seen]));
    }

    /// <summary>Decides how the channel changes when its state is read after the closing transaction became final.</summary>
    public static PayeeDecision ObserveClosed(this PayeeChannelState state, EscrowChannel? escrow, string? transactionHash, ulong now)
    {
        if (state.Phase != ChannelPhase.Closing)
        {
            return state.Observe(escrow, now);
        }

        var seen = state.ToObservation(escrow, now) with { TransactionHash = transactionHash };
        if (!state.IsBatch)
        {
            // A final transaction is never sent again, so a close that a reorganization has removed needs a new attempt.
            return escrow is { Finalized: true }
                ? state.End(seen)
                : state.Persist(new PayeeChannelEvents.ClosingFailed("The escrow does not show the closing transaction."));
        }

        var held = Subtract(seen.DepositMicro, seen.SettledMicro);
        string? error = null;
        if (held > state.Escrow.RemainingMicro || seen.SettledMicro < Math.Min(state.FinalMicro, seen.DepositMicro))
        {
            error = $"The escrow still holds {state.ToAmount(held)} after the channel was closed.";
        }
        else if (!state.IsReusable && seen.LostMicro > 0 && now < state.GetIdleSince(now) + state.WithdrawDelaySeconds)
        {
            // No withdrawal can complete this soon after a payment, so a faulty node or a reorganization is more likely. Closing would forfeit the claim.
            error = $"The escrow reports {state.ToAmount(seen.LostMicro)} less than the payer has spent.";
        }

        if (error is not null)
        {
            return state.Persist(new ChannelBatch([seen, new PayeeChannelEvents.ClosingFailed(error)]));
        }

        if (state.IsReusable)
        {
            return state.Persist(new ChannelBatch([seen, new PayeeChannelEvents.Reopened()]));
        }

        return state.End(seen);
    }

    public static PayeeDecision Decide(this PayeeChannelState state, EarningsCommands.Get _, ulong now) =>
        state.Terms is null ? NotFound() : new PayeeDecision(null, state.ToEarnings(now));

    public static PayeeDecision Decide(this PayeeChannelState state, EarningsCommands.BeginClaim _, ulong now)
    {
        if (state.Terms is null)
        {
            return NotFound();
        }

        var next = state.Escrow.Claim is null ? state.GetNextClaim(now) : null;
        if ((state.Escrow.Claim ?? next) is not { } claim)
        {
            return new PayeeDecision(null, state.ToEarnings(now));
        }

        var voucher = state.ToVoucher(claim.VoucherMicro, claim.Signature);
        var attempt = state.Escrow.FailedClaims + 1;
        return new PayeeDecision(next, new ChannelClaim(state.ChannelId, state.PayerPeerId, state.Terms, voucher, claim.TotalMicro, attempt));
    }

    /// <summary>
    /// Returns the final claim of a closing channel. The claim never exceeds the batch escrow's deposit, because a higher claim would revert.
    /// </summary>
    public static EscrowClaim GetFinalClaim(this PayeeChannelState state)
    {
        var target = ChannelIds.ToTarget(state.ChannelId, state.Terms!, state.PayerPeerId);
        return state.IsBatch
            ? new(target, state.ToVoucher(state.AcceptedMicro, state.HighestSignature), Math.Min(state.FinalMicro, state.DepositMicro))
            {
                RemainingMicro = state.Escrow.RemainingMicro,
            }
            : new(target, state.ToVoucher(state.FinalMicro, state.FinalSignature), state.FinalMicro);
    }

    /// <summary>Returns the earnings of a channel that has been opened.</summary>
    public static ChannelEarnings ToEarnings(this PayeeChannelState state, ulong now)
    {
        var earnings = new ChannelEarnings(state.ChannelId, state.Terms!, state.Phase, state.OnChain)
        {
            LostMicro = state.Escrow.LostMicro,
            PayoutDueMicro = state.Escrow.PayoutDueMicro,
            PayoutError = state.Escrow.PayoutError,
        };
        if (!state.OnChain || state.Phase == ChannelPhase.Closed)
        {
            return earnings;
        }

        return earnings with
        {
            IsReusable = state.IsReusable,
            HeldMicro = Subtract(state.DepositMicro, state.SettledMicro),
            UnclaimedMicro = state.UnclaimedMicro,
            ClaimableMicro = Subtract(state.GetNextClaim(now)?.TotalMicro ?? 0, state.SettledMicro),
            IsClaiming = state.Escrow.Claim is not null,
            UnclaimedSince = state.Escrow.UnclaimedSince,
            IdleSince = state.GetIdleSince(now),
            ObservedAt = state.LastReadAt,
            WithdrawableAt = state.CloseRequestedAt == 0 ? 0 : Math.Max(state.Escrow.WithdrawableAt, state.CloseRequestedAt + state.WithdrawDelaySeconds),
            WithdrawDelaySeconds = state.WithdrawDelaySeconds,
            Error = state.Escrow.Error,
        };
    }

    /// <summary>Returns the highest claim that is possible now, or null if it would pay out nothing.</summary>
    private static PayeeChannelEvents.ClaimBegun? GetNextClaim(this PayeeChannelState state, ulong now)
    {
        if (state.UnclaimedMicro == 0)
        {
            return null;
        }

        // No call is refunded once the channel is closing or a withdrawal is pending.
        var isEnding = state.Phase == ChannelPhase.Closing || state.CloseRequestedAt > 0;
        var earned = isEnding
            ? state.SpentMicro
            : state
                .Requests.OldestFirst.Where(r => r.Value is { ForRun: true, IsDelivered: false })
                .Aggregate(state.SpentMicro, (rest, r) => Subtract(rest, r.Value.PriceMicro));

        // Our own escrow pays a voucher in full, so the claim waits until the voucher is earned, but not for ever.
        var isOverdue = state.Escrow.UnclaimedSince > 0 && now >= state.Escrow.UnclaimedSince + (ulong)ChannelLimits.MaxUnclaimedAge.TotalSeconds;
        PayeeChannelEvents.ClaimBegun? claim = state switch
        {
            { IsBatch: true } => new(Math.Min(earned, state.DepositMicro), state.AcceptedMicro, state.HighestSignature),
            { Phase: ChannelPhase.Closing } => new(state.FinalMicro, state.FinalMicro, state.FinalSignature),
            _ when earned >= state.AcceptedMicro || isEnding || isOverdue => new(state.AcceptedMicro, state.AcceptedMicro, state.HighestSignature),
            _ => null,
        };
        return claim?.TotalMicro > state.SettledMicro && claim.TotalMicro <= state.DepositMicro ? claim : null;
    }

    private static PayeeChannelEvents.EscrowObserved ToObservation(this PayeeChannelState state, EscrowChannel? escrow, ulong now) =>
        new(GetDeposit(escrow), GetSettled(escrow), escrow?.CloseRequestedAt ?? 0)
        {
            At = now,
            IsForwarded = state.Escrow.HasPayoutAddress && !state.IsBatch,
            WithdrawableAt = escrow?.WithdrawableAt ?? 0,
            LostMicro = Subtract(state.SpentMicro, escrow is { Finalized: true } ? GetSettled(escrow) : GetDeposit(escrow)),
        };

    private static PayeeDecision End(this PayeeChannelState state, PayeeChannelEvents.EscrowObserved seen)
    {
        var deposit = state.IsBatch ? Math.Max(state.Escrow.MaxDepositMicro, Math.Max(state.DepositMicro, seen.DepositMicro)) : seen.DepositMicro;
        return state.Persist(new ChannelBatch([seen, new PayeeChannelEvents.Closed(seen.SettledMicro, Subtract(deposit, seen.SettledMicro))]));
    }

    private static PayeeDecision Persist(this PayeeChannelState state, object? evt) => new(evt, (evt is null ? state : state.Apply(evt)).ToView());
}
