using System.Collections.Immutable;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>The result of a charge command: an optional event to persist, and the reply to send afterward.</summary>
internal readonly record struct ChargeDecision(object? Event, object Reply);

/// <summary>
/// The state of one payer's HTTP payments in one currency. Each payment authorization is accepted only once, and is settled on chain after the request is
/// served. The unsettled total never exceeds the configured cap or the payer's token balance. This type is immutable and does no I/O.
/// </summary>
internal sealed record ChargeState(PayerKey PayerKey)
{
    /// <summary>The maximum number of tracked authorizations.</summary>
    public const int MaxPayments = 100_000;

    // Expired payments are pruned once per this many payments.
    private const int PruneEvery = 256;

    /// <summary>The maximum length of an idempotency key, in characters.</summary>
    public const int MaxIdempotencyKeyLength = 255;

    /// <summary>The tolerated clock skew between the payee and the chain.</summary>
    public static readonly TimeSpan ClockSkew = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How far in the future an authorization's start time can be. This allows for a payer whose clock is ahead. Settlement waits until the start time has
    /// passed.
    /// </summary>
    public static readonly TimeSpan MaxStartDelay = TimeSpan.FromMinutes(5);

    /// <summary>The age at which an unserved payment is refunded even if it is still valid. It exceeds the longest run of a tool or a model.</summary>
    public static readonly TimeSpan MaxUnservedAge = TimeSpan.FromHours(25);

    public ImmutableDictionary<string, ChargePayment> Payments { get; init; } = ImmutableDictionary.Create<string, ChargePayment>(StringComparer.Ordinal);

    /// <summary>A map from each request's idempotency key to the ID of its payment.</summary>
    public RecentRequests<string> Keys { get; init; } = new();

    /// <summary>The IDs of the unsettled payments, which are a small subset of all tracked payments.</summary>
    public ImmutableHashSet<string> Open { get; init; } = ImmutableHashSet.Create<string>(StringComparer.Ordinal);

    /// <summary>The total of the unsettled payments, in micro-units.</summary>
    public ulong UnsettledMicro { get; init; }

    /// <summary>The unsettled totals by chain and token. Zero totals are omitted.</summary>
    public ImmutableDictionary<(ulong ChainId, string Token), ulong> UnsettledByToken { get; init; } = ImmutableDictionary<(ulong, string), ulong>.Empty;

    public ulong SettledMicro { get; init; }

    /// <summary>The total of the payments whose settlement failed, except for the lapsed ones.</summary>
    public ulong OwedMicro { get; init; }

    /// <summary>The total of the payments that expired before this peer collected them.</summary>
    public ulong LapsedMicro { get; init; }

    /// <summary>
    /// The payments for the requests that this process is currently serving. The set is deliberately not persisted. It is empty after a crash, which
    /// identifies the interrupted requests.
    /// </summary>
    public ImmutableHashSet<string> InService { get; init; } = ImmutableHashSet.Create<string>(StringComparer.Ordinal);

    /// <summary>The unsettled payments that were submitted to the chain. Once a payment is submitted, anyone can read its signed authorization.</summary>
    public ImmutableHashSet<string> Submitted { get; init; } = ImmutableHashSet.Create<string>(StringComparer.Ordinal);

    private Currency Currency => Currency.Parse(PayerKey.Value[(PayerKey.Value.IndexOf(':', StringComparison.Ordinal) + 1)..]);

    public ChargeDecision Decide(ChargeCommands.Accept accept, PayOptions options, DateTimeOffset now) =>
        DecideRepeated(accept) ?? DecideNew(accept, options, now);

    /// <summary>Decides on a known idempotency key or authorization. Returns null for a new payment.</summary>
    private ChargeDecision? DecideRepeated(ChargeCommands.Accept accept)
    {
        var authorization = accept.Authorization;
        if (accept.IdempotencyKey is { } key && Keys.TryGet(key, out var paidBy) && Payments.TryGetValue(paidBy, out var original))
        {
            if (original.Fingerprint != accept.Fingerprint)
            {
                return Refuse(ErrorCodes.Conflict, "This Idempotency-Key was already used for a different request. Nothing was charged. Use a new key.");
            }

            // A refunded request can be paid again with the same idempotency key.
            if (original.Settlement != SettlementStatus.Refunded || paidBy == authorization.PaymentId)
            {
                return new ChargeDecision(null, CreateRepeatedReply(original, authorization));
            }
        }

        if (Payments.TryGetValue(authorization.PaymentId, out var known))
        {
            if (known.Fingerprint != accept.Fingerprint)
            {
                return Refuse(
                    ErrorCodes.Conflict,
                    "This payment credential was already used to pay for a different request. Nothing more was charged. "
                        + "Use a new challenge to pay for this request."
                );
            }

            var isPublicOnChain = Submitted.Contains(authorization.PaymentId) || known.Settlement is not (SettlementStatus.Open or SettlementStatus.Refunded);
            if (!accept.IsSecret && isPublicOnChain)
            {
                return Refuse(
                    ErrorCodes.AlreadyServed,
                    "This request was already paid and served, and was not charged again. To retrieve the response, send the original "
                        + "Idempotency-Key. The payment credential alone is not enough, because it is now public on the blockchain."
                );
            }

            return new ChargeDecision(null, CreateRepeatedReply(known, authorization));
        }

        return null;
    }

    private ChargeDecision DecideNew(ChargeCommands.Accept accept, PayOptions options, DateTimeOffset now)
    {
        var authorization = accept.Authorization;
        var micro = authorization.Value.MicroUnits;
        if (authorization.PayerKey != PayerKey || micro is 0 or > Amount.MaxMicroUnits)
        {
            return Refuse(ErrorCodes.InvalidAmount, "The authorization belongs to a different payer, or its amount is out of range.");
        }

        if (authorization.ValidBefore <= (ulong)now.ToUnixTimeSeconds())
        {
            return Refuse(ErrorCodes.InvalidAmount, "The authorization has expired. Pay again using a new challenge.");
        }

        if (OwedMicro > 0 && Payments.Values.Any(payment => BlocksPayer(payment, now)))
        {
            return Refuse(
                ErrorCodes.PayerOwes,
                $"Earlier payments of {ToAmount(OwedMicro)} from this wallet address could not be settled on chain. Add funds to the wallet. "
                    + $"Requests will be served again after the amount is settled."
            );
        }

        if (Payments.Count >= MaxPayments && !Payments.Values.Any(payment => CanPrune(payment, now)))
        {
            return Refuse(
                ErrorCodes.RateLimited,
                $"This peer already stores {Payments.Count} payment authorizations from this wallet address, which is the maximum. "
                    + $"Try again when some have expired."
            );
        }

        // Every amount is at most 2^53, so the sums cannot overflow. A single call can exceed the cap, because the seller set its price.
        if (UnsettledMicro > 0 && micro + UnsettledMicro > options.MaxUnsettledMicro)
        {
            return Refuse(
                ErrorCodes.RateLimited,
                $"This payment would exceed the {ToAmount(options.MaxUnsettledMicro)} limit on unsettled payments. Earlier payments of "
                    + $"{ToAmount(UnsettledMicro)} from this wallet address are still being settled. Nothing was charged. Try again in a minute."
            );
        }

        var open = UnsettledByToken.GetValueOrDefault((authorization.ChainId, authorization.Token));
        if (micro + open > accept.Funds.MicroUnits)
        {
            return Refuse(
                ErrorCodes.PaymentInsufficient,
                $"Insufficient funds: the wallet holds {accept.Funds} on chain {authorization.ChainId}, of which {ToAmount(open)} is committed to "
                    + $"unsettled payments. Nothing was charged. Add funds to the wallet first."
            );
        }

        var accepted = new ChargeEvents.Accepted(authorization, accept.Fingerprint, accept.IdempotencyKey, now) { Tool = accept.Tool };
        return new ChargeDecision(accepted, new ChargeAccepted(PayerKey, authorization.PaymentId, IsDuplicate: false, WasServed: false));
    }

    // An older snapshot lacks the cause of a failure. A payment that was ever retried failed while it was valid, and therefore not by expiring.
    private static bool BlocksPayer(ChargePayment payment, DateTimeOffset now) =>
        payment.Settlement == SettlementStatus.Failed && (payment.IsDefault || payment.Attempt > 0 || GetRemainingValidity(payment, now) > TimeSpan.Zero);

    private ChargeAccepted CreateRepeatedReply(ChargePayment payment, ChargeAuthorization retry) =>
        new(PayerKey, payment.Authorization.PaymentId, IsDuplicate: true, payment.IsServed)
        {
            WasRefunded = payment.Settlement == SettlementStatus.Refunded,
            WasInterrupted = IsInterrupted(payment),
            OriginalValidBefore = payment.Authorization.ValidBefore == retry.ValidBefore ? null : payment.Authorization.ValidBefore,
        };

    public ChargeDecision Decide(ChargeCommands.GetUsage query) =>
        new(null, new ChargeUsage(Payments.ContainsKey(query.PaymentId) && !InService.Contains(query.PaymentId)));

    private bool IsInterrupted(ChargePayment payment) =>
        payment is { Settlement: SettlementStatus.Open, IsServed: false } && !InService.Contains(payment.Authorization.PaymentId);

    public ChargeDecision Decide(ChargeCommands.Served served)
    {
        if (!Payments.TryGetValue(served.PaymentId, out var payment) || payment.IsServed || payment.Settlement == SettlementStatus.Refunded)
        {
            return new ChargeDecision(null, ToView());
        }

        var evt = payment.Serve(served.Outcome, served.UsedMicro);
        return new ChargeDecision(evt, Apply(evt).ToView());
    }

    /// <summary>Refunds a failed tool call, unless its payment was already used.</summary>
    public ChargeDecision Decide(ChargeCommands.Failed failed, DateTimeOffset now)
    {
        var payment = Payments.GetValueOrDefault(failed.PaymentId);
        if (payment is { Settlement: SettlementStatus.Open, IsServed: false })
        {
            var refunded = new ChargeEvents.Refunded(failed.PaymentId, failed.Reason, now);
            return new ChargeDecision(refunded, new ChargeEnded(PayerKey, failed.PaymentId, IsRefunded: true));
        }

        var wasRefunded = payment?.Settlement == SettlementStatus.Refunded;
        return new ChargeDecision(null, new ChargeEnded(PayerKey, failed.PaymentId, wasRefunded));
    }

    /// <summary>Returns the event for a settlement's outcome, or null if the settlement is pending or its outcome was already recorded.</summary>
    /// <param name="paymentId">The payment ID.</param>
    /// <param name="intent">The settlement's status.</param>
    /// <param name="isExpired">Whether the settlement failed only because this peer did not submit it in time.</param>
    public object? Decide(string paymentId, Contracts.Chain.ChainIntentView intent, bool isExpired = false)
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
            )
            {
                IsDefault = !isExpired,
            },
            _ => null,
        };
    }

    /// <summary>
    /// Returns a retry event for each failed settlement whose authorization is still valid. Called when a payer with a debt sends another request.
    /// </summary>
    public IReadOnlyList<ChargeEvents.Retried> GetRetries(DateTimeOffset now) =>
        [
            .. Payments
                .Where(p => p.Value.Settlement == SettlementStatus.Failed && GetRemainingValidity(p.Value, now) > ClockSkew)
                .Select(p => new ChargeEvents.Retried(p.Key)),
        ];

    /// <summary>
    /// Returns the payments to settle now. Only payments for served requests are considered. If their total reaches the settlement threshold, all of them are
    /// returned. Otherwise, only those that are already submitted, old enough or about to expire are returned.
    /// </summary>
    public IReadOnlyList<ChargePayment> GetDue(PayOptions options, DateTimeOffset now)
    {
        var served = GetSettleable(now).ToList();
        var totalMicro = served.Aggregate(0UL, (sum, payment) => sum + payment.Micro);
        return totalMicro >= options.SettleAtMicro ? served : served.FindAll(payment => IsDue(payment, options, now));
    }

    /// <summary>
    /// Returns the payments that became due for settlement because of the specified events. Unlike <see cref="GetDue"/>, this method may omit payments that
    /// became due only because time passed. This avoids a scan of all payments after each sale. A full scan still happens once the unsettled total reaches the
    /// settlement threshold.
    /// </summary>
    public IReadOnlyList<ChargePayment> GetDueAfter(IReadOnlyList<object> events, PayOptions options, DateTimeOffset now)
    {
        if (UnsettledMicro >= options.SettleAtMicro || events.Any(e => e is not (ChargeEvents.Accepted or ChargeEvents.Served or ChargeEvents.Submitted)))
        {
            return GetDue(options, now);
        }

        var served = events.OfType<ChargeEvents.Served>().Select(e => Payments.GetValueOrDefault(e.PaymentId)).OfType<ChargePayment>();
        return [.. served.Where(payment => CanSettle(payment, now) && IsDue(payment, options, now))];
    }

    /// <summary>
    /// Returns the payments that can be settled. A payment qualifies once its request has been served and the start time of its authorization has passed.
    /// </summary>
    public IEnumerable<ChargePayment> GetSettleable(DateTimeOffset now) => Open.Select(id => Payments[id]).Where(p => CanSettle(p, now));

    /// <summary>
    /// Returns refund events for unserved payments whose requests can no longer be running. <see cref="InService"/> does not show this: a request outlives
    /// a restart of the actor, and never starts if the reply to its acceptance is lost.
    /// </summary>
    public IReadOnlyList<ChargeEvents.Refunded> GetAbandonedRefunds(DateTimeOffset now) =>
        [.. Open.Where(id => IsAbandoned(Payments[id], now)).Select(id => new ChargeEvents.Refunded(id, "This peer did not serve the request.", now))];

    private static bool IsAbandoned(ChargePayment payment, DateTimeOffset now) =>
        !payment.IsServed && (GetRemainingValidity(payment, now) <= TimeSpan.Zero || now - payment.AcceptedAt >= MaxUnservedAge);

    public ChargeState Apply(object evt) =>
        evt switch
        {
            ChargeEvents.Accepted e => Prune(e.At).ApplyAccepted(e),
            ChargeEvents.Served e => ApplyServed(e),
            ChargeEvents.Refunded e => ApplyRefunded(e.PaymentId),
            ChargeEvents.Submitted e => this with { Submitted = Submitted.Add(e.PaymentId) },
            ChargeEvents.Broadcast e => this with
            {
                Payments = Payments.SetItem(e.PaymentId, Payments[e.PaymentId] with { TransactionHash = e.TransactionHash }),
            },
            ChargeEvents.Settled e => ApplySettled(e.PaymentId),
            ChargeEvents.Failed e when e.IsLapse() => ApplyLapsed(e.PaymentId),
            ChargeEvents.Failed e => ApplyFailed(e.PaymentId),
            ChargeEvents.Retried e => ApplyRetried(e.PaymentId),
            _ => throw new ArgumentException($"Unexpected event type {evt.GetType().Name} in the journal of a payer's HTTP payments.", nameof(evt)),
        };

    public ChargeView ToView() => new(PayerKey, Payments.Count, ToAmount(UnsettledMicro), ToAmount(SettledMicro), ToAmount(OwedMicro + LapsedMicro));

    private ChargeState ApplyAccepted(ChargeEvents.Accepted e)
    {
        var id = e.Authorization.PaymentId;
        var accepted = new ChargePayment(e.Authorization, e.Fingerprint, e.IdempotencyKey, e.At);
        return AddUnsettled(accepted) with { Payments = Payments.Add(id, accepted), Keys = e.IdempotencyKey is null ? Keys : Keys.With(e.IdempotencyKey, id) };
    }

    private ChargeState ApplyServed(ChargeEvents.Served e)
    {
        var payment = Payments[e.PaymentId];
        var served = payment with { IsServed = true, UnusedMicro = e.UnusedMicro };
        var state = e.UnusedMicro == 0 ? this : RemoveUnsettled(payment).AddUnsettled(served);
        return state with { Payments = Payments.SetItem(e.PaymentId, served), InService = InService.Remove(e.PaymentId) };
    }

    private ChargeState ApplyRefunded(string id)
    {
        var payment = Payments[id];
        return RemoveUnsettled(payment) with
        {
            Payments = Payments.SetItem(id, payment with { Settlement = SettlementStatus.Refunded, IsServed = false }),
            InService = InService.Remove(id),
        };
    }

    private ChargeState ApplySettled(string id)
    {
        var payment = Payments[id];
        return RemoveUnsettled(payment) with
        {
            Payments = Payments.SetItem(id, payment with { Settlement = SettlementStatus.Settled }),
            SettledMicro = SettledMicro + payment.Micro,
            Submitted = Submitted.Remove(id),
        };
    }

    private ChargeState ApplyFailed(string id)
    {
        var payment = Payments[id];
        return RemoveUnsettled(payment) with
        {
            Payments = Payments.SetItem(id, payment with { Settlement = SettlementStatus.Failed, IsDefault = true }),
            OwedMicro = OwedMicro + payment.Micro,
        };
    }

    private ChargeState ApplyLapsed(string id)
    {
        var payment = Payments[id];
        return RemoveUnsettled(payment) with
        {
            Payments = Payments.SetItem(id, payment with { Settlement = SettlementStatus.Lapsed }),
            LapsedMicro = LapsedMicro + payment.Micro,
            Submitted = Submitted.Remove(id),
        };
    }

    private ChargeState ApplyRetried(string id)
    {
        // Older journals can hold the retry of a lapsed payment.
        var payment = Payments[id];
        return (payment.Settlement == SettlementStatus.Open ? this : AddUnsettled(payment)) with
        {
            Payments = Payments.SetItem(id, payment with { Settlement = SettlementStatus.Open, Attempt = payment.Attempt + 1 }),
            OwedMicro = OwedMicro - (payment.Settlement == SettlementStatus.Failed ? payment.Micro : 0),
            LapsedMicro = LapsedMicro - (payment.Settlement == SettlementStatus.Lapsed ? payment.Micro : 0),
        };
    }

    /// <summary>Periodically removes settled, refunded and lapsed payments whose authorizations have expired.</summary>
    private ChargeState Prune(DateTimeOffset now)
    {
        if (Payments.Count % PruneEvery != 0 && Payments.Count < MaxPayments)
        {
            return this;
        }

        var expired = Payments.Where(p => CanPrune(p.Value, now)).Select(p => p.Key).ToList();
        return expired.Count == 0 ? this : this with { Payments = Payments.RemoveRange(expired), InService = InService.Except(expired) };
    }

    private static bool CanPrune(ChargePayment payment, DateTimeOffset now) =>
        payment.Settlement is not (SettlementStatus.Open or SettlementStatus.Failed) && GetRemainingValidity(payment, now) < -ClockSkew;

    private ChargeState AddUnsettled(ChargePayment payment)
    {
        var authorization = payment.Authorization;
        var tokenKey = (payment.Authorization.ChainId, payment.Authorization.Token);
        var micro = payment.Micro;
        return this with
        {
            Open = Open.Add(authorization.PaymentId),
            UnsettledMicro = UnsettledMicro + micro,
            UnsettledByToken = UnsettledByToken.SetItem(tokenKey, UnsettledByToken.GetValueOrDefault(tokenKey) + micro),
        };
    }

    private ChargeState RemoveUnsettled(ChargePayment payment)
    {
        var authorization = payment.Authorization;
        var tokenKey = (payment.Authorization.ChainId, payment.Authorization.Token);
        var micro = payment.Micro;
        var remaining = UnsettledByToken[tokenKey] - micro;
        return this with
        {
            Open = Open.Remove(authorization.PaymentId),
            UnsettledMicro = UnsettledMicro - micro,
            UnsettledByToken = remaining == 0 ? UnsettledByToken.Remove(tokenKey) : UnsettledByToken.SetItem(tokenKey, remaining),
        };
    }

    private static bool CanSettle(ChargePayment payment, DateTimeOffset now) =>
        payment is { Settlement: SettlementStatus.Open, IsServed: true } && payment.Authorization.ValidAfter < (ulong)(now - ClockSkew).ToUnixTimeSeconds();

    private bool IsDue(ChargePayment payment, PayOptions options, DateTimeOffset now) =>
        Submitted.Contains(payment.Authorization.PaymentId)
        || now - payment.AcceptedAt >= options.SettleAfter
        || GetRemainingValidity(payment, now) <= options.MinValidity + ClockSkew;

    // Clamp the result, because an authorization can be valid indefinitely.
    private static TimeSpan GetRemainingValidity(ChargePayment payment, DateTimeOffset now) =>
        TimeSpan.FromSeconds(Math.Min((long)payment.Authorization.ValidBefore - now.ToUnixTimeSeconds(), int.MaxValue));

    private Amount ToAmount(ulong micro) => new(micro, Currency);

    private static ChargeDecision Refuse(string code, string message) => new(null, new Refusal(code, message));
}
