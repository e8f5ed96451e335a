using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Signed vouchers and their outcomes.</content>
internal sealed partial record PayerChannelState
{
    /// <summary>
    /// Creates the event that proposes a new payment channel, backed by credit instead of an escrow. The channel uses the payee's terms and the given deposit.
    /// Its salt is derived from 32 random bytes.
    /// </summary>
    public static PayerChannelEvents.Proposed Propose(PayerChannelCommands.Pay pay, ReadOnlySpan<byte> payer, ReadOnlySpan<byte> random, ulong depositMicro) =>
        new(pay.ChannelKey.PayeePeerId, CreateTerms(pay.ChannelKey, pay.Terms, payer, random, depositMicro));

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

        // A payment carries the payee's credit terms. A funded channel has the terms of an escrow instead.
        var sameTerms =
            Terms is not null
            && Terms.Payee.Equals(pay.Terms.Payee)
            && (Funded || (Terms.Token.Equals(pay.Terms.Token) && Terms.Escrow.Equals(pay.Terms.Escrow) && Terms.ChainId == pay.Terms.ChainId));
        if (IsOpeningWithVouchers)
        {
            // A rejected opening is never repeated under the same channel ID, because a delayed voucher would become valid.
            return InFlight.IsEmpty ? new PayDecision.QueryCredit() : new PayDecision.Wait();
        }

        if (!IsOpen)
        {
            return sameTerms && pay.Price.MicroUnits <= DepositMicro ? new PayDecision.Open()
                : Funded ? new PayDecision.Refuse(FundingInProgress)
                : new PayDecision.QueryCredit();
        }

        if (!sameTerms)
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
            );
        }

        return !InFlight.IsEmpty ? new PayDecision.Wait()
            : pay.IsDepositOnly
                ? Refuse(
                    ErrorCodes.PaymentOverDeposit,
                    $"The channel has only {ToAmount(DepositMicro - Math.Min(AcceptedMicro, DepositMicro))} remaining. Top up the channel."
                )
            : new PayDecision.QueryCredit();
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
        return Funded ? (new PayerChannelEvents.ClosingBegun(), null)
            : isTopUp ? (new PayerChannelEvents.TopUpBegun(Math.Min(DepositMicro + increase, Amount.MaxMicroUnits)), null)
            : (Propose(pay, payer, random, increase), null);
    }

    /// <summary>
    /// Finds the accepted or pending voucher for a request, in the current channel or an earlier one. Returns the channel's terms and the voucher's amounts, or
    /// null if there is no such voucher.
    /// </summary>
    public (ChannelTerms Terms, ulong PriceMicro, ulong CumulativeMicro)? FindVoucher(string requestId) =>
        InFlight.TryGetValue(requestId, out var inFlight) ? (Terms!, inFlight.PriceMicro, inFlight.CumulativeMicro)
        : Requests.TryGet(requestId, out var resolved) && resolved.Accepted
            ? (
                resolved.ChannelIndex < EarlierChannels.Count ? EarlierChannels[resolved.ChannelIndex].Terms : Terms!,
                resolved.PriceMicro,
                resolved.CumulativeMicro
            )
        : null;

    /// <summary>Returns the outcome of a request from the payer's records, or null if the payee must be queried.</summary>
    public PaymentStatus? GetOutcome(string requestId)
    {
        if (InFlight.ContainsKey(requestId))
        {
            return null;
        }

        return Requests.TryGet(requestId, out var resolved)
                ? CreateStatus(requestId, resolved.Accepted, resolved.CostMicro) with
                {
                    Refunded = ToAmount(resolved.RefundedMicro),
                }
            : Requests.HasEvicted ? null
            : CreateStatus(requestId, accepted: false, 0);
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
        return new PayerChannelEvents.Resolved(
            requestId,
            accepted,
            held > AcceptedMicro + (accepted ? cost : 0) ? held : 0,
            cost < inFlight.PriceMicro ? cost : 0
        );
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
        return committed > DepositMicro || raise.Increment.MicroUnits > DepositMicro - committed
            ? (
                null,
                new Refusal(
                    ErrorCodes.PaymentOverDeposit,
                    $"The stream needs an additional payment of {raise.Increment}, but the payment channel has only "
                        + $"{ToAmount(DepositMicro - Math.Min(committed, DepositMicro))} in funds remaining. "
                        + $"Top up the channel before starting a stream of this length."
                )
            )
            : (new PayerChannelEvents.VoucherRaised(raise.RequestId, raise.Increment.MicroUnits, committed + raise.Increment.MicroUnits), null);
    }

    /// <summary>Returns the event that records a stream's final cost, or null if the stream has no pending payment.</summary>
    public PayerChannelEvents.Resolved? Resolve(MeteringCommands.EndStream end) =>
        InFlight.TryGetValue(end.RequestId, out var inFlight)
            ? new PayerChannelEvents.Resolved(end.RequestId, !end.Cost.IsZero, 0, end.Cost.MicroUnits < inFlight.PriceMicro ? end.Cost.MicroUnits : 0)
            : null;

    /// <summary>
    /// Estimates how much credit this peer has left with the payee, using only local records. Only channels without an escrow use credit. An open channel uses
    /// its full deposit, and a closed channel uses only its settled amount. The estimate ignores what the payee owes this peer, because only the payee can
    /// compute the net amount.
    /// </summary>
    private ulong EstimateAvailableCredit(PaymentTerms terms)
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
                + " the outstanding debt and have the payee record it (ledger received), request a higher limit (ledger limit), or use another provider."
        );
    }

    private PaymentStatus CreateStatus(string requestId, bool accepted, ulong priceMicro) =>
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
        return ValidateTerms(pay.Terms) ?? (IsOpen ? null : ValidateBinding(Payee, pay.Terms, pay.PayeeBinding));
    }

    private Refusal? ValidateKey(ChannelKey key, Currency currency) =>
        key != ChannelKey ? new Refusal(ErrorCodes.InvalidParams, $"Channel key mismatch: expected {ChannelKey}, but got {key}.")
        : currency != key.Currency ? new Refusal(ErrorCodes.InvalidParams, $"The channel uses {key.Currency}, not {currency}.")
        : null;

    private static Refusal? ValidateTerms(PaymentTerms terms) =>
        terms.Payee.Length != Secp256k1.AddressSize || terms.Token.Length != Secp256k1.AddressSize || terms.Escrow.Length != Secp256k1.AddressSize
            ? new Refusal(ErrorCodes.ChannelRefused, "The payee's terms are invalid: each address must be 20 bytes. Discover the peer again.")
            : null;

    /// <summary>Returns a refusal unless the binding proves that the payee owns the wallet in the terms.</summary>
    public static Refusal? ValidateBinding(string payeePeerId, PaymentTerms terms, IdentityBinding binding) =>
        IdentityBindings.Verify(binding, out var reason) is { } bound
        && bound.Peer.ToString() == payeePeerId
        && bound.Address.Span.SequenceEqual(terms.Payee.Span)
            ? null
            : new Refusal(
                ErrorCodes.ChannelRefused,
                $"Could not verify that the payee owns the wallet named in its payment terms{(reason.Length > 0 ? ": " + reason : "")}. "
                    + $"Nothing was signed. Discover the peer again."
            );

    private static PayDecision.Refuse Refuse(string code, string message) => new(new Refusal(code, message));
}
