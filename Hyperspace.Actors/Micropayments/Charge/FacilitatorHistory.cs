using System.Collections.Immutable;
using Hyperspace.Actors.Micropayments.Chain;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>
/// The recent answers of a facilitator to payments, which reveal the limits that it does not list. A refusal closes the route for a while. After that, the
/// facilitator must verify a payment before its call is served. This type is immutable, and its size is bounded.
/// </summary>
internal sealed record FacilitatorHistory
{
    private const int MaxPayers = 1024;
    private static readonly TimeSpan OutagePause = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan RefusalPause = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MinimumPause = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan AcceptanceLifetime = TimeSpan.FromMinutes(10);

    /// <summary>The time before which the facilitator wants no request.</summary>
    public DateTimeOffset BusyUntil { get; private init; }

    // The failures that close a route for every payer. There is at most one per scheme and fault.
    private ImmutableList<Failure> Failures { get; init; } = [];

    // The lowest amount of each scheme that the facilitator has accepted since its last refusal.
    private ImmutableDictionary<PaymentScheme, (ulong Micro, DateTimeOffset Until)> Accepted { get; init; } =
        ImmutableDictionary<PaymentScheme, (ulong, DateTimeOffset)>.Empty;

    // The latest failure of each payer, until the facilitator accepts a payment from that payer.
    private ImmutableDictionary<(PaymentScheme Scheme, string? Payer), Failure> PayerFailures { get; init; } =
        ImmutableDictionary<(PaymentScheme, string?), Failure>.Empty;

    /// <summary>Returns the error that the facilitator is expected to return for a payment, or null.</summary>
    public string? Check(RouteQuery query, DateTimeOffset now) =>
        Failures.Find(failure => now < failure.Until && failure.AppliesTo(query))?.Error
        ?? (PayerFailures.TryGetValue((query.Scheme, query.Payer), out var own) && now < own.Until ? own.Error : null);

    /// <summary>Returns the latest error that may concern only some payers, or null if it is old and a settlement has followed it.</summary>
    public string? GetPayerError(PaymentScheme scheme, DateTimeOffset now) =>
        PayerFailures.Values.Where(failure => failure.Payment.Scheme == scheme && (now < failure.Until || failure.MayConcernAll)).MaxBy(f => f.Until)?.Error;

    /// <summary>Returns whether the facilitator has recently accepted a payment of this scheme and at most this amount, and has not failed its payer.</summary>
    public bool HasAccepted(RouteQuery payment, DateTimeOffset now) =>
        Accepted.TryGetValue(payment.Scheme, out var accepted)
        && accepted.Micro <= payment.Micro
        && now < accepted.Until
        && !PayerFailures.ContainsKey((payment.Scheme, payment.Payer));

    /// <summary>Returns a history in which refusals apply until a payment disproves them. Outages still end by themselves.</summary>
    public FacilitatorHistory KeepRefusals(DateTimeOffset now) =>
        this with
        {
            Failures = Failures.ConvertAll(failure => failure.IsOutage ? failure : failure with { Until = now + RefusalPause }),
        };

    /// <summary>Records that the facilitator has verified a payment, or that the chain has executed its settlement.</summary>
    public FacilitatorHistory Accept(RouteQuery payment, bool isSettled, DateTimeOffset now)
    {
        var isolated = PayerFailures
            .Where(entry => isSettled && entry.Key.Scheme == payment.Scheme && !entry.Value.IsIsolated)
            .Select(entry => KeyValuePair.Create(entry.Key, entry.Value with { IsIsolated = true }));
        return this with
        {
            Failures = Failures.RemoveAll(failure => failure.AppliesTo(payment)),
            PayerFailures = PayerFailures.SetItems(isolated).Remove((payment.Scheme, payment.Payer)),
            Accepted = HasAccepted(payment, now) ? Accepted : Accepted.SetItem(payment.Scheme, (payment.Micro, now + AcceptanceLifetime)),
        };
    }

    /// <summary>Records that the facilitator did not accept a payment that the chain would execute.</summary>
    public FacilitatorHistory Refuse(RouteQuery payment, FacilitatorReply reply, DateTimeOffset now)
    {
        var pause = reply.Fault switch
        {
            FacilitatorFault.BelowMinimum => MinimumPause,
            FacilitatorFault.Unauthorized or FacilitatorFault.Rejected => RefusalPause,
            _ => OutagePause + reply.RetryAfter,
        };
        var failure = new Failure(payment, reply.Fault, reply.Error!, now + pause);
        var canConcernPayer = payment.Payer is not null && reply.Fault is FacilitatorFault.Rejected or FacilitatorFault.Unavailable;
        return canConcernPayer ? RefusePayer(failure, now) : Pause(reply, now).Close(failure, now);
    }

    /// <summary>Records the wait that a busy facilitator requested.</summary>
    public FacilitatorHistory Pause(FacilitatorReply reply, DateTimeOffset now) =>
        now + reply.RetryAfter > BusyUntil ? this with { BusyUntil = now + reply.RetryAfter } : this;

    /// <summary>Removes a scheme's refusal of small amounts, because the facilitator reports a lower minimum.</summary>
    public FacilitatorHistory ForgetMinimum(PaymentScheme scheme) =>
        this with
        {
            Failures = Failures.RemoveAll(failure => failure.Payment.Scheme == scheme && failure.Fault == FacilitatorFault.BelowMinimum),
        };

    // A facilitator may screen payers, and a stuck payment is retried until it expires. Neither may keep the route closed for other payers.
    private FacilitatorHistory RefusePayer(Failure failure, DateTimeOffset now)
    {
        var key = (failure.Payment.Scheme, failure.Payment.Payer);
        var isRepeated = PayerFailures.TryGetValue(key, out var earlier) && earlier.Fault == failure.Fault;
        var isIsolated = isRepeated && earlier!.IsIsolated;
        var retained = earlier is null && PayerFailures.Count >= MaxPayers ? PayerFailures.Remove(PayerFailures.MinBy(e => e.Value.Until).Key) : PayerFailures;
        var next = this with { PayerFailures = retained.SetItem(key, failure with { IsIsolated = isIsolated }) };
        if (failure.IsOutage)
        {
            return isIsolated ? next : next.Close(failure, now);
        }

        if (isRepeated)
        {
            return next;
        }

        // Only another sale can show whether the facilitator rejects every payer, so the pause starts short and grows with each rejected payer.
        var others = PayerFailures.Values.Count(other => other.Payment.Scheme == key.Scheme && other.MayConcernAll);
        var pause = OutagePause * others < RefusalPause ? OutagePause * others : RefusalPause;
        return others == 0 ? next with { Accepted = Accepted.Remove(key.Scheme) } : next.Close(failure with { Until = now + pause }, now);
    }

    private FacilitatorHistory Close(Failure failure, DateTimeOffset now)
    {
        var payment = failure.Payment;
        var earlier = Failures.Find(other => other.Payment.Scheme == payment.Scheme && other.Fault == failure.Fault);
        var micro = now < earlier?.Until ? Math.Max(payment.Micro, earlier.Payment.Micro) : payment.Micro;
        return this with
        {
            Failures = Failures.RemoveAll(other => other == earlier).Add(failure with { Payment = payment with { Micro = micro } }),
            Accepted = Accepted.Remove(payment.Scheme),
        };
    }

    private sealed record Failure(RouteQuery Payment, FacilitatorFault Fault, string Error, DateTimeOffset Until)
    {
        /// <summary>Whether another payer's settlement has followed, which proves that the route works.</summary>
        public bool IsIsolated { get; init; }

        public bool MayConcernAll => !IsOutage && !IsIsolated;

        public bool IsOutage => Fault is FacilitatorFault.Unavailable or FacilitatorFault.Busy;

        public bool AppliesTo(RouteQuery query) =>
            Fault switch
            {
                FacilitatorFault.Unauthorized => true,
                _ when query.Scheme != Payment.Scheme => false,
                FacilitatorFault.BelowMinimum => query.Micro <= Payment.Micro,
                _ => true,
            };
    }
}
