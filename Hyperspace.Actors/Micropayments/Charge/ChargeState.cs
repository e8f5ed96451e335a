using System.Collections.Immutable;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>How far a payment has come on its chain.</summary>
internal enum SettlementStatus
{
    /// <summary>Not there, and it may still come there.</summary>
    Open,

    /// <summary>There.</summary>
    Settled,

    /// <summary>Its transaction failed.</summary>
    Failed,

    /// <summary>It never comes there: the tool that it paid for failed, or never ran.</summary>
    GivenBack,
}

/// <summary>An accepted authorization.</summary>
/// <param name="Authorization">What was signed.</param>
/// <param name="Fingerprint">The request that it paid.</param>
/// <param name="IdempotencyKey">The client's name for the request.</param>
/// <param name="AcceptedAt">When.</param>
internal sealed record ChargePayment(ChargeAuthorization Authorization, string Fingerprint, string? IdempotencyKey, DateTimeOffset AcceptedAt)
{
    public bool IsServed { get; init; }

    public int Status { get; init; }

    public string BodyHash { get; init; } = "";

    public SettlementStatus Settlement { get; init; }

    /// <summary>Settlements that failed so far; each has an intent of its own.</summary>
    public int Attempt { get; init; }

    public ulong Micro => Authorization.Value.MicroUnits;

    /// <summary>Names the intent to settle it.</summary>
    public string IntentId => $"charge-{Authorization.ChainId}-{Authorization.Nonce}" + (Attempt > 0 ? $"-{Attempt}" : "");
}

/// <summary>What follows from a command: the event to journal first, if any, and the reply.</summary>
internal readonly record struct ChargeDecision(object? Event, object Reply);

/// <summary>
/// The charges of one payer in one currency: an authorization counts once, is settled when its request was served, and what is not
/// on chain yet stays within the cap and within what the payer holds. Immutable and pure.
/// </summary>
internal sealed record ChargeState(PayerKey PayerKey)
{
    /// <summary>Authorizations that are remembered at most.</summary>
    public const int MaxPayments = 100_000;

    // How often payments that can be used no more are looked for.
    private const int ForgetEvery = 256;

    /// <summary>Longest idempotency key, in characters.</summary>
    public const int MaxIdempotencyKey = 255;

    /// <summary>How far clocks of payee and chain may be apart.</summary>
    public static readonly TimeSpan ClockSkew = TimeSpan.FromSeconds(30);

    /// <summary>How long from now an authorization may begin: its payer's clock may be ahead, and it is settled when it has begun.</summary>
    public static readonly TimeSpan MaxAhead = TimeSpan.FromMinutes(5);

    public ImmutableDictionary<string, ChargePayment> Payments { get; init; } = ImmutableDictionary.Create<string, ChargePayment>(StringComparer.Ordinal);

    /// <summary>Payments by the idempotency key of their request.</summary>
    public RecentRequests<string> Keys { get; init; } = new();

    /// <summary>The ids of payments that are still open: few among all that are remembered.</summary>
    public ImmutableHashSet<string> Open { get; init; } = ImmutableHashSet.Create<string>(StringComparer.Ordinal);

    /// <summary>What those come to.</summary>
    public ulong UnsettledMicro { get; init; }

    /// <summary>The same by chain and token, without those that have none.</summary>
    public ImmutableDictionary<(ulong ChainId, string Token), ulong> UnsettledOn { get; init; } = ImmutableDictionary<(ulong, string), ulong>.Empty;

    public ulong SettledMicro { get; init; }

    public ulong OwedMicro { get; init; }

    /// <summary>Payments whose service has begun in this process; not journalled, so that a crash lets the payer ask again.</summary>
    public ImmutableHashSet<string> InService { get; init; } = ImmutableHashSet.Create<string>(StringComparer.Ordinal);

    /// <summary>Payments that were handed to their chain in this process: what was signed can be read by anybody from then on.</summary>
    public ImmutableHashSet<string> Shown { get; init; } = ImmutableHashSet.Create<string>(StringComparer.Ordinal);

    /// <summary>What calls that were served have cost.</summary>
    public ulong ServedMicro { get; init; }

    /// <summary>What calls that failed would have cost.</summary>
    public ulong GivenBackMicro { get; init; }

    /// <summary>When the last ones of these were given back that served calls do not cover: Unix milliseconds.</summary>
    public ImmutableList<long> Uncovered { get; init; } = [];

    private Currency Currency => Currency.Parse(PayerKey.Value[(PayerKey.Value.IndexOf(':', StringComparison.Ordinal) + 1)..]);

    public ChargeDecision Decide(ChargeCommands.Accept accept, PayOptions options, DateTimeOffset now)
    {
        var authorization = accept.Authorization;
        if (accept.IdempotencyKey is { } key && Keys.TryGet(key, out var paidBy) && Payments.TryGetValue(paidBy, out var named))
        {
            if (named.Fingerprint != accept.Fingerprint)
            {
                return Refuse(ErrorCodes.Conflict, "This Idempotency-Key was used for another request; choose a new one. Nothing was charged.");
            }

            // What was given back may be paid anew, under the same key.
            if (named.Settlement != SettlementStatus.GivenBack || paidBy == authorization.PaymentId)
            {
                return new ChargeDecision(null, Known(named));
            }
        }

        if (Payments.TryGetValue(authorization.PaymentId, out var known))
        {
            return known.Fingerprint != accept.Fingerprint
                    ? Refuse(
                        ErrorCodes.Conflict,
                        "This credential paid for another request. It was not charged again; answer a new challenge to pay for this one."
                    )
                : !accept.IsSecret && (Shown.Contains(authorization.PaymentId) || known.Settlement is SettlementStatus.Settled or SettlementStatus.Failed)
                    ? Refuse(
                        ErrorCodes.AlreadyServed,
                        "This request was paid and served, and its payment is on chain, where anybody can read it: only its Idempotency-Key gets "
                            + "the answer again. It was not charged again."
                    )
                : new ChargeDecision(null, Known(known));
        }

        var micro = authorization.Value.MicroUnits;
        if (authorization.PayerKey != PayerKey || micro is 0 or > Amount.MaxMicroUnits)
        {
            return Refuse(ErrorCodes.InvalidAmount, "The authorization is of another payer, or its amount cannot be counted.");
        }

        if (authorization.ValidBefore <= (ulong)now.ToUnixTimeSeconds())
        {
            return Refuse(ErrorCodes.InvalidAmount, "The authorization has ended; answer a new challenge.");
        }

        if (OwedMicro > 0)
        {
            return Refuse(
                ErrorCodes.PayerOwes,
                $"{Micro(OwedMicro)} that this address signed for could not be settled. Fund the address; it is served again once that is settled."
            );
        }

        if (Payments.Count >= MaxPayments && !Payments.Values.Any(payment => IsOver(payment, now)))
        {
            return Refuse(
                ErrorCodes.RateLimited,
                $"{Payments.Count} authorizations of this address are remembered, as many as can be; try again when some have run out."
            );
        }

        // Every term is at most 2^53, so no sum can wrap. One call may cost more than the cap: its price is the seller's own.
        if (UnsettledMicro > 0 && micro + UnsettledMicro > options.MaxUnsettledMicro)
        {
            return Refuse(
                ErrorCodes.RateLimited,
                $"This address has {Micro(UnsettledMicro)} that is not settled on chain yet, and may have {Micro(options.MaxUnsettledMicro)}. "
                    + "It is being settled; try again in a minute. Nothing was charged."
            );
        }

        var open = UnsettledOn.GetValueOrDefault((authorization.ChainId, authorization.Token));
        if (micro + open > accept.Funds.MicroUnits)
        {
            return Refuse(
                ErrorCodes.PaymentInsufficient,
                $"The address holds {accept.Funds} on chain {authorization.ChainId}, of which {Micro(open)} is promised already; fund it "
                    + "first. Nothing was charged."
            );
        }

        var accepted = new ChargeEvents.Accepted(authorization, accept.Fingerprint, accept.IdempotencyKey, now) { Tool = accept.Tool };
        return new ChargeDecision(accepted, new ChargeAccepted(PayerKey, authorization.PaymentId, Repeated: false, WasServed: false));
    }

    private ChargeAccepted Known(ChargePayment payment) =>
        new(PayerKey, payment.Authorization.PaymentId, Repeated: true, payment.IsServed) { WasGivenBack = payment.Settlement == SettlementStatus.GivenBack };

    public ChargeDecision Decide(ChargeCommands.Served served)
    {
        if (!Payments.TryGetValue(served.PaymentId, out var payment) || payment.IsServed || payment.Settlement == SettlementStatus.GivenBack)
        {
            return new ChargeDecision(null, View());
        }

        var happened = new ChargeEvents.Served(served.PaymentId, served.Status, served.BodyHash) { Outcome = served.Outcome };
        return new ChargeDecision(happened, Apply(happened).View());
    }

    /// <summary>The tool failed: nothing is charged within the limits that hold over channels, too.</summary>
    public ChargeDecision Decide(ChargeCommands.Failed failed, DateTimeOffset now)
    {
        if (
            !Payments.TryGetValue(failed.PaymentId, out var payment)
            || payment.Settlement != SettlementStatus.Open
            || (payment.IsServed && !MayTakeBack(failed))
        )
        {
            return new ChargeDecision(null, new ChargeEnded(PayerKey, failed.PaymentId, payment?.Settlement == SettlementStatus.GivenBack));
        }

        var isFree =
            failed.PayerWasNotified
            || Covers(payment.Micro)
            || Uncovered.Count(at => at > (now - ChannelLimits.RefundWindow).ToUnixTimeMilliseconds()) < ChannelLimits.RefundsPerWindow;
        return new ChargeDecision(
            isFree
                ? new ChargeEvents.GivenBack(failed.PaymentId, failed.Reason, now)
                : new ChargeEvents.Served(failed.PaymentId, failed.Status, failed.BodyHash) { Outcome = failed.Outcome },
            new ChargeEnded(PayerKey, failed.PaymentId, isFree)
        );
    }

    /// <summary>
    /// The payer was told that nothing is charged, as this actor had not answered in time, but had it charged: true while its chain was not
    /// given the payment.
    /// </summary>
    private bool MayTakeBack(ChargeCommands.Failed failed) => failed.PayerWasNotified && !Shown.Contains(failed.PaymentId);

    private bool Covers(ulong micro) => GivenBackMicro + micro <= ServedMicro;

    /// <summary>The event of a settlement's end; null while it has none, or had it before.</summary>
    public object? Decide(string paymentId, Contracts.Chain.ChainIntentView intent)
    {
        if (!Payments.TryGetValue(paymentId, out var payment) || payment.Settlement != SettlementStatus.Open || intent.IntentId != payment.IntentId)
        {
            return null;
        }

        return intent.Status switch
        {
            Contracts.Chain.ChainIntentStatus.Confirmed => new ChargeEvents.Settled(paymentId, intent.TransactionHash ?? "", intent.FeeWei ?? "0"),
            Contracts.Chain.ChainIntentStatus.Reverted or Contracts.Chain.ChainIntentStatus.Rejected => new ChargeEvents.Failed(
                paymentId,
                intent.Error ?? intent.Status.ToString()
            ),
            _ => null,
        };
    }

    /// <summary>The payer that owes something asks again: what is still valid is tried again.</summary>
    public IReadOnlyList<ChargeEvents.Retried> Retry(DateTimeOffset now) =>
        [.. Payments.Where(p => p.Value.Settlement == SettlementStatus.Failed && Left(p.Value, now) > ClockSkew).Select(p => new ChargeEvents.Retried(p.Key))];

    /// <summary>
    /// What is to be settled now: everything once it comes to the threshold, and what is old enough or about to run out.
    /// </summary>
    public IReadOnlyList<ChargePayment> Due(PayOptions options, DateTimeOffset now)
    {
        var served = Served(now).ToList();
        return served.Aggregate(0UL, (sum, p) => sum + p.Micro) >= options.SettleAtMicro ? served : served.FindAll(p => IsDue(p, options, now));
    }

    /// <summary>
    /// Of <see cref="Due"/>, at least what these events have made due; what time makes due may be missing. A sale below the threshold costs no look at all
    /// other payments.
    /// </summary>
    public IReadOnlyList<ChargePayment> DueAfter(IReadOnlyList<object> events, PayOptions options, DateTimeOffset now) =>
        UnsettledMicro >= options.SettleAtMicro || events.Any(e => e is not (ChargeEvents.Accepted or ChargeEvents.Served))
            ? Due(options, now)
            :
            [
                .. events
                    .OfType<ChargeEvents.Served>()
                    .Select(served => Payments.GetValueOrDefault(served.PaymentId))
                    .OfType<ChargePayment>()
                    .Where(p => CanSettle(p, now) && IsDue(p, options, now)),
            ];

    /// <summary>What can be settled: what was served, and whose authorization has begun.</summary>
    public IEnumerable<ChargePayment> Served(DateTimeOffset now) => Open.Select(id => Payments[id]).Where(p => CanSettle(p, now));

    /// <summary>What nobody was served for, as this peer ended before, and nobody asked for since.</summary>
    public IReadOnlyList<ChargeEvents.GivenBack> Abandoned(PayOptions options, DateTimeOffset now) =>
        [
            .. Open.Where(id => Payments[id] is { IsServed: false } payment && !InService.Contains(id) && IsDue(payment, options, now))
                .Select(id => new ChargeEvents.GivenBack(id, "This peer ended before it had served it.", now)),
        ];

    public ChargeState Apply(object happened)
    {
        switch (happened)
        {
            case ChargeEvents.Accepted e:
                var id = e.Authorization.PaymentId;
                var state = Forget(e.At);
                return (
                    state with
                    {
                        Payments = state.Payments.Add(id, new ChargePayment(e.Authorization, e.Fingerprint, e.IdempotencyKey, e.At)),
                        Keys = e.IdempotencyKey is null ? Keys : Keys.With(e.IdempotencyKey, id),
                    }
                ).Opened(e.Authorization);
            case ChargeEvents.Served e:
                return With(e.PaymentId, p => p with { IsServed = true, Status = e.Status, BodyHash = e.BodyHash }) with
                {
                    InService = InService.Remove(e.PaymentId),
                    ServedMicro = ServedMicro + Payments[e.PaymentId].Micro,
                };
            case ChargeEvents.GivenBack e:
                return With(e.PaymentId, p => p with { Settlement = SettlementStatus.GivenBack, IsServed = false })
                    .Closed(Payments[e.PaymentId].Authorization) with
                {
                    InService = InService.Remove(e.PaymentId),
                    ServedMicro = ServedMicro - (Payments[e.PaymentId].IsServed ? Payments[e.PaymentId].Micro : 0),
                    GivenBackMicro = GivenBackMicro + Payments[e.PaymentId].Micro,
                    Uncovered = Covers(Payments[e.PaymentId].Micro)
                        ? Uncovered
                        : Uncovered.Add(e.At.ToUnixTimeMilliseconds()).RemoveRange(0, Math.Max(0, Uncovered.Count + 1 - ChannelLimits.RefundsPerWindow)),
                };
            case ChargeEvents.Settled e:
                return With(e.PaymentId, p => p with { Settlement = SettlementStatus.Settled }).Closed(Payments[e.PaymentId].Authorization) with
                {
                    SettledMicro = SettledMicro + Payments[e.PaymentId].Micro,
                    Shown = Shown.Remove(e.PaymentId),
                };
            case ChargeEvents.Failed e:
                return With(e.PaymentId, p => p with { Settlement = SettlementStatus.Failed }).Closed(Payments[e.PaymentId].Authorization) with
                {
                    OwedMicro = OwedMicro + Payments[e.PaymentId].Micro,
                };
            case ChargeEvents.Retried e:
                return With(e.PaymentId, p => p with { Settlement = SettlementStatus.Open, Attempt = p.Attempt + 1 })
                    .Opened(Payments[e.PaymentId].Authorization) with
                {
                    OwedMicro = OwedMicro - Payments[e.PaymentId].Micro,
                };
            default:
                throw new ArgumentException($"{happened.GetType().Name} cannot happen to charges.", nameof(happened));
        }
    }

    public ChargeView View() => new(PayerKey, Payments.Count, Micro(UnsettledMicro), Micro(SettledMicro), Micro(OwedMicro));

    /// <summary>Drops, now and then, what is settled or given back and can be used no more, as its time is over.</summary>
    private ChargeState Forget(DateTimeOffset now)
    {
        if (Payments.Count % ForgetEvery != 0 && Payments.Count < MaxPayments)
        {
            return this;
        }

        var over = Payments.Where(p => IsOver(p.Value, now)).Select(p => p.Key).ToList();
        return over.Count == 0 ? this : this with { Payments = Payments.RemoveRange(over), InService = InService.Except(over) };
    }

    private static bool IsOver(ChargePayment payment, DateTimeOffset now) =>
        payment.Settlement is SettlementStatus.Settled or SettlementStatus.GivenBack && Left(payment, now) < -ClockSkew;

    private ChargeState Opened(ChargeAuthorization authorization)
    {
        var (on, micro) = ((authorization.ChainId, authorization.Token), authorization.Value.MicroUnits);
        return this with
        {
            Open = Open.Add(authorization.PaymentId),
            UnsettledMicro = UnsettledMicro + micro,
            UnsettledOn = UnsettledOn.SetItem(on, UnsettledOn.GetValueOrDefault(on) + micro),
        };
    }

    private ChargeState Closed(ChargeAuthorization authorization)
    {
        var (on, micro) = ((authorization.ChainId, authorization.Token), authorization.Value.MicroUnits);
        var left = UnsettledOn[on] - micro;
        return this with
        {
            Open = Open.Remove(authorization.PaymentId),
            UnsettledMicro = UnsettledMicro - micro,
            UnsettledOn = left == 0 ? UnsettledOn.Remove(on) : UnsettledOn.SetItem(on, left),
        };
    }

    private ChargeState With(string paymentId, Func<ChargePayment, ChargePayment> change) =>
        this with
        {
            Payments = Payments.SetItem(paymentId, change(Payments[paymentId])),
        };

    private static bool CanSettle(ChargePayment payment, DateTimeOffset now) =>
        payment is { Settlement: SettlementStatus.Open, IsServed: true } && payment.Authorization.ValidAfter < (ulong)(now - ClockSkew).ToUnixTimeSeconds();

    private static bool IsDue(ChargePayment payment, PayOptions options, DateTimeOffset now) =>
        now - payment.AcceptedAt >= options.SettleAfter || Left(payment, now) <= options.MinValidity + ClockSkew;

    // An authorization may be good for ever.
    private static TimeSpan Left(ChargePayment payment, DateTimeOffset now) =>
        TimeSpan.FromSeconds(Math.Min((long)payment.Authorization.ValidBefore - now.ToUnixTimeSeconds(), int.MaxValue));

    private Amount Micro(ulong micro) => new(micro, Currency);

    private static ChargeDecision Refuse(string code, string message) => new(null, new Refusal(code, message));
}
