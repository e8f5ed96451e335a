using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The payee's state of one channel. The payer's balance is the amount of the highest accepted voucher minus the amount spent on requests. A request is paid at
/// most once, and a rejected voucher changes nothing. This type is immutable and does no I/O.
/// </summary>
/// <param name="ChannelId">The channel ID.</param>
/// <param name="VerifierFactory">A custom voucher verifier, or null to verify signatures.</param>
internal sealed partial record PayeeChannelState(ChannelId ChannelId, VoucherVerifierFactory? VerifierFactory = null)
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

    /// <summary>The total cost of served calls and streams.</summary>
    public ulong ServedMicro { get; init; }

    public PayeeEscrowState Escrow { get; init; } = PayeeEscrowState.Empty;

    public RecentRequests<PayeeRequest> Requests { get; init; } = new();

    /// <summary>Whether journal recovery has completed. This value is not persisted.</summary>
    public bool IsRecovered { get; init; }

    /// <summary>Returns whether the call of a lease may still be running. Null if there is no cluster. This value is not persisted.</summary>
    public Func<CallLease, bool>? IsLeaseValid { get; init; }

    private Currency Currency => Terms is null ? Currency.Usdc : Currency.Parse(Terms.Currency);

    public PayeeDecision Decide(PayeeChannelCommands.Get get) => Terms is null ? NotFound() : new PayeeDecision(null, ToView(get.RequestId));

    public PayeeDecision Decide(PayeeChannelCommands.GetHighestVoucher _) =>
        Terms is null
            ? NotFound()
            : new PayeeDecision(
                null,
                new HighestVoucher(ChannelId, Terms, HighestSignature.IsEmpty ? null : ToVoucher(AcceptedMicro, HighestSignature), SettledMicro, OnChain, Phase)
            );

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
            PayeeChannelEvents.VoucherTaken e => this with
            {
                AcceptedMicro = Math.Max(AcceptedMicro, e.CumulativeMicro),
                SpentMicro = SpentMicro + e.PriceMicro,
                Vouchers = Vouchers + 1,
                HighestSignature = e.CumulativeMicro > AcceptedMicro ? e.Signature : HighestSignature,
                VoidedSinceVoucher = 0,
                Requests =
                    e.RequestId.Length == 0
                        ? Requests
                        : Requests.With(
                            e.RequestId,
                            new PayeeRequest(e.PriceMicro, e.CumulativeMicro, IsDelivered: false, IsRecovered)
                            {
                                ForRun = e.ForRun,
                                Run = e.Run,
                                IsAgentWork = e.Tool?.StartsWith(WorkerTags.TypePrefix, StringComparison.Ordinal) == true,
                            }
                        ),
            },
            PayeeChannelEvents.Spent e => this with
            {
                SpentMicro = SpentMicro + e.AmountMicro,
                Requests = Requests.With(e.RequestId, new PayeeRequest(e.AmountMicro, AcceptedMicro, IsDelivered: false, IsRecovered)),
            },
            PayeeChannelEvents.Metered e => this with
            {
                SpentMicro = SpentMicro + e.AmountMicro,
                ServedMicro = ServedMicro + e.AmountMicro,
                Requests = Requests.With(e.StreamId, new PayeeRequest(e.TotalMicro, AcceptedMicro, IsDelivered: false) { IsMetering = true }, isActive: true),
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
                    ServedMicro = ServedMicro + request.PriceMicro,
                    Requests = Requests.With(e.RequestId, request with { IsDelivered = true, Run = null }),
                }
                : this,
            PayeeChannelEvents.Refunded e => this with
            {
                SpentMicro = SpentMicro - e.AmountMicro,
                CallRefundsMicro = CallRefundsMicro + e.AmountMicro,
                ServedMicro = ServedMicro - (Requests.TryGet(e.RequestId, out var served) && served.IsDelivered ? Math.Min(e.AmountMicro, ServedMicro) : 0),
                Requests = Requests.TryGet(e.RequestId, out var failed)
                    ? Requests.With(e.RequestId, failed with { IsDelivered = true, Refund = e.Record })
                    : Requests,
            },
            PayeeChannelEvents.Voided e => this with
            {
                VoidedSinceVoucher = VoidedSinceVoucher + 1,
                Requests = Requests.With(e.RequestId, PayeeRequest.Voided),
            },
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
            RequestRunning = isRunning,
            RequestLost = paid is { ForRun: true, IsDelivered: false } && !isRunning,
        };
    }

    private static PayeeDecision Refuse(string code, string message) => new(null, new Refusal(code, message));

    /// <summary>Returns the decision that refuses a payment and reports the channel's status.</summary>
    public PayeeDecision RefuseVoucher(string? requestId, string code, string message, ulong? requiredMicro = null) =>
        new(null, new VoucherRefused(ChannelId, code, message, ToView(requestId), requiredMicro is { } required ? ToAmount(required) : null));

    private PayeeDecision RefuseUnknownPayer() =>
        new(null, new VoucherRefused(ChannelId, ErrorCodes.ChannelNotFound, "This payer has no channel with this ID. Open a channel first.", null));

    private static PayeeDecision NotFound() => Refuse(ErrorCodes.ChannelNotFound, "This peer has no channel with this ID. Open a channel with channel.open.");

    private Amount ToAmount(ulong micro) => new(micro, Currency);
}
