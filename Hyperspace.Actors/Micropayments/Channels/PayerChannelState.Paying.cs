using Google.Protobuf;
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
    /// Creates the event that proposes a credit channel with the payee's terms, the specified deposit, and a salt derived from 32 random bytes.
    /// </summary>
    public static PayerChannelEvents.Proposed Propose(PayerChannelCommands.Pay pay, ReadOnlySpan<byte> payer, ReadOnlySpan<byte> random, ulong depositMicro) =>
        Propose(pay.ChannelKey, pay.Terms, payer, random, depositMicro, funded: false);

    public PayDecision Decide(PayerChannelCommands.Pay pay)
    {
        if (Check(pay) is { } refusal)
        {
            return new PayDecision.Refuse(refusal);
        }

        if (InFlight.TryGetValue(pay.RequestId, out var flying))
        {
            return SamePrice(pay, flying.PriceMicro, flying.CumulativeMicro);
        }

        // A rejected request was never paid, so its ID can be reused.
        if (Requests.TryGet(pay.RequestId, out var ended) && ended.Accepted)
        {
            return ended.Channel != Used.Count
                ? Refuse(ErrorCodes.Conflict, $"Request {pay.RequestId} was already paid over an earlier channel. Use a new request ID for a new payment.")
                : SamePrice(pay, ended.PriceMicro, ended.CumulativeMicro);
        }

        if (Contradictions > MaxContradictions)
        {
            return Refuse(
                ErrorCodes.ChannelRefused,
                "This payee has repeatedly kept vouchers that it reported as rejected, so no more vouchers will be signed for it. Use another provider."
            );
        }

        if (IsClosing)
        {
            return Refuse(ErrorCodes.ChannelNotFound, "The channel is closing. Try again after it has closed, and a new channel will be opened.");
        }

        if (InFlight.Count >= VouchersAtOnce)
        {
            return new PayDecision.Wait();
        }

        var sameTerms =
            Terms is not null
            && Terms.Payee.Equals(pay.Terms.Payee)
            && Terms.Token.Equals(pay.Terms.Token)
            && Terms.Escrow.Equals(pay.Terms.Escrow)
            && Terms.ChainId == pay.Terms.ChainId;
        if (!IsOpen)
        {
            return sameTerms && pay.Price.MicroUnits <= DepositMicro ? new PayDecision.Open()
                : Funded ? new PayDecision.Refuse(BeingFunded)
                : new PayDecision.AskCredit();
        }

        if (!sameTerms)
        {
            return Refuse(
                ErrorCodes.ChannelRefused,
                "The payee's terms (wallet, token, escrow or chain) do not match the open channel. Discover the peer again. "
                    + "If its terms have changed, close this channel, and the next payment will open a channel with the new terms."
            );
        }

        var promised = AcceptedMicro + InFlightMicro;
        if (promised <= DepositMicro && pay.Price.MicroUnits <= DepositMicro - promised)
        {
            return new PayDecision.Issue(
                new PayerChannelEvents.VoucherIssued(pay.RequestId, pay.Price.MicroUnits, promised + pay.Price.MicroUnits, pay.SessionId, pay.Memo)
            );
        }

        return !InFlight.IsEmpty ? new PayDecision.Wait()
            : pay.IsDepositOnly
                ? Refuse(ErrorCodes.PaymentOverDeposit, $"The channel has only {Micro(DepositMicro - Math.Min(AcceptedMicro, DepositMicro))} remaining. Top up the channel.")
            : new PayDecision.AskCredit();
    }

    /// <summary>
    /// Decides how to cover a payment after a credit query: by topping up the credit channel or by proposing a new channel. Returns the event to persist or a
    /// refusal. Both are null if a top-up is already in progress.
    /// </summary>
    /// <param name="pay">The payment to cover.</param>
    /// <param name="told">The credit that the payee reported, or null to estimate the credit from the payee's terms and the payer's records.</param>
    /// <param name="payer">This peer's wallet address.</param>
    /// <param name="random">32 random bytes for the salt of a new channel.</param>
    /// <param name="depositMicro">The minimum amount to add to the deposit, if enough credit is available.</param>
    public (object? Event, Refusal? Refusal) MakeRoom(
        PayerChannelCommands.Pay pay,
        PeerCredit? told,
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
            return (null, BeingFunded);
        }

        var credit = told ?? new PeerCredit { LimitMicro = pay.Terms.MaxCreditMicro, RoomMicro = CreditLeftMicro(pay.Terms) };
        var raises = IsOpen && !Funded;
        var missing = raises ? AcceptedMicro + pay.Price.MicroUnits - DepositMicro : pay.Price.MicroUnits;
        if (missing > credit.RoomMicro)
        {
            return (null, OverCredit(pay, credit));
        }

        var by = Math.Min(Math.Max(missing, depositMicro), credit.RoomMicro);
        return raises ? (new PayerChannelEvents.TopUpBegun(Math.Min(DepositMicro + by, Amount.MaxMicroUnits)), null) : (Propose(pay, payer, random, by), null);
    }

    /// <summary>
    /// Returns the terms and amounts of a request's accepted or in-flight voucher, including vouchers of earlier channels. Returns null if there is no such
    /// voucher.
    /// </summary>
    public (ChannelTerms Terms, ulong PriceMicro, ulong CumulativeMicro)? VoucherOf(string requestId) =>
        InFlight.TryGetValue(requestId, out var flying) ? (Terms!, flying.PriceMicro, flying.CumulativeMicro)
        : Requests.TryGet(requestId, out var ended) && ended.Accepted
            ? (ended.Channel < Used.Count ? Used[ended.Channel].Terms : Terms!, ended.PriceMicro, ended.CumulativeMicro)
        : null;

    /// <summary>Returns the outcome of a request from the payer's records, or null if the payee must be queried.</summary>
    public PaymentStatus? OutcomeOf(string requestId)
    {
        if (InFlight.ContainsKey(requestId))
        {
            return null;
        }

        return Requests.TryGet(requestId, out var ended) ? Outcome(requestId, ended.Accepted, ended.CostMicro) with { Refunded = Micro(ended.RefundedMicro) }
            : Requests.Forgot ? null
            : Outcome(requestId, accepted: false, 0);
    }

    /// <summary>Returns the event that resolves a request's in-flight voucher, or null if the request is not in flight.</summary>
    public PayerChannelEvents.Resolved? Resolve(string requestId, bool accepted) =>
        InFlight.ContainsKey(requestId) ? new PayerChannelEvents.Resolved(requestId, accepted) : null;

    /// <summary>
    /// Returns the event that resolves an in-flight voucher from the payee's status, or null if the request is not in flight. Reported spending beyond all paid
    /// and in-flight amounts counts as paid, up to the signed amount, even if the payee reports the request as unpaid. As a result, sessions never record less
    /// spending than is owed.
    /// </summary>
    public PayerChannelEvents.Resolved? Resolve(string requestId, ChannelStanding standing)
    {
        if (!InFlight.TryGetValue(requestId, out var flying))
        {
            return null;
        }

        // Add refunds back on both sides, because each side may have recorded a different refund total.
        var others = InFlightMicro - flying.PriceMicro + CallRefundsMicro;
        var spent = standing.Known && standing.SpentMicro <= SignedMicro ? standing.SpentMicro + Math.Min(standing.CallRefundsMicro, Amount.MaxMicroUnits) : 0;
        var held = spent > others ? Math.Min(spent - others, SignedMicro) : 0;
        var called = standing.Known && standing.RequestPaid;
        var cost = called && standing.RequestMicro > 0 ? Math.Min(standing.RequestMicro, flying.PriceMicro) : flying.PriceMicro;
        var accepted = called || held >= AcceptedMicro + flying.PriceMicro;
        return new PayerChannelEvents.Resolved(
            requestId,
            accepted,
            held > AcceptedMicro + (accepted ? cost : 0) ? held : 0,
            cost < flying.PriceMicro ? cost : 0
        );
    }

    /// <summary>Decides whether to increase the payment for an in-flight stream and returns the event to persist or a refusal.</summary>
    public (PayerChannelEvents.VoucherRaised? Event, Refusal? Refusal) Decide(MeteringCommands.Raise raise)
    {
        if (Terms is null || !InFlight.ContainsKey(raise.RequestId))
        {
            return (null, new Refusal(ErrorCodes.Conflict, $"No payment for {raise.RequestId} is in flight. Start the stream first."));
        }

        if (raise.Increment.Currency != Currency || raise.Increment.IsZero)
        {
            return (null, new Refusal(ErrorCodes.InvalidAmount, $"The increase of a stream payment must be in {Currency} and greater than zero."));
        }

        if (IsClosing || Contradictions > MaxContradictions)
        {
            return (
                null,
                new Refusal(ErrorCodes.ChannelRefused, "No more vouchers can be signed for this channel, because it is closing or its payee has reported inconsistent amounts.")
            );
        }

        var promised = AcceptedMicro + InFlightMicro;
        return promised > DepositMicro || raise.Increment.MicroUnits > DepositMicro - promised
            ? (
                null,
                new Refusal(
                    ErrorCodes.PaymentOverDeposit,
                    $"The stream needs {raise.Increment} more, but the channel has only {Micro(DepositMicro - Math.Min(promised, DepositMicro))} remaining. "
                        + $"Top up the channel before starting a stream of this length."
                )
            )
            : (new PayerChannelEvents.VoucherRaised(raise.RequestId, raise.Increment.MicroUnits, promised + raise.Increment.MicroUnits), null);
    }

    /// <summary>Returns the event that resolves an in-flight stream at its final cost, or null if the stream is not in flight.</summary>
    public PayerChannelEvents.Resolved? Resolve(MeteringCommands.EndStream end) =>
        InFlight.TryGetValue(end.RequestId, out var flying)
            ? new PayerChannelEvents.Resolved(end.RequestId, !end.Cost.IsZero, 0, end.Cost.MicroUnits < flying.PriceMicro ? end.Cost.MicroUnits : 0)
            : null;

    /// <summary>
    /// Estimates the available credit from the payer's records. Unclosed credit channels count with their full deposit, and closed channels with their settled
    /// amount. The estimate ignores netting, which only the payee can compute.
    /// </summary>
    private ulong CreditLeftMicro(PaymentTerms terms)
    {
        var taken = Used.Aggregate(IsOpen && !Funded ? DepositMicro : 0, (sum, used) => sum + used.CreditMicro);
        return terms.MaxCreditMicro - Math.Min(taken, terms.MaxCreditMicro);
    }

    private static PayerChannelEvents.Proposed Propose(
        ChannelKey key,
        PaymentTerms terms,
        ReadOnlySpan<byte> payer,
        ReadOnlySpan<byte> random,
        ulong depositMicro,
        bool funded
    ) =>
        new(
            key.PayeePeerId,
            new ChannelTerms
            {
                Payer = ByteString.CopyFrom(payer),
                Payee = terms.Payee,
                Token = terms.Token,
                Salt = ByteString.CopyFrom(ChannelIds.SaltOf(key, random)),
                AuthorizedSigner = ByteString.CopyFrom(new byte[Secp256k1.AddressSize]),
                Escrow = terms.Escrow,
                ChainId = terms.ChainId,
                DepositMicro = depositMicro,
                Currency = terms.Currency,
            },
            funded
        );

    private Refusal OverCredit(PayerChannelCommands.Pay pay, PeerCredit credit)
    {
        var left = IsOpen && DepositMicro > AcceptedMicro ? DepositMicro - AcceptedMicro : 0;
        var replaced = Used.Where((used, at) => IsReplaced(at) && !used.Funded)
            .Aggregate(0UL, (sum, used) => sum + used.DepositMicro - Math.Min(used.AcceptedMicro, used.DepositMicro));
        return new Refusal(
            ErrorCodes.PaymentOverDeposit,
            $"Insufficient credit: the request costs {pay.Price}, the open channel has {Micro(left)} remaining, and {Micro(credit.RoomMicro)} of the "
                + $"payee's {Micro(credit.LimitMicro)} credit limit is available. "
                + (replaced > 0 ? $"Close the replaced channels to release {Micro(replaced)} of unused credit. Alternatively, pay" : "Pay")
                + " the outstanding debt and have the payee record it (ledger received), request a higher limit (ledger limit), or use another provider."
        );
    }

    private PaymentStatus Outcome(string requestId, bool accepted, ulong priceMicro) =>
        new(requestId, accepted ? PaymentOutcome.Accepted : PaymentOutcome.Refused, Micro(accepted ? priceMicro : 0));

    private static PayDecision SamePrice(PayerChannelCommands.Pay pay, ulong priceMicro, ulong cumulativeMicro) =>
        pay.Price.MicroUnits == priceMicro ? new PayDecision.Repeat(priceMicro, cumulativeMicro) : new PayDecision.Refuse(OtherPrice(pay.RequestId));

    /// <summary>Returns the refusal for a request ID that already has a voucher for a different price.</summary>
    public static Refusal OtherPrice(string requestId) =>
        new(ErrorCodes.Conflict, $"Request {requestId} already has a voucher for a different price. Use a new request ID for a new payment.");

    private Refusal? Check(PayerChannelCommands.Pay pay)
    {
        if (pay.RequestId.Length is 0 or > ChannelLimits.MaxRequestId)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"The request ID must be 1 to {ChannelLimits.MaxRequestId} characters long.");
        }

        if (pay.Memo?.Length > ChannelLimits.MaxMemo)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"The memo must be at most {ChannelLimits.MaxMemo} characters long.");
        }

        if (pay.Price.IsZero)
        {
            return new Refusal(ErrorCodes.InvalidAmount, "The price is zero, so no payment is needed. Call without a voucher.");
        }

        if (CheckKey(pay.ChannelKey, pay.Price.Currency) is { } refusal)
        {
            return refusal;
        }

        if (pay.Terms.Currency != pay.Price.Currency.Code)
        {
            return new Refusal(ErrorCodes.ChannelRefused, $"The payee accepts {pay.Terms.Currency}, not {pay.Price.Currency}.");
        }

        // The payee of an open channel is fixed, and its binding was already verified.
        return CheckTerms(pay.Terms) ?? (IsOpen ? null : CheckBinding(Payee, pay.Terms, pay.PayeeBinding));
    }

    private Refusal? CheckKey(ChannelKey key, Currency currency) =>
        key != ChannelKey ? new Refusal(ErrorCodes.InvalidParams, $"Channel key mismatch: expected {ChannelKey}, but got {key}.")
        : currency != key.Currency ? new Refusal(ErrorCodes.InvalidParams, $"The channel uses {key.Currency}, not {currency}.")
        : null;

    private static Refusal? CheckTerms(PaymentTerms terms) =>
        terms.Payee.Length != Secp256k1.AddressSize || terms.Token.Length != Secp256k1.AddressSize || terms.Escrow.Length != Secp256k1.AddressSize
            ? new Refusal(ErrorCodes.ChannelRefused, "The payee's terms are invalid: each address must be 20 bytes. Discover the peer again.")
            : null;

    private static Refusal? CheckBinding(string payeePeerId, PaymentTerms terms, IdentityBinding binding) =>
        IdentityBindings.Verify(binding, out var reason) is { } bound
        && bound.Peer.ToString() == payeePeerId
        && bound.Address.Span.SequenceEqual(terms.Payee.Span)
            ? null
            : new Refusal(
                ErrorCodes.ChannelRefused,
                $"Could not verify that the wallet in the terms belongs to the payee{(reason.Length > 0 ? ": " + reason : "")}. Nothing was signed. "
                    + $"Discover the peer again."
            );

    private static PayDecision.Refuse Refuse(string code, string message) => new(new Refusal(code, message));
}
