using System.Collections.Immutable;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Contracts;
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
internal sealed record PayerChannelState(ChannelKey ChannelKey)
{
    // One contradiction can result from a disk that was rolled back. Two indicate an untrustworthy payee.
    public const int MaxContradictions = 1;

    /// <summary>
    /// The maximum number of vouchers that can await confirmation at the same time. The limit drops to one after the payee reports inconsistent amounts.
    /// </summary>
    public int Window { get; init; } = 1;

    /// <summary>The peer ID of the payee. The ID stays the same when the channel is replaced by a new one.</summary>
    public string Payee => ChannelKey.PayeePeerId;

    public ChannelTerms? Terms { get; init; }

    public bool IsOpen { get; init; }

    /// <summary>The ID of the scoped token that opened the current channel, or null.</summary>
    public string? TokenId { get; init; }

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

    /// <summary>The most recently opened or used handles, by name. An evicted handle can no longer pay.</summary>
    public RecentRequests<ChannelHandle> Handles { get; init; } = new();

    /// <summary>The paid calls for which the payee has not yet granted or denied a refund. Each entry includes the session that paid.</summary>
    public ImmutableDictionary<string, SessionId?> AwaitedRefunds { get; init; } = ImmutableDictionary.Create<string, SessionId?>(StringComparer.Ordinal);

    /// <summary>
    /// The most recently paid calls, oldest first. After a crash, the payer uses this list to find calls that were still running and might be refunded. There
    /// is no other way to find them.
    /// </summary>
    public ImmutableArray<PayerChannelEvents.RefundAwaited> LastPaid { get; init; } = [];

    /// <summary>The sessions that may have calls in flight, with the time of their last payment in Unix seconds.</summary>
    public ImmutableDictionary<SessionId, ulong> RecentSessions { get; init; } = ImmutableDictionary<SessionId, ulong>.Empty;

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

    /// <summary>Whether the channel runs on the payee's credit until its first deposit, which is the top-up in progress, is final.</summary>
    public bool IsFunding => !Funded && ToppingUpMicro > 0 && ValidBefore > 0;

    /// <summary>Whether an escrow holds the current channel's deposit, or may soon hold it.</summary>
    public bool UsesEscrow => Funded || IsFunding;

    public Currency Currency => Terms is not null ? Currency.Parse(Terms.Currency) : ChannelKey.Currency;

    private int EffectiveWindow => Contradictions > 0 ? 1 : Window;

    /// <summary>The expiry of the latest deposit's authorization, or 0 if it has none.</summary>
    public ulong ValidBefore { get; init; }

    /// <summary>The time of the first check after the funded channel's last progress, or 0 if there was no such check yet.</summary>
    public ulong IdleSince { get; init; }

    /// <summary>Whether the current channel's withdrawal delay has passed.</summary>
    public bool IsWithdrawalMatured { get; init; }

    /// <summary>The problem that delays a deposit or its return. Not persisted, because the operation is repeated while the problem lasts.</summary>
    public string? Problem { get; init; }

    /// <summary>The part of the current channel's escrow deposit that is free for new vouchers.</summary>
    public ulong UnspentMicro => UsesEscrow ? DepositMicro - Math.Min(AcceptedMicro + InFlightMicro, DepositMicro) : 0;

    /// <summary>The channels that a newer channel has replaced and that are not closed yet.</summary>
    public IEnumerable<EarlierChannel> ReplacedChannels => EarlierChannels.Where((_, index) => IsReplaced(index));

    /// <summary>Whether an escrow holds a deposit for this payee, or may soon hold one.</summary>
    public bool HasDeposit => UsesEscrow || EarlierChannels.Exists(used => used is { Funded: true, IsClosed: false });

    /// <summary>The funded channel to reclaim, or null. Only restored backups have replaced funded channels.</summary>
    public EarlierChannel? Reclaimable => Funded && IsClosing && ToppingUpMicro == 0 ? CurrentChannel : ReplacedChannels.FirstOrDefault(used => used.Funded);

    // Replacing a channel that is being funded would leave its deposit untracked in the escrow.
    public Refusal FundingInProgress =>
        new(ErrorCodes.Conflict, $"Channel {ToView().ChannelId} is being funded with {ToAmount(DepositMicro)}. Try again when it is open.");

    /// <summary>The current channel, converted to the record type that is used for earlier channels.</summary>
    public EarlierChannel CurrentChannel =>
        new(Terms!, SignedMicro, AcceptedMicro, Vouchers, DepositMicro, Funded: Funded) { CallRefundsMicro = CallRefundsMicro };

    public static Refusal NotOpen { get; } = new(ErrorCodes.ChannelNotFound, "The channel is not open. List the existing channels, or open a channel first.");

    public bool HasRecoveredRefunds => Requests.OldestFirst.Any(r => r.Value.RefundedMicro > 0 && r.Key.StartsWith(RecoveredPrefix, StringComparison.Ordinal));

    public const string RecoveredPrefix = "recalled-";

    public PayerChannelState Apply(object evt) =>
        evt switch
        {
            PayerChannelEvents.Proposed e => (IsOpen ? Retire(isClosed: false, 0) : this) with
            {
                Terms = e.Terms,
                TokenId = e.TokenId,
                Funded = e.Funded,
                ValidBefore = e.ValidBefore,
                IdleSince = 0,
                DepositMicro = e.Terms.DepositMicro,
                SignedMicro = 0,
                Vouchers = 0,
            },
            PayerChannelEvents.Confirmed => this with { IsOpen = true, IdleSince = 0 },
            ChannelHandle e => this with { Handles = this.PutHandle(e) },
            PayerChannelEvents.IdleObserved e => this with { IdleSince = e.At },
            PayerChannelEvents.WithdrawalMatured => this with { IsWithdrawalMatured = true },
            PayerChannelEvents.Withdrawn when EarlierChannels is [.., { IsClosed: false } last] => this with
            {
                Terms = last.Terms,
                TokenId = null,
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
                Handles = this.ChargeHandle(inFlight, e.Accepted),
                RecentSessions = this.TrackSession(inFlight.SessionId, e),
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
            PayerChannelEvents.Abandoned { ReceivedMicro: not null } e => this with
            {
                InFlight = InFlight.SetItem(e.RequestId, InFlight[e.RequestId] with { ReceivedMicro = e.ReceivedMicro }),
            },
            PayerChannelEvents.Abandoned e => this with
            {
                Abandoned = (Abandoned.Count < ChannelLimits.MaxLostCalls ? Abandoned : Abandoned.RemoveAt(0)).Add(e.RequestId),
            },
            PayerChannelEvents.TopUpBegun e => this with { ToppingUpMicro = e.DepositMicro, ValidBefore = e.ValidBefore, IdleSince = 0 },
            PayerChannelEvents.TopUpEnded e => this with { ToppingUpMicro = 0, DepositMicro = e.DepositMicro, Funded = Funded || e.Funded, IdleSince = 0 },
            PayerChannelEvents.ClosingBegun => this with { IsClosing = true, IdleSince = 0 },
            PayerChannelEvents.ClosingRefused => this with { IsClosing = false },
            PayerChannelEvents.Closed e => Retire(isClosed: true, e.SettledMicro) with
            {
                Handles = this.CloseHandles(),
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
            Problem = UsesEscrow ? Problem : null,
            ChainId = Terms?.ChainId ?? 0,
            CallRefunds = ToAmount(CallRefundsMicro),
        };

    /// <summary>Returns all channels to this payee in this currency, oldest first. The last entry is the current channel, if there is one.</summary>
    public PayerChannelHistory GetHistory()
    {
        var earlier = EarlierChannels.Select(ToEarlierView);
        var hasOnlyEarlier = Terms is null && !EarlierChannels.IsEmpty;
        return hasOnlyEarlier ? new PayerChannelHistory([.. earlier]) : new PayerChannelHistory([.. earlier, ToView()]);
    }

    private PayerChannelView ToEarlierView(EarlierChannel used, int index) =>
        new(
            ChannelKey,
            ChannelIds.ToId(ChannelIds.Compute(used.Terms)),
            Payee,
            ToAmount(used.DepositMicro),
            ToAmount(used.SignedMicro),
            ToAmount(used.AcceptedMicro),
            InFlight: false,
            used.Vouchers
        )
        {
            Phase = GetEarlierPhase(index),
            OnChain = used.Funded,
            Problem = used is { Funded: true, IsClosed: false } ? Problem : null,
            ChainId = used.Terms.ChainId,
            Settled = ToAmount(used.SettledMicro),
            Refunded = ToAmount(used.IsClosed ? used.DepositMicro - used.SettledMicro : 0),
            CallRefunds = ToAmount(used.CallRefundsMicro),
        };

    private ChannelPhase GetEarlierPhase(int index)
    {
        if (EarlierChannels[index].IsClosed)
        {
            return ChannelPhase.Closed;
        }

        return IsReplaced(index) ? ChannelPhase.Replaced : ChannelPhase.Open;
    }

    private static ulong GetCost(PayerChannelEvents.Resolved resolved, PayerChannelEvents.VoucherIssued inFlight) =>
        resolved.CostMicro > 0 ? Math.Min(resolved.CostMicro, inFlight.PriceMicro) : inFlight.PriceMicro;

    /// <summary>
    /// Returns whether the past channel at the specified index has been replaced by a newer channel but is not closed yet. A channel counts as replaced only
    /// once the newer channel is open.
    /// </summary>
    public bool IsReplaced(int index) => !EarlierChannels[index].IsClosed && !(index == EarlierChannels.Count - 1 && Terms is not null && !IsOpen);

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

    public Amount ToAmount(ulong micro) => new(micro, Currency);

    /// <summary>
    /// Creates the event that proposes a new payment channel, backed by credit instead of an escrow. The channel uses the payee's terms and the given deposit.
    /// Its salt is derived from 32 random bytes.
    /// </summary>
    public static PayerChannelEvents.Proposed Propose(PayerChannelCommands.Pay pay, ReadOnlySpan<byte> payer, ReadOnlySpan<byte> random, ulong depositMicro) =>
        new(pay.ChannelKey.PayeePeerId, OfferedTerms.CreateTerms(pay.ChannelKey, pay.Terms, payer, random, depositMicro), TokenId: pay.TokenId);

    public PayDecision Decide(PayerChannelCommands.Pay pay)
    {
        if (Validate(pay) is { } refusal)
        {
            return new PayDecision.Refuse(refusal);
        }

        if (InFlight.TryGetValue(pay.RequestId, out var inFlight))
        {
            return RepeatIfSamePrice(pay, inFlight.PriceMicro, inFlight.CumulativeMicro);
        }

        // A rejected request was never paid, so its ID can be reused.
        if (Requests.TryGet(pay.RequestId, out var resolved) && resolved.Accepted)
        {
            return resolved.ChannelIndex != EarlierChannels.Count
                ? Refuse(ErrorCodes.Conflict, $"Request {pay.RequestId} was already paid over an earlier channel. Use a new request ID for a new payment.")
                : RepeatIfSamePrice(pay, resolved.PriceMicro, resolved.CumulativeMicro);
        }

        if (Contradictions > MaxContradictions)
        {
            return Refuse(
                ErrorCodes.ChannelRefused,
                "This payee has repeatedly reported a voucher as rejected and later counted it as paid. "
                    + "This peer will sign no more vouchers for the payee. Use another provider."
            );
        }

        if (this.DecideBudget(pay) is { } overBudget)
        {
            return overBudget;
        }

        if (IsClosing)
        {
            // A funded channel closes without a command, so the payment waits for the next channel.
            return Funded && !pay.IsDepositOnly
                ? new PayDecision.Wait()
                : Refuse(
                    ErrorCodes.ChannelNotFound,
                    "The payment channel is closing. Try again after it has closed. A new channel will then be opened automatically."
                );
        }

        if (InFlight.Count >= EffectiveWindow)
        {
            return new PayDecision.Wait();
        }

        if (IsOpeningWithVouchers)
        {
            // A rejected opening is never repeated under the same channel ID, because a delayed voucher would become valid.
            return InFlight.IsEmpty ? new PayDecision.QueryCredit() : new PayDecision.Wait();
        }

        return IsOpen ? DecideVoucher(pay) : DecideOpening(pay);
    }

    // A payment carries the payee's credit terms. A funded channel has the terms of an escrow instead.
    private bool HasSameTerms(PayerChannelCommands.Pay pay) =>
        Terms is not null
        && Terms.Payee.Equals(pay.Terms.Payee)
        && (UsesEscrow || (Terms.Token.Equals(pay.Terms.Token) && Terms.Escrow.Equals(pay.Terms.Escrow) && Terms.ChainId == pay.Terms.ChainId));

    private PayDecision DecideOpening(PayerChannelCommands.Pay pay)
    {
        if (HasSameTerms(pay) && pay.Price.MicroUnits <= DepositMicro)
        {
            return new PayDecision.Open();
        }

        if (Funded)
        {
            return new PayDecision.Refuse(FundingInProgress);
        }

        return new PayDecision.QueryCredit();
    }

    private PayDecision DecideVoucher(PayerChannelCommands.Pay pay)
    {
        if (!HasSameTerms(pay))
        {
            return Refuse(
                ErrorCodes.ChannelRefused,
                "The payee's terms (wallet, token, escrow or chain) do not match those of the open channel. Discover the payee again to get its "
                    + "current terms. If they have changed, close this channel. The next payment will then open a channel with the new terms."
            );
        }

        var committed = AcceptedMicro + InFlightMicro;
        if (committed <= DepositMicro && pay.Price.MicroUnits <= DepositMicro - committed)
        {
            return new PayDecision.Issue(
                new PayerChannelEvents.VoucherIssued(pay.RequestId, pay.Price.MicroUnits, committed + pay.Price.MicroUnits, pay.SessionId, pay.Memo)
                {
                    Handle = pay.Handle,
                }
            );
        }

        if (!InFlight.IsEmpty)
        {
            return new PayDecision.Wait();
        }

        if (pay.IsDepositOnly && (pay.Handle is null || UsesEscrow))
        {
            return Refuse(
                ErrorCodes.PaymentOverDeposit,
                $"The channel has only {ToAmount(DepositMicro - Math.Min(AcceptedMicro, DepositMicro))} remaining. Top up the channel."
            );
        }

        return new PayDecision.QueryCredit();
    }

    /// <summary>
    /// Decides whether the first channel to this payee can be opened together with a payment's voucher. The deposit is capped at the payee's published
    /// credit limit. The returned voucher is null if the payee must be queried first. The returned proposal is null if the channel is already proposed.
    /// </summary>
    /// <param name="pay">The payment.</param>
    /// <param name="payer">This peer's wallet address.</param>
    /// <param name="random">32 random bytes for the salt.</param>
    /// <param name="depositMicro">The preferred deposit.</param>
    public (PayerChannelEvents.Proposed? Proposed, PayDecision.Issue? Issue) DecideOpeningVoucher(
        PayerChannelCommands.Pay pay,
        ReadOnlySpan<byte> payer,
        ReadOnlySpan<byte> random,
        ulong depositMicro
    )
    {
        if (!pay.CanCarryOpening || IsOpen || Funded || !EarlierChannels.IsEmpty || Validate(pay) is not null)
        {
            return default;
        }

        var proposed = Terms is null ? Propose(pay, payer, random, Math.Min(Math.Max(depositMicro, pay.Price.MicroUnits), pay.Terms.MaxCreditMicro)) : null;
        var opened = (proposed is null ? this : Apply(proposed)) with { IsOpen = true };
        return opened.Decide(pay) is PayDecision.Issue issue ? (proposed, issue) : default;
    }

    /// <summary>
    /// Decides how to fund a payment after the payee has reported the available credit. The options are to increase a credit channel's deposit, to propose a
    /// credit channel, or to close an exhausted funded channel first. Returns either the event to persist or a refusal, or neither during a top-up.
    /// </summary>
    /// <param name="pay">The payment to cover.</param>
    /// <param name="reportedCredit">The credit that the payee reported, or null to estimate the credit from the payee's terms and the payer's records.</param>
    /// <param name="payer">This peer's wallet address.</param>
    /// <param name="random">32 random bytes for the salt of a new channel.</param>
    /// <param name="depositMicro">The minimum amount to add to the deposit, if enough credit is available.</param>
    public (object? Event, Refusal? Refusal) DecideOpenOrTopUp(
        PayerChannelCommands.Pay pay,
        PeerCredit? reportedCredit,
        ReadOnlySpan<byte> payer,
        ReadOnlySpan<byte> random,
        ulong depositMicro
    )
    {
        if (ToppingUpMicro > 0)
        {
            return (null, null);
        }

        if (!IsOpen && Funded)
        {
            return (null, FundingInProgress);
        }

        var credit = reportedCredit ?? new PeerCredit { LimitMicro = pay.Terms.MaxCreditMicro, RoomMicro = EstimateAvailableCredit(pay.Terms) };
        var isTopUp = IsOpen && !Funded;
        var missing = isTopUp ? AcceptedMicro + pay.Price.MicroUnits - DepositMicro : pay.Price.MicroUnits;
        if (missing > credit.RoomMicro)
        {
            return (null, InsufficientCredit(pay, credit));
        }

        var increase = Math.Min(Math.Max(missing, depositMicro), credit.RoomMicro);
        if (Funded)
        {
            return (new PayerChannelEvents.ClosingBegun(), null);
        }

        if (isTopUp)
        {
            return (new PayerChannelEvents.TopUpBegun(Math.Min(DepositMicro + increase, Amount.MaxMicroUnits)), null);
        }

        return (Propose(pay, payer, random, increase), null);
    }

    /// <summary>
    /// Finds the accepted or pending voucher for a request, in the current channel or an earlier one. Returns the channel's terms and the voucher's amounts, or
    /// null if there is no such voucher.
    /// </summary>
    public (ChannelTerms Terms, ulong PriceMicro, ulong CumulativeMicro)? FindVoucher(string requestId)
    {
        if (InFlight.TryGetValue(requestId, out var inFlight))
        {
            return (Terms!, inFlight.PriceMicro, inFlight.CumulativeMicro);
        }

        if (Requests.TryGet(requestId, out var resolved) && resolved.Accepted)
        {
            return (
                resolved.ChannelIndex < EarlierChannels.Count ? EarlierChannels[resolved.ChannelIndex].Terms : Terms!,
                resolved.PriceMicro,
                resolved.CumulativeMicro
            );
        }

        return null;
    }

    /// <summary>Returns the outcome of a request from the payer's records, or null if the payee must be queried.</summary>
    public PaymentStatus? GetOutcome(string requestId)
    {
        if (InFlight.ContainsKey(requestId))
        {
            return null;
        }

        if (Requests.TryGet(requestId, out var resolved))
        {
            return CreateStatus(requestId, resolved.Accepted, resolved.CostMicro) with { Refunded = ToAmount(resolved.RefundedMicro) };
        }

        if (Requests.HasEvicted)
        {
            return null;
        }

        return CreateStatus(requestId, accepted: false, 0);
    }

    /// <summary>Returns the event that records whether a request's pending voucher was accepted, or null if the request has no pending voucher.</summary>
    public PayerChannelEvents.Resolved? Resolve(string requestId, bool accepted) =>
        InFlight.ContainsKey(requestId) ? new PayerChannelEvents.Resolved(requestId, accepted) : null;

    /// <summary>
    /// Returns the event that records a pending voucher's outcome, based on the payee's report. Returns null if the request has no pending voucher. The payee
    /// may call the request unpaid, yet claim a higher total than the channel's other payments can explain. The excess is then recorded as paid, up to the
    /// amount that the payer signed. This ensures that sessions never record less spending than this peer owes.
    /// </summary>
    public PayerChannelEvents.Resolved? Resolve(string requestId, ChannelStanding standing)
    {
        if (!InFlight.TryGetValue(requestId, out var inFlight))
        {
            return null;
        }

        // Add refunds back on both sides, because each side may have recorded a different refund total.
        var others = InFlightMicro - inFlight.PriceMicro + CallRefundsMicro;
        var spent = standing.Known && standing.SpentMicro <= SignedMicro ? standing.SpentMicro + Math.Min(standing.CallRefundsMicro, Amount.MaxMicroUnits) : 0;
        var held = spent > others ? Math.Min(spent - others, SignedMicro) : 0;
        var isReportedPaid = standing.Known && standing.RequestPaid;
        var cost = isReportedPaid && standing.RequestMicro > 0 ? Math.Min(standing.RequestMicro, inFlight.PriceMicro) : inFlight.PriceMicro;
        var accepted = isReportedPaid || held >= AcceptedMicro + inFlight.PriceMicro;
        var expected = AcceptedMicro + (accepted ? cost : 0);
        return new PayerChannelEvents.Resolved(requestId, accepted, HeldMicro: held > expected ? held : 0, CostMicro: cost < inFlight.PriceMicro ? cost : 0);
    }

    /// <summary>Decides whether to increase the payment for a running stream. Returns the event to persist or a refusal.</summary>
    public (PayerChannelEvents.VoucherRaised? Event, Refusal? Refusal) Decide(MeteringCommands.Raise raise)
    {
        if (Terms is null || !InFlight.ContainsKey(raise.RequestId))
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.Conflict,
                    $"The payment for stream {raise.RequestId} cannot be increased, because no such payment is in progress. Start the stream first."
                )
            );
        }

        if (raise.Increment.Currency != Currency || raise.Increment.IsZero)
        {
            return (null, new Refusal(ErrorCodes.InvalidAmount, $"The amount added to a stream's payment must be in {Currency} and greater than zero."));
        }

        if (IsClosing || Contradictions > MaxContradictions)
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.ChannelRefused,
                    "No more vouchers can be signed for this channel, because it is closing or its payee has reported inconsistent amounts."
                )
            );
        }

        var committed = AcceptedMicro + InFlightMicro;
        var remaining = DepositMicro - Math.Min(committed, DepositMicro);
        if (raise.Increment.MicroUnits > remaining)
        {
            var message =
                $"The stream needs an additional payment of {raise.Increment}, but the payment channel has only {ToAmount(remaining)} in funds remaining. "
                + "Top up the channel before starting a stream of this length.";
            return (null, new Refusal(ErrorCodes.PaymentOverDeposit, message));
        }

        return (new PayerChannelEvents.VoucherRaised(raise.RequestId, raise.Increment.MicroUnits, committed + raise.Increment.MicroUnits), null);
    }

    /// <summary>Returns the event that records what a broken stream delivered, or null if the stream has no pending payment.</summary>
    public PayerChannelEvents.Abandoned? Decide(MeteringCommands.AbandonStream abandon) =>
        InFlight.ContainsKey(abandon.RequestId) ? new(abandon.RequestId, abandon.Received.MicroUnits) : null;

    /// <summary>Returns the event that records a stream's final cost, or null if the stream has no pending payment.</summary>
    public PayerChannelEvents.Resolved? Resolve(MeteringCommands.EndStream end)
    {
        if (!InFlight.TryGetValue(end.RequestId, out var inFlight))
        {
            return null;
        }

        var reducedCost = end.Cost.MicroUnits < inFlight.PriceMicro ? end.Cost.MicroUnits : 0;
        return new PayerChannelEvents.Resolved(end.RequestId, Accepted: !end.Cost.IsZero, HeldMicro: 0, CostMicro: reducedCost);
    }

    /// <summary>
    /// Estimates how much credit this peer has left with the payee, using only local records. Only channels without an escrow use credit. An open channel uses
    /// its full deposit, and a closed channel uses only its settled amount. The estimate ignores what the payee owes this peer, because only the payee can
    /// compute the net amount.
    /// </summary>
    public ulong EstimateAvailableCredit(PaymentTerms terms)
    {
        var taken = EarlierChannels.Aggregate(IsOpen && !Funded ? DepositMicro : 0, (sum, used) => sum + used.CreditMicro);
        return terms.MaxCreditMicro - Math.Min(taken, terms.MaxCreditMicro);
    }

    private Refusal InsufficientCredit(PayerChannelCommands.Pay pay, PeerCredit credit)
    {
        var remaining = IsOpen && DepositMicro > AcceptedMicro ? DepositMicro - AcceptedMicro : 0;
        var replaced = EarlierChannels
            .Where((used, index) => IsReplaced(index) && !used.Funded)
            .Aggregate(0UL, (sum, used) => sum + used.DepositMicro - Math.Min(used.AcceptedMicro, used.DepositMicro));
        return new Refusal(
            ErrorCodes.PaymentOverDeposit,
            $"Insufficient credit: the request costs {pay.Price}, the open channel has {ToAmount(remaining)} remaining, and "
                + $"{ToAmount(credit.RoomMicro)} of the payee's {ToAmount(credit.LimitMicro)} credit limit is available. "
                + (replaced > 0 ? $"Close the replaced channels to release {ToAmount(replaced)} of unused credit. Alternatively, pay" : "Pay")
                + " the outstanding debt (ledger settle), request a higher limit (ledger limit), or use another provider."
        );
    }

    public PaymentStatus CreateStatus(string requestId, bool accepted, ulong priceMicro) =>
        new(requestId, accepted ? PaymentOutcome.Accepted : PaymentOutcome.Refused, ToAmount(accepted ? priceMicro : 0));

    private static PayDecision RepeatIfSamePrice(PayerChannelCommands.Pay pay, ulong priceMicro, ulong cumulativeMicro) =>
        pay.Price.MicroUnits == priceMicro ? new PayDecision.Repeat(priceMicro, cumulativeMicro) : new PayDecision.Refuse(PriceMismatch(pay.RequestId));

    /// <summary>Returns the refusal for a payment whose request ID was already used with a different price.</summary>
    public static Refusal PriceMismatch(string requestId) =>
        new(ErrorCodes.Conflict, $"Request {requestId} already has a voucher for a different price. Use a new request ID for a new payment.");

    private Refusal? Validate(PayerChannelCommands.Pay pay)
    {
        if (pay.RequestId.Length is 0 or > ChannelLimits.MaxRequestIdLength)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"The request ID must be 1 to {ChannelLimits.MaxRequestIdLength} characters long.");
        }

        if (pay.Memo?.Length > ChannelLimits.MaxMemoLength)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"The memo must be at most {ChannelLimits.MaxMemoLength} characters long.");
        }

        if (pay.Price.IsZero)
        {
            return new Refusal(ErrorCodes.InvalidAmount, "The price is zero, so no payment is needed. Call without a voucher.");
        }

        if (ValidateKey(pay.ChannelKey, pay.Price.Currency) is { } refusal)
        {
            return refusal;
        }

        if (pay.Terms.Currency != pay.Price.Currency.Code)
        {
            return new Refusal(ErrorCodes.ChannelRefused, $"The payee accepts {pay.Terms.Currency}, not {pay.Price.Currency}.");
        }

        // The payee of an open channel is fixed, and its binding was already verified.
        return OfferedTerms.ValidateTerms(pay.Terms) ?? (IsOpen ? null : OfferedTerms.ValidateBinding(Payee, pay.Terms, pay.PayeeBinding));
    }

    public Refusal? ValidateKey(ChannelKey key, Currency currency)
    {
        if (key != ChannelKey)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"Channel key mismatch: expected {ChannelKey}, but got {key}.");
        }

        if (currency != key.Currency)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"The channel uses {key.Currency}, not {currency}.");
        }

        return null;
    }

    private static PayDecision.Refuse Refuse(string code, string message) => new(new Refusal(code, message));

    private PayerChannelState ApplyRefund(PayerChannelEvents.Refunded refunded, PayerRequest failed)
    {
        var requests = Requests.With(refunded.RequestId, failed with { RefundedMicro = refunded.AmountMicro });
        var awaited = AwaitedRefunds.Remove(refunded.RequestId);
        if (failed.ChannelIndex >= EarlierChannels.Count)
        {
            return this with
            {
                Requests = requests,
                AwaitedRefunds = awaited,
                AcceptedMicro = AcceptedMicro - refunded.AmountMicro,
                CallRefundsMicro = CallRefundsMicro + refunded.AmountMicro,
            };
        }

        var used = EarlierChannels[failed.ChannelIndex];
        used = used with { AcceptedMicro = used.AcceptedMicro - refunded.AmountMicro, CallRefundsMicro = used.CallRefundsMicro + refunded.AmountMicro };
        return this with { Requests = requests, AwaitedRefunds = awaited, EarlierChannels = EarlierChannels.SetItem(failed.ChannelIndex, used) };
    }
}
