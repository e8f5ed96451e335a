using System.Collections.Immutable;
using Hyperspace.Actors.Micropayments.Chain;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>
/// The recent answers of a facilitator to payments, which reveal the limits that it does not list. A refusal closes the route for a while. After that, the
/// facilitator must verify a payment before its call is served. This type is immutable, and holds at most one entry per scheme and fault.
/// </summary>
internal sealed record FacilitatorHistory
{
    private static readonly TimeSpan OutagePause = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan RefusalPause = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MinimumPause = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan AcceptanceLifetime = TimeSpan.FromMinutes(10);

    /// <summary>The time before which the facilitator wants no request.</summary>
    public DateTimeOffset BusyUntil { get; private init; }

    private ImmutableList<Failure> Failures { get; init; } = [];

    // The lowest amount of each scheme that the facilitator has accepted since its last refusal.
    private ImmutableDictionary<PaymentScheme, (ulong Micro, DateTimeOffset Until)> Accepted { get; init; } =
        ImmutableDictionary<PaymentScheme, (ulong, DateTimeOffset)>.Empty;

    private ImmutableHashSet<PaymentScheme> InDoubt { get; init; } = [];

    /// <summary>Returns the error that the facilitator is expected to return for a payment, or null.</summary>
    public string? Check(RouteQuery query, DateTimeOffset now) => Failures.Find(failure => now < failure.Until && failure.AppliesTo(query))?.Error;

    /// <summary>Returns whether the facilitator has recently accepted a payment of this scheme and at most this amount.</summary>
    public bool HasAccepted(RouteQuery payment, DateTimeOffset now) =>
        Accepted.TryGetValue(payment.Scheme, out var accepted) && accepted.Micro <= payment.Micro && now < accepted.Until;

    /// <summary>Returns whether the facilitator has failed since its last settlement of a scheme.</summary>
    public bool IsInDoubt(PaymentScheme scheme) => InDoubt.Contains(scheme);

    /// <summary>Returns a history in which refusals apply until a payment disproves them. Outages still end by themselves.</summary>
    public FacilitatorHistory KeepRefusals(DateTimeOffset now) =>
        this with
        {
            Failures = Failures.ConvertAll(failure => failure.IsOutage ? failure : failure with { Until = now + RefusalPause }),
        };

    /// <summary>Records that the facilitator has verified a payment, or that the chain has executed its settlement.</summary>
    public FacilitatorHistory Accept(RouteQuery payment, bool isSettled, DateTimeOffset now) =>
        this with
        {
            Failures = Failures.RemoveAll(failure => failure.AppliesTo(payment)),
            Accepted = HasAccepted(payment, now) ? Accepted : Accepted.SetItem(payment.Scheme, (payment.Micro, now + AcceptanceLifetime)),
            InDoubt = isSettled ? InDoubt.Remove(payment.Scheme) : InDoubt,
        };

    /// <summary>Records that the facilitator did not accept a payment that the chain would execute.</summary>
    public FacilitatorHistory Refuse(RouteQuery payment, FacilitatorReply reply, DateTimeOffset now)
    {
        var earlier = Failures.Find(failure => failure.Payment.Scheme == payment.Scheme && failure.Fault == reply.Fault);
        var pause = reply.Fault switch
        {
            FacilitatorFault.BelowMinimum => MinimumPause,
            FacilitatorFault.Unauthorized or FacilitatorFault.Rejected => RefusalPause,
            _ => OutagePause + reply.RetryAfter,
        };

        // A facilitator may screen payers, so one payer's rejection does not close the route for the others.
        var isWider = earlier is not null && now < earlier.Until;
        var refused = payment with
        {
            Micro = isWider ? Math.Max(payment.Micro, earlier!.Payment.Micro) : payment.Micro,
            Payer = isWider && earlier!.Payment.Payer != payment.Payer ? null : payment.Payer,
        };
        return Pause(reply, now) with
        {
            Failures = Failures.RemoveAll(failure => failure == earlier).Add(new(refused, reply.Fault, reply.Error!, now + pause)),
            Accepted = Accepted.Remove(payment.Scheme),
            InDoubt = InDoubt.Add(payment.Scheme),
        };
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

    private sealed record Failure(RouteQuery Payment, FacilitatorFault Fault, string Error, DateTimeOffset Until)
    {
        public bool IsOutage => Fault is FacilitatorFault.Unavailable or FacilitatorFault.Busy;

        public bool AppliesTo(RouteQuery query) =>
            Fault switch
            {
                FacilitatorFault.Unauthorized => true,
                _ when query.Scheme != Payment.Scheme => false,
                FacilitatorFault.BelowMinimum => query.Micro <= Payment.Micro,
                FacilitatorFault.Rejected => Payment.Payer is null || Payment.Payer == query.Payer,
                _ => true,
            };
    }
}
