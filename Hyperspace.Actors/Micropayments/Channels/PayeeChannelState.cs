using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The payee's state of one channel. The payer's balance is the amount of the highest accepted voucher minus the amount spent on requests. A request is paid at
/// most once, and a rejected voucher changes nothing. This type is immutable and does no I/O.
/// </summary>
/// <param name="ChannelId">The channel ID.</param>
/// <param name="VerifierFactory">A custom voucher verifier, or null to verify signatures.</param>
internal sealed record PayeeChannelState(ChannelId ChannelId, VoucherVerifierFactory? VerifierFactory = null)
{
    private readonly Lazy<Func<Voucher, bool>>? _isSigned;

    public PayerId PayerPeerId { get; init; } = new("");

    /// <summary>The channel's terms, or null if the channel has not been opened.</summary>
    public ChannelTerms? Terms
    {
        get;
        init
        {
            field = value;
            _isSigned = value is null
                ? null
                : new(() =>
                    VerifierFactory is { } factory
                        ? factory(ChannelIds.ToBytes(ChannelId), value)
                        : new VoucherVerifier(ChannelIds.ToBytes(ChannelId), value).IsSigned
                );
        }
    }

    /// <summary>The channel's deposit. The cumulative amount of a voucher cannot exceed it.</summary>
    public ulong DepositMicro { get; init; }

    /// <summary>Whether an escrow holds the deposit.</summary>
    public bool OnChain { get; init; }

    public ulong AcceptedMicro { get; init; }

    public ulong SpentMicro { get; init; }

    public long Vouchers { get; init; }

    /// <summary>The signature of the highest voucher, which the payee needs to claim the funds.</summary>
    public ByteString HighestSignature { get; init; } = ByteString.Empty;

    public int VoidedSinceVoucher { get; init; }

    /// <summary>
    /// The amount that the escrow has paid out, as of the last time that its state was read. After the channel is closed, this is the final settled amount.
    /// </summary>
    public ulong SettledMicro { get; init; }

    /// <summary>The time at which the payer asked the escrow to close the channel, in Unix seconds, or 0 if it has not asked.</summary>
    public ulong CloseRequestedAt { get; init; }

    public ChannelPhase Phase { get; init; }

    /// <summary>The cumulative amount of the voucher that closes the channel. The value is set when closing begins.</summary>
    public ulong FinalMicro { get; init; }

    public ByteString FinalSignature { get; init; } = ByteString.Empty;

    /// <summary>The number of attempts to close the channel. Each on-chain attempt uses a separate transaction.</summary>
    public int ClosingAttempts { get; init; }

    /// <summary>The reason that the close transaction failed, or null if it has not failed.</summary>
    public string? CloseError { get; init; }

    public ulong RefundedMicro { get; init; }

    /// <summary>The total refunded for failed calls. This amount is excluded from <see cref="SpentMicro"/>.</summary>
    public ulong CallRefundsMicro { get; init; }

    public PayeeEscrowState Escrow { get; init; } = PayeeEscrowState.Empty;

    public RecentRequests<PayeeRequest> Requests { get; init; } = new();

    /// <summary>Whether journal recovery has completed. This value is not persisted.</summary>
    public bool IsRecovered { get; init; }

    /// <summary>Returns whether the call of a lease may still be running. Null if there is no cluster. This value is not persisted.</summary>
    public Func<CallLease, bool>? IsLeaseValid { get; init; }

    public Currency Currency => Terms is null ? Currency.Usdc : Currency.Parse(Terms.Currency);

    public const string NotInEscrow =
        "The escrow has no channel with this ID. Open the channel in the escrow first, and wait for the transaction to be confirmed.";

    /// <summary>
    /// The minimum amount of the voucher that closes the channel. It is the greater of two amounts: what the payer has spent, and what the escrow has already
    /// paid out.
    /// </summary>
    public ulong MinFinalMicro => Math.Max(SpentMicro, SettledMicro);

    public bool IsBatch => Terms is { Domain: (uint)ChannelDomain.Batch };

    /// <summary>Whether the payer is an x402 client, which funds the same channel again after a refund.</summary>
    public bool IsReusable => IsBatch && PayerPeerId == ChannelIds.GetPayerId(Terms!.ChainId, Terms.Payer.Span);

    /// <summary>The time that the payer must wait to withdraw the deposit, in seconds.</summary>
    public ulong WithdrawDelaySeconds => IsBatch ? Terms!.WithdrawDelaySeconds : EscrowCalls.CloseGraceSeconds;

    /// <summary>The total of all charges, including those that were refunded. It never decreases.</summary>
    public ulong ChargedMicro => SpentMicro + CallRefundsMicro;

    public ulong LastReadAt => Math.Max(Escrow.ReadAt, Escrow.ObservedAt);

    public ulong UnclaimedMicro => OnChain && Phase != ChannelPhase.Closed ? Subtract(Math.Min(SpentMicro, DepositMicro), SettledMicro) : 0;

    public PayeeDecision Decide(PayeeChannelCommands.Get get) => Terms is null ? NotFound() : new PayeeDecision(null, ToView(get.RequestId));

    public PayeeDecision Decide(PayeeChannelCommands.GetHighestVoucher _)
    {
        if (Terms is null)
        {
            return NotFound();
        }

        return new PayeeDecision(
            null,
            new HighestVoucher(ChannelId, Terms, HighestSignature.IsEmpty ? null : ToVoucher(AcceptedMicro, HighestSignature), SettledMicro, OnChain, Phase)
        );
    }

    public PayeeChannelState Apply(object evt) =>
        evt switch
        {
            PayeeChannelEvents.Opened e => this with
            {
                PayerPeerId = e.PayerPeerId,
                Terms = e.Terms,
                OnChain = e.OnChain,
                DepositMicro = e.OnChain ? e.DepositMicro : e.Terms.DepositMicro,
                SettledMicro = e.SettledMicro,
                AcceptedMicro = e.InitialSpentMicro,
                SpentMicro = e.InitialSpentMicro,
            },
            PayeeChannelEvents.VoucherTaken e => ApplyVoucher(e),
            PayeeChannelEvents.Spent e => this with
            {
                SpentMicro = SpentMicro + e.AmountMicro,
                Requests = Requests.With(e.RequestId, new PayeeRequest(e.AmountMicro, AcceptedMicro, IsDelivered: false, IsRecovered)),
            },
            PayeeChannelEvents.Metered e => this with
            {
                SpentMicro = SpentMicro + e.AmountMicro,
                Requests = Requests.With(
                    e.StreamId,
                    new PayeeRequest(e.TotalMicro, AcceptedMicro, IsDelivered: false)
                    {
                        IsMetering = true,
                        MaxRefundMicro = e.MaxRefundMicro,
                        Tool = e.Tool,
                    },
                    isActive: true
                ),
            },
            PayeeChannelEvents.MeteringEnded e => Requests.TryGet(e.StreamId, out var stream)
                ? this with
                {
                    Requests = Requests.With(e.StreamId, stream with { IsMetering = false }),
                }
                : this,
            PayeeChannelEvents.Delivered e => Requests.TryGet(e.RequestId, out var request)
                ? this with
                {
                    Requests = Requests.With(e.RequestId, request with { IsDelivered = true, Run = null }),
                }
                : this,
            PayeeChannelEvents.Refunded e => ApplyRefund(e),
            PayeeChannelEvents.Recovered e => ApplyRecovery(e),
            PayeeChannelEvents.Voided e => this with
            {
                VoidedSinceVoucher = VoidedSinceVoucher + 1,
                Requests = Requests.With(e.RequestId, PayeeRequest.Voided),
            },
            PayeeChannelEvents.UnpaidStarted e => this with { Requests = Requests.With(e.RequestId, PayeeRequest.StartedUnpaid) },
            PayeeChannelEvents.ToppedUp e => this with { DepositMicro = e.DepositMicro },
            PayeeChannelEvents.EscrowObserved e => ApplyObservation(e),
            PayeeChannelEvents.ClaimBegun e => this with { Escrow = Escrow with { Claim = e } },
            PayeeChannelEvents.ClaimEnded e => this with
            {
                Escrow = Escrow with { Claim = null, Error = e.Error, FailedClaims = Escrow.FailedClaims + (e.Error is null ? 0 : 1) },
            },
            PayeeChannelEvents.PayoutBegun e => this with { Escrow = Escrow with { Payout = e, Payouts = Escrow.Payouts + 1 } },
            PayeeChannelEvents.PayoutEnded e => this with { Escrow = Escrow with { Payout = null, PayoutDueMicro = Escrow.PayoutDueMicro - e.AmountMicro } },
            PayeeChannelEvents.Reopened => this with { Phase = ChannelPhase.Open, CloseError = null, Escrow = Escrow with { Claim = null, Error = null } },
            PayeeChannelEvents.ClosingBegun e => this with
            {
                Phase = ChannelPhase.Closing,
                FinalMicro = e.FinalMicro,
                FinalSignature = e.Signature,
                CloseError = null,
                ClosingAttempts = ClosingAttempts + 1,
                Escrow = Escrow with { RemainingMicro = e.RemainingMicro },
            },
            PayeeChannelEvents.ClosingFailed e => this with { CloseError = e.Reason, Escrow = Escrow with { Error = e.Reason } },
            PayeeChannelEvents.Closed e => this with
            {
                Phase = ChannelPhase.Closed,
                SettledMicro = e.SettledMicro,
                RefundedMicro = e.RefundedMicro,
                DepositMicro = IsBatch ? e.SettledMicro + e.RefundedMicro : DepositMicro,
                CloseError = null,
                Escrow = Escrow with { Claim = null, Error = null },
            },
            ChannelBatch batch => batch.Events.Aggregate(this, (state, e) => state.Apply(e)),
            _ => throw new ArgumentException($"Unexpected event {evt.GetType().Name} for a payee channel.", nameof(evt)),
        };

    /// <summary>Whether any calls paid over this channel are still running.</summary>
    public bool HasRunningCalls => Requests.OldestFirst.Any(r => IsRunning(r.Value));

    private bool IsRunning(PayeeRequest? request) =>
        request switch
        {
            not { ForRun: true, IsDelivered: false } => false,
            { Run: { } run } when IsLeaseValid is not null => IsLeaseValid(run),
            _ => request.IsPaidSinceRecovery,
        };

    public PayeeChannelView ToView(string? requestId = null)
    {
        var paid = requestId is not null && Requests.TryGet(requestId, out var request) && !request.IsVoided ? request : null;
        var isRunning = IsRunning(paid);
        return new PayeeChannelView(
            ChannelId,
            PayerPeerId,
            Terms is not null && Phase == ChannelPhase.Open && CloseRequestedAt == 0,
            ToAmount(DepositMicro),
            ToAmount(AcceptedMicro),
            ToAmount(SpentMicro),
            Vouchers,
            paid is not null,
            ToAmount(paid?.PriceMicro ?? 0)
        )
        {
            Phase = Phase,
            OnChain = OnChain,
            ChainId = Terms?.ChainId ?? 0,
            CloseRequestedAt = CloseRequestedAt,
            Settled = ToAmount(SettledMicro),
            Refunded = ToAmount(RefundedMicro),
            Unclaimed = ToAmount(UnclaimedMicro),
            TransactionHash = Escrow.TransactionHash,
            CallRefunds = ToAmount(CallRefundsMicro),
            RequestRefund = paid?.Refund?.ToByteArray(),
            RequestMaxRefundMicro = paid?.MaxRefundMicro ?? 0,
            RequestProcess = paid?.Run?.Process,
            RequestRunning = isRunning,
            RequestLost = paid is { ForRun: true, IsDelivered: false } && !isRunning,
            RequestClaimable = IsClaimable(paid),
        };
    }

    public static PayeeDecision Refuse(string code, string message) => new(null, new Refusal(code, message));

    /// <summary>Returns the decision that refuses a payment and reports the channel's status.</summary>
    public PayeeDecision RefuseVoucher(string? requestId, string code, string message, ulong? requiredMicro = null) =>
        new(null, new VoucherRefused(ChannelId, code, message, ToView(requestId), requiredMicro is { } required ? ToAmount(required) : null));

    private PayeeDecision RefuseUnknownPayer() =>
        new(null, new VoucherRefused(ChannelId, ErrorCodes.ChannelNotFound, "This payer has no channel with this ID. Open a channel first.", null));

    public static PayeeDecision NotFound() => Refuse(ErrorCodes.ChannelNotFound, "This peer has no channel with this ID. Open a channel with channel.open.");

    public Amount ToAmount(ulong micro) => new(micro, Currency);

    private static readonly TimeSpan MaxStartDelay = TimeSpan.FromMinutes(1);

    public PayeeDecision Decide(PayeeChannelCommands.Accept accept)
    {
        if (Terms is null || accept.PayerPeerId != PayerPeerId)
        {
            return RefuseUnknownPayer();
        }

        if ((Validate(accept.RequestId, accept.Price, accept.Memo) ?? Validate(accept.Voucher, accept.RequestId)) is { } error)
        {
            return error;
        }

        var cumulative = accept.Voucher.CumulativeMicro;
        if (Requests.TryGet(accept.RequestId, out var before) && before != PayeeRequest.StartedUnpaid)
        {
            return DecideRepeated(accept, before);
        }

        if (RefuseIfClosed(accept.RequestId) is { } ended)
        {
            return ended;
        }

        if (cumulative > DepositMicro)
        {
            return RefuseOverDeposit(accept.RequestId, cumulative);
        }

        // Every amount is at most 2^53, so the sums cannot overflow.
        var balance = Math.Max(AcceptedMicro, cumulative) - SpentMicro;
        var required = SpentMicro + accept.Price.MicroUnits;
        if (balance < accept.Price.MicroUnits || (accept.Price.IsZero && cumulative <= AcceptedMicro))
        {
            return cumulative <= AcceptedMicro
                ? RefuseVoucher(
                    accept.RequestId,
                    ErrorCodes.PaymentStaleVoucher,
                    $"The voucher's cumulative amount of {ToAmount(cumulative)} must be higher than the {ToAmount(AcceptedMicro)} that was already "
                        + $"accepted. Sign a voucher for at least {ToAmount(required)}.",
                    required
                )
                : RefuseVoucher(
                    accept.RequestId,
                    ErrorCodes.PaymentInsufficient,
                    $"The request costs {accept.Price}, but the voucher leaves only {ToAmount(balance)} after earlier spending is deducted. "
                        + $"Sign a voucher for at least {ToAmount(required)}.",
                    required
                );
        }

        return RefuseIfUnfunded(accept.RequestId, accept.Price.MicroUnits) ?? TakeVoucher(accept);
    }

    private PayeeDecision TakeVoucher(PayeeChannelCommands.Accept accept)
    {
        var cumulative = accept.Voucher.CumulativeMicro;
        var taken = new PayeeChannelEvents.VoucherTaken(
            accept.RequestId,
            accept.Price.MicroUnits,
            cumulative,
            cumulative > AcceptedMicro ? accept.Voucher.Signature : ByteString.Empty,
            accept.Memo
        )
        {
            ForRun = accept.IsForToolRun,
            Run = accept.Run,
            Tool = accept.Tool,
        };
        object evt = accept.Served is { } served ? new ChannelBatch([taken, ToEvent(served)]) : taken;
        return new PayeeDecision(evt, CreateChargedReply(accept.RequestId, cumulative, taken.PriceMicro));
    }

    private static PayeeChannelEvents.Delivered ToEvent(PayeeChannelCommands.Delivered delivered) => new(delivered.RequestId) { Outcome = delivered.Outcome };

    public PayeeDecision Decide(PayeeChannelCommands.StartUnpaid start)
    {
        if (Terms is null)
        {
            return NotFound();
        }

        if (!Requests.TryGet(start.RequestId, out var earlier))
        {
            return new PayeeDecision(new PayeeChannelEvents.UnpaidStarted(start.RequestId), ToView());
        }

        if (!earlier.IsVoided)
        {
            return Refuse(ErrorCodes.PaymentPending, "An earlier request with this key has just finished. Repeat the request to get its result.");
        }

        // A removed member may still be running the call. Voiding the request keeps it from charging after this reply.
        return new PayeeDecision(
            earlier == PayeeRequest.StartedUnpaid ? new PayeeChannelEvents.Voided(start.RequestId) : null,
            new Refusal(
                ErrorCodes.AlreadyServed,
                "An earlier request with this key failed or was interrupted, and may have run. Nothing was charged. To run the tool again, use a new key."
            )
        );
    }

    private PayeeDecision DecideRepeated(PayeeChannelCommands.Accept accept, PayeeRequest before)
    {
        // A command is resent with the same lease if its reply may have been lost. Its sender has not started the tool yet.
        // A late retry must not start the tool, because the run would outlast the journaled lease.
        var isSameProcess = before.Run?.Process == accept.Run?.Process;
        var delay = accept.Run?.Deadline - before.Run?.Deadline;
        var isLate = delay > MaxStartDelay;
        var mayStart = isSameProcess && (delay == TimeSpan.Zero || (before.IsPaidSinceRecovery && !isLate));

        // A payment at one price cannot be reused for a more expensive call.
        if (!before.IsVoided && before.CumulativeMicro == accept.Voucher.CumulativeMicro && accept.Price.MicroUnits <= before.PriceMicro)
        {
            return new PayeeDecision(
                null,
                CreateAcceptedReply(accept.RequestId, repeated: true, before.IsDelivered) with
                {
                    WasPaidBeforeRecovery = !mayStart,
                    IsRunningElsewhere = !isSameProcess && IsRunning(before),
                }
            );
        }

        return RefuseVoucher(
            accept.RequestId,
            ErrorCodes.Conflict,
            before.IsVoided
                ? "This request ID can no longer be paid, because an earlier status query already reported the request as unpaid. "
                    + "Retry with a new request ID."
                : "This request was already paid with a different voucher or at a lower price. Retry with a new request ID."
        );
    }

    public PayeeDecision Decide(PayeeChannelCommands.AddToBalance take)
    {
        if (Terms is null || take.PayerId != PayerPeerId)
        {
            return RefuseUnknownPayer();
        }

        if ((Validate(take.Voucher, requestId: null) ?? RefuseIfClosed(null)) is { } refused)
        {
            return refused;
        }

        if (take.Voucher.CumulativeMicro <= AcceptedMicro)
        {
            return new PayeeDecision(null, CreateAcceptedReply("", repeated: true, wasDelivered: false));
        }

        if (take.Voucher.CumulativeMicro > DepositMicro)
        {
            return RefuseOverDeposit(null, take.Voucher.CumulativeMicro);
        }

        var taken = new PayeeChannelEvents.VoucherTaken("", 0, take.Voucher.CumulativeMicro, take.Voucher.Signature);
        return new PayeeDecision(taken, CreateChargedReply("", taken.CumulativeMicro, 0));
    }

    public PayeeDecision Decide(PayeeChannelCommands.Delivered delivered)
    {
        if (Terms is null)
        {
            return NotFound();
        }

        if (!Requests.TryGet(delivered.RequestId, out var request) || request.IsVoided || request.IsDelivered)
        {
            return new PayeeDecision(null, ToView(delivered.RequestId));
        }

        return new PayeeDecision(ToEvent(delivered), ToView(delivered.RequestId) with { RequestRunning = false, RequestLost = false });
    }

    public PayeeDecision Decide(PayeeChannelCommands.Resolve resolve)
    {
        if (Terms is null || resolve.PayerPeerId != PayerPeerId)
        {
            return NotFound();
        }

        if (Requests.TryGet(resolve.RequestId, out var known))
        {
            // The payer records this reply as the final cost. If metering continued for an interrupted stream, the payer's later vouchers would be too low.
            return new PayeeDecision(known.IsMetering ? new PayeeChannelEvents.MeteringEnded(resolve.RequestId) : null, ToView(resolve.RequestId));
        }

        if (resolve.RequestId.Length is 0 or > ChannelLimits.MaxRequestIdLength)
        {
            return Refuse(ErrorCodes.InvalidParams, $"The request ID must be 1 to {ChannelLimits.MaxRequestIdLength} characters long.");
        }

        if (VoidedSinceVoucher >= ChannelLimits.MaxVoidedPerVoucher)
        {
            return Refuse(
                ErrorCodes.RateLimited,
                $"Too many status queries ({VoidedSinceVoucher}) have asked about unpaid requests since the last voucher was sent. "
                    + $"Pay for a request before you send another status query."
            );
        }

        var voided = new PayeeChannelEvents.Voided(resolve.RequestId);
        return new PayeeDecision(voided, Apply(voided).ToView(resolve.RequestId));
    }

    public PayeeDecision? Validate(string requestId, Amount price, string? memo)
    {
        if (requestId.Length is 0 or > ChannelLimits.MaxRequestIdLength)
        {
            return RefuseVoucher(requestId, ErrorCodes.InvalidParams, $"The request ID must be 1 to {ChannelLimits.MaxRequestIdLength} characters long.");
        }

        if (memo?.Length > ChannelLimits.MaxMemoLength)
        {
            return RefuseVoucher(requestId, ErrorCodes.InvalidParams, $"The memo must be at most {ChannelLimits.MaxMemoLength} characters long.");
        }

        if (price.Currency != Currency)
        {
            return RefuseVoucher(
                requestId,
                ErrorCodes.ChannelRefused,
                $"The price is in {price.Currency}, but the channel uses {Currency}. Open a channel in {price.Currency}."
            );
        }

        return null;
    }

    public PayeeDecision? Validate(Voucher voucher, string? requestId) =>
        _isSigned!.Value(voucher)
            ? null
            : RefuseVoucher(
                requestId,
                ErrorCodes.PaymentBadSignature,
                "The voucher is not signed by the channel's payer. Sign the EIP-712 struct Voucher(bytes32 channelId,uint128 cumulativeAmount) for "
                    + "this channel with the payer's key. The signature must have a low s value, and v must be 27 or 28."
            );

    /// <summary>Returns a refusal if the channel is closing, is closed, or has a pending on-chain close request. Otherwise returns null.</summary>
    private PayeeDecision? RefuseIfClosed(string? requestId)
    {
        if (Phase != ChannelPhase.Open)
        {
            return RefuseVoucher(requestId, ErrorCodes.ChannelNotFound, "The channel is closed. Open a new channel.");
        }

        if (CloseRequestedAt > 0)
        {
            return RefuseVoucher(
                requestId,
                ErrorCodes.ChannelNotFound,
                "The payer has requested to close the channel in the escrow, so vouchers are no longer accepted. Open a new channel."
            );
        }

        return null;
    }

    /// <summary>Returns a refusal if a refund, withdrawal or reorganization has left too little of the deposit to back a prepaid amount.</summary>
    private PayeeDecision? RefuseIfUnfunded(string requestId, ulong amountMicro) =>
        AcceptedMicro > DepositMicro && SpentMicro + amountMicro > DepositMicro ? RefuseOverDeposit(requestId, SpentMicro + amountMicro) : null;

    public PayeeDecision RefuseOverDeposit(string? requestId, ulong cumulativeMicro) =>
        RefuseVoucher(
            requestId,
            ErrorCodes.PaymentOverDeposit,
            $"The voucher amount {ToAmount(cumulativeMicro)} exceeds the channel's deposit of {ToAmount(DepositMicro)}. Top up the channel first."
        );

    private VoucherAccepted CreateChargedReply(string requestId, ulong cumulativeMicro, ulong costMicro) =>
        new(
            ChannelId,
            requestId,
            ToAmount(Math.Max(AcceptedMicro, cumulativeMicro)),
            ToAmount(SpentMicro + costMicro),
            IsDuplicate: false,
            WasDelivered: false
        );

    private VoucherAccepted CreateAcceptedReply(string requestId, bool repeated, bool wasDelivered) =>
        new(ChannelId, requestId, ToAmount(AcceptedMicro), ToAmount(SpentMicro), repeated, wasDelivered);

    /// <summary>The payer's prepaid balance: the part of its accepted vouchers that has not been spent on requests yet.</summary>
    public Amount Balance => ToAmount(AcceptedMicro - SpentMicro);

    public PayeeDecision Decide(MeteringCommands.Meter meter)
    {
        if (Terms is null || meter.PayerId != PayerPeerId)
        {
            return RefuseUnknownPayer();
        }

        if (Validate(meter.StreamId, meter.Total, memo: null) is { } error)
        {
            return error;
        }

        var before = Requests.TryGet(meter.StreamId, out var metered) ? metered.PriceMicro : 0;
        if (metered is { IsMetering: false } || before < meter.PreviousTotal.MicroUnits)
        {
            return RefuseVoucher(
                meter.StreamId,
                ErrorCodes.Conflict,
                "This stream can no longer be charged. Either it has ended, it is too old, or its request ID was already used for a non-streaming "
                    + "call. Start a new stream."
            );
        }

        if (meter.Total.MicroUnits <= before)
        {
            return new PayeeDecision(null, CreateAcceptedReply(meter.StreamId, repeated: true, wasDelivered: false));
        }

        var amount = meter.Total.MicroUnits - before;
        if ((RefuseIfClosed(meter.StreamId) ?? RefuseIfUnfunded(meter.StreamId, amount)) is { } ended)
        {
            return ended;
        }

        if (Balance.MicroUnits < amount)
        {
            return RefuseVoucher(
                meter.StreamId,
                ErrorCodes.PaymentInsufficient,
                $"Continuing the stream costs {ToAmount(amount)}, but the payment channel's prepaid balance is only {Balance}. "
                    + $"Send a voucher for at least {ToAmount(SpentMicro + amount)}.",
                SpentMicro + amount
            );
        }

        var evt = new PayeeChannelEvents.Metered(meter.StreamId, amount, meter.Total.MicroUnits, meter.Tool, meter.MaxRefundMicro);
        return new PayeeDecision(evt, CreateChargedReply(meter.StreamId, 0, amount));
    }

    public PayeeDecision Decide(PayeeChannelCommands.Refund refund)
    {
        if (Terms is null || refund.PayerId != PayerPeerId)
        {
            return NotFound();
        }

        var micro = refund.Amount.MicroUnits;
        Requests.TryGet(refund.RequestId, out var request);
        var isLostOutput = IsLostOutput(refund, request);
        if (request is null || request.IsVoided || refund.Amount != ToAmount(isLostOutput ? micro : request.PriceMicro) || refund.Amount.IsZero)
        {
            return Refuse(ErrorCodes.Conflict, "No payment of that amount was found for the call.");
        }

        if (request.Refund is { } before)
        {
            return new PayeeDecision(null, new CallRefunded(ChannelId, refund.RequestId, refund.Amount, before.ToByteArray()));
        }

        if (!IsRefundable(refund, request))
        {
            return Refuse(ErrorCodes.AlreadyServed, "The call was already served.");
        }

        if (Phase != ChannelPhase.Open || CloseRequestedAt > 0)
        {
            return Refuse(ErrorCodes.ChannelNotFound, "The channel was closed while the call was running.");
        }

        return new PayeeDecision(
            new PayeeChannelEvents.Refunded(refund.RequestId, micro, ByteString.CopyFrom(refund.Record), request.Tool ?? refund.Tool)
            {
                Outcome = refund.Outcome,
                WasServed = request.IsDelivered || refund.IsCanceled || isLostOutput,
                IsPartial = micro < request.PriceMicro,
            },
            new CallRefunded(ChannelId, refund.RequestId, refund.Amount, refund.Record)
        );
    }

    private static bool IsLostOutput(PayeeChannelCommands.Refund refund, PayeeRequest? request) =>
        refund.IsAbandoned && request is { IsMetering: false } && refund.Amount.MicroUnits <= Math.Min(request.MaxRefundMicro, request.PriceMicro);

    private bool IsRefundable(PayeeChannelCommands.Refund refund, PayeeRequest request)
    {
        if (!refund.IsAbandoned)
        {
            return !request.IsDelivered;
        }

        // The payer may have the result. The actor limits that risk with quotas. An amount that was claimed on chain cannot be refunded.
        // Streams and manual payments are never marked as delivered, so they must be excluded explicitly.
        return !IsPaidOut(refund.Amount.MicroUnits) && (request.ForRun || IsLostOutput(refund, request));
    }

    private bool IsPaidOut(ulong micro) => SpentMicro < micro + Math.Max(SettledMicro, Escrow.Claim?.TotalMicro ?? 0);

    private bool IsClaimable(PayeeRequest? request) =>
        request is { ForRun: true, Refund: null } && Phase == ChannelPhase.Open && CloseRequestedAt == 0 && !IsPaidOut(request.PriceMicro);

    /// <summary>Returns whether a channel's own spending covers a claim, which other identities therefore cannot use up.</summary>
    public bool HasEarned(PayeeChannelCommands.Refund claim) => CallRefundsMicro + claim.Amount.MicroUnits <= SpentMicro / ChannelLimits.SpendingPerEarnedClaim;

    public static ulong Subtract(ulong left, ulong right) => left > right ? left - right : 0;

    public ulong GetIdleSince(ulong now) => Escrow.ActiveAt == 0 || ChargedMicro != Escrow.ChargedMicro ? now : Escrow.ActiveAt;

    private PayeeChannelState ApplyVoucher(PayeeChannelEvents.VoucherTaken e)
    {
        var request = new PayeeRequest(e.PriceMicro, e.CumulativeMicro, IsDelivered: false, IsRecovered)
        {
            ForRun = e.ForRun,
            Run = e.Run,
            Tool = e.Tool,
        };
        return this with
        {
            AcceptedMicro = Math.Max(AcceptedMicro, e.CumulativeMicro),
            SpentMicro = SpentMicro + e.PriceMicro,
            Vouchers = Vouchers + 1,
            HighestSignature = e.CumulativeMicro > AcceptedMicro ? e.Signature : HighestSignature,
            VoidedSinceVoucher = 0,
            Requests = e.RequestId.Length == 0 ? Requests : Requests.With(e.RequestId, request),
        };
    }

    private PayeeChannelState ApplyRecovery(PayeeChannelEvents.Recovered e) =>
        this with
        {
            SpentMicro = e.SpentMicro,
            CallRefundsMicro = e.CallRefundsMicro,
            AcceptedMicro = Math.Max(AcceptedMicro, e.CumulativeMicro),
            HighestSignature = e.CumulativeMicro > AcceptedMicro ? e.Signature : HighestSignature,
        };

    private PayeeChannelState ApplyRefund(PayeeChannelEvents.Refunded e)
    {
        var next = this with { SpentMicro = SpentMicro - e.AmountMicro, CallRefundsMicro = CallRefundsMicro + e.AmountMicro };
        if (!Requests.TryGet(e.RequestId, out var request))
        {
            return next;
        }

        return next with
        {
            Requests = Requests.With(e.RequestId, request with { IsDelivered = true, Refund = e.Record }),
        };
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
                UnclaimedSince = GetUnclaimedSince(seen),
                ActiveAt = seen.DepositMicro > DepositMicro ? seen.At : GetIdleSince(seen.At),
                ChargedMicro = ChargedMicro,
                MaxDepositMicro = Math.Max(Escrow.MaxDepositMicro, Math.Max(DepositMicro, seen.DepositMicro)),
                LostMicro = seen.LostMicro,
                MaxSettledMicro = Math.Max(Escrow.MaxSettledMicro, Math.Max(SettledMicro, seen.SettledMicro)),
                PayoutDueMicro = Escrow.PayoutDueMicro + (seen.IsForwarded ? Subtract(seen.SettledMicro, Math.Max(Escrow.MaxSettledMicro, SettledMicro)) : 0),
                TransactionHash = seen.TransactionHash ?? Escrow.TransactionHash,
            },
        };

    private ulong GetUnclaimedSince(PayeeChannelEvents.EscrowObserved seen)
    {
        var isFullyClaimed = Math.Min(SpentMicro, seen.DepositMicro) <= seen.SettledMicro;
        if (isFullyClaimed)
        {
            return 0;
        }

        return Escrow.UnclaimedSince == 0 || seen.SettledMicro > SettledMicro ? seen.At : Escrow.UnclaimedSince;
    }

    public Voucher ToVoucher(ulong cumulativeMicro, ByteString signature) =>
        new()
        {
            ChannelId = ByteString.CopyFrom(ChannelIds.ToBytes(ChannelId)),
            CumulativeMicro = cumulativeMicro,
            Signature = signature,
        };
}
