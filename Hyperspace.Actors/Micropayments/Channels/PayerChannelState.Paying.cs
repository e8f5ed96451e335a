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
    /// <summary>A channel on trust to propose to a payee: its own terms, a salt of these 32 random bytes, and that deposit.</summary>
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

        // A refused request never counted, so it may be paid for anew.
        if (Requests.TryGet(pay.RequestId, out var ended) && ended.Accepted)
        {
            return ended.Channel != Used.Count
                ? Refuse(ErrorCodes.Conflict, $"The request {pay.RequestId} was paid over an earlier channel. Use a new request id for another payment.")
                : SamePrice(pay, ended.PriceMicro, ended.CumulativeMicro);
        }

        if (Contradictions > MaxContradictions)
        {
            return Refuse(
                ErrorCodes.ChannelRefused,
                "This payee has more than once called a voucher refused and kept it, so nothing more is signed for it. Use another provider."
            );
        }

        if (IsClosing)
        {
            return Refuse(ErrorCodes.ChannelNotFound, "The channel is being closed; try again when it is, and another one will be opened.");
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
                "The payee's terms (wallet, token, escrow or chain) are not those of the open channel. Discover the peer again; "
                    + "if it has changed them, close this channel, and the next payment opens one on its new terms."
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
            : pay.FromDeposit
                ? Refuse(ErrorCodes.PaymentOverDeposit, $"The channel has {Micro(DepositMicro - Math.Min(AcceptedMicro, DepositMicro))} left; top it up.")
            : new PayDecision.AskCredit();
    }

    /// <summary>
    /// What makes room for a payment for which credit was asked: a higher deposit on trust, or a channel. The event to journal, or why there is
    /// no room; neither while the deposit is being raised already.
    /// </summary>
    /// <param name="pay">The payment.</param>
    /// <param name="told">What the payee says of its credit; null, when it does not: its terms and this side's books tell.</param>
    /// <param name="payer">This peer's wallet.</param>
    /// <param name="random">32 bytes, for the salt of a new channel.</param>
    /// <param name="depositMicro">By how much to raise at least, if the credit allows it.</param>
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

    /// <summary>What a request's voucher signs, if it was taken or is in flight: also one of an earlier channel.</summary>
    public (ChannelTerms Terms, ulong PriceMicro, ulong CumulativeMicro)? VoucherOf(string requestId) =>
        InFlight.TryGetValue(requestId, out var flying) ? (Terms!, flying.PriceMicro, flying.CumulativeMicro)
        : Requests.TryGet(requestId, out var ended) && ended.Accepted
            ? (ended.Channel < Used.Count ? Used[ended.Channel].Terms : Terms!, ended.PriceMicro, ended.CumulativeMicro)
        : null;

    /// <summary>What became of a request as far as this side knows; null when only the payee can tell.</summary>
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

    /// <summary>The event that ends the request's voucher in flight, if it is.</summary>
    public PayerChannelEvents.Resolved? Resolve(string requestId, bool accepted) =>
        InFlight.ContainsKey(requestId) ? new PayerChannelEvents.Resolved(requestId, accepted) : null;

    /// <summary>
    /// As above, by the payee's standing. What a payee says it has spent, within what was signed and beyond all that is paid or
    /// in flight, counts as paid, whatever it says of the request, so that sessions never have spent less than is owed.
    /// </summary>
    public PayerChannelEvents.Resolved? Resolve(string requestId, ChannelStanding standing)
    {
        if (!InFlight.TryGetValue(requestId, out var flying))
        {
            return null;
        }

        // Both sides count what was given back in the meantime, each as far as it knew.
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

    /// <summary>The event that lets a stream in flight cost more, or why it may not.</summary>
    public (PayerChannelEvents.VoucherRaised? Event, Refusal? Refusal) Decide(MeteringCommands.Raise raise)
    {
        if (Terms is null || !InFlight.ContainsKey(raise.RequestId))
        {
            return (null, new Refusal(ErrorCodes.Conflict, $"No payment for {raise.RequestId} is in flight; begin the stream first."));
        }

        if (raise.By.Currency != Currency || raise.By.IsZero)
        {
            return (null, new Refusal(ErrorCodes.InvalidAmount, $"A stream's payment is raised by an amount of {Currency} above zero."));
        }

        if (IsClosing || Contradictions > MaxContradictions)
        {
            return (
                null,
                new Refusal(ErrorCodes.ChannelRefused, "Nothing more is signed over this channel: it is being closed, or its payee has contradicted itself.")
            );
        }

        var promised = AcceptedMicro + InFlightMicro;
        return promised > DepositMicro || raise.By.MicroUnits > DepositMicro - promised
            ? (
                null,
                new Refusal(
                    ErrorCodes.PaymentOverDeposit,
                    $"The stream needs {raise.By} more, and the channel has {Micro(DepositMicro - Math.Min(promised, DepositMicro))} left. "
                        + "Top the channel up before a stream that long."
                )
            )
            : (new PayerChannelEvents.VoucherRaised(raise.RequestId, raise.By.MicroUnits, promised + raise.By.MicroUnits), null);
    }

    /// <summary>The event that ends a stream in flight that has cost so much.</summary>
    public PayerChannelEvents.Resolved? Resolve(MeteringCommands.EndStream end) =>
        InFlight.TryGetValue(end.RequestId, out var flying)
            ? new PayerChannelEvents.Resolved(end.RequestId, !end.Cost.IsZero, 0, end.Cost.MicroUnits < flying.PriceMicro ? end.Cost.MicroUnits : 0)
            : null;

    /// <summary>
    /// Credit of the payee that no channel has taken, as far as this side knows; deposits on trust count, used or not, and of closed channels
    /// what was settled. Only the payee knows what it nets.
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
            $"The request costs {pay.Price}; the open channel has {Micro(left)} left, and the payee gives this peer {Micro(credit.RoomMicro)} more "
                + $"credit of {Micro(credit.LimitMicro)} in all. "
                + (replaced > 0 ? $"Close the channels that were replaced: {Micro(replaced)} of it is left in them. Or pay" : "Pay")
                + " the payee what is owed, so that it records it (ledger received), ask it for a higher limit (ledger limit), or use another provider."
        );
    }

    private PaymentStatus Outcome(string requestId, bool accepted, ulong priceMicro) =>
        new(requestId, accepted ? PaymentOutcome.Accepted : PaymentOutcome.Refused, Micro(accepted ? priceMicro : 0));

    private static PayDecision SamePrice(PayerChannelCommands.Pay pay, ulong priceMicro, ulong cumulativeMicro) =>
        pay.Price.MicroUnits == priceMicro ? new PayDecision.Repeat(priceMicro, cumulativeMicro) : new PayDecision.Refuse(OtherPrice(pay.RequestId));

    /// <summary>Why a request id is not paid under.</summary>
    public static Refusal OtherPrice(string requestId) =>
        new(ErrorCodes.Conflict, $"The request {requestId} has a voucher over another price. Use a new request id for another payment.");

    private Refusal? Check(PayerChannelCommands.Pay pay)
    {
        if (pay.RequestId.Length is 0 or > ChannelLimits.MaxRequestId)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"A request id has 1 to {ChannelLimits.MaxRequestId} characters.");
        }

        if (pay.Memo?.Length > ChannelLimits.MaxMemo)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"A memo has at most {ChannelLimits.MaxMemo} characters.");
        }

        if (pay.Price.IsZero)
        {
            return new Refusal(ErrorCodes.InvalidAmount, "There is nothing to pay for a price of zero; call without a voucher.");
        }

        if (CheckKey(pay.ChannelKey, pay.Price.Currency) is { } refusal)
        {
            return refusal;
        }

        if (pay.Terms.Currency != pay.Price.Currency.Code)
        {
            return new Refusal(ErrorCodes.ChannelRefused, $"The payee takes {pay.Terms.Currency}, not {pay.Price.Currency}.");
        }

        // Once the channel is open, its payee is fixed and was proven.
        return CheckTerms(pay.Terms) ?? (IsOpen ? null : CheckBinding(Payee, pay.Terms, pay.PayeeBinding));
    }

    private Refusal? CheckKey(ChannelKey key, Currency currency) =>
        key != ChannelKey ? new Refusal(ErrorCodes.InvalidParams, $"This is the channel {ChannelKey}, not {key}.")
        : currency != key.Currency ? new Refusal(ErrorCodes.InvalidParams, $"The channel pays in {key.Currency}, not {currency}.")
        : null;

    private static Refusal? CheckTerms(PaymentTerms terms) =>
        terms.Payee.Length != Secp256k1.AddressSize || terms.Token.Length != Secp256k1.AddressSize || terms.Escrow.Length != Secp256k1.AddressSize
            ? new Refusal(ErrorCodes.ChannelRefused, "The payee's terms are damaged: an address has 20 bytes. Discover the peer again.")
            : null;

    private static Refusal? CheckBinding(string payeePeerId, PaymentTerms terms, IdentityBinding binding) =>
        IdentityBindings.Verify(binding, out var reason) is { } bound
        && bound.Peer.ToString() == payeePeerId
        && bound.Address.Span.SequenceEqual(terms.Payee.Span)
            ? null
            : new Refusal(
                ErrorCodes.ChannelRefused,
                $"The wallet in the terms is not proven to be the payee's{(reason.Length > 0 ? ": " + reason : "")}. Nothing was "
                    + "signed; discover the peer again."
            );

    private static PayDecision.Refuse Refuse(string code, string message) => new(new Refusal(code, message));
}
