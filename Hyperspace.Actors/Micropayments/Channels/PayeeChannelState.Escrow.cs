using Google.Protobuf;
using Hyperspace.Actors.Chain;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Escrow reads and claims. Times are in Unix seconds.</content>
internal sealed partial record PayeeChannelState
{
    public bool IsBatch => Terms is { Domain: (uint)ChannelDomain.Batch };

    /// <summary>Whether the payer is an x402 client, which funds the same channel again after a refund.</summary>
    public bool IsReusable => IsBatch && PayerPeerId == ChannelIds.GetPayerId(Terms!.ChainId, Terms.Payer.Span);

    /// <summary>The time that the payer must wait to withdraw the deposit, in seconds.</summary>
    public ulong WithdrawDelaySeconds => IsBatch ? Terms!.WithdrawDelaySeconds : EscrowCalls.CloseGraceSeconds;

    private ulong ChargedMicro => SpentMicro + CallRefundsMicro;

    private ulong LastReadAt => Math.Max(Escrow.ReadAt, Escrow.ObservedAt);

    private ulong UnclaimedMicro => OnChain && Phase != ChannelPhase.Closed ? Subtract(Math.Min(SpentMicro, DepositMicro), SettledMicro) : 0;

    /// <summary>
    /// Returns whether the escrow must be read before the next payment is accepted. A read is stale after a quarter of the withdrawal delay. If a
    /// withdrawal started just after that read, the payee still has three quarters of the delay to claim its earnings.
    /// </summary>
    public bool IsStale(ulong now) => OnChain && now > LastReadAt + (WithdrawDelaySeconds / 4);

    /// <summary>Decides how the channel changes after its state is read from the escrow.</summary>
    /// <param name="escrow">The channel's state, or null if the escrow holds nothing for it, for example after a chain reorganization.</param>
    /// <param name="now">The time of the read.</param>
    public PayeeDecision Observe(EscrowChannel? escrow, ulong now = 0)
    {
        if (Terms is null)
        {
            return NotFound();
        }

        if (Phase == ChannelPhase.Closed || (escrow is null && !OnChain))
        {
            return Persist(null);
        }

        var seen = ToObservation(escrow, now);
        if (escrow is { Finalized: true })
        {
            return End(seen);
        }

        // A claim counts as paid only when it ends. Until then the batch escrow may still hold the tokens, and the transaction hash is unknown.
        if (Escrow.Claim is not null || (IsBatch && Phase == ChannelPhase.Closing))
        {
            seen = seen with { SettledMicro = Math.Min(seen.SettledMicro, SettledMicro) };
        }

        var isDue =
            !OnChain
            || (seen.DepositMicro, seen.SettledMicro, seen.CloseRequestedAt) != (DepositMicro, SettledMicro, CloseRequestedAt)
            || (now > 0 && UnclaimedMicro > 0 && Escrow.UnclaimedSince == 0)
            || now >= Escrow.ObservedAt + (ulong)ChannelLimits.ObservationInterval.TotalSeconds;
        return Persist(isDue ? seen : null);
    }

    /// <summary>Decides how the channel changes when its state is read after a claim became final.</summary>
    public PayeeDecision ObserveClaimed(EscrowChannel? escrow, string? transactionHash, ulong now)
    {
        if (Escrow.Claim is not { } claim || escrow is { Finalized: true })
        {
            return Observe(escrow, now);
        }

        var seen = ToObservation(escrow, now) with { TransactionHash = transactionHash };
        var error =
            seen.SettledMicro >= claim.TotalMicro
                ? null
                : $"The escrow reports {ToAmount(seen.SettledMicro)} as claimed instead of {ToAmount(claim.TotalMicro)}.";
        return Persist(new ChannelBatch([new PayeeChannelEvents.ClaimEnded(error), seen]));
    }

    /// <summary>Decides how the channel changes when its state is read after the closing transaction became final.</summary>
    public PayeeDecision ObserveClosed(EscrowChannel? escrow, string? transactionHash, ulong now)
    {
        if (Phase != ChannelPhase.Closing)
        {
            return Observe(escrow, now);
        }

        var seen = ToObservation(escrow, now) with { TransactionHash = transactionHash };
        if (!IsBatch)
        {
            // A final transaction is never sent again, so a close that a reorganization has removed needs a new attempt.
            return escrow is { Finalized: true }
                ? End(seen)
                : Persist(new PayeeChannelEvents.ClosingFailed("The escrow does not show the closing transaction."));
        }

        var held = Subtract(seen.DepositMicro, seen.SettledMicro);
        var error =
            held > Escrow.RemainingMicro || seen.SettledMicro < Math.Min(FinalMicro, seen.DepositMicro)
                ? $"The escrow still holds {ToAmount(held)} after the channel was closed."
            // No withdrawal can complete this soon after a payment, so a faulty node or a reorganization is more likely. Closing would forfeit the claim.
            : !IsReusable && seen.LostMicro > 0 && now < GetIdleSince(now) + WithdrawDelaySeconds
                ? $"The escrow reports {ToAmount(seen.LostMicro)} less than the payer has spent."
            : null;
        return error is not null ? Persist(new ChannelBatch([seen, new PayeeChannelEvents.ClosingFailed(error)]))
            : IsReusable ? Persist(new ChannelBatch([seen, new PayeeChannelEvents.Reopened()]))
            : End(seen);
    }

    public PayeeDecision Decide(EarningsCommands.Get _, ulong now) => Terms is null ? NotFound() : new PayeeDecision(null, ToEarnings(now));

    public PayeeDecision Decide(EarningsCommands.BeginClaim _, ulong now)
    {
        if (Terms is null)
        {
            return NotFound();
        }

        var next = Escrow.Claim is null ? GetNextClaim(now) : null;
        return (Escrow.Claim ?? next) is { } claim
            ? new PayeeDecision(
                next,
                new ChannelClaim(ChannelId, PayerPeerId, Terms, ToVoucher(claim.VoucherMicro, claim.Signature), claim.TotalMicro, Escrow.FailedClaims + 1)
            )
            : new PayeeDecision(null, ToEarnings(now));
    }

    /// <summary>
    /// Returns the final claim of a closing channel. The claim never exceeds the batch escrow's deposit, because a higher claim would revert.
    /// </summary>
    public EscrowClaim GetFinalClaim()
    {
        var target = ChannelIds.ToTarget(ChannelId, Terms!, PayerPeerId);
        return IsBatch
            ? new(target, ToVoucher(AcceptedMicro, HighestSignature), Math.Min(FinalMicro, DepositMicro)) { RemainingMicro = Escrow.RemainingMicro }
            : new(target, ToVoucher(FinalMicro, FinalSignature), FinalMicro);
    }

    /// <summary>Returns the earnings of a channel that has been opened.</summary>
    public ChannelEarnings ToEarnings(ulong now)
    {
        var earnings = new ChannelEarnings(ChannelId, Terms!, Phase, OnChain)
        {
            LostMicro = Escrow.LostMicro,
            PayoutDueMicro = Escrow.PayoutDueMicro,
            PayoutError = Escrow.PayoutError,
        };
        return !OnChain || Phase == ChannelPhase.Closed
            ? earnings
            : earnings with
            {
                IsReusable = IsReusable,
                HeldMicro = Subtract(DepositMicro, SettledMicro),
                UnclaimedMicro = UnclaimedMicro,
                ClaimableMicro = Subtract(GetNextClaim(now)?.TotalMicro ?? 0, SettledMicro),
                IsClaiming = Escrow.Claim is not null,
                UnclaimedSince = Escrow.UnclaimedSince,
                IdleSince = GetIdleSince(now),
                ObservedAt = LastReadAt,
                WithdrawableAt = CloseRequestedAt == 0 ? 0 : Math.Max(Escrow.WithdrawableAt, CloseRequestedAt + WithdrawDelaySeconds),
                WithdrawDelaySeconds = WithdrawDelaySeconds,
                Error = Escrow.Error,
            };
    }

    private static ulong Subtract(ulong left, ulong right) => left > right ? left - right : 0;

    private ulong GetIdleSince(ulong now) => Escrow.ActiveAt == 0 || ChargedMicro != Escrow.ChargedMicro ? now : Escrow.ActiveAt;

    /// <summary>Returns the highest claim that is possible now, or null if it would pay out nothing.</summary>
    private PayeeChannelEvents.ClaimBegun? GetNextClaim(ulong now)
    {
        if (UnclaimedMicro == 0)
        {
            return null;
        }

        // No call is refunded once the channel is closing or a withdrawal is pending.
        var isEnding = Phase == ChannelPhase.Closing || CloseRequestedAt > 0;
        var earned = isEnding
            ? SpentMicro
            : Requests
                .OldestFirst.Where(r => r.Value is { ForRun: true, IsDelivered: false })
                .Aggregate(SpentMicro, (rest, r) => Subtract(rest, r.Value.PriceMicro));

        // Our own escrow pays a voucher in full, so the claim waits until the voucher is earned, but not for ever.
        var isOverdue = Escrow.UnclaimedSince > 0 && now >= Escrow.UnclaimedSince + (ulong)ChannelLimits.MaxUnclaimedAge.TotalSeconds;
        PayeeChannelEvents.ClaimBegun? claim =
            IsBatch ? new(Math.Min(earned, DepositMicro), AcceptedMicro, HighestSignature)
            : Phase == ChannelPhase.Closing ? new(FinalMicro, FinalMicro, FinalSignature)
            : earned >= AcceptedMicro || isEnding || isOverdue ? new(AcceptedMicro, AcceptedMicro, HighestSignature)
            : null;
        return claim?.TotalMicro > SettledMicro && claim.TotalMicro <= DepositMicro ? claim : null;
    }

    private PayeeChannelEvents.EscrowObserved ToObservation(EscrowChannel? escrow, ulong now) =>
        new(GetDeposit(escrow), GetSettled(escrow), escrow?.CloseRequestedAt ?? 0)
        {
            At = now,
            IsForwarded = Escrow.HasPayoutAddress && !IsBatch,
            WithdrawableAt = escrow?.WithdrawableAt ?? 0,
            LostMicro = Subtract(SpentMicro, escrow is { Finalized: true } ? GetSettled(escrow) : GetDeposit(escrow)),
        };

    private PayeeDecision End(PayeeChannelEvents.EscrowObserved seen)
    {
        var deposit = IsBatch ? Math.Max(Escrow.MaxDepositMicro, Math.Max(DepositMicro, seen.DepositMicro)) : seen.DepositMicro;
        return Persist(new ChannelBatch([seen, new PayeeChannelEvents.Closed(seen.SettledMicro, Subtract(deposit, seen.SettledMicro))]));
    }

    private PayeeChannelState ApplyObservation(PayeeChannelEvents.EscrowObserved seen) =>
        this with
        {
            OnChain = true,
            DepositMicro = seen.DepositMicro,
            SettledMicro = seen.SettledMicro,
            CloseRequestedAt = seen.CloseRequestedAt,
            Escrow = Escrow with
            {
                ObservedAt = seen.At,
                WithdrawableAt = seen.WithdrawableAt,
                UnclaimedSince =
                    Math.Min(SpentMicro, seen.DepositMicro) <= seen.SettledMicro ? 0
                    : Escrow.UnclaimedSince == 0 || seen.SettledMicro > SettledMicro ? seen.At
                    : Escrow.UnclaimedSince,
                ActiveAt = seen.DepositMicro > DepositMicro ? seen.At : GetIdleSince(seen.At),
                ChargedMicro = ChargedMicro,
                MaxDepositMicro = Math.Max(Escrow.MaxDepositMicro, Math.Max(DepositMicro, seen.DepositMicro)),
                LostMicro = seen.LostMicro,
                MaxSettledMicro = Math.Max(Escrow.MaxSettledMicro, Math.Max(SettledMicro, seen.SettledMicro)),
                PayoutDueMicro = Escrow.PayoutDueMicro + (seen.IsForwarded ? Subtract(seen.SettledMicro, Math.Max(Escrow.MaxSettledMicro, SettledMicro)) : 0),
                TransactionHash = seen.TransactionHash ?? Escrow.TransactionHash,
            },
        };

    private PayeeDecision Persist(object? evt) => new(evt, (evt is null ? this : Apply(evt)).ToView());

    private Voucher ToVoucher(ulong cumulativeMicro, ByteString signature) =>
        new()
        {
            ChannelId = ByteString.CopyFrom(ChannelIds.ToBytes(ChannelId)),
            CumulativeMicro = cumulativeMicro,
            Signature = signature,
        };
}
