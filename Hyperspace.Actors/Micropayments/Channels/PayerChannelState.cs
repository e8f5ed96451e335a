using System.Collections.Immutable;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The payer's state of one channel. Up to <see cref="Window"/> vouchers can be in flight, which means sent but not yet confirmed. Vouchers are cumulative, so
/// a new voucher covers all confirmed payments, all in-flight requests and the new request. A payee can claim only the highest voucher, so the payer can lose
/// at most the price of the in-flight requests. This type is immutable and does no I/O.
/// </summary>
internal sealed partial record PayerChannelState(ChannelKey ChannelKey)
{
    // One contradiction can result from a disk that was rolled back. Two indicate an untrustworthy payee.
    private const int MaxContradictions = 1;

    /// <summary>
    /// The maximum number of vouchers that can await confirmation at the same time. The limit drops to one after the payee reports inconsistent amounts.
    /// </summary>
    public int Window { get; init; } = 1;

    /// <summary>The peer ID of the payee. The ID stays the same when the channel is replaced by a new one.</summary>
    public string Payee => ChannelKey.PayeePeerId;

    public ChannelTerms? Terms { get; init; }

    public bool IsOpen { get; init; }

    /// <summary>Whether the deposit is in the escrow or is being transferred there.</summary>
    public bool Funded { get; init; }

    /// <summary>The channel's deposit. The cumulative amount of a voucher cannot exceed it.</summary>
    public ulong DepositMicro { get; init; }

    /// <summary>The cumulative amount of the highest signed voucher.</summary>
    public ulong SignedMicro { get; init; }

    /// <summary>The amount that is confirmed as paid.</summary>
    public ulong AcceptedMicro { get; init; }

    /// <summary>The total that the payee refunded for failed calls. This amount is excluded from <see cref="AcceptedMicro"/>.</summary>
    public ulong CallRefundsMicro { get; init; }

    public long Vouchers { get; init; }

    /// <summary>The vouchers that were issued but are not yet known to be accepted or rejected, keyed by request ID.</summary>
    public ImmutableDictionary<string, PayerChannelEvents.VoucherIssued> InFlight { get; init; } =
        ImmutableDictionary.Create<string, PayerChannelEvents.VoucherIssued>(StringComparer.Ordinal);

    /// <summary>The total price of all in-flight vouchers.</summary>
    public ulong InFlightMicro { get; init; }

    public RecentRequests<PayerRequest> Requests { get; init; } = new();

    /// <summary>The paid calls for which the payee has not yet granted or denied a refund. Each entry includes the session that paid.</summary>
    public ImmutableDictionary<string, SessionId?> AwaitedRefunds { get; init; } = ImmutableDictionary.Create<string, SessionId?>(StringComparer.Ordinal);

    /// <summary>
    /// The most recently paid calls, oldest first. After a crash, the payer uses this list to find calls that were still running and might be refunded. There
    /// is no other way to find them.
    /// </summary>
    public ImmutableArray<PayerChannelEvents.RefundAwaited> LastPaid { get; init; } = [];

    /// <summary>The request IDs of the most recently abandoned calls, oldest first.</summary>
    public ImmutableList<string> Abandoned { get; init; } = [];

    /// <summary>Whether vouchers were signed for a channel that the payee has not confirmed. The channel's open request is sent with those vouchers.</summary>
    public bool IsOpeningWithVouchers => !IsOpen && Vouchers > 0;

    /// <summary>The earlier channels to the same payee in the same currency, oldest first.</summary>
    public ImmutableList<EarlierChannel> EarlierChannels { get; init; } = [];

    /// <summary>The number of times that the payee reported a voucher as rejected but later counted it as paid.</summary>
    public int Contradictions { get; init; }

    /// <summary>The target deposit of the top-up in progress, or 0 if there is none.</summary>
    public ulong ToppingUpMicro { get; init; }

    public bool IsClosing { get; init; }

    private Currency Currency => Terms is not null ? Currency.Parse(Terms.Currency) : ChannelKey.Currency;

    private int EffectiveWindow => Contradictions > 0 ? 1 : Window;

    public PayerChannelState Apply(object evt) =>
        evt switch
        {
            PayerChannelEvents.Proposed e => (IsOpen ? Retire(isClosed: false, 0) : this) with
            {
                Terms = e.Terms,
                Funded = e.Funded,
                ValidBefore = e.ValidBefore,
                IdleSince = 0,
                DepositMicro = e.Terms.DepositMicro,
                SignedMicro = 0,
                Vouchers = 0,
            },
            PayerChannelEvents.Confirmed => this with { IsOpen = true, IdleSince = 0 },
            PayerChannelEvents.IdleObserved e => this with { IdleSince = e.At },
            PayerChannelEvents.WithdrawalMatured => this with { IsWithdrawalMatured = true },
            PayerChannelEvents.Withdrawn when EarlierChannels is [.., { IsClosed: false } last] => this with
            {
                Terms = last.Terms,
                IsOpen = true,
                EarlierChannels = EarlierChannels.RemoveAt(EarlierChannels.Count - 1),
                SignedMicro = last.SignedMicro,
                AcceptedMicro = last.AcceptedMicro,
                CallRefundsMicro = last.CallRefundsMicro,
                Vouchers = last.Vouchers,
                DepositMicro = last.DepositMicro,
                Funded = last.Funded,
            },
            PayerChannelEvents.Withdrawn => this with { Terms = null, Funded = false, DepositMicro = 0, SignedMicro = 0, Vouchers = 0 },
            PayerChannelEvents.VoucherIssued e => this with
            {
                InFlight = InFlight.SetItem(e.RequestId, e),
                InFlightMicro = InFlightMicro + e.PriceMicro,
                SignedMicro = Math.Max(SignedMicro, e.CumulativeMicro),
                Vouchers = Vouchers + 1,
            },
            PayerChannelEvents.VoucherRaised e when InFlight.TryGetValue(e.RequestId, out var inFlight) => this with
            {
                InFlight = InFlight.SetItem(e.RequestId, inFlight with { PriceMicro = inFlight.PriceMicro + e.ByMicro, CumulativeMicro = e.CumulativeMicro }),
                InFlightMicro = InFlightMicro + e.ByMicro,
                IdleSince = 0,
                SignedMicro = Math.Max(SignedMicro, e.CumulativeMicro),
                Vouchers = Vouchers + 1,
            },
            PayerChannelEvents.Resolved e when InFlight.TryGetValue(e.RequestId, out var inFlight) => this with
            {
                InFlight = InFlight.Remove(e.RequestId),
                InFlightMicro = InFlightMicro - inFlight.PriceMicro,
                IdleSince = e.Accepted && !IsClosing ? 0 : IdleSince,
                AcceptedMicro = Math.Max(e.HeldMicro, AcceptedMicro + (e.Accepted ? GetCost(e, inFlight) : 0)),
                Contradictions = Contradictions + (e.HeldMicro > 0 ? 1 : 0),
                LastPaid = e.Accepted && inFlight.SessionId is not null ? AppendLastPaid(new(e.RequestId, inFlight.SessionId)) : LastPaid,
                Requests = Requests.With(
                    e.RequestId,
                    new PayerRequest(
                        inFlight.PriceMicro,
                        inFlight.CumulativeMicro,
                        e.Accepted,
                        EarlierChannels.Count,
                        inFlight.PriceMicro - GetCost(e, inFlight)
                    )
                ),
            },
            PayerChannelEvents.Refunded e when Requests.TryGet(e.RequestId, out var failed) => ApplyRefund(e, failed),
            PayerChannelEvents.RefundAwaited e => this with { AwaitedRefunds = AwaitedRefunds.SetItem(e.RequestId, e.SessionId) },
            PayerChannelEvents.RefundDenied e => this with { AwaitedRefunds = AwaitedRefunds.Remove(e.RequestId) },
            PayerChannelEvents.Abandoned e => this with
            {
                Abandoned = (Abandoned.Count < ChannelLimits.MaxAwaitedRefunds ? Abandoned : Abandoned.RemoveAt(0)).Add(e.RequestId),
            },
            PayerChannelEvents.TopUpBegun e => this with { ToppingUpMicro = e.DepositMicro, ValidBefore = e.ValidBefore, IdleSince = 0 },
            PayerChannelEvents.TopUpEnded e => this with { ToppingUpMicro = 0, DepositMicro = e.DepositMicro, IdleSince = 0 },
            PayerChannelEvents.ClosingBegun => this with { IsClosing = true, IdleSince = 0 },
            PayerChannelEvents.ClosingRefused => this with { IsClosing = false },
            PayerChannelEvents.Closed e => Retire(isClosed: true, e.SettledMicro) with
            {
                Terms = null,
                IsOpen = false,
                IsClosing = false,
                Funded = false,
                DepositMicro = 0,
            },
            PayerChannelEvents.EarlierClosed e
                when EarlierChannels.FindIndex(used => ChannelIds.ToId(ChannelIds.Compute(used.Terms)) == e.ChannelId) is var index and >= 0 => this with
            {
                EarlierChannels = EarlierChannels.SetItem(index, EarlierChannels[index] with { IsClosed = true, SettledMicro = e.SettledMicro }),
            },
            ChannelBatch batch => batch.Events.Aggregate(this, (state, e) => state.Apply(e)),
            _ => throw new ArgumentException($"Unexpected event {evt.GetType().Name} for the current state of a payer channel.", nameof(evt)),
        };

    /// <summary>
    /// Returns the total that is paid or in flight on all channels to this payee. The total includes the amounts that the payee claimed when channels
    /// closed.
    /// </summary>
    public long GetCommittedMicro() =>
        (long)(AcceptedMicro + InFlightMicro) + EarlierChannels.Sum(used => (long)Math.Max(used.AcceptedMicro, used.SettledMicro));

    public PayerChannelView ToView() =>
        new(
            ChannelKey,
            Terms is null ? null : ChannelIds.ToId(ChannelIds.Compute(Terms)),
            Payee,
            ToAmount(DepositMicro),
            ToAmount(SignedMicro),
            ToAmount(AcceptedMicro),
            !InFlight.IsEmpty,
            Vouchers
        )
        {
            Phase = IsClosing ? ChannelPhase.Closing : ChannelPhase.Open,
            Opening = Terms is not null && !IsOpen,
            ToppingUpTo = ToppingUpMicro > 0 ? ToAmount(ToppingUpMicro) : null,
            OnChain = Funded,
            Problem = Funded ? Problem : null,
            ChainId = Terms?.ChainId ?? 0,
            CallRefunds = ToAmount(CallRefundsMicro),
        };

    /// <summary>Returns all channels to this payee in this currency, oldest first. The last entry is the current channel, if there is one.</summary>
    public PayerChannelHistory GetHistory() =>
        new([
            .. EarlierChannels.Select(
                (used, index) =>
                    new PayerChannelView(
                        ChannelKey,
                        ChannelIds.ToId(ChannelIds.Compute(used.Terms)),
                        Payee,
                        ToAmount(used.DepositMicro),
                        ToAmount(used.SignedMicro),
                        ToAmount(used.AcceptedMicro),
                        false,
                        used.Vouchers
                    )
                    {
                        Phase =
                            used.IsClosed ? ChannelPhase.Closed
                            : IsReplaced(index) ? ChannelPhase.Replaced
                            : ChannelPhase.Open,
                        OnChain = used.Funded,
                        Problem = used is { Funded: true, IsClosed: false } ? Problem : null,
                        ChainId = used.Terms.ChainId,
                        Settled = ToAmount(used.SettledMicro),
                        Refunded = ToAmount(used.IsClosed ? used.DepositMicro - used.SettledMicro : 0),
                        CallRefunds = ToAmount(used.CallRefundsMicro),
                    }
            ),
            .. Terms is null && !EarlierChannels.IsEmpty ? Array.Empty<PayerChannelView>() : [ToView()],
        ]);

    private static ulong GetCost(PayerChannelEvents.Resolved resolved, PayerChannelEvents.VoucherIssued inFlight) =>
        resolved.CostMicro > 0 ? Math.Min(resolved.CostMicro, inFlight.PriceMicro) : inFlight.PriceMicro;

    /// <summary>
    /// Returns whether the past channel at the specified index has been replaced by a newer channel but is not closed yet. A channel counts as replaced only
    /// once the newer channel is open.
    /// </summary>
    private bool IsReplaced(int index) => !EarlierChannels[index].IsClosed && !(index == EarlierChannels.Count - 1 && Terms is not null && !IsOpen);

    private ImmutableArray<PayerChannelEvents.RefundAwaited> AppendLastPaid(PayerChannelEvents.RefundAwaited paid) =>
        [.. LastPaid.Length < ChannelLimits.MaxLastPaid ? LastPaid : LastPaid[1..], paid];

    private PayerChannelState Retire(bool isClosed, ulong settledMicro) =>
        this with
        {
            EarlierChannels = EarlierChannels.Add(
                new EarlierChannel(Terms!, SignedMicro, AcceptedMicro, Vouchers, DepositMicro, settledMicro, isClosed, Funded)
                {
                    CallRefundsMicro = CallRefundsMicro,
                }
            ),
            IsOpen = false,
            SignedMicro = 0,
            AcceptedMicro = 0,
            CallRefundsMicro = 0,
            Vouchers = 0,
            ToppingUpMicro = 0,
            IsWithdrawalMatured = false,
        };

    private Amount ToAmount(ulong micro) => new(micro, Currency);
}
